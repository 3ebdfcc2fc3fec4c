import Model
import NIOCore
import Records
import Shares

/// Builds one record batch of dead letters, with the headers of KIP-1191.
struct DeadLetterBatch {
  private let group: String
  private let source: TopicPartition
  private let time: Timestamp
  private let byteCountMax: Int
  private let copiesRecords: Bool
  private let workspace: RecordWorkspace = RecordWorkspace()
  private var builder: RecordBatchBuilder = RecordBatchBuilder()
  /// The offsets that the batch stands for.
  private(set) var ranges: [Range<Offset>] = []

  init(group: String, source: TopicPartition, time: Timestamp, byteCountMax: Int, copiesRecords: Bool) {
    self.copiesRecords = copiesRecords
    (self.group, self.source, self.time, self.byteCountMax) = (group, source, time, byteCountMax)
  }

  /// Adds letters until the batch is full, and returns it.
  /// - Parameter read: gives the log's batch that holds an offset, or the next. Nil if there is none, or if records are not copied.
  mutating func build(_ letters: [DeadLetters], read: (Offset) throws -> ByteBuffer?) throws -> ByteBuffer {
    var (records, record): (RecordIterator?, RecordView?) = (nil, nil)
    filling: for letter in letters {
      var offset: Offset = letter.range.lowerBound
      defer { self.ranges.append(letter.range.lowerBound..<offset) }
      while offset < letter.range.upperBound {
        if records?.header.nextOffset ?? offset <= offset, let bytes = try read(offset) {
          // A batch that cannot be decoded is a likely reason for a rejection. Its letters then only name their origin.
          records = try? RecordBatchView(frontOf: bytes).records(using: self.workspace.decompressor)
          record = try? records?.next()
        }
        while record?.offset ?? offset < offset { record = try? records?.next() }
        let original: RecordView? = record?.offset == offset ? record : nil
        let omission: String? = self.copiesRecords && original == nil ? "The record has been deleted or cannot be decoded." : nil
        guard try self.add(offset, letter, copying: original, omission: omission) else { break filling }
        offset = offset + 1
      }
    }
    return try self.builder.finish(using: self.workspace.compressor)
  }

  /// Returns false if the letter has to go into the next batch. A record that is too large for any batch is not copied.
  private mutating func add(_ offset: Offset, _ letter: DeadLetters, copying record: RecordView?, omission: String? = nil) throws -> Bool {
    let origin: KeyValuePairs<String, String> = [
      "topic": self.source.topic, "partition": "\(self.source.partition)", "offset": "\(offset)", "group": self.group,
      "delivery.count": "\(letter.deliveryCount)",
      "message": letter.isRejected ? "Offset rejected by client." : "Offset delivery count exceeded the threshold.",
    ]
    var headers: [RecordHeader] = record.map { Array($0.headers) } ?? []
    for (name, value) in origin { headers.append(RecordHeader(key: "__dlq.errors.\(name)", value: ByteBuffer(string: value))) }
    if let omission { headers.append(RecordHeader(key: "__dlq.errors.omitted", value: ByteBuffer(string: omission))) }
    let byteCount: Int =
      self.builder.uncompressedByteCount
      + RecordBatchBuilder.maximumByteCount(
        keyByteCount: record?.key?.readableBytes ?? 0, valueByteCount: record?.value?.readableBytes ?? 0, headers: headers)
    if !self.builder.isEmpty, byteCount > min(self.byteCountMax, 1 << 20) { return false }
    if record != nil, byteCount > self.byteCountMax {
      let reason: String = "The record needs \(byteCount) bytes, but this topic's limit is \(self.byteCountMax)."
      return try self.add(offset, letter, copying: nil, omission: reason)
    }
    try self.builder.append(timestamp: self.time, key: record?.key, value: record?.value, headers: headers)
    return true
  }
}
