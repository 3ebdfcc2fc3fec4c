import CommandSupport
import Controller
import Environment
import KafkaClient
import LogCore
import Logging
import Metadata
import Model
import PosixDisk
import Raft
import Storage

/// Runs `apus quorum recover`: reads the copies of the metadata log, chooses one, and on request recovers the quorum from it.
package struct QuorumRecoveryRunner {
  private let disk: PosixDisk = PosixDisk()
  /// Nil if directories are only compared.
  private let node: NodeConfig?
  private let directories: [String]
  private let chosen: String?
  private var locks: [String: PosixLock] = [:]

  /// - Parameters:
  ///   - config, overrides, data: as for `apus start`.
  ///   - source: the directory to recover from; nil takes the newest.
  package init(config: String?, overrides: [String], data: String?, directories: [String], source: String?) throws {
    do throws(StartError) {
      let node = try NodeConfig(
        file: config, overrides: overrides, data: data, listen: nil, environment: Process.environment, disk: PosixDisk())
      let isConfigured: Bool = config != nil || data != nil || !overrides.isEmpty || !node.broker.cluster.isAlone
      self.node = isConfigured || (directories.isEmpty && source == nil) ? node : nil
    } catch { throw CommandFailure(error.message) }
    self.chosen = source.map(Self.logDirectory)
    self.directories = directories.map(Self.logDirectory)
  }

  /// Also accepts the path of `__cluster_metadata-0` itself.
  private static func logDirectory(_ path: String) -> String {
    var parts: [Substring] = path.split(separator: "/")
    if parts.last == "\(TopicName.clusterMetadata)-0" { parts.removeLast() }
    return path.hasPrefix("/") ? "/" + parts.joined(separator: "/") : parts.isEmpty ? "." : parts.joined(separator: "/")
  }

  /// Changes nothing unless `isConfirmed`. Blocks.
  package mutating func run(isConfirmed: Bool) throws -> QuorumRecoveryReport {
    var report: QuorumRecoveryReport = try self.survey()
    report.obstacle = try self.obstacle(report)
    if let config = self.node?.broker, report.obstacle == nil {
      report.plan = (config.nodeID, try QuorumRecovery(from: report.source, copies: report.copies, config: config))
    }
    guard isConfirmed else { return report }
    guard let path = self.node?.broker.metadataLogDirectory, let recovery = report.plan?.recovery else {
      throw CommandFailure("\(report.obstacle ?? "cannot recover"). Nothing was changed")
    }
    if try self.disk.kind(of: path + "/" + LogDirectoryFile.lock) == nil {
      try self.disk.createDirectory(path)
      try self.disk.syncDirectory(path + "/..")
      try self.lock(path)
    }
    // The node may be running with another metadata log directory.
    for other in self.node?.broker.logDirectories ?? [] {
      if (try? self.disk.kind(of: other + "/" + LogDirectoryFile.lock)) != nil { try self.lock(other) }
    }
    var generator = SystemRandomNumberGenerator()
    report.backup = try recovery.write(on: self.disk, newDirectoryID: .random(using: &generator), now: Timestamp(WallClock.milliseconds()))
    report.isDone = true
    try self.detachDirectories(from: report.source.identity.clusterID)
    return report
  }

  /// Lets the controller's directories start with other metadata and voters than they last ran with, as `apus storage detach` does.
  private func detachDirectories(from clusterID: String) throws {
    guard let config = self.node?.broker else { return }
    for path in [config.metadataLogDirectory] + config.logDirectories {
      guard var roster = try? DirectoryLayout.Directory(path, on: self.disk).roster, roster.owner.nodeID == config.nodeID,
        roster.owner.clusterID == clusterID, !roster.isDetached
      else { continue }
      (roster.voters, roster.entries) = ([], [])
      try roster.write(in: path, on: self.disk)
      try self.disk.syncDirectory(path)
    }
  }

  private mutating func lock(_ path: String) throws {
    let path: String = Self.logDirectory(path)
    guard self.locks[path] == nil else { return }
    do throws(DiskError) { self.locks[path] = try self.disk.lock(path + "/" + LogDirectoryFile.lock) } catch {
      throw CommandFailure(error.kind == .locked ? "\(path) is in use, or is specified twice: stop the node first" : "\(error)")
    }
  }

  private mutating func survey() throws -> QuorumRecoveryReport {
    let own: String? = self.node.map { Self.logDirectory($0.broker.metadataLogDirectory) }
    var (paths, copies, warnings) = ([String](), [MetadataCopy](), [String]())
    for path in [own, self.chosen].compactMap({ $0 }) + self.directories where !paths.contains(path) { paths.append(path) }
    for path in paths {
      // Taking the lock would create its file. A copy on a read-only file system cannot be in use.
      if try self.disk.kind(of: path + "/" + LogDirectoryFile.lock) != nil, path == own || self.disk.isWritable(path) {
        try self.lock(path)
      }
      do {
        guard let copy = try MetadataCopy(logDirectory: path, on: self.disk) else { throw CommandFailure("it has no metadata log") }
        copies.append(copy)
        if let damage = copy.damage { warnings.append("\(damage); the records after it are not used") }
      } catch {
        // The controller's own copy may be the lost one. A mistyped path must not leave a better copy out.
        guard path == own, path != self.chosen else { throw CommandFailure("cannot use \(path): \(error)") }
        warnings.append("cannot use \(path): \(error)")
      }
    }
    // Of equal copies the first is taken, which is the controller's own.
    guard let source = copies.first(where: { $0.path == self.chosen }) ?? copies.max(by: { $0.end < $1.end }) else {
      throw CommandFailure((warnings + ["specify the log directory of a controller or broker that survived"]).joined(separator: "; "))
    }
    if let other = copies.first(where: { $0.identity.clusterID != source.identity.clusterID }) {
      throw CommandFailure(Self.otherCluster(other.path, other.identity, source))
    }
    let logDirectories: [String] = paths + (self.node?.broker.logDirectories ?? [])
    return QuorumRecoveryReport(copies: copies, source: source, warnings: warnings, strays: self.strays(in: logDirectories, source.image))
  }

  private static func otherCluster(_ path: String, _ identity: MetaProperties, _ source: MetadataCopy) -> String {
    "\(path) belongs to cluster \(identity.clusterID), but \(source.path) to cluster \(source.identity.clusterID): "
      + "leave out or move away the wrong one"
  }

  /// The partitions on disk that the metadata does not know.
  private func strays(in directories: [String], _ image: MetadataImage) -> [String] {
    var found: Set<String> = []
    for directory in directories {
      for entry in (try? self.disk.list(directory)) ?? [] where entry.kind == .directory {
        guard let partition = LogFileName.partition(ofDirectory: entry.name), partition.topic != TopicName.clusterMetadata else { continue }
        let text: String? = try? SmallFile.readText("\(directory)/\(entry.name)/\(LogFileName.partitionMetadata)", on: self.disk)
        guard let id = text.flatMap({ PartitionMetadataFile.topicID(of: $0) }) else { continue }
        if image.topic(id)?[partition.partition] == nil { found.insert(entry.name) }
      }
    }
    return found.sorted()
  }

  /// Why the recovery cannot be confirmed as it is.
  private func obstacle(_ report: QuorumRecoveryReport) throws -> String? {
    if self.chosen == nil, let other = report.copies.first(where: { $0.conflicts(with: report.source) }) {
      return "\(other.path) and \(report.source.path) have different histories, as after a start with an empty disk or an old copy: "
        + "choose the right one with --from"
    }
    guard let node = self.node else { return "a recovery needs the configuration of the controller that is to lead: specify --config" }
    let (config, path) = (node.broker, node.broker.metadataLogDirectory)
    guard config.cluster.isController, !config.cluster.advertisedControllerListeners.isEmpty else {
      return "node \(config.nodeID) has no controller listener: run the recovery on a controller, with a copy of \(report.source.path)"
    }
    if let identity = try MetaProperties.read(in: path, on: self.disk) {
      if identity.nodeID != config.nodeID { return "\(path) belongs to node \(identity.nodeID), but node.id is \(config.nodeID)" }
      if identity.clusterID != report.source.identity.clusterID { return Self.otherCluster(path, identity, report.source) }
    }
    let security: NodeSecurity
    do throws(StartError) { security = try NodeSecurity(node, log: Logger(label: "apus") { _ in SwiftLogNoOpLogHandler() }) } catch {
      return error.message
    }
    guard let controllers = ControllerSurvey(config, security: security) else { return nil }
    let running = try Blocking.wait { await controllers.reports() }.first {
      $0.hasLeader && $0.clusterID == report.source.identity.clusterID
    }
    return running.map { "the controller at \($0.address) is part of a working quorum, and a recovery would create a second one" }
  }
}
