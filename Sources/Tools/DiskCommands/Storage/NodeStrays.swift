import CommandSupport
import Controller
import Environment
import LogCore
import Metadata
import Model
import PosixDisk
import Storage

/// Finds the strays in one node's log directories, and compares them with its metadata and its current logs. It changes nothing.
struct NodeStrays {
  private let directories: [FormattedDirectory]
  private let image: MetadataImage
  private let nodeID: NodeID
  private let disk: PosixDisk = PosixDisk()

  /// Checks that the paths are the directories of one node, and returns them with the one whose metadata log counts.
  static func directories(_ paths: [String]) throws -> (all: [FormattedDirectory], metadata: FormattedDirectory) {
    let all = try paths.map { try FormattedDirectory($0) }
    guard let first = all.first(where: { $0.hasMetadataLog }) else {
      throw CommandFailure("no directory has __cluster_metadata-0: specify all of the node's log.dirs and its metadata.log.dir")
    }
    var seen: Set<KafkaUUID> = []
    for directory in all {
      guard directory.identity.nodeID == first.identity.nodeID, directory.identity.clusterID == first.identity.clusterID else {
        throw CommandFailure("\(first.path) and \(directory.path) belong to different nodes: specify the directories of one node")
      }
      guard seen.insert(directory.identity.directoryID).inserted else {
        throw CommandFailure("\(directory.path) is specified twice, or is a copy of another directory")
      }
      if directory.hasMetadataLog, directory.path != first.path {
        StandardError.line("\(directory.path) has a metadata log too. The one in \(first.path) is used, because it is specified first.")
      }
    }
    return (all, first)
  }

  init(_ directories: [FormattedDirectory], metadata: FormattedDirectory) throws {
    let inspection = MetadataInspection(logDirectory: metadata.path, on: PosixDisk())
    if inspection.image == nil, let finding = inspection.findings.first(where: { $0.isBlocking }) { throw CommandFailure(finding.message) }
    self.directories = directories
    self.image = inspection.image ?? MetadataImage(clusterID: "")
    self.nodeID = metadata.identity.nodeID
  }

  /// In the order of their partitions.
  func find() throws -> [Stray] {
    var strays: [Stray] = []
    for directory in self.directories {
      for entry in try self.disk.list(directory.path) where entry.kind != .file {
        if LogFileName.isStrayDirectory(entry.name), let stray = self.stray(entry.name, in: directory.path) { strays.append(stray) }
      }
    }
    return strays.sorted { ($0.partition, $0.path) < ($1.partition, $1.path) }
  }

  /// Nil if the name is neither a stray's nor a partition's.
  func stray(_ name: String, in directory: String) -> Stray? {
    guard let named = LogFileName.partition(ofStray: name) ?? LogFileName.partition(ofDirectory: name) else { return nil }
    let id = StoredLog.topicID(at: directory + "/" + name, on: self.disk)
    let topic = id.flatMap { self.image.topic($0) }
    return Stray(
      logDirectory: directory, name: name, partition: TopicPartition(topic?.name ?? named.topic, named.partition), topicID: id,
      target: topic.flatMap { Self.target($0, named.partition) })
  }

  /// A partition that the user chose for a stray's records.
  func target(topic name: String, partition: PartitionID, for stray: Stray) throws -> Stray.Target {
    guard stray.partition.topic != TopicName.clusterMetadata else { throw CommandFailure("\(stray.path) is a metadata log") }
    guard let topic = self.image.topic(name) else {
      throw CommandFailure(
        "topic \(name) does not exist: start the node, and create it with "
          + "`apus topic create \(name) --replica-assignment \(self.nodeID) --config retention.ms=-1`")
    }
    guard let target = Self.target(topic, partition) else {
      throw CommandFailure("topic \(name) has no partition \(partition): choose one with --partition")
    }
    guard !TopicName.isInternal(name) || topic.id == stray.topicID && partition == stray.partition.partition else {
      throw CommandFailure("\(target.partition) is an internal partition, and accepts only its own strays")
    }
    return target
  }

  private static func target(_ topic: TopicImage, _ partition: PartitionID) -> Stray.Target? {
    topic[partition].map { Stray.Target(partition: TopicPartition(topic.name, partition), topicID: topic.id, leaderEpoch: $0.leaderEpoch) }
  }

  func isOnlyReplica(of target: Stray.Target) -> Bool { self.assignment(of: target)?.assignedReplicas == [self.nodeID] }

  private func assignment(of target: Stray.Target) -> PartitionImage? { self.image.topic(target.topicID)?[target.partition.partition] }

  /// Reads the whole stray, and the current log of its partition.
  func examine(_ stray: Stray) -> StrayReport {
    var report = StrayReport(stray: stray)
    do {
      let log = try StoredLog(at: stray.path, on: self.disk)
      report.log = log
      var facts = StrayState.Facts()
      facts.hasRecords = log.startOffset != nil
      facts.isDamaged = log.isDamaged
      facts.hasUnrelatedFiles = log.hasUnrelatedFiles
      facts.strayHasMore = log.endOffset > .zero
      if let target = stray.target, let assignment = self.assignment(of: target) {
        report.replicas = assignment.assignedReplicas
        facts.replicas = assignment.assignedReplicas
        if assignment.isReplica(self.nodeID) { try self.findCurrentLog(of: target, in: assignment.directory(of: self.nodeID), &report) }
      }
      if let current = report.current {
        let comparison = try log.compare(with: current, on: self.disk)
        facts.strayHasMore = comparison.hasMore
        facts.currentHasMore = comparison.otherHasMore
      }
      if report.missingDirectory != nil { facts.currentHasMore = true }
      report.state = StrayState(facts, on: self.nodeID)
    } catch {
      report.failure = "\(error)"
    }
    return report
  }

  /// Like a start, it prefers the log directory that the controller has on record.
  private func findCurrentLog(of target: Stray.Target, in assigned: KafkaUUID, _ report: inout StrayReport) throws {
    let recorded = self.directories.filter { $0.identity.directoryID == assigned }
    for directory in recorded + self.directories {
      let path = "\(directory.path)/\(target.partition)"
      guard try self.disk.kind(of: path) != nil || self.disk.placement(of: path) != .plain else { continue }
      if let id = StoredLog.topicID(at: path, on: self.disk), id != target.topicID { continue }
      report.current = try StoredLog(at: path, on: self.disk)
      return
    }
    // Kafka reserves the first 100 IDs for states such as "unassigned".
    if recorded.isEmpty, assigned.high != 0 || assigned.low >= 100 { report.missingDirectory = assigned }
  }
}
