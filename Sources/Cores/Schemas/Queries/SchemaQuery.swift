/// A request for a `SchemaService`, and the reader of its response.
public struct SchemaQuery<Answer: Sendable>: Sendable {
  public let request: [UInt8]
  private let read: @Sendable (inout SchemaMessage) -> Answer

  init(
    _ operation: SchemaService.Operation, _ source: SchemaSource, _ arguments: [ArraySlice<UInt8>] = [],
    read: @escaping @Sendable (inout SchemaMessage) -> Answer
  ) {
    var message: SchemaMessage = SchemaMessage(texts: [operation.rawValue])
    for part in [source.message.bytes] + arguments { message.append(part) }
    (self.request, self.read) = (Array(message.bytes), read)
  }

  public func answer(from response: [UInt8]) throws(SchemaError) -> Answer {
    var message: SchemaMessage = SchemaMessage(response[...])
    let error: String = message.text()
    guard error.isEmpty else { throw SchemaError(error) }
    return self.read(&message)
  }
}

/// What a registry needs to know of a schema.
public struct SchemaSummary: Sendable {
  public let canonicalText: String
  public let normalizedText: String
  /// Which Protobuf message each index names. Schemas that differ in this must not share an ID, even if their texts are the same.
  public let messageIndexes: String
  /// The same, but only for messages that have a sibling for which they could be mistaken.
  public let rivalIndexes: String
  /// Why it may not become a new version, although it can be used. Empty if it may.
  public let flaw: String
  public let warnings: [String]
}

/// A key or a value as JSON, or else why it stays raw. What does not apply is empty.
public struct DecodedRecord: Sendable {
  public let json: ArraySlice<UInt8>
  /// Protobuf's.
  public let message: String
  public let error: String
}
