import Environment
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Reads one tiered partition from its start again and again, at either isolation level, and searches it by time.
/// In `TieringPlan.trimmedTopic`, it also deletes records that it has read.
final class SimReplayer: Sendable {
  private struct Pass: Sendable {
    var position: Offset
    let isReadCommitted: Bool
    let isLast: Bool
  }

  private enum Phase: Sendable { case replaying, finishing, finished }

  let partition: TopicPartition
  private let client: SimClient
  private let ledger: Ledger
  private let history: HistoryCheck
  private let brokers: [SimNode]
  private let phase: Mutex<Phase> = Mutex(.replaying)

  init(_ partition: TopicPartition, _ client: SimClient, _ ledger: Ledger, _ history: HistoryCheck, brokers: [SimNode]) {
    self.brokers = brokers
    (self.partition, self.client, self.ledger, self.history) = (partition, client, ledger, history)
  }

  var isFinished: Bool { self.phase.withLock { $0 == .finished } }

  func start() {
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(2_000...12_000))) {
      self.fetch(Pass(position: .zero, isReadCommitted: self.client.random(0...1) == 0, isLast: false))
    }
  }

  /// Stops replaying and deleting.
  func stop() { self.phase.withLock { $0 = .finishing } }

  /// Reads everything once more.
  func finish() { self.fetch(Pass(position: .zero, isReadCommitted: true, isLast: true)) }

  private func retry(_ pass: Pass) {
    self.client.askForMetadata()
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(100...800))) { self.fetch(pass) }
  }

  private func fetch(_ pass: Pass) {
    guard pass.isLast || self.phase.withLock({ $0 == .replaying }) else { return }
    guard let known = self.client.view[self.partition], let peer = self.client.peer(of: known.leader) else { return self.retry(pass) }
    let position: Offset = max(pass.position, self.ledger.logStart(of: self.partition))
    let wanted: FetchRequest.FetchPartition = .init(
      partition: self.partition.partition.rawValue, currentLeaderEpoch: known.epoch.rawValue, fetchOffset: position.rawValue,
      partitionMaxBytes: 1 << Int32(self.client.random(9...17)))
    let request: FetchRequest = FetchRequest(
      maxWaitMs: 400, minBytes: 1, maxBytes: 1 << 20, isolationLevel: pass.isReadCommitted ? 1 : 0, sessionEpoch: -1,
      topics: [.init(topic: self.partition.topic, partitions: [wanted])])
    peer.call(request, notAbove: 12, timeout: .seconds(2)) { result in
      guard let data = (try? result.get())?.responses.first?.partitions.first else { return self.retry(pass) }
      if data.errorCode == .offsetOutOfRange, position >= self.ledger.logStart(of: self.partition) {
        if self.ledger.isUnclean(self.partition) { return self.start() }
        self.client.board.violate(.committedStays, "offset \(position) of \(self.partition) is out of range on node \(known.leader)")
      }
      guard data.errorCode == .none else { return self.retry(pass) }
      let batches: [SeenBatch] = self.read(data, from: position, isReadCommitted: pass.isReadCommitted, node: known.leader)
      var next: Pass = pass
      next.position = batches.last?.summary.nextOffset ?? position
      if !batches.isEmpty { self.use(batches[Int(self.client.random(0...Int64(batches.count - 1)))], known.epoch, peer) }
      if next.position.rawValue < data.highWatermark { return self.fetch(next) }
      self.client.board.count(.replayed)
      if pass.isLast { self.phase.withLock { $0 = .finished } } else { self.start() }
    }
  }

  private func read(_ data: FetchResponse.PartitionData, from start: Offset, isReadCommitted: Bool, node: NodeID) -> [SeenBatch] {
    guard let batches = try? SeenBatch.all(in: data, isReadCommitted: isReadCommitted) else {
      self.client.board.violate(.content, "node \(node) served a damaged batch of \(self.partition) from offset \(start)")
      return []
    }
    var position: Offset = start
    let end: Offset = Offset(isReadCommitted ? data.lastStableOffset : data.highWatermark)
    for batch in batches {
      let offsets: Range<Offset> = batch.summary.baseOffset..<batch.summary.nextOffset
      if !offsets.contains(position) || offsets.upperBound > end {
        self.client.board.violate(.tiering, "node \(node) served \(offsets) of \(self.partition) for offset \(position), up to \(end)")
      }
      self.history.note(batch, of: self.partition, from: node, by: self.client.name)
      position = offsets.upperBound
    }
    return batches
  }

  private func use(_ batch: SeenBatch, _ epoch: LeaderEpoch, _ peer: Peer) {
    let (offset, time, choice): (Offset, Timestamp, Int64) = (
      batch.summary.baseOffset, batch.header.maxTimestamp, self.client.random(0...7)
    )
    if choice == 0, self.partition.topic == TieringPlan.trimmedTopic, self.phase.withLock({ $0 == .replaying }) {
      return self.deleteRecords(before: batch.summary.nextOffset)
    }
    guard choice == 1, !batch.header.attributes.isControl else { return }
    let wanted: ListOffsetsRequest.ListOffsetsPartition = .init(
      partitionIndex: self.partition.partition.rawValue, currentLeaderEpoch: epoch.rawValue, timestamp: time.rawValue)
    let request: ListOffsetsRequest = .init(
      replicaId: -1, topics: [.init(name: self.partition.topic, partitions: [wanted])], timeoutMs: 1_000)
    peer.call(request, timeout: .seconds(2)) { result in
      guard let found = (try? result.get())?.topics.first?.partitions.first, found.errorCode == .none else { return }
      self.history.checkSearch(for: time, upTo: offset, in: self.partition, found: Offset(found.offset))
    }
  }

  /// One attempt. The records may be gone from now on, whatever the response.
  func deleteRecords(before offset: Offset) {
    self.client.askForMetadata()
    guard let known = self.client.view[self.partition], let peer = self.client.peer(of: known.leader) else { return }
    self.ledger.setLogStart(max(offset, self.ledger.logStart(of: self.partition)), of: self.partition)
    self.client.board.record(.note("deletes \(self.partition) before \(offset)"), self.client.subject)
    let request: DeleteRecordsRequest = DeleteRecordsRequest(
      topics: [
        .init(name: self.partition.topic, partitions: [.init(partitionIndex: self.partition.partition.rawValue, offset: offset.rawValue)])
      ],
      timeoutMs: 1_000)
    let confirm: @Sendable () -> Void = DeletionCheck.expect(offset, in: self.partition, leader: known.leader, among: self.brokers)
    peer.call(request, timeout: .seconds(2)) { result in
      guard (try? result.get())?.topics.first?.partitions.first?.errorCode == ErrorCode.none else { return }
      self.client.board.count(.deletedByRequest)
      confirm()
    }
  }
}
