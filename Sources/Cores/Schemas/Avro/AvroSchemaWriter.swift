import JSON

/// Writes a schema as Java's `Schema.toString` does, optionally after Confluent's normalization.
struct AvroSchemaWriter {
  private typealias Members = [(String, JSONValue)]

  private let types: [AvroType]
  private let normalizes: Bool
  /// Whether a named type is written by its name alone.
  private var isKnown: [Bool]

  /// The types before `firstOwn` come from references.
  static func text(of root: Int, in types: [AvroType], firstOwn: Int, normalizes: Bool) -> String {
    var writer: AvroSchemaWriter = AvroSchemaWriter(types: types, normalizes: normalizes, isKnown: types.indices.map { $0 < firstOwn })
    var output: [UInt8] = []
    AvroJSON.append(json: writer.json(root, in: "", depth: 0), to: &output)
    return String(decoding: output, as: UTF8.self)
  }

  private mutating func json(_ index: Int, in space: String, depth: Int) -> JSONValue {
    // Only forward references nest this deep, and `AvroSchema.init` rejects the resulting text.
    guard depth <= SchemaLimits.nestingMax else { return .null }
    let type: AvroType = self.types[index]
    let children: [JSONValue] = type.children.map { self.json($0, in: space, depth: depth + 1) }
    var members: Members = [("type", .string(type.isError && !self.normalizes ? "error" : type.kind.rawValue))]
    if type.kind.isNamed {
      if self.isKnown[index] { return .string(type.name.relative(to: space)) }
      self.isKnown[index] = true
      members.append(("name", .string(type.name.simple)))
      if !type.name.isIn(space) { members.append(("namespace", .string(type.name.space))) }
      if let doc: String = type.doc, !doc.isEmpty || !self.normalizes { members.append(("doc", .string(doc))) }
    }
    switch type.kind {
    case .union: return .array(children)
    case .array: members.append(("items", children[0]))
    case .map: members.append(("values", children[0]))
    case .fixed: members.append(("size", .integer(Int64(type.size))))
    case .record: members.append(("fields", .array(type.fields.map { self.json($0, in: type.name.space, depth: depth + 2) })))
    case .enum:
      members.append(("symbols", .array(type.symbols.map(JSONValue.string))))
      if let symbol: String = type.defaultSymbol { members.append(("default", .string(symbol))) }
    case .null, .boolean, .int, .long, .float, .double, .bytes, .string: if type.properties.isEmpty { return .string(type.label) }
    }
    members += self.properties(type.properties, logical: type.logical)
    // Without the dot, an alias that has no namespace would inherit the type's.
    members += self.aliases(
      type.aliases.map { ($0.full, .string($0.space.isEmpty && !type.name.isIn("") ? ".\($0.simple)" : $0.relative(to: type.name.space))) })
    return .object(members)
  }

  private mutating func json(_ field: AvroType.Field, in space: String, depth: Int) -> JSONValue {
    var members: Members = [("name", .string(field.name)), ("type", self.json(field.type, in: space, depth: depth + 1))]
    if let doc: String = field.doc { members.append(("doc", .string(doc))) }
    if let value: JSONValue = field.defaultValue {
      members.append(("default", self.normalizes ? self.normalized(value, as: field.type) : value))
    }
    if field.order != "ascending" { members.append(("order", .string(field.order))) }
    members += self.aliases(field.aliases.map { ($0, .string($0)) })
    return .object(members + self.properties(field.properties, logical: .plain))
  }

  /// Each alias comes with the name that it is sorted by.
  private func aliases(_ aliases: Members) -> Members {
    aliases.isEmpty ? [] : [("aliases", .array((self.normalizes ? Self.sorted(aliases) : aliases).map { $0.1 }))]
  }

  private func properties(_ properties: Members, logical: AvroLogicalType) -> Members {
    guard self.normalizes else { return properties }
    var leading: [String] = logical == .plain ? [] : ["logicalType"]
    if case .decimal(_, let scale) = logical { leading += scale == 0 ? ["precision"] : ["precision", "scale"] }
    let sorted: Members = Self.sorted(properties).map { ($0.0, self.normalized($0.1, as: 0)) }
    return sorted.filter { leading.contains($0.0) } + sorted.filter { !leading.contains($0.0) }
  }

  private static func sorted(_ members: Members) -> Members { members.sorted { $0.0.utf16.lexicographicallyPrecedes($1.0.utf16) } }

  /// Sorts keys, and writes the integer default of a float or double with a fraction. Type 0, null, stands for no type.
  private func normalized(_ value: JSONValue, as index: Int) -> JSONValue {
    var type: AvroType = self.types[index]
    if type.kind == .union {
      let shape: AvroShape = AvroShape(of: value)
      let firstNumber: Int? = ["int", "long", "float", "double"].compactMap { type.positions[$0] }.min()
      if let branch: Int = shape == .integer ? firstNumber : type.soleBranches[shape.rawValue] { type = self.types[type.children[branch]] }
    }
    let child: Int = type.kind == .array || type.kind == .map ? type.children[0] : 0
    switch value {
    case .integer(let number) where type.kind == .float || type.kind == .double: return AvroJSON.double(Double(number))
    case .array(let items): return .array(items.map { self.normalized($0, as: child) })
    case .object(let members):
      return .object(
        Self.sorted(members).map { (name: String, member: JSONValue) in
          let position: Int? = type.kind == .record ? type.positions[name] : nil
          return (name, self.normalized(member, as: position.map { type.fields[$0].type } ?? child))
        })
    case .null, .bool, .integer, .number, .numberText, .string: return value
    }
  }
}
