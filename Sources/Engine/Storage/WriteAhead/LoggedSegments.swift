import Base
import Environment
import Model

/// The segments that have entries in a write-ahead log.
///
/// Their files stay open: Linux is certain to report a failed writeback only to a descriptor that was open at the time.
public struct LoggedSegments<Disk: DiskPort>: Sendable {
  public struct Item: Sendable {
    let topicID: KafkaUUID
    /// Nil once it is synced.
    var file: Disk.File?
    let gate: SnapshotGate
    /// Of the last block with an entry for the segment.
    var sequence: UInt64
  }

  private var items: [TopicPartition: [Item]] = [:]
  private(set) var count = 0

  subscript(partition: TopicPartition) -> [Item] { self.items[partition] ?? [] }
  var all: [Item] { Array(self.items.keys).ordered().flatMap { self[$0] } }

  /// Returns false if the segment is new and would take more than half of the files that may be open.
  mutating func add(_ candidate: WriteAheadCandidate<Disk>, sequence: UInt64, limit: OpenFileLimit) -> Bool {
    if let place = self.items.index(forKey: candidate.partition),
      let index = self.items.values[place].lastIndex(where: { $0.file === candidate.file })
    {
      self.items.values[place][index].sequence = sequence
      return true
    }
    guard limit.allowsMore(than: self.count * 2) else { return false }
    let item = Item(topicID: candidate.topicID, file: candidate.file, gate: candidate.gate, sequence: sequence)
    self.items[candidate.partition, default: []].append(item)
    self.count += 1
    return true
  }

  mutating func remove(_ partition: TopicPartition, through sequence: UInt64) {
    let kept = self[partition].filter { $0.sequence > sequence }
    self.count -= self[partition].count - kept.count
    self.items[partition] = kept.isEmpty ? nil : kept
  }

  mutating func releaseFiles(through sequence: UInt64) {
    self.items = self.items.mapValues { items in
      items.map { $0.sequence > sequence ? $0 : Item(topicID: $0.topicID, file: nil, gate: $0.gate, sequence: $0.sequence) }
    }
  }

  mutating func removeAll(through sequence: UInt64) {
    for partition in Array(self.items.keys) { self.remove(partition, through: sequence) }
  }
}
