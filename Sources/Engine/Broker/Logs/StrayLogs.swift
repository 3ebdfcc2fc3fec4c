import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Storage

/// Directories with a partition's name that are not its log: another topic's, a replica's that has gone, or a
/// twin in another log directory.
final class StrayLogs: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories

  init(node: NodeContext, directories: ServedDirectories) {
    self.node = node
    self.directories = directories
  }

  /// Which of the partitions found belong here. A directory of a topic that is no more, or that another of the same name has replaced, is
  /// renamed so that nothing is written into it, and kept: if the metadata is wrong about it, the records are still there.
  ///
  /// `unreadable` are those of which it cannot be told: they stay as they are and out of service.
  func setStraysAside(
    _ found: [TopicPartition], in directory: ServedDirectory, _ others: Set<TopicPartition>, _ image: MetadataImage
  ) -> (present: Set<TopicPartition>, unreadable: [TopicPartition: StorageError]) {
    var present: Set<TopicPartition> = []
    var unreadable: [TopicPartition: StorageError] = [:]
    for partition in found where partition.topic != TopicName.clusterMetadata {
      let registered = image.topic(partition.topic).flatMap { topic in topic[partition.partition].map { (topic.id, $0) } }
      var reason = "the partition is not in the cluster metadata"
      if let (id, assignment) = registered {
        let assigned = assignment.directory(of: self.node.config.nodeID)
        do throws(StorageError) {
          var objection = try Self.objection(to: partition, in: directory, of: id)
          if objection == nil, assignment.isReplica(self.node.config.nodeID) {
            try MovedLog(partition, in: directory.store, others: self.others(than: directory).map(\.store))
              .requireWhole(topicID: id, assigned: self.directories[assigned]?.store, swappedPaths: self.directories.replaced.map(\.path))
          }
          // A move from one to the other was interrupted, or could not remove what it had moved: that may be old by now.
          let twin = "the partition also exists in another log directory"
          if objection == nil, others.contains(partition) { objection = twin }
          if objection == nil, try self.isCopy(partition, in: directory, assigned: assigned, id) { objection = twin }
          if objection == nil, try self.isLeftByMove(partition, in: directory, id) { objection = twin }
          if objection == nil, assignment.isReplica(self.node.config.nodeID) {
            // It may be the twin of a log in the directory that is missing.
            if let loss = self.directories.loss(of: partition, assigned: assigned) { throw loss }
            self.directories.found(partition, in: directory, isReadable: true, assigned: assigned)
            present.insert(partition)
            continue
          }
          reason = objection ?? "this broker is not one of its replicas"
        } catch {
          // Whose it is cannot be told just now, which is no reason to begin anew in its place.
          self.node.events.record(.partitionOffline(partition, cause: error))
          self.directories.found(partition, in: directory, isReadable: false, assigned: assigned)
          unreadable[partition] = error
          continue
        }
      }
      do throws(DiskError) { try self.setAside(partition, in: directory, reason: reason) } catch {
        let path = directory.store.directory(of: partition)
        self.node.events.record(.backgroundWorkFailed(what: "marking \(path) as stray (\(reason))", cause: .disk(error)))
      }
    }
    return (present, unreadable)
  }

  /// Whether the controller knows the partition to be in another log directory, and it is there.
  private func isCopy(
    _ partition: TopicPartition, in directory: ServedDirectory, assigned: KafkaUUID, _ topicID: KafkaUUID
  ) throws(StorageError) -> Bool {
    guard let other = self.directories[assigned], other !== directory else { return false }
    return try other.store.owner(of: partition) == .topic(topicID)
  }

  /// Whether the partition's directory is empty, and its files are in another log directory. Throws if only some of them may have moved.
  private func isLeftByMove(_ partition: TopicPartition, in directory: ServedDirectory, _ topicID: KafkaUUID) throws(StorageError) -> Bool {
    guard let twin = self.others(than: directory).first(where: { (try? $0.store.topicID(of: partition)) == topicID }),
      try directory.store.owner(of: partition) == .unknown
    else { return false }
    let path: String = directory.store.directory(of: partition)
    do throws(DiskError) { if try self.node.environment.disk.list(path).isEmpty { return true } } catch { throw .disk(error) }
    throw MovedLog.split(path, from: twin.store.directory(of: partition))
  }

  /// Why what lies in a partition's directory is not the log of this topic's partition; nil if it is, or may become it.
  static func objection(
    to partition: TopicPartition, in directory: ServedDirectory, of topicID: KafkaUUID
  ) throws(StorageError) -> String? {
    switch try directory.store.owner(of: partition) {
    case .topic(let stored): stored == topicID ? nil : "it belongs to another topic of this name, with ID \(stored)"
    // Deleting the topic would delete those files too.
    case .unknown: directory.store.isUnrelatedDirectory(partition) ? "it holds unrelated files, and a partition needs its name" : nil
    case .unfinished(hasRecords: false): nil
    // They may be another topic's of this name, and whoever wrote them never counted on them.
    case .unfinished(hasRecords: true): "its creation did not complete, and none of its records was flushed"
    }
  }

  /// Throws if a replica that can be elected without catching up would start empty while a log directory is offline. Its log may have
  /// moved there before the controller learned of it, and an empty leader would make the other replicas truncate.
  func requireNoLogInFailedDirectory(
    _ name: TopicPartition, _ image: PartitionImage, home: ServedDirectory, isAtStart: Bool
  ) throws(StorageError) {
    guard let failed = self.directories.offlinePath(thatMayHold: image, of: self.node.config.nodeID, isAtStart: isAtStart) else { return }
    do throws(DiskError) {
      if try self.node.environment.disk.kind(of: home.store.directory(of: name)) != nil { return }
    } catch { throw .disk(error) }
    throw .offline(path: "\(failed)/\(name)", reason: "its log may be in this offline directory; repair it or remove it from log.dirs")
  }

  /// Before a log is opened: an operator may have moved it. Blocks.
  func settleMove(
    of name: TopicPartition, _ topicID: KafkaUUID, assigned: KafkaUUID, isHeld: Bool = false, isCompacted: Bool = false
  ) throws(StorageError) {
    let home: ServedDirectory = self.directories.home(of: name)
    let others: [ServedDirectory] = self.others(than: home)
    let notice: StorageNotice? = try MovedLog(name, in: home.store, others: others.map(\.store)).settle(
      topicID: topicID, assigned: self.directories[assigned]?.store, isForeign: isHeld || assigned == .lostDirectory,
      isCompacted: isCompacted
    ) { store in others.contains { $0.store === store && !$0.leftovers.mayExplainCheckpoints(of: name, topicID, in: store) } }
    if let notice { self.node.events.record(.storageNotice(notice)) }
  }

  /// After a log is created, and before it gets records. Blocks.
  func claim(_ name: TopicPartition, for home: ServedDirectory, assigned: KafkaUUID) throws(StorageError) {
    let others: [LogDirectory] = self.others(than: home).map(\.store)
    let isAnyOffline: Bool =
      !self.directories.former.isEmpty || !self.directories.missing.isEmpty || others.count + 1 < self.directories.forPartitions.count
    // Without checkpoints of its own, `settleMove` would take it for the lost directory's log, and accept the gaps of a power loss.
    try MovedLog(name, in: home.store, others: others)
      .claim(from: self.directories[assigned]?.store, isAnyOffline: isAnyOffline || assigned == .lostDirectory)
  }

  private func others(than home: ServedDirectory) -> [ServedDirectory] {
    self.directories.forPartitions.filter { $0 !== home && !$0.health.hasFailed }
  }

  /// Before a log is opened or made. A twin that cannot go does no harm if the controller knows of `home`, or if it is another topic's.
  func setTwinsAside(
    of partition: TopicPartition, _ topicID: KafkaUUID, in home: ServedDirectory, assigned: KafkaUUID
  ) throws(StorageError) {
    try self.setTwinsAside(of: partition, in: home) { other in
      home.id == assigned || (try? other.store.topicID(of: partition)).map { $0 != topicID } == true
    }
  }

  /// Sets aside what has the partition's name in other log directories than `home`: a deletion, a move or a start that failed may have left
  /// it. Of two logs a start takes the one that the controller knows of, or the first, and that may be the old one by then. Blocks.
  func setTwinsAside(
    of partition: TopicPartition, in home: ServedDirectory, mayStay: (ServedDirectory) -> Bool
  ) throws(StorageError) {
    for other in self.others(than: home) {
      let path = other.store.directory(of: partition)
      var isThere = false
      do throws(DiskError) {
        isThere = try self.node.environment.disk.kind(of: path) != nil
        if isThere { try self.setAside(partition, in: other, reason: "the replica is in \(home.path)") }
        // Nor may a loss of power bring back one that has gone.
        try other.syncRenames()
      } catch {
        // A broken disk on which no twin is to be seen must not keep partitions from the others.
        guard isThere || error.isTransient else { continue }
        guard mayStay(other) else { throw .disk(error) }
        self.node.events.record(.backgroundWorkFailed(what: "marking \(path) as stray", cause: .disk(error)))
      }
    }
  }

  /// Renames a partition's directory so that nothing is written into it any more. Blocks.
  func setAside(_ partition: TopicPartition, in directory: ServedDirectory, reason: String) throws(DiskError) {
    let path = directory.store.directory(of: partition)
    let aside = directory.store.path + "/" + LogFileName.strayDirectory(partition, id: self.node.environment.entropy())
    try self.node.environment.disk.rename(path, to: aside)
    self.node.events.record(.strayPartition(path: aside, reason: reason))
    directory.leftovers.add(aside)
    directory.noteRename()
    try directory.syncRenames()
  }
}
