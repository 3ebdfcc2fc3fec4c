import JSON

/// The raw values are the registry's `schemaType`.
public enum SchemaFormat: String, CaseIterable, Sendable {
  case avro = "AVRO"
  case json = "JSON"
  case protobuf = "PROTOBUF"
}

/// Why a schema, a record or a value was rejected.
public struct SchemaError: Error, Hashable, CustomStringConvertible {
  public let description: String
  /// The work crashed or exceeded a limit, which says nothing about the input's validity.
  public let isFault: Bool

  public init(_ description: String, isFault: Bool = false) { (self.description, self.isFault) = (description, isFault) }
}

/// A schema that another refers to.
public struct ReferencedSchema: Hashable, Sendable {
  /// Avro: a full name. Protobuf: an import path. JSON Schema: the URL of a `$ref`.
  public var name: String
  public var text: String

  public init(name: String, text: String) { (self.name, self.text) = (name, text) }
}

/// One reason why a reader cannot read what a writer wrote.
public struct Incompatibility: Hashable, Sendable {
  /// The rule of a comparison that is too complex or too large to finish.
  public static let undecidable: String = "UNDECIDABLE"

  /// Confluent's `errorType`, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
  public var rule: String
  /// The field, by its name.
  public var path: String
  public var explanation: String

  public init(rule: String, path: String, explanation: String) { (self.rule, self.path, self.explanation) = (rule, path, explanation) }
}

/// Schemas and records are untrusted. Within these limits, no operation needs more than 512 KiB of stack.
public enum SchemaLimits {
  public static let textBytesMax: Int = 1 << 20
  /// Of a schema together with everything that it refers to.
  public static let totalBytesMax: Int = 8 << 20
  public static let referenceCountMax: Int = 1_000
  public static let referenceDepthMax: Int = 32
  /// Of types in a schema, and of values in a record.
  public static let nestingMax: Int = 64
  /// The JSON of one record.
  public static let decodedBytesMax: Int = 64 << 20
  /// The work of one comparison or validation.
  public static let stepsMax: Int = 1_000_000
}

/// A parsed schema of one format.
public protocol Schema: Sendable {
  /// - Parameter references: direct and indirect ones, each once and after those that it refers to.
  init(parsing text: String, references: [ReferencedSchema]) throws(SchemaError)

  /// What a registry stores and serves. Texts that differ only in layout have the same one.
  var canonicalText: String { get }
  /// What a registry stores with `normalize=true`.
  var normalizedText: String { get }

  /// Empty if this schema is backward compatible with `writer`. At most 100.
  func incompatibilities(reading writer: Self) -> [Incompatibility]

  /// Appends a record as one line of JSON. After an error, `output` may end with a part of it.
  ///
  /// - Parameters:
  ///   - payload: without the schema ID and the message indexes.
  ///   - message: Protobuf's message indexes. The other formats ignore it.
  ///   - output: receives the JSON.
  func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError)

  /// The reverse of `decode`. The value was parsed with `keepsNumberText`.
  func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError)
}
