import Base
import Compression
import Environment
import LogCore
import Model
import NIOCore

/// Makes the log directories of one stopped node readable by Kafka. All methods block.
///
/// Kafka cannot start from the first change until the last. After a crash at any point, Apus can start and the export can be repeated.
public struct DirectoryExport {
  /// What exporting one log directory takes.
  public struct Estimate: Sendable {
    public var segmentCount: Int = 0
    /// Of the sealed segments, uncompressed.
    public var byteCount: Int64 = 0
    /// What the directory gains in the end.
    public var growth: Int64 = 0
    /// Needed on top of that, while a file exists in both forms.
    public var temporaryByteCount: Int64 = 0
  }

  private let directories: [KafkaDirectory]
  private let markers: MigrationMarkers
  private let disk: any DiskPort
  private let files: OpenFileCache

  public init(_ directories: [KafkaDirectory], markers: MigrationMarkers, on disk: any DiskPort) {
    (self.directories, self.markers, self.disk) = (directories, markers, disk)
    self.files = OpenFileCache(disk: disk, limit: OpenFileLimit(), frames: FrameCache(byteCountMax: 16 << 20))
  }

  /// Only reads.
  public func estimate(_ directory: KafkaDirectory) throws(StorageError) -> Estimate {
    var estimate = Estimate()
    for path in self.logs(in: directory) {
      for entry in try onDisk({ () throws(DiskError) in try self.disk.list(path) }) {
        let suffix = entry.name.hasSuffix(LogFileName.cleanedSuffix) ? LogFileName.cleanedSuffix : ""
        let file = LogFileName.parse(String(entry.name.dropLast(suffix.count)))
        guard file?.kind == .sealedLog || path == self.markers.metadataLog else { continue }
        let stored = try onDisk { () throws(DiskError) in try self.disk.byteCount(of: path + "/" + entry.name) }
        estimate.temporaryByteCount = max(estimate.temporaryByteCount, stored)
        guard let file, file.kind == .sealedLog else { continue }
        let sealed = self.sealedFile(file.offset, in: path, suffix: suffix)
        defer { sealed.slot.release() }
        // An unfinished rewrite may be unreadable, and is then discarded.
        guard let byteCount = suffix.isEmpty ? try sealed.byteCount() : try? sealed.byteCount() else { continue }
        estimate.segmentCount += 1
        // Positions have 31 bits, so a larger size is damage.
        estimate.byteCount += min(byteCount, Int64(Int32.max))
        estimate.growth += min(byteCount, Int64(Int32.max)) - stored
      }
    }
    return estimate
  }

  /// Blocks Kafka and decompresses the sealed segments. The caller holds the locks. `progress` receives the size of each written piece.
  public func unseal(progress: (Int) -> Void) throws(StorageError) {
    try onDisk { () throws(DiskError) in try self.markers.blockKafka() }
    for path in self.directories.flatMap({ self.logs(in: $0) }) {
      let entries = try onDisk { () throws(DiskError) in try SwapFiles(directory: path, disk: self.disk).recoveredEntries() }
      for name in entries.map({ $0.name }).ordered() {
        if let (base, kind) = LogFileName.parse(name), kind == .sealedLog { try self.unseal(base, in: path, progress) }
      }
    }
  }

  /// Replays the write-ahead logs, recovers and closes every log, calls `exportMetadata`, and lets Kafka start. Takes the locks itself.
  ///
  /// - Parameter isAssigned: whether the node has a replica of the partition.
  public func finish(
    _ identity: MetaProperties, now: Timestamp, generator: inout some RandomNumberGenerator,
    isAssigned: (TopicPartition) -> Bool = { _ in true }, closed: ([StorageNotice]) -> Void, exportMetadata: () throws -> Void
  ) throws {
    var stores: [LogDirectory] = []
    defer { for store in stores { store.unlock() } }
    for directory in self.directories {
      if try self.markers.needsAdoption(directory.path) {
        let lock = try self.disk.lock(directory.path + "/" + LogDirectoryFile.lock)
        try withExtendedLifetime(lock) { try directory.adopt(self.markers, newToken: .random(using: &generator)) }
      }
      stores.append(
        try LogDirectory.open(
          disk: self.disk, path: directory.path, nodeID: identity.nodeID, clusterID: identity.clusterID, newClusterID: identity.clusterID,
          generator: &generator))
    }
    let present: Set<TopicPartition> = Set(try stores.flatMap { try $0.list().partitions })
    for store in stores {
      if let absent = store.replay.partitions.first(where: { isAssigned($0) && !present.contains($0) }) {
        throw Self.refusal(absent, in: store)
      }
    }
    for store in stores { try self.closeLogs(of: store, others: stores.filter { $0 !== store }, isAssigned, now: now, closed) }
    // A later adoption would replay them over Kafka's records.
    for store in stores { try store.replay.discardPending() }
    try exportMetadata()
    var locks: [any Sendable] = []
    defer { withExtendedLifetime(locks) {} }
    for store in stores {
      try store.closeAfterCommand()
      locks.append(try self.disk.lock(store.path + "/" + LogDirectoryFile.lock))
      try SegmentReplacement.remove(store.path + "/" + LogDirectoryFile.synced, self.disk)
      try self.markers.markForeign(store.path)
    }
    try self.markers.unblockKafka()
  }

