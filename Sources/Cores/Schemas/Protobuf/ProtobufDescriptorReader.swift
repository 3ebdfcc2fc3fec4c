import Protobuf

/// Adds the declarations of one `FileDescriptorProto` to a tree. The numbers are those of google/protobuf/descriptor.proto.
struct ProtobufDescriptorReader {
  var tree: ProtobufTree

  mutating func read(_ bytes: [UInt8], file: Int) throws(SchemaError) {
    let fields: Fields = try Fields(bytes[...])
    self.tree.nodes[file].name = fields.string(2)
    self.tree.nodes[file].optionBytes = Array(fields.all(8).joined())
    switch (fields.string(12), fields.integer(14)) {
    case ("", _), ("proto2", _): break
    case ("proto3", _): self.tree.nodes[file].syntax = .proto3
    case ("editions", 1_000): self.tree.nodes[file].syntax = .edition2023
    case ("editions", 1_001): self.tree.nodes[file].syntax = .edition2024
    default: throw SchemaError("the descriptor has an unsupported syntax or edition")
    }
    let imports: [Int] = try self.names(.dependency, fields.all(3), in: file)
    for (number, value) in fields.values where number == 10 || number == 11 {
      guard case .varint(let index) = value, index < imports.count else { throw SchemaError("the descriptor has an invalid import index") }
      self.tree.nodes[imports[Int(index)]].label = number == 10 ? .public : .weak
    }
    for id in try self.names(.dependency, fields.all(15), in: file) { self.tree.nodes[id].label = .option }
    for bytes in fields.all(4) { try self.message(Fields(bytes), in: file) }
    for bytes in fields.all(5) { try self.enumeration(Fields(bytes), in: file) }
    for bytes in fields.all(6) { try self.service(Fields(bytes), in: file) }
    for bytes in fields.all(7) { _ = try self.field(.extensionField, Fields(bytes), in: file) }
    if fields.all(1).isEmpty, self.tree.nodes[file].children.isEmpty { throw SchemaError("neither .proto text nor a FileDescriptorProto") }
  }

  private mutating func add(_ kind: ProtobufNode.Kind, _ fields: Fields, options: Int, to parent: Int) throws(SchemaError) -> Int {
    let id: Int = try self.tree.add(kind, fields.string(1), to: parent)
    if kind != .reservedRange { self.tree.nodes[id].optionBytes = Array(fields.all(options).joined()) }
    if kind == .message || kind == .enumeration, let visibility: Int = fields.integer(kind == .message ? 11 : 6), visibility != 0 {
      self.tree.nodes[id].label = visibility == 1 ? .local : .export
    }
    return id
  }

  private mutating func names(_ kind: ProtobufNode.Kind, _ names: [ArraySlice<UInt8>], in parent: Int) throws(SchemaError) -> [Int] {
    var ids: [Int] = []
    for name in names { ids.append(try self.tree.add(kind, String(decoding: name, as: UTF8.self), to: parent)) }
    return ids
  }

  private mutating func ranges(_ kind: ProtobufNode.Kind, _ ranges: [ArraySlice<UInt8>], in parent: Int) throws(SchemaError) {
    for bytes in ranges {
      let fields: Fields = try Fields(bytes)
      let id: Int = try self.add(kind, fields, options: 3, to: parent)
      self.tree.nodes[id].number = fields.integer(1) ?? 0
      self.tree.nodes[id].last = (fields.integer(2) ?? 0) - (self.tree.nodes[parent].kind == .message ? 1 : 0)
    }
  }

