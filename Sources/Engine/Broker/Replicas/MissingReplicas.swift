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

/// Applies `MissingReplicaRule` to the replicas of a starting broker.
final class MissingReplicas: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  private let assignments: DirectoryAssignments

  init(node: NodeContext, directories: ServedDirectories, assignments: DirectoryAssignments) {
    (self.node, self.directories, self.assignments) = (node, directories, assignments)
  }

  /// The replicas to keep offline. Blocks.
  ///
  /// - Parameters:
  ///   - found: the replicas that have a log.
  ///   - deleted: the paths of partition directories that await removal.
  func survey(_ image: MetadataImage, found: Set<TopicPartition>, deleted: [String]) -> [TopicPartition: HeldReplica] {
    if self.node.environment.makes(.recreatesMissingReplicas) { return [:] }
    var held: [TopicPartition: HeldReplica] = [:]
    let (nodeID, ids, absent) = (self.node.config.nodeID, self.directories.ids, self.directories.replaced.first)
    let removed: [String: [String]] = Dictionary(grouping: deleted, by: Self.partitionName)
    var strays: [String: [String]]?
    for topic in image.topicsByName {
      for (index, partition) in topic.partitions.enumerated() where partition.isReplica(nodeID) {
        let name = TopicPartition(topic.name, PartitionID(Int32(index)))
        let assigned = partition.directory(of: nodeID)
        // It is offline with its directory anyway.
        if self.directories.loss(of: name, assigned: assigned) != nil { continue }
        var (log, former): (MissingReplicaRule.Log, ServedDirectory?) = (.found, nil)
        if !found.contains(name) {
          former = self.formerHome(of: name, topic.id, deleted: removed["\(name)"] ?? [], &strays)
          // It may have moved to a directory that is missing now, before the controller learned of it.
          log = former != nil || absent != nil ? .lost : .new
        }
        let verdict = MissingReplicaRule.verdict(on: partition, of: nodeID, directories: ids, log: log, in: image)
        if verdict == .open { continue }
        if verdict == .reportLost { self.assignments.tell(TopicIDPartition(topic.id, name.partition), isIn: .lostDirectory) }
        let home = log == .found ? self.directories.home(of: name).path : nil
        held[name] = HeldReplica(log: log, reason: self.reason(name, assigned, former: former, absent: absent), foundIn: home)
        self.node.events.record(.replicaHeld(name, node: nodeID, reason: held[name]?.reason ?? ""))
      }
    }
    return held
  }

  /// Whether the replica has to be held if its log turns out to lack records.
  func mustBeComplete(_ partition: PartitionImage, in image: MetadataImage) -> Bool {
    !self.node.environment.makes(.recreatesMissingReplicas) && !self.mayOpen(HeldReplica(log: .lost, reason: ""), partition, in: image)
  }

  /// Holds a replica whose log was found, but lacks records. Nil for any other error.
  func hold(_ name: TopicPartition, _ topicID: KafkaUUID, ifIncomplete error: StorageError) -> HeldReplica? {
    guard case .incomplete(_, let end, _) = error else { return nil }
    self.assignments.tell(TopicIDPartition(topicID, name.partition), isIn: .lostDirectory)
    self.node.events.record(.replicaHeld(name, node: self.node.config.nodeID, reason: error.description))
    return HeldReplica(log: .lost, reason: error.description, foundIn: end > .zero ? self.directories.home(of: name).path : nil)
  }

  /// Whether a replica that was held may be opened now.
  func mayOpen(_ replica: HeldReplica, _ partition: PartitionImage, in image: MetadataImage) -> Bool {
    let ids = self.directories.ids
    return MissingReplicaRule.verdict(on: partition, of: self.node.config.nodeID, directories: ids, log: replica.log, in: image) == .open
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

  /// The directory whose checkpoints show records of the partition. They have no topic IDs, so a stray of another topic explains them.
  /// After a crash, so does a deleted log of another topic. What a move between log directories leaves behind explains nothing.
  private func formerHome(
    of name: TopicPartition, _ topicID: KafkaUUID, deleted: [String], _ strays: inout [String: [String]]?
  ) -> ServedDirectory? {
    func isOfAnotherTopic(_ path: String) -> Bool {
      let text = try? SmallFile.readText("\(path)/\(LogFileName.partitionMetadata)", on: self.node.environment.disk)
      return text.flatMap { PartitionMetadataFile.topicID(of: $0) } != topicID
    }
    let home: ServedDirectory? = self.directories.forPartitions.first { directory in
      guard directory.store.checkpointedHighWatermark(of: name) ?? .zero > .zero else { return false }
      let own: [String] = deleted.filter { $0.hasPrefix(directory.store.directory(of: name)) }
      return directory.store.wasClosedCleanly || !own.contains(where: isOfAnotherTopic)
    }
    if home == nil { return nil }
    if strays == nil { strays = self.strayPaths() }
    return strays?["\(name)"]?.contains(where: isOfAnotherTopic) == true ? nil : home
  }

  /// By partition name.
  private func strayPaths() -> [String: [String]] {
    var paths: [String: [String]] = [:]
    for directory in self.directories.forPartitions {
      for entry in (try? self.node.environment.disk.list(directory.path)) ?? [] where LogFileName.isStrayDirectory(entry.name) {
        paths[Self.partitionName(inLeftover: entry.name), default: []].append("\(directory.path)/\(entry.name)")
      }
    }
    return paths
  }

  /// `orders-0` for `/data/orders-0.<id>-delete`.
  private static func partitionName(inLeftover path: String) -> String {
    let name = path.split(separator: "/").last ?? ""
    return String(name[..<(name.lastIndex(of: ".") ?? name.endIndex)])
  }
}
