import ConfigCore
import Environment
import LogCore
import Metadata
import MetadataRecords
import Model
import NIOCore
import Raft
import Storage

/// Makes a stopped controller the only voter of its cluster, with the metadata of one surviving copy.
///
/// The recovery is one snapshot beyond `RecoveryGap`, and takes effect when that file gets its name. The controller's next start replaces
/// its log with it, and every other node fetches it as a replica does that is far behind.
public struct QuorumRecovery: Sendable {
  /// The offset and epoch at which the log continues.
  public let start: LogEnd
  /// Whether the snapshot names the voter. Only then do the old voters learn that they are voters no longer.
  public let isDynamic: Bool
  private let source: MetadataCopy
  private let config: BrokerConfig
  private let records: [MetadataChange]

  /// - Parameters:
  ///   - copies: all that were found, so that the recovered log is beyond each of them.
  ///   - config: of the controller.
  public init(from source: MetadataCopy, copies: [MetadataCopy], config: BrokerConfig) throws(MetadataLogError) {
    let term: Term = copies.reduce(source.end.term) { max($0, $1.end.term, $1.latestTerm) }
    let index: LogIndex = copies.reduce(source.end.index) { max($0, $1.end.index) }
    let gaps: Int32 = Int32(clamping: RecoveryGap.generation(of: index) - RecoveryGap.generation(of: source.end.index) + 1)
    guard let start = RecoveryGap.start(after: term, index), let records = RecoveredMetadata.records(of: source.image, gaps: gaps) else {
      throw MetadataLogError("the epochs or producer IDs in \(source.path) are too large for another recovery")
    }
    (self.source, self.config, self.start, self.records) = (source, config, start, records)
    let alone: [NodeID] = [config.nodeID]
    self.isDynamic = source.isDynamic || source.voters != alone || config.cluster.quorumVoters.map { $0.node } != alone
  }

  /// The controller's metadata log directory must exist and be locked. Blocks.
  ///
  /// - Returns: the directory that keeps the controller's previous log, if it had one.
  public func write(on disk: any DiskPort, newDirectoryID: KafkaUUID, now: Timestamp) throws -> String? {
    let files = MetadataFiles(self.config.metadataLogDirectory, on: disk)
    let identity: MetaProperties = try self.format(files, newDirectoryID: newDirectoryID)
    let backup: String? = try files.segments().isEmpty && files.snapshots.list().isEmpty ? nil : self.backUp(files, identity)
    let endpoints: [Endpoint] = self.config.cluster.advertisedControllerListeners.map {
      Endpoint(listener: $0.name, address: Address(host: $0.host, port: $0.port))
    }
    let voter = Voter(
      key: ReplicaKey(identity.nodeID, identity.directoryID), endpoints: endpoints,
      versions: SupportedVersions(.staticVoters, .dynamicVoters))
    let version: KRaftVersion = self.isDynamic ? .dynamicVoters : .staticVoters
    let values: [ByteBuffer] = self.records.map { $0.encoded(metadataVersion: self.source.image.metadataVersion) }
    // A snapshot that does not load would leave the controller without metadata.
    _ = try MetadataImage.decoding(snapshot: values, end: Offset(self.start.index.rawValue), clusterID: identity.clusterID)
    let contents: ByteBuffer = try SnapshotEncoder.contents(self.start, VoterSet([voter]) ?? .empty, version, values, now: now)
    _ = try files.snapshots.write(contents, as: self.start)
    try disk.syncDirectory(files.directory)
    // A start derives the same state from the snapshot. Writing it also replaces a damaged file.
    try QuorumStateFile(disk: disk, directory: files.directory).write(HardState(term: self.start.term), version: version)
    return backup
  }

  /// Creates what an empty disk lacks.
  private func format(_ files: MetadataFiles, newDirectoryID: KafkaUUID) throws -> MetaProperties {
    let (disk, stored) = (files.disk, try MetaProperties.read(in: files.logDirectory, on: files.disk))
    var identity = stored ?? MetaProperties(clusterID: self.source.identity.clusterID, nodeID: self.config.nodeID, directoryID: .zero)
    if identity.directoryID == .zero {
      identity.directoryID = newDirectoryID
      try SmallFile.replace(files.logDirectory + "/" + LogDirectoryFile.metaProperties, with: identity.text, on: disk)
    }
    if try disk.kind(of: files.directory) == nil {
      try disk.createDirectory(files.directory)
      try disk.removeAccessForOthers(files.directory)
    }
    let topicFile: String = files.directory + "/" + LogFileName.partitionMetadata
    if try disk.kind(of: topicFile) == nil {
      try SmallFile.replace(topicFile, with: PartitionMetadataFile.text(topicID: .metadataTopic), on: disk)
    }
    try disk.syncDirectory(files.logDirectory)
    return identity
  }

  /// The backup is laid out as a log directory, so that it can be the source of another recovery. It lies inside the metadata log's
  /// directory, because Kafka does not start beside a directory that is not a partition.
  private func backUp(_ files: MetadataFiles, _ identity: MetaProperties) throws -> String {
    let (disk, path) = (files.disk, "\(files.directory)/before-recovery-\(RecoveryGap.generation(of: self.start.index))")
    if try disk.kind(of: path) != nil { return path }
    let partial = MetadataFiles(path + "-partial", on: disk)
    if try disk.kind(of: partial.logDirectory) != nil { try disk.removeTree(partial.logDirectory) }
    try disk.createDirectory(partial.directory)
    for entry in try disk.list(files.directory) where entry.kind == .file && LogFileName.isBrokerFile(entry.name) {
      try Self.copy("\(files.directory)/\(entry.name)", to: "\(partial.directory)/\(entry.name)", on: disk)
    }
    try SmallFile.replace(partial.logDirectory + "/" + LogDirectoryFile.metaProperties, with: identity.text, on: disk)
    for directory in [partial.directory, partial.logDirectory] { try disk.syncDirectory(directory) }
    try disk.rename(partial.logDirectory, to: path)
    try disk.syncDirectory(files.directory)
    return path
  }

  private static func copy(_ path: String, to target: String, on disk: any DiskPort) throws(DiskError) {
    let (input, output) = (try disk.open(path, .read), try disk.open(target, .create))
    var position: Int64 = 0
    while case let bytes = try SmallFile.bytes(of: input, at: position, count: 1 << 20), !bytes.isEmpty {
      try SmallFile.write(bytes, to: output, at: position)
      position += Int64(bytes.count)
    }
    try output.sync()
  }
}
