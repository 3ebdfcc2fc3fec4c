/// Compares two graphs without recursion. A pair of nodes is assumed compatible until `JSONSchemaDiff` finds otherwise.
/// Then the pairs that relied on it are compared again. This gives recursive schemas the same verdict in any order.
final class JSONSchemaComparison {
  struct Pair: Hashable {
    var writer: Int
    var reader: Int
    /// Under `not`, the two schemas swap roles.
    var isSwapped: Bool = false
    /// Asks whether the nodes are equal, apart from annotations.
    var isExact: Bool = false
  }

  private struct State {
    let pair: Pair
    var holds: Bool = true
    var isQueued: Bool = true
    var dependents: [Int] = []
  }

  let writer: JSONSchemaGraph
  let reader: JSONSchemaGraph
  /// Rules that may be broken.
  var tolerated: [String] = []
  var budget: JSONSchemaBudget = JSONSchemaBudget()
  private var indexes: [Pair: Int] = [:]
  private var states: [State] = []
  private var current: Int = 0

  init(writer: JSONSchemaGraph, reader: JSONSchemaGraph) { (self.writer, self.reader) = (writer, reader) }

  func run() throws(SchemaError) -> [Incompatibility] {
    let root: Pair = Pair(writer: self.writer.targets[self.writer.root], reader: self.reader.targets[self.reader.root])
    _ = try self.holds(root)
    var (fresh, stale): (Int, ArraySlice<Int>) = (0, [])
    // New pairs go first, so that a parent is compared again once for many failed children.
    while let next = fresh < self.states.count ? fresh : stale.popFirst() {
      if next == fresh { fresh += 1 }
      self.current = next
      self.states[next].isQueued = false
      if try JSONSchemaDiff(self.states[next].pair, in: self).run().isEmpty { continue }
      self.states[next].holds = false
      for index in self.states[next].dependents where self.states[index].holds && !self.states[index].isQueued {
        self.states[index].isQueued = true
        stale.append(index)
      }
    }
    return self.states[0].holds ? [] : try self.report(root)
  }

  /// The verdict so far.
  func holds(_ pair: Pair) throws(SchemaError) -> Bool {
    try self.budget.spend(bytes: 8)
    let index: Int = self.indexes[pair] ?? self.states.count
    if index == self.states.count {
      try self.budget.spend(steps: 1)
      self.indexes[pair] = index
      self.states.append(State(pair: pair))
    }
    if self.states[index].dependents.last != self.current { self.states[index].dependents.append(self.current) }
    return self.states[index].holds
  }

  /// Reports a pair at each path that leads to it, unless that path is a cycle. After 1,000 pairs, no pair is repeated.
  private func report(_ root: Pair) throws(SchemaError) -> [Incompatibility] {
    self.budget = JSONSchemaBudget()
    var result: [Incompatibility] = []
    var pending: [(path: String, finding: JSONSchemaDiff.Finding)] = [("#", .nested(root))]
    var (paths, visits): ([Pair: String], Int) = ([:], 0)
    while result.count < 100, let (path, finding) = pending.popLast() {
      switch finding {
      case .broken(let rule, let explanation):
        result.append(Incompatibility(rule: rule, path: path == "#" ? "#/" : path, explanation: explanation))
      case .nested(let pair):
        if let earlier = paths[pair], visits > 1_000 || (path + "/").hasPrefix(earlier + "/") { continue }
        (paths[pair], visits) = (path, visits + 1)
        let prefix: String = path.utf8.count > 2_000 ? "#/..." + String(decoding: path.utf8.suffix(1_000), as: UTF8.self) : path
        let findings: [(String, JSONSchemaDiff.Finding)] = try JSONSchemaDiff(pair, in: self).run()
        try self.budget.spend(bytes: findings.count * prefix.utf8.count / 4)
        pending += findings.reversed().map { ($0.isEmpty ? prefix : "\(prefix)/\($0)", $1) }
      }
    }
    return result
  }
}
