/// Finds the message that a record's message indexes name.
///
/// For protoc, a map's entry is a nested message where the map is declared. For Confluent's Java code, it comes last. A descriptor
/// settles this, but text with a map before nested messages does not: its ID can be on records from either kind of serializer.
struct ProtobufIndexes {
  private let types: [ProtobufType]
  private let roots: [Int]

  /// A file that has only one public import stands for the imported file.
  init(of file: Int, _ linker: ProtobufLinker) {
    let tree: ProtobufTree = linker.tree
    let exports: [Int] = tree.nodes[file].children.filter { tree.nodes[$0].label == .public }
    let indexed: Int = tree.children(.message, of: file).isEmpty && exports.count == 1 ? tree.nodes[exports[0]].target : file
    (self.types, self.roots) = (linker.table.types, tree.children(.message, of: indexed).map { tree.nodes[$0].type })
  }

  /// Parents come first.
  private var all: [(path: [Int], type: Int)] {
    var found: [(path: [Int], type: Int)] = []
    func visit(_ messages: [Int], _ path: [Int]) {
      for (index, type) in messages.enumerated() where !self.types[type].isMapEntry {
        found.append((path + [index], type))
        visit(self.types[type].nested, path + [index])
      }
    }
    visit(self.roots, [])
    return found
  }

  private func isAmbiguous(_ type: Int) -> Bool {
    self.types[type].movedEntryCount > 0 && self.types[type].nested.count { !self.types[$0].isMapEntry } > 1
  }

  func layout(onlyRivals: Bool = false) -> String {
    func describe(_ messages: [Int]) -> String {
      let declared: [Int] = messages.indices.filter { !self.types[messages[$0]].isMapEntry }
      return declared.map { index in
        let type: ProtobufType = self.types[messages[index]]
        return
          "\(onlyRivals && declared.count == 1 ? 0 : index) \(type.localName.split(separator: ".").last ?? "")(\(describe(type.nested)))"
      }.joined()
    }
    return describe(self.roots)
  }

  var warnings: [String] {
    self.all.filter { self.isAmbiguous($0.type) }.map {
      "\(self.types[$0.type].fullName) has a map before its nested messages, which serializers number in different ways. "
        + "If a record can be one of those messages, declare the map after them."
    }
  }

  func path(to name: String) throws(SchemaError) -> [Int] {
    let (all, fullName): ([(path: [Int], type: Int)], String) = (self.all, name.hasPrefix(".") ? String(name.dropFirst()) : name)
    if let found = all.first(where: { self.types[$0.type].fullName == fullName }) { return found.path }
    if let found = all.first(where: { self.types[$0.type].localName == name }) { return found.path }
    let names: String = self.roots.prefix(10).map { self.types[$0].fullName }.joined(separator: ", ")
    throw SchemaError("the schema has no message '\(name)'" + (names.isEmpty ? "" : "; it has \(names)"))
  }

  /// Never empty. The first is the message by this schema's own order, if there is one.
  func candidates(at path: [Int]) throws(SchemaError) -> [Int] {
    var found: [Int] = []
    if path.allSatisfy((0..<ProtobufTree.nodeCountMax).contains) {
      found = self.roots.dropFirst(path.first ?? 0).prefix(1).filter { !self.types[$0].isMapEntry }
    }
    for index in path.dropFirst() {
      found = found.flatMap { self.types[$0].nested.prefix(index + 1).dropFirst(max(0, index - self.types[$0].movedEntryCount)).reversed() }
      found.removeAll { self.types[$0].isMapEntry }
    }
    if found.isEmpty { throw SchemaError("the schema has no message at the indexes \(path.prefix(SchemaLimits.nestingMax))") }
    return found
  }

  /// The record's fields cannot choose among several candidates: it may have fields that its own message lacks.
  func type(at path: [Int]) throws(SchemaError) -> Int {
    let candidates: [Int] = try self.candidates(at: path)
    if candidates.count == 1 { return candidates[0] }
    let names: String = candidates.prefix(10).map { self.types[$0].fullName }.joined(separator: " or ")
    throw SchemaError("the record can be \(names): serializers number the messages after a map in different ways")
  }
}
