import Broker
import Environment
import Model
import RemoteLog
import Synchronization
import Tiering
import VirtualWorld
import Wire

/// Watches every change of the bucket. For a topic whose deletion nobody has requested:
///
/// - Every object that its manifests name exists, and the catalog lists the topic before the first is written.
/// - The leader epoch of a manifest never falls. It loses records that must be kept only in a topic with unclean elections.
/// - Each offset from the `Ledger`'s log start on is in the manifest before any replica lacks it on disk.
final class RemoteLogCheck: Sendable {
  private struct State: Sendable {
    /// By directory, for all that the catalog has ever listed.
    var partitions: [String: TopicPartition] = [:]
    var logs: [TopicPartition: StoredLog] = [:]
    var deletedTopics: Set<String> = []
  }

  let bucket: VirtualBucket
  let history: HistoryCheck
  let topics: [SimulationPlan.Topic]
  private let ledger: Ledger
  private let board: Board
  private let state: Mutex<State> = Mutex(State())

  init?(_ plan: SimulationPlan, seed: UInt64, ledger: Ledger, board: Board, world: World) {
    guard let tiering = plan.tiering else { return nil }
    (self.topics, self.ledger, self.board) = (plan.clientTopics.filter { $0.tiering != nil }, ledger, board)
    (self.bucket, self.history) = (VirtualBucket(seed: seed), HistoryCheck(ledger: ledger, board: board, world: world))
    self.bucket.faults = tiering.healthy
    self.bucket.observe { [weak self] in self?.record($0) }
  }

  func log(of partition: TopicPartition) -> StoredLog { self.state.withLock { $0.logs[partition] } ?? StoredLog() }

  func allowDeletion(of topic: String) { self.state.withLock { _ = $0.deletedTopics.insert(topic) } }

  /// The objects of partitions that no live topic's manifest names.
  var orphans: [String] {
    self.bucket.keys(in: "topics/").filter { key in self.livePartition(of: key).map { !self.log(of: $0).keys.contains(key) } ?? true }
  }

  func look(at node: SimNode, _ replicas: [BrokerMeasures.Partition]) {
    for replica in replicas where self.topics.contains(where: { $0.name == replica.name.topic }) {
      let (name, start): (TopicPartition, Offset) = (replica.name, self.ledger.logStart(of: replica.name))
      if replica.logStartOffset > start {
        self.board.violate(.retention, "\(name) starts at \(replica.logStartOffset) on node \(node.id), but must be kept from \(start) on")
      }
      let localStart: Offset = node.logs.read(name, durable: false, lastSegmentOnly: true).startOffset
      let end: Offset = max(start, self.log(of: name).highestEnd)
      if localStart > end { self.board.violate(.tiering, "\(end..<localStart) of \(name) is neither on node \(node.id) nor in the store") }
    }
  }

  private func record(_ event: VirtualBucket.Event) {
    switch event {
    case .written(RemoteFormat.catalogKey): self.readCatalog()
    case .written(let key): if key.hasPrefix("topics/") { self.written(key) }
    case .deleted(let key):
      self.board.count(.objectDeleted)
      guard let name = self.livePartition(of: key), self.log(of: name).keys.contains(key) else { return }
      self.board.violate(.tiering, "\(key) was deleted, but the manifest of \(name) needs it")
    case .rangeRead(let isCorrupt): self.board.count(isCorrupt ? .storeCorrupted : .remoteRead)
    case .rejected(let kind): self.board.count(kind == .throttled ? .storeThrottled : kind == .denied ? .storeDenied : .storeDown)
    case .responseLost: self.board.count(.storeResponseLost)
    case .arrivedLate: self.board.count(.storeRequestLate)
    }
  }

  private func readCatalog() {
    guard let bytes = self.bucket.contents(of: RemoteFormat.catalogKey),
      let catalog: RemoteCatalogObject = try? RemoteFormat.decode(bytes, name: "")
    else { return self.board.violate(.tiering, "the catalog is corrupt") }
    for topic in catalog.topics where topic.hasObjects {
      for index in (0..<topic.partitionCount).map({ PartitionID($0) }) {
        self.state.withLock {
          $0.partitions[RemoteFormat.directory(of: TopicIDPartition(topic.topicId, index))] = TopicPartition(topic.name, index)
        }
      }
    }
    if catalog.disputeId != .zero { self.board.violate(.tiering, "the cluster disputes its own prefix") }
    for topic in catalog.topics where topic.isLost { self.board.violate(.tiering, "the catalog lists \(topic.name) as unknown") }
    for topic in catalog.deletedTopics {
      guard let name = self.livePartition(of: RemoteFormat.directory(of: TopicIDPartition(topic.topicId, PartitionID(0)))) else { continue }
      self.board.violate(.tiering, "the catalog lists the live topic \(name.topic) as deleted")
    }
  }

  private func written(_ key: String) {
    let directory: String = Self.directory(of: key)
    if self.state.withLock({ $0.partitions[directory] == nil }) { self.board.violate(.tiering, "the catalog lacks the topic of \(key)") }
    if key.hasSuffix(SetAsideList.objectName) { return }
    guard key.hasSuffix(RemoteManifest.objectName) else { return self.board.count(key.hasSuffix(".zst") ? .partUploaded : .manifestPage) }
    guard let name = self.livePartition(of: key) else { return }
    var log: StoredLog = self.log(of: name)
    let (epoch, end): (Int32, Offset) = (log.manifest.leaderEpoch, log.end)
    do {
      for batch in try log.update(from: self.bucket, directory: directory) {
        if batch.isAborted == true { self.board.count(.abortUploaded) }
        if self.topics.contains(where: { $0.name == name.topic }) { self.history.note(batch, of: name, from: .none, by: "the store") }
      }
    } catch { return self.board.violate(.tiering, "the remote log of \(name) is not whole: \(error)") }
    self.state.withLock { $0.logs[name] = log }
    let summary: String = "the manifest of \(name) has \(log.start..<log.end) in epoch \(log.manifest.leaderEpoch)"
    self.board.record(.note(summary), .client("store"))
    // A leader that has not heard of a deletion may upload those records again.
    let start: Offset = self.ledger.logStart(of: name)
    if log.manifest.leaderEpoch < epoch || max(log.end, start) < end && !self.ledger.isUnclean(name) {
      self.board.violate(.tiering, "\(summary), after it ended at \(end) in epoch \(epoch)")
    }
    if log.start > start { self.board.violate(.retention, "\(summary), but the log must be kept from \(start) on") }
  }

  private func livePartition(of key: String) -> TopicPartition? {
    self.state.withLock { state in
      guard let name = state.partitions[Self.directory(of: key)], !state.deletedTopics.contains(name.topic) else { return nil }
      return name
    }
  }

  private static func directory(of key: String) -> String { key.lastIndex(of: "/").map { String(key[...$0]) } ?? "" }
}

extension SimNode {
  /// The batches of its replica: those in the object store, and then those on its disk.
  func batches(of partition: TopicPartition) -> [DiskLog.Batch] {
    let local: DiskLog = self.logs.read(partition, durable: false)
    return (self.remoteCheck?.log(of: partition).batches.filter { $0.baseOffset < local.startOffset } ?? []) + local.batches
  }
}