  private mutating func message(_ fields: Fields, in parent: Int) throws(SchemaError) {
    let id: Int = try self.add(.message, fields, options: 7, to: parent)
    let declared: [ArraySlice<UInt8>] = fields.all(8)
    var oneofs: [Int: Int] = [:]
    for bytes in fields.all(2) {
      let member: Fields = try Fields(bytes)
      let field: Int = try self.field(.field, member, in: id)
      guard let index: Int = member.integer(9), member.integer(17) != 1 else { continue }
      guard declared.indices.contains(index) else { throw SchemaError("the descriptor has an invalid oneof index") }
      if oneofs[index] == nil { oneofs[index] = try self.add(.oneof, Fields(declared[index]), options: 2, to: id) }
      self.tree.nodes[field].oneof = oneofs[index]
      if self.tree.nodes[field].label == .optional { self.tree.nodes[field].label = nil }
    }
    for bytes in fields.all(3) { try self.message(Fields(bytes), in: id) }
    for bytes in fields.all(4) { try self.enumeration(Fields(bytes), in: id) }
    for bytes in fields.all(6) { _ = try self.field(.extensionField, Fields(bytes), in: id) }
    try self.ranges(.extensionRange, fields.all(5), in: id)
    try self.ranges(.reservedRange, fields.all(9), in: id)
    _ = try self.names(.reservedName, fields.all(10), in: id)
  }

  private mutating func field(_ kind: ProtobufNode.Kind, _ fields: Fields, in parent: Int) throws(SchemaError) -> Int {
    let id: Int = try self.add(kind, fields, options: 8, to: parent)
    guard let type: ProtobufKind = ProtobufKind(rawValue: fields.integer(5) ?? ProtobufKind.message.rawValue) else {
      throw SchemaError("the descriptor has an invalid field type")
    }
    var node: ProtobufNode = self.tree.nodes[id]
    node.number = fields.integer(3) ?? 0
    (node.fieldKind, node.typeName, node.extendeeName) = (type, fields.string(6), fields.string(2))
    switch fields.integer(4) {
    case 2: node.label = .required
    case 3: node.label = .repeated
    default: node.label = self.tree.syntax(of: id) == .proto2 || fields.integer(17) == 1 ? .optional : nil
    }
    if !fields.all(10).isEmpty { node.jsonName = fields.string(10) }
    if let text: ArraySlice<UInt8> = fields.all(7).last {
      node.defaultValue = type == .string ? .string(Array(text)) : .word(fields.string(7))
      if type == .bytes {
        var lexer: ProtobufLexer = try ProtobufLexer(Array("\"\(fields.string(7))\"".utf8))
        node.defaultValue = .string(try lexer.string())
      }
    }
    self.tree.nodes[id] = node
    return id
  }

  private mutating func enumeration(_ fields: Fields, in parent: Int) throws(SchemaError) {
    let id: Int = try self.add(.enumeration, fields, options: 3, to: parent)
    for bytes in fields.all(2) {
      let member: Fields = try Fields(bytes)
      let constant: Int = try self.add(.constant, member, options: 3, to: id)
      self.tree.nodes[constant].number = member.integer(2) ?? 0
    }
    try self.ranges(.reservedRange, fields.all(4), in: id)
    _ = try self.names(.reservedName, fields.all(5), in: id)
  }

  private mutating func service(_ fields: Fields, in file: Int) throws(SchemaError) {
    let id: Int = try self.add(.service, fields, options: 3, to: file)
    for bytes in fields.all(2) {
      let member: Fields = try Fields(bytes)
      let method: Int = try self.add(.method, member, options: 4, to: id)
      for (type, streaming) in [(2, 5), (3, 6)] {
        let argument: Int = try self.tree.add(.argument, "", to: method)
        self.tree.nodes[argument].typeName = member.string(type)
        self.tree.nodes[argument].label = member.integer(streaming) == 1 ? .stream : nil
      }
    }
  }

  private struct Fields {
    var values: [(number: Int, value: ProtobufValue)] = []

    init(_ bytes: ArraySlice<UInt8>) throws(SchemaError) {
      var reader: ProtobufReader = ProtobufReader(bytes)
      do {
        while let field: (Int, ProtobufValue) = try reader.next() { self.values.append(field) }
      } catch {
        throw SchemaError("neither .proto text nor a FileDescriptorProto: \(error)")
      }
    }

    func all(_ number: Int) -> [ArraySlice<UInt8>] { self.values.compactMap { $0.number == number ? $0.value.content : nil } }
    func string(_ number: Int) -> String { String(decoding: self.all(number).last ?? [], as: UTF8.self) }
    func integer(_ number: Int) -> Int? { self.values.last { $0.number == number }?.value.int32 }
  }
}
