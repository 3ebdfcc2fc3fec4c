/// The names in each scope of a tree, and protoc's rules for finding them.
struct ProtobufSymbols {
  private struct Key: Hashable {
    let scope: Int
    let name: String
  }

  private var ids: [Key: Int] = [:]
  private var steps: Int = 0

  subscript(scope: Int, name: String) -> Int? {
    get { self.ids[Key(scope: scope, name: name)] }
    set { self.ids[Key(scope: scope, name: name)] = newValue }
  }

  static func components(_ name: String) -> [String] {
    name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
  }

  mutating func spend(_ steps: Int) throws(SchemaError) {
    self.steps += steps
    guard self.steps <= 4 * SchemaLimits.stepsMax else { throw SchemaError("the schema is too complex to resolve its names") }
  }

  /// Searches outward from `scope`. A strict search ends at the first scope that has the first component, as protoc's does.
  /// Confluent's continues.
  mutating func find(_ name: String, from scope: Int, in tree: ProtobufTree, isStrict: Bool = false, where accepts: (Int) -> Bool)
    throws(SchemaError) -> Int?
  {
    let isAbsolute: Bool = name.utf8.first == UInt8(ascii: ".")
    let parts: ArraySlice<String> = Self.components(name).dropFirst(isAbsolute ? 1 : 0)
    var scope: Int = isAbsolute ? 0 : scope
    while true {
      try self.spend(parts.count + name.utf8.count / 32)
      var (id, matched): (Int, Int) = (scope, 0)
      for part in parts {
        guard let child: Int = self[id, part] else { break }
        (id, matched) = (child, matched + 1)
      }
      if matched == parts.count, accepts(id) { return id }
      if scope == 0 || isStrict && matched > 0 { return nil }
      scope = tree.nodes[scope].scope
    }
  }
}
