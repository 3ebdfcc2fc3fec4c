import CommandSupport
import Controller
import Environment
import LogCore
import Metadata
import Model
import PosixDisk
import Storage

/// The log directories of the one node that `apus migrate export` works on.
struct ExportedNode {
  let directories: [FormattedDirectory]
  let identity: MetaProperties
  let metadataLogDirectory: String
  let markers: MigrationMarkers

  init(_ paths: [String]) throws {
    self.directories = try paths.map { try FormattedDirectory($0) }
    guard let first = self.directories.first(where: { $0.hasMetadataLog }) else {
      throw CommandFailure("no directory has __cluster_metadata-0: specify all of the node's log.dirs and its metadata.log.dir")
    }
    (self.identity, self.metadataLogDirectory) = (first.identity, first.path)
    self.markers = MigrationMarkers(metadataLogDirectory: first.path, on: PosixDisk())
    var seen: Set<KafkaUUID> = []
    for directory in self.directories {
      guard directory.identity.nodeID == first.identity.nodeID, directory.identity.clusterID == first.identity.clusterID else {
        throw CommandFailure("\(first.path) and \(directory.path) belong to different nodes: export one node at a time")
      }
      guard seen.insert(directory.identity.directoryID).inserted else {
        throw CommandFailure("\(directory.path) is specified twice, or is a copy of another directory")
      }
    }
  }

  /// Subdirectories that make Kafka fail at startup.
  var unknownDirectories: [String] {
    self.directories.flatMap { directory in
      directory.contents.subdirectories.filter {
        LogFileName.partition(ofDirectory: $0) == nil && !LogFileName.isLeftoverDirectory($0) && !LogFileName.isStrayDirectory($0)
          && $0 != MigrationFile.remoteIndexCache
      }.map { directory.path + "/" + $0 }
    }
  }

  /// Advice on the stored settings that an export cannot replace, because the node's file or class path decides about them.
  var rejectedSettings: [String] {
    guard let image = MetadataInspection(logDirectory: self.metadataLogDirectory, on: PosixDisk()).image else { return [] }
    let settings = image.settingsKafkaRejects(on: image.assumedKafkaRules)
    if settings.isEmpty { return [] }
    return settings.map { "warning: \($0.summary). To remove it: \($0.removalCommand())" } + [
      "These warnings assume Kafka's defaults. Do not start Kafka yet: start Apus, follow `apus migrate status`, and export again."
    ]
  }

  /// Tells whether the node has a replica of a partition. Without metadata, it may have any.
  func assignment() -> (TopicPartition) -> Bool {
    guard let image = MetadataInspection(logDirectory: self.metadataLogDirectory, on: PosixDisk()).image else { return { _ in true } }
    return { image.topic($0.topic)?[$0.partition]?.isReplica(self.identity.nodeID) == true }
  }

  /// Whether Apus has not run since Kafka did, or since an export completed.
  func isReadableByKafka() throws -> Bool {
    try !self.markers.isKafkaBlocked() && self.directories.allSatisfy { try self.markers.needsAdoption($0.path) }
  }

  func lock() throws -> [PosixLock] {
    try self.directories.map { directory in
      do throws(DiskError) { return try PosixDisk().lock(directory.path + "/" + LogDirectoryFile.lock) } catch {
        throw CommandFailure(error.kind == .locked ? "\(directory.path) is in use: stop the node first" : "\(error)")
      }
    }
  }

  /// Kafka would drop the sealed segments of a directory that was left out, and it rejects a partition that is in two.
  func checkCompleteness() throws {
    let inspection = MetadataInspection(logDirectory: self.metadataLogDirectory, on: PosixDisk())
    if inspection.image == nil, let finding = inspection.findings.first(where: { $0.isBlocking }) { throw CommandFailure(finding.message) }
    if let mirror = inspection.image?.mirrors.links.first {
      throw CommandFailure("Kafka cannot run mirror \(mirror.name). Promote its topics and delete it first")
    }
    if let tiered = inspection.image?.tieredTopicNames, !tiered.isEmpty {
      throw CommandFailure(
        "Kafka cannot read Apus's tiered storage, which these topics use: \(tiered.joined(separator: ", ")). Copy the remote records that "
          + "you need, then delete each topic, or set remote.storage.enable=false and remote.log.delete.on.disable=true on it")
    }
    let registered = inspection.image?.broker(self.identity.nodeID)?.logDirectories ?? []
    if let missing = registered.first(where: { id in !self.directories.contains { $0.identity.directoryID == id } }) {
      throw CommandFailure("node \(self.identity.nodeID) also has the log directory with directory.id=\(missing): specify all of log.dirs")
    }
    var homes: [TopicPartition: String] = [:]
    for directory in self.directories {
      for partition in directory.contents.partitions {
        guard let other = homes.updateValue(directory.path, forKey: partition) else { continue }
        throw CommandFailure("\(partition) is in both \(other) and \(directory.path): start and stop Apus to finish its move")
      }
    }
  }
}
