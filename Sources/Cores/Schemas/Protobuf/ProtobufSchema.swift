import Base
import JSON

/// A Protocol Buffers file, from .proto text or from a base64 `FileDescriptorProto`.
public struct ProtobufSchema: Schema {
  public let canonicalText: String
  public let normalizedText: String
  let package: String
  let types: [ProtobufType]
  /// The top-level messages.
  let messages: [Int]
  /// A file that has only one public import stands for the imported file in message indexes.
  private let indexedMessages: [Int]
  private let messageByName: [String: Int]
  private let descriptor: [UInt8]

  public init(parsing text: String, references: [ReferencedSchema]) throws(SchemaError) {
    guard references.count <= SchemaLimits.referenceCountMax else {
      throw SchemaError("more than \(SchemaLimits.referenceCountMax) references")
    }
    guard references.reduce(text.utf8.count, { $0 + $1.text.utf8.count }) <= SchemaLimits.totalBytesMax else {
      throw SchemaError("the schema and its references are larger than \(SchemaLimits.totalBytesMax) bytes")
    }
    var linker: ProtobufLinker = try ProtobufLinker.base.get()
    for reference in references { try linker.add(reference) }
    var text: String = text
    if ProtobufLinker.descriptor(in: text) != nil {
      // A registry stores text, so a descriptor means what its text means.
      var scratch: ProtobufLinker = linker
      text = try ProtobufPrinter.text(of: scratch.addMain(text), in: scratch.tree, normalizes: false)
    }
    let file: Int = try linker.addMain(text)
    let tree: ProtobufTree = linker.tree
    self.canonicalText = try ProtobufPrinter.text(of: file, in: tree, normalizes: false)
    self.normalizedText = try ProtobufPrinter.text(of: file, in: tree, normalizes: true)
    self.descriptor = ProtobufDescriptorWriter(tree: tree).file(file)
    (self.package, self.types, self.messageByName) = (tree.nodes[file].name, linker.table.types, linker.table.messageByName)
    self.messages = tree.children(.message, of: file).map { tree.nodes[$0].type }
    let exports: [Int] = tree.nodes[file].children.filter { tree.nodes[$0].label == .public }
    let indexed: Int = self.messages.isEmpty && exports.count == 1 ? tree.nodes[exports[0]].target : file
    self.indexedMessages = tree.children(.message, of: indexed).map { tree.nodes[$0].type }
  }

  /// The base64 `FileDescriptorProto` that a registry serves with `format=serialized`.
  public var serializedText: String {
    var output: [UInt8] = []
    self.descriptor.withUnsafeBytes { Base64Text.append($0, to: &output) }
    return String(decoding: output, as: UTF8.self)
  }

  /// The name may be with or without the package: `shop.Order.Item` or `Order.Item`.
  public func messageIndexes(named name: String) throws(SchemaError) -> [Int] {
    let fullName: String = name.hasPrefix(".") ? String(name.dropFirst()) : name
    let found: [Int]? =
      self.indexes(in: self.indexedMessages) { $0.fullName == fullName } ?? self.indexes(in: self.indexedMessages) { $0.localName == name }
    if let found { return found }
    let names: String = self.indexedMessages.prefix(10).map { self.types[$0].fullName }.joined(separator: ", ")
    throw SchemaError("the schema has no message '\(name)'" + (names.isEmpty ? "" : "; it has \(names)"))
  }

  public func incompatibilities(reading writer: ProtobufSchema) -> [Incompatibility] {
    var comparison: ProtobufCompatibility = ProtobufCompatibility(reader: self, writer: writer)
    return comparison.run()
  }

  public func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    try self.decode(payload, message: message, showsDefaults: false, into: &output)
  }

  public func messageName(at indexes: [Int]) throws(SchemaError) -> String { self.types[try self.type(at: indexes)].fullName }

  /// A search for `false` or 0 needs the defaults, which the JSON mapping otherwise leaves out.
  func decode(_ payload: ArraySlice<UInt8>, message: [Int], showsDefaults: Bool, into output: inout [UInt8]) throws(SchemaError) {
    var decoder: ProtobufDecoder = ProtobufDecoder(types: self.types, messageByName: self.messageByName)
    decoder.showsDefaults = showsDefaults
    try decoder.decode(payload, type: self.type(at: message), into: &output)
  }

  public func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    var encoder: ProtobufEncoder = ProtobufEncoder(types: self.types, messageByName: self.messageByName)
    output += try encoder.encode(value, type: self.type(at: message))
  }

  private func indexes(in messages: [Int], where matches: (ProtobufType) -> Bool) -> [Int]? {
    for (index, type) in messages.enumerated() where !self.types[type].isMapEntry {
      if matches(self.types[type]) { return [index] }
      if let rest: [Int] = self.indexes(in: self.types[type].nested, where: matches) { return [index] + rest }
    }
    return nil
  }

  private func type(at indexes: [Int]) throws(SchemaError) -> Int {
    var (type, candidates): (Int, [Int]) = (0, self.indexedMessages)
    for index in indexes.isEmpty ? [0] : indexes {
      guard candidates.indices.contains(index), !self.types[candidates[index]].isMapEntry else {
        throw SchemaError("the schema has no message at the indexes \(indexes.prefix(SchemaLimits.nestingMax))")
      }
      type = candidates[index]
      candidates = self.types[type].nested
    }
    return type
  }
}
