import Protobuf

/// The options of one declaration. Written options are encoded and decoded again, so that text and descriptors give the same result.
struct ProtobufOptions {
  private(set) var known: [ProtobufOption] = []
  /// Written options that match no definition. Confluent accepts them, and they have no encoding.
  private(set) var unknown: [ProtobufOption] = []
  private(set) var bytes: [UInt8]
  private let tree: ProtobufTree
  private let types: [ProtobufType]
  private let scope: Int

  init(of id: Int, in tree: ProtobufTree, table: ProtobufTypeTable, symbols: inout ProtobufSymbols) throws(SchemaError) {
    (self.bytes, self.tree, self.types, self.scope) = (tree.nodes[id].optionBytes, tree, table.types, tree.nodes[id].scope)
    guard !self.bytes.isEmpty || !tree.nodes[id].options.isEmpty,
      let type: Int = table.messageByName["google.protobuf.\(Self.prefix(tree.nodes[id].kind))Options"]
    else { return }
    for option in tree.nodes[id].options {
      if let encoded: [UInt8] = try self.encode([option], type: type, symbols: &symbols) {
        self.bytes += encoded
      } else if let field: ProtobufField = self.types[type].fieldByName[option.path[0]], !field.isExtension, !field.kind.isMessage {
        throw SchemaError("invalid value for the option \(field.name)")
      } else {
        self.unknown.append(option)
      }
    }
    self.known = try self.decode([.bytes(self.bytes[...])], type: type, depth: 1)
  }

  private static func prefix(_ kind: ProtobufNode.Kind) -> String {
    switch kind {
    case .file: "File"
    case .message: "Message"
    case .oneof: "Oneof"
    case .enumeration: "Enum"
    case .constant: "EnumValue"
    case .service: "Service"
    case .method: "Method"
    case .extensionRange: "ExtensionRange"
    default: "Field"
    }
  }

  private func encode(_ options: [ProtobufOption], type: Int, symbols: inout ProtobufSymbols) throws(SchemaError) -> [UInt8]? {
    var writer: ProtobufWriter = ProtobufWriter()
    for option in options {
      var name: String = option.path[0]
      try symbols.spend(4 + name.utf8.count / 32)
      if name.hasPrefix("[") {
        let found: Int? = try symbols.find(String(name.dropFirst().dropLast()), from: self.scope, in: self.tree) {
          self.tree.nodes[$0].kind == .extensionField
        }
        name = "[\(self.tree.nodes[found ?? 0].fullName)]"
      }
      guard let field: ProtobufField = self.types[type].fieldByName[name], self.types[type].field(field.number) === field else {
        return nil
      }
      let literal: ProtobufOption.Value =
        option.path.count == 1 ? option.value : .message([ProtobufOption(path: Array(option.path.dropFirst()), value: option.value)])
      var value: ProtobufValue? = ProtobufLiteral.value(literal, of: field, in: self.types)
      if field.kind.isMessage, case .message(let members) = literal {
        value = try self.encode(members, type: field.type, symbols: &symbols).map { .bytes($0[...]) }
      }
      guard let value else { return nil }
      field.append(value, to: &writer)
    }
    return writer.bytes
  }

  private func decode(_ parts: [ProtobufValue], type: Int, depth: Int) throws(SchemaError) -> [ProtobufOption] {
    var entries: ProtobufEntries = try ProtobufEntries(parts, type: self.types[type])
    var options: [ProtobufOption] = []
    while let run: ArraySlice<ProtobufEntries.Entry> = entries.next() {
      guard depth <= ProtobufOption.nestingMax else { throw SchemaError("an option is nested more than \(ProtobufOption.nestingMax) deep") }
      let field: ProtobufField = run[run.startIndex].field
      let path: [String] = [field.name]
      func add(_ values: [ProtobufValue]) throws(SchemaError) {
        let literal: ProtobufOption.Value =
          field.kind.isMessage
          ? .message(try self.decode(values, type: field.type, depth: depth + 1))
          : ProtobufLiteral.literal(values[values.count - 1], of: field, in: self.types)
        options.append(ProtobufOption(path: path, value: literal))
      }
      var values: [ProtobufValue] = run.map { $0.value }
      if field.kind.isMessage, self.types[field.type].isMapEntry { values = try self.sortedByKey(values, type: field.type) }
      if field.isRepeated {
        try ProtobufEntries.forEach(values, of: field) { value throws(SchemaError) in try add([value]) }
      } else {
        try add(values)
      }
    }
    return options
  }

  private func sortedByKey(_ entries: [ProtobufValue], type: Int) throws(SchemaError) -> [ProtobufValue] {
    var keys: [ProtobufValue] = []
    for entry in entries { keys.append(try ProtobufEntries([entry], type: self.types[type]).last(1)) }
    let order: [Int] = keys.indices.sorted { keys[$0].bits < keys[$1].bits || keys[$0].content.lexicographicallyPrecedes(keys[$1].content) }
    return order.map { entries[$0] }
  }
}

/// Scalars as .proto text writes them in options and defaults.
enum ProtobufLiteral {
  /// The escapes of the bytes 7 to 13.
  static let controlLetters: [UInt8] = Array("abtnvfr".utf8)

  static func value(_ literal: ProtobufOption.Value, of field: ProtobufField, in types: [ProtobufType]) -> ProtobufValue? {
    switch (field.kind, literal) {
    case (.string, .string(let bytes)), (.bytes, .string(let bytes)): return .bytes(bytes[...])
    case (.bool, .word(let word)): return word == "true" ? .varint(1) : word == "false" ? .varint(0) : nil
    case (.float, .word(let word)), (.double, .word(let word)): return field.kind.value(real: word)
    case (.enumeration, .word(let word)): return types[field.type].constantByName[word].flatMap { field.kind.value(integer: Int128($0)) }
    case (_, .word(let word)): return ProtobufLexer.integer(word).flatMap { field.kind.value(integer: $0) }
    default: return nil
    }
  }

  static func literal(_ value: ProtobufValue, of field: ProtobufField, in types: [ProtobufType]) -> ProtobufOption.Value {
    guard field.kind.isPackable else { return .string(Array(value.content)) }
    if field.kind == .enumeration, let name: String = types[field.type].constantByNumber[value.int32] { return .word(name) }
    let text: String = field.kind.text(of: value)
    return .word(text.hasSuffix(".0") ? String(text.dropLast(2)) : text)
  }

  static func escape(_ bytes: [UInt8], keepsUTF8: Bool) -> [UInt8] {
    let keepsHighBytes: Bool = keepsUTF8 && String(validating: bytes, as: UTF8.self) != nil
    let backslash: UInt8 = UInt8(ascii: "\\")
    var output: [UInt8] = []
    for byte in bytes {
      switch byte {
      case 7...13: output += [backslash, Self.controlLetters[Int(byte) - 7]]
      case backslash, UInt8(ascii: "\""), UInt8(ascii: "'"): output += [backslash, byte]
      case 0x20..<0x7F: output.append(byte)
      case 0x80... where keepsHighBytes: output.append(byte)
      default:
        output.append(backslash)
        for shift: UInt8 in [6, 3, 0] { output.append(0x30 + (byte >> shift) & 7) }
      }
    }
    return output
  }
}
