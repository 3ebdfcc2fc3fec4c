/// A schema's text with all that it refers to. Its queries run no parser, so a broker can send them to another process.
public struct SchemaSource: Sendable {
  public enum Form: String, Sendable {
    /// What a registry stores, without and with `normalize`. Both keep Protobuf's message indexes.
    case stored, normalized
    /// Java's serializer, when it normalizes, counts no map entries in message indexes.
    case normalizedForJava
    case serialized
  }

  public let format: SchemaFormat
  private let text: String
  private let references: [ReferencedSchema]
  private let inlines: Bool

  /// - Parameter inlines: whether an Avro schema gets the definitions of the referenced types.
  public init(format: SchemaFormat, text: String, references: [ReferencedSchema], inlines: Bool = false) {
    (self.format, self.text, self.references, self.inlines) = (format, text, references, inlines)
  }

  init(_ message: consuming SchemaMessage) {
    (self.format, self.inlines, self.text) = (SchemaFormat(rawValue: message.text()) ?? .avro, message.text() == "true", message.text())
    self.references = message.rest { ReferencedSchema(name: $0.text(), text: $0.text()) }
  }

  var message: SchemaMessage {
    SchemaMessage(texts: [self.format.rawValue, "\(self.inlines)", self.text] + self.references.flatMap { [$0.name, $0.text] })
  }

  public var byteCount: Int { self.references.reduce(self.text.utf8.count) { $0 + $1.text.utf8.count } }

  /// Never in a broker's process.
  public func parse() throws(SchemaError) -> ParsedSchema {
    if self.inlines { return try ParsedSchema(inliningAvro: self.text, references: self.references) }
    return try ParsedSchema(format: self.format, parsing: self.text, references: self.references)
  }

  public var summary: SchemaQuery<SchemaSummary> {
    SchemaQuery(.summarize, self) {
      SchemaSummary(
        canonicalText: $0.text(), normalizedText: $0.text(), messageIndexes: $0.text(), rivalIndexes: $0.text(), flaw: $0.text(),
        warnings: $0.rest { $0.text() })
    }
  }

  public func text(_ form: Form) -> SchemaQuery<String> { SchemaQuery(.format, self, [ArraySlice(form.rawValue.utf8)]) { $0.text() } }

  public func incompatibilities(reading writer: SchemaSource, isLenient: Bool) -> SchemaQuery<[Incompatibility]> {
    SchemaQuery(.compare, self, [writer.message.bytes, isLenient ? [1] : []]) {
      $0.rest { Incompatibility(rule: $0.text(), path: $0.text(), explanation: $0.text()) }
    }
  }

  /// Each record is what follows its schema ID. The answer lacks the last ones if their JSON is too large.
  public func decoding(_ records: [ArraySlice<UInt8>]) -> SchemaQuery<[DecodedRecord]> {
    SchemaQuery(.decode, self, records) { $0.rest { DecodedRecord(json: $0.next(), message: $0.text(), error: $0.text()) } }
  }

  /// As the first message, if the schema is Protobuf.
  public func encoding(text: [UInt8]) -> SchemaQuery<[UInt8]> { SchemaQuery(.encode, self, [text[...]]) { Array($0.next()) } }
}
