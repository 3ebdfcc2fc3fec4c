import Broker
import ConfigCore
import Controller
import Environment
import KafkaClient
import LogCore
import Logging
import Metadata
import Model
import PosixDisk
import Storage
import Synchronization

/// Checks all log directories before any of them is changed, and then adopts those that Kafka used last.
///
/// Of a directory that Apus used last, it reads only a few small files.
struct StartupCheck {
  private static let problemsMax: Int = 20

  private let config: BrokerConfig
  private let log: Logger
  private let disk: PosixDisk = PosixDisk()
  private let markers: MigrationMarkers
  private var clusterID: String?
  private var locks: [String: PosixLock] = [:]
  /// The paths of the formatted directories, by directory ID.
  private var paths: [KafkaUUID: String] = [:]

  /// Blocks.
  static func run(_ config: BrokerConfig, clusterID: String?, log: Logger) throws(StartError) {
    var check = StartupCheck(config, clusterID: clusterID, log: log)
    do { try check.run() } catch {
      if let error = error as? StorageError { throw StartError(.storage(error)) }
      throw error as? StartError ?? StartError(.storage, "\(error)")
    }
  }

  /// Rejects Kafka's directories before their adoption if the running controllers belong to another cluster. Blocks.
  ///
  /// Call it before the ports are bound, or nodes that start together wait for each other's answers.
  static func checkClusterID(_ config: BrokerConfig, security: NodeSecurity) throws(StartError) {
    let path = config.metadataLogDirectory
    guard let controllers = ControllerSurvey(config, security: security),
      (try? MigrationMarkers(metadataLogDirectory: path, on: PosixDisk()).needsAdoption(path)) == true,
      let own = NodeConfig.storedProperties(in: path)?.clusterID, let reports = try? Blocking.wait({ await controllers.reports() }),
      !reports.contains(where: { $0.clusterID == own }), let other = reports.first(where: { $0.hasLeader })
    else { return }
    throw StartError(
      .configuration,
      "\(path) belongs to cluster \(own), but the controller at \(other.address) belongs to cluster \(other.clusterID); "
        + "no file was changed. Check the controller addresses and the log directories")
  }

  /// Keeps Kafka from starting on a node that writes sealed segments and a write-ahead log, which Kafka would ignore. Blocks.
  static func blockKafka(_ config: BrokerConfig, unlessAdopted image: MetadataImage, log: Logger) {
    guard image.metadataVersion > 0, !image.isAdopted else { return }
    let markers = MigrationMarkers(metadataLogDirectory: config.metadataLogDirectory, on: PosixDisk())
    do { if try !markers.isKafkaBlocked() { try markers.blockKafka() } } catch { log.warning("\(error)") }
  }

  private init(_ config: BrokerConfig, clusterID: String?, log: Logger) {
    (self.config, self.clusterID, self.log) = (config, clusterID, log)
    self.markers = MigrationMarkers(metadataLogDirectory: config.metadataLogDirectory, on: self.disk)
  }

  private mutating func run() throws {
    let first = self.config.metadataLogDirectory
    var (foreign, failedCount) = ([String](), 0)
    for path in [first] + self.config.logDirectories.filter({ $0 != first }) {
      var isForeign = false
      do {
        // Opening the directory creates it, or reports why it cannot.
        guard (try? self.disk.kind(of: path)) == .directory else { continue }
        isForeign = try self.markers.needsAdoption(path)
        try self.identify(path, isForeign: isForeign)
        if isForeign { foreign.append(path) }
      } catch {
        // A broker runs without some of its directories, but does not leave Kafka's data behind.
        failedCount += 1
        if path == first || isForeign || failedCount == self.config.logDirectories.count { throw error }
      }
    }
    if !foreign.isEmpty { try self.adopt(foreign) }
  }

