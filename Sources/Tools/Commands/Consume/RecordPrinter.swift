import ClusterAdmin
import CommandSupport
import KafkaClient

/// Prints the records that match a filter, up to a limit.
struct RecordPrinter: Sendable {
  /// Nil for JSON.
  private let format: RecordFormat?
  private let limit: Int
  let filter: RecordFilter
  private var topic: (name: String, bytes: [UInt8]) = ("", [])
  private(set) var count: Int = 0
  private(set) var byteCount: Int = 0
  /// After the last record that was printed.
  private(set) var nextOffset: Int64 = 0

  init(format: RecordFormat?, filter: RecordFilter, limit: Int) { (self.format, self.filter, self.limit) = (format, filter, limit) }

  var isFull: Bool { self.count >= self.limit }

  /// Returns whether it takes more.
  mutating func append(_ record: StoredRecord, to output: inout [UInt8]) -> Bool {
    if record.partition.topic != self.topic.name { self.topic = (record.partition.topic, Array(record.partition.topic.utf8)) }
    if let format { format.append(record, topic: self.topic.bytes, to: &output) } else { RecordEnvelope.append(record, to: &output) }
    (self.count, self.nextOffset) = (self.count + 1, record.offset + 1)
    return !self.isFull
  }

  mutating func print(_ batch: ConsumedBatch, to output: inout StandardOutput) async throws {
    try await self.filter.prepare(batch)
    // Compaction may have left no record of it.
    self.nextOffset = batch.lastOffset + 1
    self.byteCount += batch.byteCount
    var result: Result<Void, any Error> = .success(())
    output.append { [filter = self.filter] bytes in result = Result { try filter.forEachMatch(in: batch) { self.append($0, to: &bytes) } } }
    try result.get()
  }
}
