import Model
import NIOCore
import Records
import Synchronization
import VirtualWorld

/// Every copy of a committed batch is the same, in objects and in fetch responses, and has the records that the `Ledger` expects.
/// It is listed as aborted exactly if its marker aborts it. A search by time skips no batch.
final class HistoryCheck: Sendable {
  private let ledger: Ledger
  private let board: Board
  private let world: World
  private let batches: Mutex<[TopicPartition: [Offset: SeenBatch]]> = Mutex([:])

  init(ledger: Ledger, board: Board, world: World) { (self.ledger, self.board, self.world) = (ledger, board, world) }

  func note(_ batch: SeenBatch, of partition: TopicPartition, from node: NodeID, by reader: String) {
    if self.ledger.isUnclean(partition) { return }
    let offset: Offset = batch.summary.baseOffset
    let known: SeenBatch? = self.batches.withLock { $0[partition]?[offset] }
    if known == nil || batch.isAborted != nil { self.batches.withLock { $0[partition, default: [:]][offset] = batch } }
    if let known {
      if known.summary != batch.summary {
        self.board.violate(.committedStays, "\(reader) has \(batch.summary) in \(partition), where \(known.summary) was")
      } else if let before = known.isAborted, batch.isAborted == !before {
        self.board.violate(.transactions, "\(reader) disagrees with an earlier list on whether \(partition) at \(offset) is aborted")
      }
    } else if !batch.header.attributes.isTransactional {
      for record in batch.records {
        guard let id = record.value.flatMap({ RecordID(of: $0) }) else {
          return self.board.violate(.content, "\(reader) has a record in \(partition) at \(record.offset) that no producer sent")
        }
        self.ledger.read(id, at: record.offset, of: partition, from: node, by: reader, now: self.world.now)
      }
    }
  }

  /// - Parameter time: of a batch at `bound` that the same leader has served.
  func checkSearch(for time: Timestamp, upTo bound: Offset, in partition: TopicPartition, found: Offset) {
    let (start, known): (Offset, [Offset: SeenBatch]) = (
      self.ledger.logStart(of: partition), self.batches.withLock { $0[partition] ?? [:] }
    )
    guard bound >= start, !self.ledger.isUnclean(partition) else { return }
    self.board.count(.timeQuery)
    let isLate: Bool = known.contains { $0 >= start && $0 < found && $1.header.maxTimestamp >= time && !$1.header.attributes.isControl }
    if found < .zero || isLate || known[found]?.header.maxTimestamp ?? time < time {
      self.board.violate(.tiering, "a search in \(partition) for the time of offset \(bound) returned offset \(found)")
    }
  }

  /// After every transaction has ended and the partition was replayed.
  func auditAborts(in partition: TopicPartition) {
    var aborts: [ProducerID: Bool] = [:]
    for (offset, batch) in self.batches.withLock({ $0[partition] ?? [:] }).sorted(by: { $0.key > $1.key }) {
      if batch.header.attributes.isControl { aborts[batch.header.producerID] = batch.isAbortMarker }
      if let isAborted = batch.isAborted, isAborted != aborts[batch.header.producerID] {
        return self.board.violate(
          .transactions, "\(partition) at \(offset) is \(isAborted ? "" : "not ")listed as aborted, which contradicts its marker")
      }
    }
  }
}