  private mutating func identify(_ path: String, isForeign: Bool) throws {
    // Kafka removes its lock file at shutdown, and taking the lock would create it.
    if try self.disk.kind(of: path + "/" + LogDirectoryFile.lock) != nil { try self.lock(path) }
    guard let properties = try MetaProperties.read(in: path, on: self.disk) else { return }
    if let clusterID, clusterID != properties.clusterID {
      throw StorageError.wrongCluster(path: path, found: properties.clusterID, expected: clusterID)
    }
    guard properties.nodeID == self.config.nodeID else {
      throw StorageError.wrongNode(path: path, found: properties.nodeID, expected: self.config.nodeID)
    }
    self.clusterID = properties.clusterID
    if let other = self.paths.updateValue(path, forKey: properties.directoryID), properties.directoryID != .zero, isForeign {
      throw StartError(.configuration, "log directories \(other) and \(path) have the same directory.id: one is a copy of the other")
    }
  }

  private mutating func lock(_ path: String) throws(StorageError) {
    guard self.locks[path] == nil else { return }
    do throws(DiskError) { self.locks[path] = try self.disk.lock(path + "/" + LogDirectoryFile.lock) } catch {
      throw error.kind == .locked ? .directoryInUse(path: path) : .disk(error)
    }
  }

  private mutating func adopt(_ paths: [String]) throws {
    self.log.info("checking log directories that Kafka used last", metadata: ["paths": "\(paths.joined(separator: ","))"])
    let directories = try paths.map { try KafkaDirectory($0, on: self.disk) }
    let hasAuthorizer = self.config.security.authorizer != nil
    let metadata = MetadataInspection(logDirectory: self.config.metadataLogDirectory, on: self.disk, hasAuthorizer: hasAuthorizer)
    try self.checkTopology(directories, metadata.image)
    var problems = metadata.findings.filter { $0.isBlocking }.map { $0.message }
    for directory in directories { problems += try self.problems(in: directory) }
    guard problems.isEmpty else {
      var lines = Array(problems.prefix(Self.problemsMax))
      if problems.count > lines.count { lines.append("\(problems.count - lines.count) more; `apus migrate check` lists them") }
      throw StartError(.storage, (["cannot adopt Kafka's data; no file was changed:"] + lines).joined(separator: "\n  "))
    }
    for finding in metadata.findings { self.log.warning("\(finding.message)") }
    for path in paths { try self.lock(path) }
    var generator = SystemRandomNumberGenerator()
    for directory in directories {
      try directory.adopt(self.markers, newToken: .random(using: &generator))
      self.log.notice("adopted Kafka's log directory", metadata: ["path": "\(directory.path)"])
    }
  }

  /// Each of these mistakes would start a second cluster on Kafka's data.
  private func checkTopology(_ directories: [KafkaDirectory], _ image: MetadataImage?) throws {
    let first = self.config.metadataLogDirectory
    for directory in directories where directory.path != first {
      if directory.partitions.contains(where: { $0.topic == TopicName.clusterMetadata }) {
        throw StartError(.configuration, "Kafka's metadata log is in \(directory.path), not in \(first): set metadata.log.dir to it")
      }
      if self.config.cluster.isController, try MetaProperties.read(in: first, on: self.disk) == nil {
        throw StartError(.configuration, "\(directory.path) has Kafka's data, but \(first) is not formatted: check metadata.log.dir")
      }
    }
    if self.config.cluster.isAlone, let other = image?.controllers.first(where: { $0.nodeID != self.config.nodeID })?.nodeID {
      throw StartError(
        .configuration,
        "\(first) belongs to a cluster with controller \(other), but no quorum is configured: start with Kafka's properties file")
    }
  }

  private func problems(in directory: KafkaDirectory) throws -> [String] {
    let found = Mutex<[String]>([])
    try directory.forEachPartition { partition throws(DiskError) in
      if let problem = try directory.unsupportedData(in: partition, isThorough: false) { found.withLock { $0.append(problem) } }
    }
    var problems = found.withLock { $0 }.sorted()
    for path in [directory.path] + directory.partitions.map({ "\(directory.path)/\($0)" }) where !self.disk.isWritable(path) {
      return ["\(path) is not writable: run Apus as the user that ran Kafka"] + problems
    }
    problems += directory.orphanedFutureReplicas(among: self.config.logDirectories)
    return problems
  }
}
