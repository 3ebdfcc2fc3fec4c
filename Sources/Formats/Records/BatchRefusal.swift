import Model

/// Why a produced batch is not taken, as the partition's part of a ProduceResponse says it (KIP-467).
public struct BatchRefusal: Error, Hashable, Sendable, CustomStringConvertible {
  /// The record that made the batch fail, by its place in the batch.
  public struct RecordRefusal: Hashable, Sendable {
    public var index: Int32
    public var message: String
  }

  /// More than so many are not listed, so that a large batch cannot make a larger answer. Clients fail the others with the batch.
  public static let maximumRecordRefusals = 100

  public var code: ErrorCode
  public var message: String
  public var records: [RecordRefusal]
  /// Its only fault is a schema ID that is not known for the topic, and that may be new.
  public var dependsOnRegistry: Bool = false

  public init(_ code: ErrorCode, _ message: String, records: [RecordRefusal] = []) {
    (self.code, self.message, self.records) = (code, message, records)
  }

  init(_ error: RecordError) { self.init(error.code, error.description) }

  public var description: String {
    (["\(self.code): \(self.message)"] + self.records.map { "record \($0.index): \($0.message)" }).joined(separator: "; ")
  }
}
