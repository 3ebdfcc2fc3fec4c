import Base
import Environment
import Model

/// The segments that have entries in a write-ahead log.
///
/// Their files stay open: Linux is certain to report a failed writeback only to a descriptor that was open at the time.
public struct LoggedSegments: Sendable {
  public struct Item: Sendable {
    let topicID: KafkaUUID
    /// Nil once it is synced.
    var file: (any DiskFile)?
    let gate: SnapshotGate
    /// Of the last block with an entry for the segment.
    var sequence: UInt64
    /// Up to where the segment was synced or its writeback was started.
    var writtenByteCount: Int64
  }

  private var items: [TopicPartition: [Item]] = [:]
  private(set) var count = 0

  subscript(partition: TopicPartition) -> [Item] { self.items[partition] ?? [] }
  var all: [Item] { Array(self.items.keys).ordered().flatMap { self[$0] } }

  /// Returns the segment's `writtenByteCount`; nil if it is new and would take more than half of the files that may be open.
  mutating func add(_ candidate: WriteAheadCandidate, sequence: UInt64, limit: OpenFileLimit) -> Int64? {
    if let place = self.items.index(forKey: candidate.partition),
      let index = self.items.values[place].lastIndex(where: { $0.file === candidate.file })
    {
      self.items.values[place][index].sequence = sequence
      return self.items.values[place][index].writtenByteCount
    }
    guard limit.allowsMore(than: self.count * 2) else { return nil }
    let item = Item(
      topicID: candidate.topicID, file: candidate.file, gate: candidate.gate, sequence: sequence, writtenByteCount: candidate.position)
    self.items[candidate.partition, default: []].append(item)
    self.count += 1
    return candidate.position
  }

  mutating func noteWriteback(of candidate: WriteAheadCandidate, upTo position: Int64) {
    guard let index = self[candidate.partition].lastIndex(where: { $0.file === candidate.file }) else { return }
    self.items[candidate.partition]?[index].writtenByteCount = position
  }

  mutating func remove(_ partition: TopicPartition, through sequence: UInt64) {
    let kept = self[partition].filter { $0.sequence > sequence }
    self.count -= self[partition].count - kept.count
    self.items[partition] = kept.isEmpty ? nil : kept
  }

  mutating func releaseFiles(through sequence: UInt64) {
    self.items = self.items.mapValues { items in
      var items = items
      for index in items.indices where items[index].sequence <= sequence { items[index].file = nil }
      return items
    }
  }

  mutating func removeAll(through sequence: UInt64) {
    for partition in Array(self.items.keys) { self.remove(partition, through: sequence) }
  }
}
