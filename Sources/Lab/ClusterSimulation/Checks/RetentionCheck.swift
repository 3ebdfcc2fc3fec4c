import Base
import Broker
import Metadata
import Model
import VirtualWorld

/// No replica deletes a record that `retention.ms` and `retention.bytes` keep, and in the end every replica is within those limits.
///
/// Sizes come from the disks and ages from the producers. The `Ledger` receives each verified log start offset, and the other checkers
/// require every record from there on.
struct RetentionCheck: Sendable {
  private let topics: [SimulationPlan.Topic]
  private let clocks: [ClockError]
  /// A clock that has jumped is capped by another node's.
  private let usesAnyClock: Bool
  private let ledger: Ledger
  private let board: Board

  init(_ plan: SimulationPlan, ledger: Ledger, board: Board) {
    (self.topics, self.clocks, self.ledger, self.board) = (plan.topics.filter(\.hasRetention), plan.clocks, ledger, board)
    self.usesAnyClock = plan.hasChanges || plan.faults.kinds.contains(.clockJump)
  }

  /// Must run after each deletion, before a truncation or a power loss can shorten the log.
  func look(at node: SimNode) {
    // `RemoteLogCheck` verifies where a tiered log starts on disk.
    for topic in self.topics where topic.tiering == nil {
      for partition in topic.partitions {
        let log = node.logs.read(partition, durable: false)
        self.check(start: log.startOffset, byteCount: log.byteCount, of: partition, on: node.id, now: node.world.now)
      }
    }
  }

  /// A disk error can leave files below the log start offset that the broker reports.
  func look(at node: SimNode, deleted partition: TopicPartition, below start: Offset) {
    self.look(at: node)
    guard start > self.ledger.logStart(of: partition) else { return }
    let kept = node.batches(of: partition).filter { $0.nextOffset > start }
    self.check(start: start, byteCount: kept.reduce(0) { $0 + $1.byteCount }, of: partition, on: node.id, now: node.world.now)
  }

  /// - Parameter byteCount: of the batches that the replica still has.
  func check(start: Offset, byteCount: Int, of partition: TopicPartition, on node: NodeID, now: Instant) {
    let verified = self.ledger.logStart(of: partition)
    guard start > verified, let topic = self.topics.first(where: { $0.name == partition.topic }) else { return }
    if let limit = topic.retentionBytes, byteCount >= limit {
      self.board.count(.deletedBySize)
    } else {
      // The broker compares timestamps with its own wall clock. Both are rounded to milliseconds.
      let clocks: [ClockError] = self.usesAnyClock ? self.clocks : [self.clocks[Int(node.rawValue) - 1]]
      let error: Duration = clocks.map { $0.error(at: now) }.reduce(clocks[0].error(at: now), max) + .milliseconds(2)
      let age = self.ledger.newestTimestamp(in: verified..<start, of: partition).map { (now - $0 + error).wholeMilliseconds }
      guard let limit = topic.retentionMilliseconds, age ?? limit >= limit else {
        let youngest = age.map { "; the newest deleted record was \($0) ms old" } ?? ""
        return self.board.violate(.retention, "node \(node) deleted \(partition) below \(start), leaving \(byteCount) bytes\(youngest)")
      }
      self.board.count(.deletedByAge)
    }
    self.ledger.setLogStart(start, of: partition)
  }

  /// The time after the last write at which all records have expired by the slowest clock.
  var expiry: Duration {
    let lag = self.clocks.map { .zero - $0.wallOffset }.max() ?? .zero
    return .milliseconds(self.topics.compactMap(\.retentionMilliseconds).max() ?? 0) + max(.zero, lag)
  }

  /// The replicas that hold more than retention leaves of a topic without new writes.
  func overdue(in cluster: SimCluster) -> [String] {
    self.topics.flatMap { topic -> [String] in
      // A remote segment that overlaps local ones may not be counted.
      // A follower also keeps its segment that holds the leader's log start offset.
      let slack = topic.segmentBytes * (topic.tiering == nil ? 1 : 2)
      let limit = topic.retentionMilliseconds == nil ? (topic.retentionBytes ?? 0) + slack : 0
      return topic.partitions.flatMap { name -> [String] in
        let replicas = cluster.metadataCheck.newest?.topic(name.topic)?[name.partition]?.assignedReplicas ?? []
        let start: Offset = self.ledger.logStart(of: name)
        return replicas.compactMap(cluster.node).filter { node in
          let batches: [DiskLog.Batch] = node.batches(of: name)
          let (all, deleted): (Int, Int) =
            (batches.reduce(0) { $0 + $1.byteCount }, batches.filter { $0.nextOffset <= start }.reduce(0) { $0 + $1.byteCount })
          return all - (limit > 0 ? min(deleted, topic.segmentBytes) : 0) > limit
        }.map { node in
          let start: Offset = node.servingBroker?.partitionMeasures.first { $0.name == name }?.logStartOffset ?? .unknown
          return "\(name) on node \(node.id), which starts at \(start)"
        }
      }
    }
  }
}
