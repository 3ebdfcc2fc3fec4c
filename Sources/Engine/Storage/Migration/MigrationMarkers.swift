import Environment
import LogCore
import Model

/// Reads and writes a node's `MigrationFile`s. All methods block, and each change is durable on return.
public struct MigrationMarkers: Sendable {
  private let disk: any DiskPort
  /// The directory of the metadata log itself.
  public let metadataLog: String

  public init(metadataLogDirectory: String, on disk: any DiskPort) {
    (self.disk, self.metadataLog) = (disk, "\(metadataLogDirectory)/\(TopicName.clusterMetadata)-0")
  }

  /// Whether Kafka may have written to the log directory since Apus last did. Reads only a few small files.
  public func needsAdoption(_ path: String) throws(DiskError) -> Bool {
    // Adoption discards the write-ahead log, which may hold the only copy of acknowledged records. A blocked Kafka cannot have run.
    if try self.isKafkaBlocked() {
      for name in LogDirectoryFile.writeAheadLogs + [LogDirectoryFile.pendingWriteAhead] where try self.has(name, path) { return false }
    }
    if let token = try self.text(MigrationFile.adopted, in: path) {
      return try token != self.text(MigrationFile.lastRun, in: self.metadataLog)
    }
    // Java starts a properties file with a comment, and only Kafka leaves a bootstrap checkpoint.
    let hasComment = try self.text(LogDirectoryFile.metaProperties, in: path)?.utf8.first == UInt8(ascii: "#")
    guard try self.has(MigrationFile.bootstrap, path) || hasComment else { return false }
    if try !self.has(LogDirectoryFile.gapsEnds, path), try !self.has(LogDirectoryFile.synced, path) { return true }
    // Kafka's last entry ends in a digit, where Apus adds a checksum.
    let points = try self.text(LogDirectoryFile.recoveryPoints, in: path) ?? ""
    return points.contains(" ") && points.dropLast().last?.isNumber == true
  }

  /// Whether the log directory has to stay readable by Kafka.
  public func keepsKafkaFormat(_ path: String) throws(DiskError) -> Bool {
    try self.has(MigrationFile.adopted, path) ? true : self.needsAdoption(path)
  }

  public func isKafkaBlocked() throws(DiskError) -> Bool { try self.has(MigrationFile.exportRequired, self.metadataLog) }

  /// Records that Apus ran last in the log directory, and that Kafka can read it.
  public func markAdopted(_ path: String, newToken: KafkaUUID) throws(DiskError) {
    let token = try self.text(MigrationFile.lastRun, in: self.metadataLog) ?? newToken.description
    if try self.disk.kind(of: self.metadataLog) != nil { try self.set(MigrationFile.lastRun, in: self.metadataLog, to: token) }
    try self.set(MigrationFile.adopted, in: path, to: token)
  }

  /// Records that the next start has to adopt the log directory.
  func markForeign(_ path: String) throws(DiskError) { try self.set(MigrationFile.adopted, in: path, to: "") }

  /// Call it before the log directory gets a file that Kafka would miss.
  public func markFinalized(_ path: String) throws(DiskError) {
    try self.blockKafka()
    try self.remove(MigrationFile.adopted, in: path)
  }

  /// Makes Kafka fail at startup, until an export has completed.
  public func blockKafka() throws(DiskError) {
    _ = try self.disk.open(self.metadataLog + "/" + MigrationFile.exportRequired, .create)
    try self.sync(self.metadataLog)
  }

  func unblockKafka() throws(DiskError) {
    try self.remove(MigrationFile.lastRun, in: self.metadataLog)
    try self.remove(MigrationFile.exportRequired, in: self.metadataLog)
  }

  private func has(_ name: String, _ path: String) throws(DiskError) -> Bool { try self.disk.kind(of: path + "/" + name) != nil }
  private func text(_ name: String, in path: String) throws(DiskError) -> String? {
    try SmallFile.readText(path + "/" + name, on: self.disk)
  }

  private func set(_ name: String, in path: String, to text: String) throws(DiskError) {
    if try self.text(name, in: path) != text { try SmallFile.replace(path + "/" + name, with: text, on: self.disk) }
    try self.sync(path)
  }

  private func remove(_ name: String, in path: String) throws(DiskError) {
    try SegmentReplacement.remove(path + "/" + name, self.disk)
    try self.sync(path)
  }

  /// An earlier attempt may have made the change and failed to sync it. Another sync alone would then write nothing.
  private func sync(_ directory: String) throws(DiskError) {
    try TailRewrite.touch(directory, on: self.disk)
    try self.disk.syncDirectory(directory)
  }
}
