import Metadata
import Model
import NIOCore

/// Committed records that a standby has read and not yet replayed. It replays a slice per step, and publishes only whole batches.
struct CommittedBacklog: Sendable {
  struct Record: Sendable {
    var offset: Offset
    var value: ByteBuffer
  }

  /// Beyond this the standby replays without pausing, which also stops it from fetching more.
  private static var recordCountMax: Int { 200_000 }

  private var records: ArraySlice<Record> = []
  /// The offset behind the last record of each batch.
  private var batchEnds: ArraySlice<Offset> = []
  /// Everything below was read, including control records.
  var end: Offset = .zero
  /// What the records that are replayed and not published have changed.
  var delta: MetadataDelta = MetadataDelta()
  var isWaitingForTurn: Bool = false

  var isEmpty: Bool { self.records.isEmpty }
  var isOverfull: Bool { self.records.count > Self.recordCountMax }

  mutating func append(_ value: ByteBuffer, at offset: Offset) { self.records.append(Record(offset: offset, value: value)) }

  mutating func endBatch() {
    if let last = self.records.last, self.batchEnds.last != last.offset + 1 { self.batchEnds.append(last.offset + 1) }
  }

  /// How many records are left of the first batch.
  var batchRemainder: Int {
    guard let first = self.records.first, let end = self.batchEnds.first else { return 0 }
    return Int(end.rawValue - first.offset.rawValue)
  }

  /// The next record. For the last of a batch, also the offset below which everything is then replayed.
  mutating func popFirst() -> (record: Record, position: Offset?)? {
    guard let record = self.records.popFirst() else { return nil }
    if self.records.isEmpty {
      // A slice keeps its whole array alive.
      (self.records, self.batchEnds) = ([], [])
      return (record, self.end)
    }
    return (record, self.batchEnds.first == record.offset + 1 ? self.batchEnds.popFirst() : nil)
  }
}