  /// Kafka cannot read the write-ahead log.
  private static func refusal(_ partition: TopicPartition, in store: LogDirectory) -> StorageError {
    .offline(
      path: store.directory(of: partition),
      reason: "files of it are missing, and its last records are only in the write-ahead log. Move them back, or start Apus and follow "
        + "`apus cluster status`. Then export again")
  }

  private func closeLogs(
    of store: LogDirectory, others: [LogDirectory], _ isAssigned: (TopicPartition) -> Bool, now: Timestamp,
    _ closed: ([StorageNotice]) -> Void
  ) throws {
    store.keepKafkaFormat(true)
    let listing = try store.list()
    for path in listing.deleted { try self.disk.removeTree(path) }
    var notices = store.notices
    for partition in listing.partitions {
      if try store.topicID(of: partition) == nil, partition.topic != TopicName.clusterMetadata {
        try self.requireEmpty(partition, in: store)
      }
      if let notice = try MovedLog(partition, in: store, others: others).settle(topicID: nil) { notices.append(notice) }
      if isAssigned(partition), try store.replay.lostOffset(of: partition, in: store) != nil { throw Self.refusal(partition, in: store) }
      var (log, report) = try PartitionLog.open(in: store, topicPartition: partition, config: LogConfig(), now: now)
      try log.closeCleanly()
      closed(exchange(&notices, with: []) + report.notices)
    }
    // Kafka loads strays too, and a torn file takes their whole log directory offline.
    for entry in try self.disk.list(store.path) where LogFileName.isStrayDirectory(entry.name) {
      let path = "\(store.path)/\(entry.name)/\(LogFileName.partitionMetadata)"
      if let text = try SmallFile.readText(path, on: self.disk), PartitionMetadataFile.topicID(of: text) == nil {
        try self.disk.removeFile(path)
      }
    }
  }

  /// Kafka sets a log without a topic ID aside and starts an empty one.
  private func requireEmpty(_ partition: TopicPartition, in store: LogDirectory) throws {
    let directory = store.directory(of: partition)
    let path = directory + "/" + LogFileName.partitionMetadata
    for entry in try self.disk.list(directory) where LogFileName.parse(entry.name)?.kind == .log {
      guard try self.disk.byteCount(of: directory + "/" + entry.name) > 0 || store.replay.isPending(partition) else { continue }
      throw StorageError.invalidFile(path: path, reason: "the topic ID is missing; start and stop Apus to restore it")
    }
    try SegmentReplacement.remove(path, self.disk)
  }

  /// The directories that Kafka loads and keeps.
  private func logs(in directory: KafkaDirectory) -> [String] {
    directory.subdirectories.filter { LogFileName.partition(ofDirectory: $0) != nil || LogFileName.isStrayDirectory($0) }
      .map { directory.path + "/" + $0 }
  }

  private func sealedFile(_ base: Offset, in directory: String, suffix: String = "") -> SealedFile {
    let slot = FileSlot(directory: directory, baseOffset: base, kind: .sealedLog, suffix: suffix, cache: self.files)
    return SealedFile(slot: slot, cache: self.files.frames)
  }

  private func unseal(_ base: Offset, in directory: String, _ progress: (Int) -> Void) throws(StorageError) {
    let sealed = self.sealedFile(base, in: directory)
    let path = directory + "/" + LogFileName.name(base, .log)
    let temporary = path + LogFileName.temporarySuffix
    defer {
      sealed.slot.release()
      // After a failure, the disk may be full.
      try? self.disk.removeFile(temporary)
    }
    let file = try onDisk { () throws(DiskError) in
      // An earlier attempt may have left a file whose sync failed.
      try SegmentReplacement.remove(temporary, self.disk)
      return try self.disk.open(temporary, .createNew)
    }
    for frame in try sealed.table().frames {
      let bytes = try sealed.read(frame)
      try onDisk { () throws(DiskError) in try file.write(bytes, at: frame.start) }
      progress(bytes.readableBytes)
    }
    try onDisk { () throws(DiskError) in
      if let time = try self.disk.status(of: sealed.slot.path).modificationTime { file.setModificationTime(time) }
      try file.sync()
      try self.disk.rename(temporary, to: path)
      // While both files exist, the sealed one counts.
      try self.disk.syncDirectory(directory)
      try self.disk.removeFile(sealed.slot.path)
      try self.disk.syncDirectory(directory)
    }
  }
}
