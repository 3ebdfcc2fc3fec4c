import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage

/// Creates or opens a partition's log and puts it into service. Blocks.
final class PartitionFactory: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  let directoryAssignments: DirectoryAssignments
  private let strays: StrayLogs
  private let topicSettings: TopicSettings
  private let replicator: Replicator
  private let tiering: TieredStorage
  private let unsyncedTopics: UnsyncedTopics

  init(
    node: NodeContext, directories: ServedDirectories, directoryAssignments: DirectoryAssignments, strays: StrayLogs,
    topicSettings: TopicSettings, replicator: Replicator, tiering: TieredStorage, unsyncedTopics: UnsyncedTopics
  ) {
    self.node = node
    self.directories = directories
    self.directoryAssignments = directoryAssignments
    self.strays = strays
    self.topicSettings = topicSettings
    self.replicator = replicator
    self.tiering = tiering
    self.unsyncedTopics = unsyncedTopics
  }

  /// The partition that `open` puts into service, or the place of one that is out of it.
  ///
  /// - Parameter hold: returns a replica for the errors that make it wait for the operator.
  func slot(
    of partition: TopicPartition, hold: (StorageError) -> HeldReplica? = { _ in nil }, _ open: () throws(StorageError) -> Partition
  ) -> HostedTopic.Slot {
    do throws(StorageError) { return .hosted(try open()) } catch {
      if let replica = hold(error) { return .held(replica) }
      self.node.events.record(.partitionOffline(partition, cause: error))
      return .offline(canPass: error.canPass)
    }
  }

  /// Makes a partition's log; `assignRole` has to follow. What an earlier topic of this name left is set aside.
  func createLog(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ config: TopicConfig, _ needs: LogNeeds = LogNeeds()
  ) throws(StorageError) -> Partition {
    let settings = self.topicSettings.settings(config)
    let assigned = image.directory(of: self.node.config.nodeID)
    if let loss = self.directories.loss(of: partition, assigned: assigned) { throw loss }
    let directory = self.directories.home(of: partition, assigned: assigned, isOnlyCopy: image.assignedReplicas.count == 1)
    if let cause = directory.health.failure {
      throw .offline(path: directory.store.directory(of: partition), reason: "its log directory failed: \(cause)")
    }
    try self.strays.requireNoLogInFailedDirectory(partition, image, home: directory, isAtStart: needs.isAbsentAtStart)
    try self.strays.setTwinsAside(of: partition, topicID, in: directory, assigned: assigned)
    if needs.mustExist {
      let path: String = directory.store.directory(of: partition)
      let exists: Bool
      do throws(DiskError) { exists = try directory.store.disk.kind(of: path) != nil } catch { throw .disk(error) }
      guard exists else { throw .notFound(path: path) }
    }
    // An only replica that is given up leads again without an unclean election.
    let isReplacement = config.hasObjects && image.assignedReplicas.count == 1 && image.leaderEpoch > LeaderEpoch(0)
    func create() throws(StorageError) -> PartitionLog {
      try PartitionLog.create(
        in: directory.store, topicPartition: partition, topicID: topicID, config: settings.log, awaitsRemoteLog: isReplacement,
        now: self.node.environment.wallClock())
    }
    let log: PartitionLog
    do throws(StorageError) { log = try create() } catch {
      // The next attempt opens the new directory, and finishes the log.
      if case .disk(let cause) = error, cause.kind == .noSpace,
        (try? directory.store.disk.kind(of: directory.store.directory(of: partition))) != nil
      {
        self.node.events.record(.partitionCreated(partition, topicID: topicID))
      }
      guard case .alreadyExists = error else { throw error }
      guard let objection = try StrayLogs.objection(to: partition, in: directory, of: topicID) else {
        // Its own: the replica was here before, and its log goes on.
        return try self.loadLog(partition, topicID, image, config, needs)
      }
      if needs.mustExist { throw .offline(path: directory.store.directory(of: partition), reason: objection) }
      do throws(DiskError) { try self.strays.setAside(partition, in: directory, reason: objection) } catch { throw .disk(error) }
      log = try create()
    }
    try self.strays.claim(partition, for: directory, assigned: assigned)
    self.node.events.record(.partitionCreated(partition, topicID: topicID))
    return self.partition(of: log, in: directory, topicID, image, settings, highWatermark: nil)
  }

  /// Opens a partition's log; `assignRole` has to follow.
  func loadLog(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ config: TopicConfig, _ needs: LogNeeds
  ) throws(StorageError) -> Partition {
    let settings = self.topicSettings.settings(config)
    let directory = self.directories.home(of: partition)
    let assigned: KafkaUUID = image.directory(of: self.node.config.nodeID)
    try self.strays.settleMove(of: partition, topicID, assigned: assigned, isCompacted: settings.log.compaction != nil)
    var report = RecoveryReport(topicPartition: partition, wasClean: true, recoveryPoint: .zero)
    let log: PartitionLog
    do throws(StorageError) {
      log = try PartitionLog.open(
        in: directory.store, topicPartition: partition, topicID: topicID, config: settings.log,
        now: self.replicator.lease.timestamp(self.node.environment), mustBeComplete: needs.mustBeComplete,
        start: self.startCheck(of: partition, image, settings.log, needs), report: &report)
    } catch {
      if case .startMissing(_, let offsets) = error, !needs.mustBeComplete, needs.mayStartOver {
        let reason: String = "it lacks the segments of offsets \(offsets.lowerBound) to \(offsets.upperBound + -1), and is copied again"
        do throws(DiskError) { try self.strays.setAside(partition, in: directory, reason: reason) } catch { throw .disk(error) }
        return try self.createLog(partition, topicID, image, config)
      }
      // What was cut is cut, and the next try does not find it any more.
      if report.removedByteCount > 0 || !report.notices.isEmpty { self.node.events.record(.logRecovered(report)) }
      throw error
    }
    if report.isWorthTelling { self.node.events.record(.logRecovered(report)) }
    // Under an earlier epoch, those records would pass for corrupt, or be truncated.
    if let last = log.leaderEpochs.entries.last(where: { $0.startOffset < log.logEndOffset }), last.epoch > image.leaderEpoch {
      let cause: String = "it has records of leader epoch \(last.epoch), but the metadata has only reached \(image.leaderEpoch)"
      throw .offline(path: log.directory, reason: "\(cause). Put the newer metadata back, or run `apus quorum recover`")
    }
    let highWatermark = directory.store.checkpointedHighWatermark(of: partition)
    return self.partition(of: log, in: directory, topicID, image, settings, highWatermark: highWatermark)
  }

  private func startCheck(of name: TopicPartition, _ image: PartitionImage, _ config: LogConfig, _ needs: LogNeeds) -> StartCheck {
    let own: NodeID = self.node.config.nodeID
    guard image.assignedReplicas.count > 1 else {
      // The first segments of these logs hold current state. Those of any log may be on a disk that is absent.
      let holdsState: Bool = config.compaction != nil || TopicName.isInternal(name.topic)
      return needs.mustBeComplete && (holdsState || !self.directories.former.isEmpty) ? .noted : .none
    }
    let assigned: KafkaUUID = image.directory(of: own)
    let isRelocated: Bool = assigned.isReservedDirectory ? assigned == .lostDirectory : assigned != self.directories.home(of: name).id
    // Compaction leaves gaps, so only a leader's copy is sure to be better.
    let isReplaceable: Bool =
      !needs.mustBeComplete && !needs.isGivenUp && (config.compaction == nil || image.hasLeader && image.leader != own)
    return isRelocated && isReplaceable ? .relocated : .replicated
  }

  private func partition(
    of log: PartitionLog, in directory: ServedDirectory, _ topicID: KafkaUUID, _ image: PartitionImage,
    _ settings: PartitionSettings, highWatermark: Offset?
  ) -> Partition {
    directory.leftovers.markPredecessors(of: log.topicPartition, topicID)
    // Loaded here, on a lane, so that no produce or fetch has to. If it fails, the first request that needs it tries again and reports why.
    var log = log
    _ = try? log.producerTable()
    if settings.leader.flushPolicy.durability == .written { self.unsyncedTopics.add(topicID) }
    return Partition(
      topicID: topicID, log: log, image: image, settings: settings, checkpointedHighWatermark: highWatermark,
      surroundings: self.replicator.surroundings(directory, tiering: self.tiering, unsyncedTopics: self.unsyncedTopics))
  }

  /// Makes a partition the leader or a follower. Uses no disk.
  func assignRole(_ partition: Partition, _ image: PartitionImage, _ metadata: MetadataImage) {
    partition.apply(image) { self.standings(of: image, metadata) }
    self.tellDirectory(of: partition, image)
  }

  /// Sees to it that the controller knows where the partition lies.
  private func tellDirectory(of partition: Partition, _ image: PartitionImage) {
    let (known, own) = (image.directory(of: self.node.config.nodeID), partition.surroundings.directory.id)
    // Also with one directory: after a start on another disk, only the controller knows that the replica was not there.
    guard known != own else { return }
    self.directoryAssignments.tell(partition.key, isIn: own)
  }

  /// Where the brokers with a replica of the partition stand, for its leader.
  private func standings(of partition: PartitionImage, _ image: MetadataImage) -> [BrokerStanding] {
    partition.assignedReplicas.compactMap { image.broker($0) }.map { BrokerStanding($0, in: image) }
  }
}
