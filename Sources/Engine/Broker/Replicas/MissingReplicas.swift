import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Storage

/// A replica that stays offline because its log is missing or outdated, and may have been the only complete copy.
struct HeldReplica: Sendable {
  var log: MissingReplicaRule.Log
  /// The cause, with the directory.
  var reason: String
  /// The log directory with a log that `apus storage give-up` would use. Without one, the replica would start empty.
  var foundIn: String?
}

/// What this process has done with a replica that is offline.
enum ReplicaPast: Sendable {
  case unopened
  /// It was held, and may now open with what it has.
  case released
  /// The same, at an operator's request.
  case givenUp
  case served
}

/// What a log has to satisfy to go into service.
struct LogNeeds: Sendable {
  var mustExist: Bool = false
  /// It must have all the records that it had synced.
  var mustBeComplete: Bool = false
  /// Without its first segments, it may be set aside and copied again.
  var mayStartOver: Bool = false
  /// An operator has accepted what it lacks.
  var isGivenUp: Bool = false
  /// The broker has found no log of it at its start.
  var isAbsentAtStart: Bool = false
}

/// Applies `MissingReplicaRule` to the replicas of a starting broker, and to those that open later.
final class MissingReplicas: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  private let assignments: DirectoryAssignments
  let permits: RefillPermits

  init(node: NodeContext, directories: ServedDirectories, assignments: DirectoryAssignments) {
    (self.node, self.directories, self.assignments) = (node, directories, assignments)
    self.permits = RefillPermits(node: node)
  }

  /// The replicas to keep offline. Blocks.
  ///
  /// - Parameter found: the replicas that have a log.
  func survey(_ image: MetadataImage, found: Set<TopicPartition>) -> [TopicPartition: HeldReplica] {
    if self.node.environment.makes(.recreatesMissingReplicas) { return [:] }
    var held: [TopicPartition: HeldReplica] = [:]
    let (nodeID, ids, absent) = (self.node.config.nodeID, self.directories.ids, self.directories.replaced.first)
    for topic in image.topicsByName {
      for (index, partition) in topic.partitions.enumerated() where partition.isReplica(nodeID) {
        let name = TopicPartition(topic.name, PartitionID(Int32(index)))
        let assigned = partition.directory(of: nodeID)
        // It is offline with its directory anyway.
        if self.directories.loss(of: name, assigned: assigned) != nil { continue }
        var (log, former): (MissingReplicaRule.Log, ServedDirectory?) = (.found, nil)
        if !found.contains(name) {
          former = self.formerHome(of: name, topic.id)
          // It may have moved to a directory that is missing now, before the controller learned of it.
          log = former != nil || absent != nil ? .lost : .new
        }
        let verdict = MissingReplicaRule.verdict(on: partition, of: nodeID, directories: ids, log: log, in: image)
        // It was put back, or moved by hand or just before a crash. The assigned directory may fail before the controller knows.
        if log == .found, assigned == .lostDirectory || ids.contains(assigned), assigned != self.directories.home(of: name).id {
          self.assignments.noteMove(of: TopicIDPartition(topic.id, name.partition), from: assigned, to: self.directories.home(of: name).id)
        }
        if verdict == .open { continue }
        // The controller has forgotten its directory, which may be one that is offline.
        if assigned == .lostDirectory, log == .new,
          self.directories.offlinePath(thatMayHold: partition, of: nodeID, isAtStart: true) != nil
        {
          continue
        }
        if verdict == .reportLost { self.assignments.tell(TopicIDPartition(topic.id, name.partition), isIn: .lostDirectory) }
        let home = log == .found ? self.directories.home(of: name).path : nil
        held[name] = HeldReplica(log: log, reason: self.reason(name, assigned, former: former, absent: absent), foundIn: home)
        // That usually takes milliseconds.
        if case .refill = verdict { continue }
        self.node.events.record(.replicaHeld(name, node: nodeID, reason: held[name]?.reason ?? ""))
      }
    }
    return held
  }

  /// For the first attempt to open a log that was found.
  func needsAtStart(_ partition: PartitionImage, in image: MetadataImage) -> LogNeeds {
    LogNeeds(mustBeComplete: self.isElectable(partition, in: image), mayStartOver: self.mayStartOver(partition))
  }

  /// For a later attempt.
  func needs(
    of name: TopicPartition, _ topicID: KafkaUUID, _ partition: PartitionImage, after past: ReplicaPast, in image: MetadataImage
  ) -> LogNeeds {
    switch past {
    case .released, .givenUp: return LogNeeds(mayStartOver: self.mayStartOver(partition), isGivenUp: past == .givenUp)
    // Its leader remembers how far it had come, until the broker registers again. A shorter log could join the ISR on that.
    case .served: return LogNeeds(mustExist: true, mustBeComplete: true)
    case .unopened:
      let isElectable: Bool = self.isElectable(partition, in: image)
      return LogNeeds(mustExist: isElectable && self.formerHome(of: name, topicID) != nil, mustBeComplete: isElectable)
    }
  }

  private func isElectable(_ partition: PartitionImage, in image: MetadataImage) -> Bool {
    !self.node.environment.makes(.recreatesMissingReplicas) && self.verdict(on: partition, log: .lost, in: image) != .open
  }

  private func mayStartOver(_ partition: PartitionImage) -> Bool {
    let own: NodeID = self.node.config.nodeID
    return partition.hasLeader && partition.leader != own || partition.directory(of: own) == .lostDirectory
  }

  /// Holds a replica whose log was found, but lacks records. Nil for any other error.
  func hold(_ name: TopicPartition, _ topicID: KafkaUUID, ifIncomplete error: StorageError, isElectable: Bool) -> HeldReplica? {
    let end: Offset
    switch error {
    case .incomplete(_, let logEnd, _): end = logEnd
    case .startMissing(_, let offsets) where isElectable: end = offsets.upperBound
    default: return nil
    }
    self.assignments.tell(TopicIDPartition(topicID, name.partition), isIn: .lostDirectory)
    self.node.events.record(.replicaHeld(name, node: self.node.config.nodeID, reason: error.description))
    return HeldReplica(log: .lost, reason: error.description, foundIn: end > .zero ? self.directories.home(of: name).path : nil)
  }

  /// Lets another holder lead in place of a replica whose log does not open. Its broker is alive, so nothing else would replace it.
  ///
  /// - Parameter error: nil if its files were removed.
  /// - Parameter isNew: it never had a log. Reported as lost, it would pass for a former holder of records after the next start.
  /// - Parameter hasServed: it has fetched in this process, so it may be in the ISR already, or about to join it.
  func reportUnusable(
    _ key: TopicIDPartition, _ partition: PartitionImage, _ error: StorageError?, isNew: Bool = false, hasServed: Bool = false,
    in image: MetadataImage
  ) {
    let (holders, own): ([NodeID], NodeID) = (partition.inSyncReplicas + partition.eligibleLeaderReplicas, self.node.config.nodeID)
    let assigned: KafkaUUID = partition.directory(of: own)
    var home: ServedDirectory? = self.directories[assigned]
    // The controller may know its directory already.
    if hasServed, assigned.isReservedDirectory, assigned != .lostDirectory, let topic = image.topic(key.topicID) {
      home = self.directories.home(of: TopicPartition(topic.name, key.partition))
    }
    // The controller learns of a failed directory by itself, and a shortage passes.
    guard holders.contains(own) || hasServed, let home, !home.health.hasFailed else { return }
    if case .disk(let cause)? = error, cause.isTransient || cause.kind == .noSpace { return }
    let needsSuccessor: Bool = isNew || error?.canPass == true
    guard holders.contains(where: { $0 != own && (!needsSuccessor || image.isActive($0)) }) else { return }
    self.assignments.tell(key, isIn: .lostDirectory)
    self.assignments.noteMove(of: key, from: .lostDirectory, to: home.id)
  }

  /// Accepts that a held replica may lack its first segments. Returns false if that has failed. Blocks.
  func giveUpStart(of name: TopicPartition) -> Bool {
    let store: LogDirectory = self.directories.home(of: name).store
    // A log that has a high watermark does not pass for a piece of one.
    if store.hasCheckpoints(of: name), store.checkpointedHighWatermark(of: name) == nil { store.noteHighWatermark(.zero, of: name) }
    do throws(StorageError) { try store.forgetFirstSegment(of: name) } catch {
      self.node.events.record(.backgroundWorkFailed(what: "giving up \(name)", cause: error))
      return false
    }
    return true
  }

  /// Whether a replica that was held may be opened now. If so, the caller has to open it. `permits.ask` has to follow.
  func release(_ replica: HeldReplica, _ key: TopicIDPartition, in image: MetadataImage) -> Bool {
    let verdict: MissingReplicaRule.Verdict? = image.partition(key).map { self.verdict(on: $0, log: replica.log, in: image) }
    guard case .refill(let source) = verdict, self.permits.take(key, from: source) else { return verdict == .open }
    self.assignments.noteRefill(of: key)
    return true
  }

  private func verdict(on partition: PartitionImage, log: MissingReplicaRule.Log, in image: MetadataImage) -> MissingReplicaRule.Verdict {
    MissingReplicaRule.verdict(on: partition, of: self.node.config.nodeID, directories: self.directories.ids, log: log, in: image)
  }

  private func reason(
    _ name: TopicPartition, _ assigned: KafkaUUID, former: ServedDirectory?, absent: DirectoryRoster.Entry?
  ) -> String {
    if assigned.isReservedDirectory || self.directories[assigned] != nil {
      if let former { return "its directory \(former.store.directory(of: name)) is missing" }
      return absent.map { "its log may be in \($0.path), which is missing or replaced" } ?? "its log is missing"
    }
    guard let entry = self.directories.former.first(where: { $0.id == assigned }) else {
      let paths = self.directories.forPartitions.map { $0.path }.joined(separator: ", ")
      return "it was in the log directory with ID \(assigned), which is not among this broker's (\(paths))"
    }
    let path = entry.path
    guard let successor = self.directories.forPartitions.first(where: { $0.path == path }) else {
      return "its log directory \(path) is no longer in log.dirs"
    }
    if entry.lackedRoster { return "its log directory \(path) \(DirectoryRoster.lackMessage)" }
    let isOldCopy = successor.id != successor.store.metaProperties.directoryID
    return "its log directory \(path) \(isOldCopy ? "is an old copy" : "was found empty or replaced")"
  }

  /// The directory whose checkpoints or write-ahead log show records of the partition.
  private func formerHome(of name: TopicPartition, _ topicID: KafkaUUID) -> ServedDirectory? {
    self.directories.forPartitions.first { directory in
      if directory.store.namesTopic(topicID, of: name) { return true }
      return directory.store.checkpointedHighWatermark(of: name) ?? .zero > .zero
        && !directory.leftovers.mayExplainCheckpoints(of: name, topicID, in: directory.store)
    }
  }
}
