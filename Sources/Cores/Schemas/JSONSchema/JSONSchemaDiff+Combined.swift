/// The rules for `allOf`, `anyOf` and `oneOf`: each branch of the shorter list needs its own compatible branch in the other.
extension JSONSchemaDiff {
  func compareCombined() throws(SchemaError) {
    let (from, to): (JSONSchemaNode.Kind, JSONSchemaNode.Kind) = (self.writer.kind, self.reader.kind)
    let (wasSingle, isSingle): (Bool, Bool) = (self.writer.list.count == 1, self.reader.list.count == 1)
    guard from == to || to == .anyOf || wasSingle && (isSingle || to == .oneOf) || isSingle && from == .allOf else {
      return self.add("COMBINED_TYPE_CHANGED", "", "the writer has \(from.rawValue) and the reader has \(to.rawValue)")
    }
    let (old, new): ([Int], [Int]) = (Self.distinct(self.writer.list), Self.distinct(self.reader.list))
    if old.count < new.count, to == .allOf { self.add("PRODUCT_TYPE_EXTENDED", "", "the reader has more constraints than the writer") }
    if old.count > new.count, from != .allOf { self.add("SUM_TYPE_NARROWED", "", "the reader has fewer alternatives than the writer") }
    let owners: [Int: Int] = try self.match(old, new)
    if owners.count == min(old.count, new.count) { return }
    self.add("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "", "a subschema of the writer has no compatible subschema in the reader")
    // The branches that are left over are probably each other's versions, and their findings name the field.
    let matched: Set<Int> = Set(owners.values)
    let left: [Int] = self.writer.list.indices.filter { !matched.contains(self.writer.list[$0]) }
    for (position, partner) in zip(left, new.filter { owners[$0] == nil }) {
      let branch: Int = self.writer.list[position]
      try self.descend(branch, partner, self.writers.nodes[branch].isPart ? "" : "\(from.rawValue)/\(position)")
    }
  }

  private static func distinct(_ branches: [Int]) -> [Int] {
    var seen: Set<Int> = []
    return branches.filter { seen.insert($0).inserted }
  }

  /// A maximum matching from the reader's branches to the writer's. An unchanged branch costs one comparison.
  private func match(_ old: [Int], _ new: [Int]) throws(SchemaError) -> [Int: Int] {
    var (owners, partners): ([Int: Int], [Int: Int]) = ([:], [:])
    var twins: [UInt64: [Int]] = Dictionary(grouping: new.reversed()) { self.readers.nodes[$0].fingerprint }
    for branch in old {
      guard let twin = twins[self.writers.nodes[branch].fingerprint]?.popLast(), try self.fits(branch, twin) else { continue }
      (owners[twin], partners[branch]) = (branch, twin)
    }
    for start in old where partners[start] == nil && owners.count < new.count {
      // Searches breadth first for a free branch of the reader, then moves the matches along the path to it.
      var queue: ArraySlice<Int> = [start]
      var reachedFrom: [Int: Int] = [:]
      var free: Int?
      while free == nil, let branch = queue.popFirst() {
        for candidate in new where try self.fits(branch, candidate) && reachedFrom[candidate] == nil {
          reachedFrom[candidate] = branch
          if let owner = owners[candidate] { queue.append(owner) } else { free = free ?? candidate }
        }
      }
      while let candidate = free, let branch = reachedFrom[candidate] {
        owners[candidate] = branch
        free = partners.updateValue(candidate, forKey: branch)
      }
    }
    return owners
  }
}
