import Protobuf

/// Writes a linked file as a `FileDescriptorProto`. The numbers are those of google/protobuf/descriptor.proto.
struct ProtobufDescriptorWriter {
  let tree: ProtobufTree

  func file(_ id: Int) -> [UInt8] {
    let node: ProtobufNode = self.tree.nodes[id]
    var writer: ProtobufWriter = ProtobufWriter()
    // Confluent's name for every file. Clients replace it with the name of the reference.
    writer.append(1, string: "default")
    if !node.name.isEmpty { writer.append(2, string: node.name) }
    var index: Int = 0
    for child in self.tree.children(.dependency, of: id) {
      let label: ProtobufLabel? = self.tree.nodes[child].label
      writer.append(label == .option ? 15 : 3, string: self.tree.nodes[child].name)
      if label == .public || label == .weak { writer.append(label == .public ? 10 : 11, integer: index) }
      if label != .option { index += 1 }
    }
    self.append([(4, .message), (5, .enumeration), (6, .service), (7, .extensionField)], options: 8, of: id, to: &writer)
    if node.syntax != .proto2 { writer.append(12, string: node.syntax.isEdition ? "editions" : "proto3") }
    if node.syntax.isEdition { writer.append(14, integer: node.syntax == .edition2023 ? 1_000 : 1_001) }
    return writer.bytes
  }

  private func append(_ members: [(Int, ProtobufNode.Kind)], options: Int, of id: Int, to writer: inout ProtobufWriter) {
    for (number, kind) in members {
      for child in self.tree.children(kind, of: id) { writer.append(number, bytes: self.declaration(child)) }
    }
    if !self.tree.nodes[id].optionBytes.isEmpty { writer.append(options, bytes: self.tree.nodes[id].optionBytes) }
  }

  private func declaration(_ id: Int) -> [UInt8] {
    let node: ProtobufNode = self.tree.nodes[id]
    var writer: ProtobufWriter = ProtobufWriter()
    var (members, options): ([(Int, ProtobufNode.Kind)], Int) = ([], 3)
    if !node.name.isEmpty { writer.append(1, string: node.name) }
    switch node.kind {
    case .message:
      self.appendFields(of: id, to: &writer)
      members = [(3, .message), (4, .enumeration), (5, .extensionRange), (6, .extensionField), (9, .reservedRange), (10, .reservedName)]
      options = 7
    case .enumeration: members = [(2, .constant), (4, .reservedRange), (5, .reservedName)]
    case .service: members = [(2, .method)]
    case .constant: writer.append(2, integer: node.number)
    case .oneof: options = 2
    case .method:
      for (index, argument) in node.children.enumerated() {
        writer.append(2 + index, string: self.reference(self.tree.nodes[argument].target))
        if self.tree.nodes[argument].label == .stream { writer.append(5 + index, integer: 1) }
      }
      options = 4
    case .reservedRange, .extensionRange:
      writer.append(1, integer: node.number)
      writer.append(2, integer: node.last + (self.tree.nodes[node.parent].kind == .message ? 1 : 0))
    case .extensionField: return self.field(id, oneof: nil)
    default: return Array(node.name.utf8)
    }
    self.append(members, options: options, of: id, to: &writer)
    if node.label != nil { writer.append(node.kind == .message ? 11 : 6, integer: node.label == .local ? 1 : 2) }
    return writer.bytes
  }

  private func reference(_ id: Int) -> String { "." + self.tree.nodes[id].fullName }

  private func isProto3Optional(_ id: Int) -> Bool { self.tree.nodes[id].label == .optional && self.tree.syntax(of: id) == .proto3 }

  /// Each `optional` field of proto3 has a oneof of its own, after the declared ones.
  private func appendFields(of id: Int, to writer: inout ProtobufWriter) {
    var indexes: [Int: Int] = [:]
    var taken: Set<String> = Set(self.tree.nodes[id].children.map { self.tree.nodes[$0].name })
    for oneof in self.tree.children(.oneof, of: id) {
      indexes[oneof] = indexes.count
      writer.append(8, bytes: self.declaration(oneof))
    }
    for field in self.tree.children(.field, of: id) {
      if self.isProto3Optional(field) {
        var name: String = (self.tree.nodes[field].name.hasPrefix("_") ? "" : "_") + self.tree.nodes[field].name
        while !taken.insert(name).inserted { name = "X" + name }
        var oneof: ProtobufWriter = ProtobufWriter()
        oneof.append(1, string: name)
        writer.append(8, bytes: oneof.bytes)
        indexes[field] = indexes.count
      }
      writer.append(2, bytes: self.field(field, oneof: indexes[self.tree.nodes[field].oneof ?? field]))
    }
  }

  private func field(_ id: Int, oneof: Int?) -> [UInt8] {
    let node: ProtobufNode = self.tree.nodes[id]
    var writer: ProtobufWriter = ProtobufWriter()
    writer.append(1, string: node.name)
    if node.kind == .extensionField { writer.append(2, string: self.reference(node.extendee)) }
    writer.append(3, integer: node.number)
    writer.append(4, integer: node.label == .repeated ? 3 : node.label == .required ? 2 : 1)
    writer.append(5, integer: node.fieldKind.rawValue)
    if node.fieldKind.isNamed { writer.append(6, string: self.reference(node.target)) }
    switch node.defaultValue {
    case .word(let word): writer.append(7, string: word)
    case .string(let bytes): writer.append(7, bytes: node.fieldKind == .bytes ? ProtobufLiteral.escape(bytes, keepsUTF8: false) : bytes)
    default: break
    }
    self.append([], options: 8, of: id, to: &writer)
    if let oneof { writer.append(9, integer: oneof) }
    if let name: String = node.jsonName { writer.append(10, string: name) }
    if self.isProto3Optional(id) { writer.append(17, integer: 1) }
    return writer.bytes
  }
}
