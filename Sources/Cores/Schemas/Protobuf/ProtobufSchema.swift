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
  let indexes: ProtobufIndexes
  private let messageByName: [String: Int]
  private let tree: ProtobufTree
  private let file: Int

  public init(parsing text: String, references: [ReferencedSchema]) throws(SchemaError) {
    guard references.count <= SchemaLimits.referenceCountMax else {
      throw SchemaError("more than \(SchemaLimits.referenceCountMax) references")
    }
    guard references.reduce(text.utf8.count, { $0 + $1.text.utf8.count }) <= SchemaLimits.totalBytesMax else {
      throw SchemaError("the schema and its references are larger than \(SchemaLimits.totalBytesMax) bytes")
    }
    var linker: ProtobufLinker = try ProtobufLinker.base.get()
    for reference in references { try linker.add(reference) }
    var (text, layout): (String, String?) = (text, nil)
    if ProtobufLinker.descriptor(in: text) != nil {
      // A registry stores text, so a descriptor means what its text means.
      var scratch: ProtobufLinker = linker
      let file: Int = try scratch.addMain(text)
      text = try ProtobufPrinter.text(of: file, in: scratch.tree, [.keepsEntries, .keepsMapsLast])
      layout = ProtobufIndexes(of: file, scratch).layout()
    }
    let file: Int = try linker.addMain(text)
    let tree: ProtobufTree = linker.tree
    self.canonicalText = try ProtobufPrinter.text(of: file, in: tree, .keepsEntries)
    self.normalizedText = try ProtobufPrinter.text(of: file, in: tree, .normalizes)
    (self.tree, self.file, self.indexes) = (tree, file, ProtobufIndexes(of: file, linker))
    (self.package, self.types, self.messageByName) = (tree.nodes[file].name, linker.table.types, linker.table.messageByName)
    self.messages = tree.children(.message, of: file).map { tree.nodes[$0].type }
    if let layout, layout != self.indexes.layout() { throw SchemaError("no .proto text has the descriptor's order of groups and messages") }
  }

  /// Whether serializers use these indexes for different messages.
  public func isAmbiguous(_ message: [Int]) -> Bool { (try? self.indexes.candidates(at: message).count) != 1 }

  func text(_ form: SchemaSource.Form) throws(SchemaError) -> String {
    switch form {
    case .stored: try ProtobufPrinter.text(of: self.file, in: self.tree, [.keepsEntries, .keepsMapsLast])
    case .normalized: try ProtobufPrinter.text(of: self.file, in: self.tree, [.normalizes, .keepsEntries, .keepsMapsLast])
    case .normalizedForJava: try ProtobufPrinter.text(of: self.file, in: self.tree, [.normalizes, .keepsMapsLast])
    case .serialized: self.serializedText
    }
  }

  /// The base64 `FileDescriptorProto` that a registry serves with `format=serialized`.
  public var serializedText: String {
    var output: [UInt8] = []
    ProtobufDescriptorWriter(tree: self.tree).file(self.file).withUnsafeBytes { Base64Text.append($0, to: &output) }
    return String(decoding: output, as: UTF8.self)
  }

  /// The name may be with or without the package: `shop.Order.Item` or `Order.Item`.
  public func messageIndexes(named name: String) throws(SchemaError) -> [Int] { try self.indexes.path(to: name) }

  public func incompatibilities(reading writer: ProtobufSchema) -> [Incompatibility] {
    var comparison: ProtobufCompatibility = ProtobufCompatibility(reader: self, writer: writer)
    return comparison.run()
  }

  public func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    try self.decode(payload, message: message, showsDefaults: false, into: &output)
  }

  /// A search for `false` or 0 needs the defaults, which the JSON mapping otherwise leaves out. Returns the message's name.
  @discardableResult
  func decode(_ payload: ArraySlice<UInt8>, message: [Int], showsDefaults: Bool, into output: inout [UInt8]) throws(SchemaError) -> String {
    var decoder: ProtobufDecoder = ProtobufDecoder(types: self.types, messageByName: self.messageByName)
    decoder.showsDefaults = showsDefaults
    let type: Int = try self.indexes.type(at: message)
    try decoder.decode(payload, type: type, into: &output)
    return self.types[type].fullName
  }

  public func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    var encoder: ProtobufEncoder = ProtobufEncoder(types: self.types, messageByName: self.messageByName)
    output += try encoder.encode(value, type: self.indexes.candidates(at: message)[0])
  }
}
