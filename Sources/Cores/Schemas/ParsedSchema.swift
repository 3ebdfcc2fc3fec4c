import Base
import JSON

/// A parsed schema of any format. `Schema` describes the members.
public enum ParsedSchema: Sendable {
  case avro(AvroSchema)
  case json(JSONSchema)
  case protobuf(ProtobufSchema)

  public init(format: SchemaFormat, parsing text: String, references: [ReferencedSchema]) throws(SchemaError) {
    switch format {
    case .avro: self = .avro(try AvroSchema(parsing: text, references: references))
    case .json: self = .json(try JSONSchema(parsing: text, references: references))
    case .protobuf: self = .protobuf(try ProtobufSchema(parsing: text, references: references))
    }
  }

  /// An Avro schema that defines the referenced types itself, each at its first use.
  public init(inliningAvro text: String, references: [ReferencedSchema]) throws(SchemaError) {
    var parser: AvroParser = AvroParser()
    var root: Int = 0
    for part in references.map({ $0.text }) + [text] {
      do { root = try parser.add(part) } catch { throw SchemaError(error.text) }
    }
    try self.init(format: .avro, parsing: AvroSchemaWriter.text(of: root, in: parser.types, firstOwn: 0, normalizes: false), references: [])
  }

  public var format: SchemaFormat {
    switch self {
    case .avro: .avro
    case .json: .json
    case .protobuf: .protobuf
    }
  }

  public var canonicalText: String {
    switch self {
    case .avro(let schema): schema.canonicalText
    case .json(let schema): schema.canonicalText
    case .protobuf(let schema): schema.canonicalText
    }
  }

  public var normalizedText: String {
    switch self {
    case .avro(let schema): schema.normalizedText
    case .json(let schema): schema.normalizedText
    case .protobuf(let schema): schema.normalizedText
    }
  }

  /// Schemas of different formats are incompatible.
  public func incompatibilities(reading writer: ParsedSchema, isLenient: Bool = false) -> [Incompatibility] {
    switch (self, writer) {
    case (.avro(let reader), .avro(let writer)): return reader.incompatibilities(reading: writer)
    case (.json(let reader), .json(let writer)): return reader.incompatibilities(reading: writer, isLenient: isLenient)
    case (.protobuf(let reader), .protobuf(let writer)): return reader.incompatibilities(reading: writer)
    case (.avro, _), (.json, _), (.protobuf, _):
      let explanation: String = "a schema of type \(self.format.rawValue) cannot read records of type \(writer.format.rawValue)"
      return [Incompatibility(rule: "SCHEMA_TYPE_CHANGED", path: "/", explanation: explanation)]
    }
  }

  public func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    switch self {
    case .avro(let schema): try schema.decode(payload, message: message, into: &output)
    case .json(let schema): try schema.decode(payload, message: message, into: &output)
    case .protobuf(let schema): try schema.decode(payload, message: message, showsDefaults: true, into: &output)
    }
  }

  /// Decodes what follows a schema ID. Returns the name of a Protobuf message.
  public func decode(record: ArraySlice<UInt8>, into output: inout [UInt8]) throws(SchemaError) -> String? {
    guard case .protobuf(let schema) = self else {
      try self.decode(record, message: [], into: &output)
      return nil
    }
    var payload: ArraySlice<UInt8> = record
    let message: [Int] = try SchemaTag.takeMessageIndexes(from: &payload)
    return try schema.decode(payload, message: message, showsDefaults: true, into: &output)
  }

  /// The text is JSON. A string needs no quotes, unless it begins like JSON: a broken object must not become a union's string.
  public func encode(text: [UInt8], message: [Int]) throws(SchemaError) -> [UInt8] {
    func encoded(_ value: JSONValue) throws(SchemaError) -> [UInt8] {
      var bytes: [UInt8] = []
      try self.encode(value, message: message, into: &bytes)
      return bytes
    }
    do { return try encoded(text.withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }) } catch {
      if let word = String(validating: text, as: UTF8.self), !word.isEmpty {
        let first: Unicode.Scalar? = word.unicodeScalars.first { !$0.properties.isWhitespace && !$0.properties.isDefaultIgnorableCodePoint }
        if !["{", "[", "\""].contains(first), let bytes = try? encoded(.string(word)) { return bytes }
      }
      throw error as? SchemaError ?? SchemaError("it is not JSON: \(error)")
    }
  }

  public func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    switch self {
    case .avro(let schema): try schema.encode(value, message: message, into: &output)
    case .json(let schema): try schema.encode(value, message: message, into: &output)
    case .protobuf(let schema): try schema.encode(value, message: message, into: &output)
    }
  }
}
