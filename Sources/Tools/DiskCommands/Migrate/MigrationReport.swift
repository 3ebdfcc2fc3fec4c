import ClusterAdmin
import CommandSupport
import ConfigCore
import Controller
import Environment
import JSON
import LogCore
import Metadata
import Model
import PosixDisk
import Storage
import Synchronization

/// What would not carry over from Kafka's log directories. Making it only reads.
struct MigrationReport {
  enum Kind: String { case directory, metadata, brokerConfig, messageFormat, tieredSegments, streamsGroup, replicaMove }

  struct Finding {
    var kind: Kind
    var isBlocking: Bool
    var directory: String
    var message: String
  }

  private(set) var directories: [FormattedDirectory] = []
  private(set) var findings: [Finding] = []
  private var images: [MetadataImage] = []

  var blockerCount: Int { self.findings.count { $0.isBlocking } }

  init(_ paths: [String]) {
    for path in paths {
      do { self.directories.append(try FormattedDirectory(path)) } catch { self.add(.directory, path, "\(error)", isBlocking: true) }
    }
    for directory in self.directories { self.checkMetadata(directory) }
    for directory in self.directories {
      do {
        try self.checkFormats(directory)
        try self.checkTieredSegments(directory)
        try self.checkGroups(directory)
        self.checkMoves(directory)
      } catch { self.add(.directory, directory.path, "\(error)", isBlocking: true) }
    }
  }

  /// Replicas repeat each other, so a message is listed once.
  private mutating func add(_ kind: Kind, _ path: String, _ message: String, isBlocking: Bool = false) {
    if self.findings.contains(where: { $0.message == message }) { return }
    self.findings.append(Finding(kind: kind, isBlocking: isBlocking, directory: path, message: message))
  }

  private mutating func checkMetadata(_ directory: FormattedDirectory) {
    let inspection = MetadataInspection(logDirectory: directory.path, on: PosixDisk())
    if let image = inspection.image {
      self.images.append(image)
      self.checkBrokerConfigs(image, directory.path)
    }
    for finding in inspection.findings { self.add(.metadata, directory.path, finding.message, isBlocking: finding.isBlocking) }
    if inspection.image == nil, !self.directories.contains(where: { $0.hasMetadataLog }) {
      self.add(.metadata, directory.path, "the cluster metadata was not checked: also specify the directory with __cluster_metadata-0")
    }
    if let first = self.directories.first, first.identity.clusterID != directory.identity.clusterID {
      self.add(.directory, directory.path, "\(directory.path) and \(first.path) belong to different clusters", isBlocking: true)
    }
  }

  private mutating func checkBrokerConfigs(_ image: MetadataImage, _ path: String) {
    for resource in image.configuredResources where resource.kind == .broker {
      let (values, isPerBroker) = (image.configs(of: resource), resource != .defaultBroker)
      let warnings = DynamicBrokerConfig.warnings(values, isPerBroker: isPerBroker)
      for warning in warnings + (isPerBroker ? StoredListenerConfig.cautions(values) : []) {
        self.add(.brokerConfig, path, "\(isPerBroker ? "broker \(resource.name)" : "all brokers"): \(warning)")
      }
    }
  }

  private mutating func checkFormats(_ directory: FormattedDirectory) throws {
    let contents = directory.contents
    let state = Mutex((problems: [String](), done: 0, bar: ProgressBar("partitions")))
    defer { state.withLock { $0.bar.clear() } }
    try contents.forEachPartition { partition throws(DiskError) in
      let problem = try contents.unsupportedData(in: partition, isThorough: true)
      state.withLock { state in
        if let problem { state.problems.append(problem) }
        state.done += 1
        state.bar.show(state.done, of: contents.partitions.count)
      }
    }
    for problem in state.withLock({ $0.problems }).sorted() { self.add(.messageFormat, directory.path, problem, isBlocking: true) }
  }

  private mutating func checkTieredSegments(_ directory: FormattedDirectory) throws {
    let text = try SmallFile.readText(directory.path + "/" + LogDirectoryFile.logStartOffsets, on: PosixDisk())
    let starts = text.flatMap { CheckpointText.offsets(of: $0) } ?? [:]
    for partition in directory.contents.partitions {
      let values = self.images.compactMap { $0.configs(of: .topic(partition.topic))[Keys.topic.remoteStorageEnable.name] }
      guard values.contains(where: { $0.lowercased().filter { !$0.isWhitespace } == "true" }), let start = starts[partition],
        let local = try directory.contents.segments(of: partition).first?.baseOffset, start < local
      else { continue }
      let message = "\(partition): offsets \(start) to \(local + -1) are only in tiered storage"
      self.add(.tieredSegments, directory.path, message, isBlocking: true)
    }
  }

  private mutating func checkGroups(_ directory: FormattedDirectory) throws {
    for partition in directory.contents.partitions where partition.topic == "__consumer_offsets" {
      var groups = UnsupportedGroups()
      let segments = try directory.contents.segments(of: partition)
      for segment in segments {
        do { try groups.read(segment.path, isSealed: segment.isSealed) } catch {
          // The last segment of a running or crashed broker may end in a partial batch.
          if segment.path == segments.last?.path, !directory.contents.wasClosedCleanly { continue }
          let reason = (error as? DumpFailure)?.reason ?? "\(error)"
          self.add(.directory, directory.path, "not all groups in \(segment.path) were checked: \(reason)")
        }
      }
      for name in groups.streamsGroups {
        let message = "Streams group \(name.debugDescription) keeps its offsets, but its application must set group.protocol=classic"
        self.add(.streamsGroup, directory.path, message)
      }
    }
  }

  private mutating func checkMoves(_ directory: FormattedDirectory) {
    let paths = self.directories.filter { $0.identity.nodeID == directory.identity.nodeID }.map { $0.path }
    let orphans = directory.contents.orphanedFutureReplicas(among: paths)
    for message in orphans { self.add(.replicaMove, directory.path, message, isBlocking: true) }
    for (partition, path) in directory.contents.futureReplicas where !orphans.contains(where: { $0.hasPrefix(path) }) {
      self.add(.replicaMove, directory.path, "the move of \(partition) to \(directory.path) is canceled; the replica stays where it is")
    }
  }
}
