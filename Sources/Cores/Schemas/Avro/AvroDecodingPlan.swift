import JSON

/// What the decoder needs of a schema, as flat tables without reference counts and with all constant JSON written in advance.
struct AvroDecodingPlan: Sendable {
  struct Node {
    var kind: AvroType.Kind
    var logical: AvroLogicalType
    var size: Int
    var parts: Range<Int>
    /// The label as a JSON string.
    var label: Range<Int>
  }

  /// A field, a symbol, a union's branch, or the items of an array or map.
  struct Part {
    var type: Int = 0
    /// `,"name":` of a field, or a symbol as a JSON string.
    var text: Range<Int> = 0..<0
    var wrapping: Wrapping = .never
  }

  /// When the value of a branch is written as `{"label": value}`.
  enum Wrapping {
    case never, always
    /// If the value does not have the usual shape of its type.
    case ifUnusual
    /// If a map would look like a wrapper.
    case ifKeyIsLabel
  }

  /// One for each type.
  private(set) var nodes: [Node] = []
  private(set) var parts: [Part] = []
  private(set) var text: [UInt8] = []

  init(_ types: [AvroType]) {
    for type in types {
      let start: Int = self.parts.count
      for field in type.fields {
        self.parts.append(Part(type: field.type, text: self.add(field.name, prefix: self.parts.count > start ? "," : "", suffix: ":")))
      }
      for symbol in type.symbols { self.parts.append(Part(text: self.add(symbol))) }
      for child in type.children {
        self.parts.append(Part(type: child, wrapping: type.kind == .union ? Self.wrapping(of: types[child], in: type) : .never))
      }
      let label: Range<Int> = self.add(type.label)
      self.nodes.append(Node(kind: type.kind, logical: type.logical, size: type.size, parts: start..<self.parts.count, label: label))
    }
  }

  private mutating func add(_ name: String, prefix: String = "", suffix: String = "") -> Range<Int> {
    let start: Int = self.text.count
    self.text += prefix.utf8
    JSONText.append(name, to: &self.text)
    self.text += suffix.utf8
    return start..<self.text.count
  }

  private static func wrapping(of branch: AvroType, in union: AvroType) -> Wrapping {
    if AvroShape.allCases.contains(where: { branch.has($0) && union.soleBranches[$0.rawValue] == nil }) { return .always }
    if branch.fields.count == 1, union.positions[branch.fields[0].name] != nil { return .always }
    if branch.kind == .map { return .ifKeyIsLabel }
    let isAlone: Bool = union.children.count == (union.positions["null"] == nil ? 1 : 2)
    return isAlone || branch.kind == .record || branch.kind == .array ? .never : .ifUnusual
  }
}
