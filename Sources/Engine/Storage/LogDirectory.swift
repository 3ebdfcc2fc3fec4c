import Base
import Environment
import LogCore
import Model
import Synchronization

/// One of the broker's `log.dirs`: locked, identified, with its checkpoints and the partitions in it.
///
/// All logs of a directory share its bound on open files and register their recovery points here; the owner calls
/// `writeCheckpoints` every few seconds on the background lane and `closeCleanly` when every log is closed.
public final class LogDirectory: Sendable {
  public let path: String
  public let disk: any DiskPort
  public let metaProperties: MetaProperties
  /// The last process closed every log: nothing needs to be checked.
  public let wasClosedCleanly: Bool
  /// The broker epoch that the clean shutdown noted, if there was one (KIP-966).
  public let cleanShutdownBrokerEpoch: BrokerEpoch?
  /// What the last `noteSynced` said: whatever the broker vouched for since it registered with that epoch is here, however it stopped.
  public let syncedBrokerEpoch: BrokerEpoch?
  /// False if the last broker here was of an earlier release, which did not update `apus-unsynced-topics`.
  public let wasListingUnsynced: Bool
  public let files: OpenFileCache
  public let writeAhead: WriteAheadLog
  /// What was repaired or passed over while opening.
  public let notices: [StorageNotice]
  let checkpoints: CheckpointStore
  let recentWrites: RecentWrites = RecentWrites()
  let names: DirectoryNames
  let replay: WriteAheadReplay
  private let lock: Mutex<(any Sendable)?>
  /// Of the syncs of closed logs' files.
  private let closedLogErrors = SyncErrorLatch()
  let fileSystem: FileSystemSync
  let external: ExternalPartitions
  /// Whether one sync of the file system reports every write error. If not, only the sync of each file counts.
  public var trustsFileSystemSync: Bool { self.fileSystem.isTrusted }
  #if APUS_MUTANTS
    private let mutant: EngineMutant?
  #endif
  /// A log went offline: what it wrote may not be on the disk, though a sync says so.
  private let hasFailed = Mutex(false)
  /// Logs of which what is on the disk is in doubt: their opening or creation began in this process and did not come to its end, or what an
  /// earlier process left of them could not be rewritten.
  private let unfinished = Mutex<Set<TopicPartition>>([])
  /// Logs that were opened or made.
  private let opened = Mutex<Set<TopicPartition>>([])

  /// The final paths of the files that closed logs have staged for `closeCleanly`.
  private let staged: Mutex<[String]> = Mutex([])
  private let hasLogNotices: Atomic<Bool> = Atomic(false)

  /// Changes while the directory is open, when a migration begins or ends.
  public var format: LogFormat {
    LogFormat(keepsKafkaFormat: self.isKafkaFormat.load(ordering: .acquiring), hasKafkaOrigin: self.isFromKafka.load(ordering: .acquiring))
  }
  public func keepKafkaFormat(_ keeps: Bool) { self.isKafkaFormat.store(keeps, ordering: .releasing) }
  public func noteKafkaOrigin() { self.isFromKafka.store(true, ordering: .releasing) }
  private let isKafkaFormat: Atomic<Bool> = Atomic(false)
  private let isFromKafka: Atomic<Bool> = Atomic(false)

  /// Opens the directory for this process alone, creating it if it is missing.
  ///
  /// - Parameters:
  ///   - clusterID: the cluster the directory must belong to; nil takes what it says. A new directory gets it.
  ///   - newClusterID: for a new directory when `clusterID` is nil.
  ///   - openFilesMax: how many files of logs and indexes are kept open at one time.
  ///   - frames: for what is read of sealed segments.
  public static func open(
    disk: any DiskPort, path: String, nodeID: NodeID, clusterID: String?, newClusterID: String,
    openFilesMax: OpenFileLimit = OpenFileLimit(),
    frames: FrameCache = FrameCache(byteCountMax: 16 << 20), writeAhead: WriteAheadConfig = .disabled,
    generator: inout some RandomNumberGenerator, mutant: EngineMutant? = nil
  ) throws(StorageError) -> LogDirectory {
    try onDisk { () throws(DiskError) in try self.createDirectory(path, on: disk) }
    let lock: any Sendable
    do throws(DiskError) { lock = try disk.lock(path + "/" + LogDirectoryFile.lock) } catch {
      throw error.kind == .locked ? .directoryInUse(path: path) : .disk(error)
    }
    let fileSystem = try onDisk { () throws(DiskError) in try FileSystemSync(of: path, on: disk) }
    var notices: [StorageNotice] = []
    let metaProperties = try self.identify(
      disk: disk, path: path, nodeID: nodeID, clusterID: clusterID, newClusterID: newClusterID, generator: &generator)
    let marker = path + "/" + LogDirectoryFile.cleanShutdown
    let markerText = try onDisk { () throws(DiskError) in try SmallFile.readText(marker, on: disk) }
    let synced = try onDisk { () throws(DiskError) in try SmallFile.readText(path + "/" + LogDirectoryFile.synced, on: disk) }
    let isAdopted = try onDisk { () throws(DiskError) in try disk.kind(of: path + "/" + MigrationFile.adopted) != nil }
    let names = DirectoryNames(path, on: disk)
    let isOutdated = markerText != nil || synced.map(LogDirectoryFile.isWithoutWriteAhead) == true
    let replay = try WriteAheadReplay(disk: disk, names: names, isOutdated: isOutdated, notices: &notices)
    if markerText != nil {
      // Gone for good before anything is written: else a later loss of power would find a mark that does not hold.
      try onDisk { () throws(DiskError) in
        try disk.removeFile(marker)
        try disk.syncDirectory(path)
      }
    }
    let checkpoints = try CheckpointStore(
      disk: disk, names: names, isInDoubt: markerText == nil, isCopyCurrent: synced.map(LogDirectoryFile.listsUnsynced) ?? true,
      notices: &notices)
    let external = try onDisk { () throws(DiskError) in try ExternalPartitions(names, on: disk) }
    let files = OpenFileCache(disk: disk, limit: openFilesMax, frames: frames)
    let store = LogDirectory(
      path: path, disk: disk, metaProperties: metaProperties, marker: markerText, synced: synced, files: files, checkpoints: checkpoints,
      names: names, lock: lock, fileSystem: fileSystem, external: external, notices: notices, writeAhead: writeAhead, replay: replay,
      mutant: mutant)
    MovedLog.markUnlisted(in: store)
    store.keepKafkaFormat(isAdopted)
    if isAdopted { store.noteKafkaOrigin() }
    if markerText == nil {
      try replay.run(in: store) { (syncsEachFile: Bool) throws(StorageError) -> Bool in
        if store.makes(.trustsPageCache) { return true }
        return try store.makeDurable(syncsEachFile: syncsEachFile)
      }
    }
    return store
  }

  /// Makes durable what a process left that did not close the directory. It is in the page cache only, and part of it may be so without
  /// being dirty: see `TailRewrite`. Synced once for all of it, for a sync of each log takes minutes for many.
  ///
  /// Returns false if the sync of the file system failed, and the call has to be repeated with `syncsEachFile`.
  private func makeDurable(syncsEachFile: Bool) throws(StorageError) -> Bool {
    let partitions = try self.list().partitions
    let shareCount = 32
    self.disk.forEach(below: (partitions.count + shareCount - 1) / shareCount) { share in
      var rewrite = TailRewrite(disk: self.disk, files: self.files)
      for partition in partitions[(share * shareCount)..<min((share + 1) * shareCount, partitions.count)] {
        do throws(StorageError) {
          let isExternal = try self.locate(partition) != .plain
          try rewrite.run(
            self.directory(of: partition), recoveryPoint: self.checkpoints.recoveryPoint(of: partition),
            synced: syncsEachFile || isExternal, covers: { self.covers($0) })
        } catch {
          // It is tried again when the log is opened, and one log is no reason to keep the others out of service.
          self.unfinished.withLock { _ = $0.insert(partition) }
        }
      }
    }
    self.names.doubt()
    try onDisk { () throws(DiskError) in try self.names.sync() }
    return self.fileSystem.sync() || syncsEachFile
  }

  private init(
    path: String, disk: any DiskPort, metaProperties: MetaProperties, marker: String?, synced: String?, files: OpenFileCache,
    checkpoints: CheckpointStore, names: DirectoryNames, lock: sending any Sendable, fileSystem: FileSystemSync,
    external: ExternalPartitions, notices: [StorageNotice], writeAhead: WriteAheadConfig, replay: WriteAheadReplay,
    mutant: EngineMutant?
  ) {
    self.path = path
    self.disk = disk
    self.metaProperties = metaProperties
    self.wasClosedCleanly = marker != nil
    self.wasListingUnsynced = synced.map(LogDirectoryFile.listsUnsynced) ?? true
    self.cleanShutdownBrokerEpoch = marker.flatMap { LogDirectoryFile.brokerEpoch(of: $0) }
    self.syncedBrokerEpoch = replay.isDamaged ? nil : synced.flatMap { LogDirectoryFile.brokerEpoch(of: $0) }
    self.files = files
    self.writeAhead = WriteAheadLog(writeAhead, disk: disk, names: names, limit: files.limit, mutant: mutant)
    self.checkpoints = checkpoints
    self.names = names
    self.replay = replay
    self.notices = notices
    self.lock = Mutex(lock)
    self.fileSystem = fileSystem
    self.external = external
    #if APUS_MUTANTS
      self.mutant = mutant
    #endif
  }

  /// Whether this directory's logs make the mistake.
  @inline(__always)
  func makes(_ mutant: EngineMutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant
    #else
      return false
    #endif
  }

  /// Creates the directory and those above it that are missing, and makes their names durable: else a loss of power could take the
  /// directory as a whole, with all that was synced in it.
  private static func createDirectory(_ path: String, on disk: any DiskPort) throws(DiskError) {
    var missing: [String] = []
    var next = path
    while try disk.kind(of: next) == nil {
      missing.append(next)
      let parent = self.parent(of: next)
      if parent == next { break }
      next = parent
    }
    try disk.createDirectory(path)
    do throws(DiskError) {
      for directory in missing { try disk.syncDirectory(self.parent(of: directory)) }
    } catch {
      // The next start must not find names that a sync has failed to keep: it would have no reason to sync them.
      if let outermost = missing.last { do throws(DiskError) { try disk.removeTree(outermost) } catch {} }
      throw error
    }
  }

  private static func parent(of path: String) -> String {
    let parts = path.split(separator: "/")
    if parts.count <= 1 { return path.hasPrefix("/") ? "/" : "." }
    return (path.hasPrefix("/") ? "/" : "") + parts.dropLast().joined(separator: "/")
  }

  /// Reads `meta.properties` and holds it against what this process is, or writes it into a new directory.
  private static func identify(
    disk: any DiskPort, path: String, nodeID: NodeID, clusterID: String?, newClusterID: String, generator: inout some RandomNumberGenerator
  ) throws(StorageError) -> MetaProperties {
    let file = path + "/" + LogDirectoryFile.metaProperties
    let newDirectoryID = KafkaUUID.random(using: &generator)
    guard let text = try onDisk({ () throws(DiskError) in try SmallFile.readText(file, on: disk) }) else {
      let properties = MetaProperties(clusterID: clusterID ?? newClusterID, nodeID: nodeID, directoryID: newDirectoryID)
      try self.write(properties, disk: disk, path: path)
      return properties
    }
    let properties: MetaProperties
    do { properties = try MetaProperties(text: text, newDirectoryID: newDirectoryID) } catch {
      throw .invalidFile(path: file, reason: "\(error)")
    }
    if let clusterID, clusterID != properties.clusterID {
      throw .wrongCluster(path: path, found: properties.clusterID, expected: clusterID)
    }
    guard nodeID == properties.nodeID else { throw .wrongNode(path: path, found: properties.nodeID, expected: nodeID) }
    if properties.directoryID == newDirectoryID { try self.write(properties, disk: disk, path: path) }
    return properties
  }

  private static func write(_ properties: MetaProperties, disk: any DiskPort, path: String) throws(StorageError) {
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(path + "/" + LogDirectoryFile.metaProperties, with: properties.text, on: disk)
      try disk.syncDirectory(path)
    }
  }

  /// Notes that a log is being opened or made. True if that was tried before in this process and failed.
  func beginOpening(_ partition: TopicPartition) -> Bool { self.unfinished.withLock { !$0.insert(partition).inserted } }
  func endOpening(_ partition: TopicPartition) {
    self.unfinished.withLock { _ = $0.remove(partition) }
    self.opened.withLock { _ = $0.insert(partition) }
  }

  /// Leaves no entry for a partition whose log is about to be opened, created or moved here. Those of another topic ID may stay. Blocks.
  func settleWriteAhead(of partition: TopicPartition, topicID: KafkaUUID? = nil) throws(StorageError) {
    try self.replay.finish(partition, in: self)
    try onDisk { () throws(DiskError) in try self.writeAhead.revoke(partition, topicID: topicID) }
  }

  /// Whether waiting write-ahead entries, or `NewLogsFile`, show that this topic's partition had records here. Checkpoints name no topic.
  public func namesTopic(_ topicID: KafkaUUID, of partition: TopicPartition) -> Bool {
    self.replay.isPending(partition, of: topicID) || self.checkpoints.newLogs.endOffset(of: partition, topicID: topicID) > .zero
  }

  /// Drops the waiting write-ahead entries of the partitions that the node no longer has, and their lines in `NewLogsFile`. Blocks.
  public func forgetRecords(except isWanted: (TopicPartition) -> Bool) throws(StorageError) {
    self.checkpoints.newLogs.removeAll { !isWanted($0) }
    try self.replay.discardDeleted(in: self, isWanted: isWanted)
  }

  func noteFailure() { self.hasFailed.withLock { $0 = true } }

  func noteLogNotice() { self.hasLogNotices.store(true, ordering: .releasing) }
  /// Whether `PartitionLog.takeNotices` may have gained anything, in any log, since the last call.
  public func takeHasLogNotices() -> Bool { self.hasLogNotices.exchange(false, ordering: .acquiringAndReleasing) }

  // MARK: Checkpoints

  /// Writes the checkpoints that changed. Blocks: on the background lane, every few seconds.
  public func writeCheckpoints() throws(StorageError) { try self.checkpoints.write() }

  /// Call it after opening logs. One write covers all that have lost committed records, as many do in one power loss. Blocks.
  public func writeLoweredHighWatermarks() throws(StorageError) {
    if self.checkpoints.hasLoweredHighWatermark { try self.checkpoints.write() }
  }

  /// Writes them only if the files may still have entries of this deleted log. Blocks.
  public func writeCheckpoints(ifListing deleted: TopicPartition) throws(StorageError) {
    if self.checkpoints.isStillWritten(deleted) { try self.checkpoints.write() }
  }

  public func hasCheckpoints(of partition: TopicPartition) -> Bool { self.checkpoints.lists(partition) }

  /// Drops the checkpoints of a log that an earlier process deleted. The files follow with the next write.
  public func forgetCheckpoints(of deleted: TopicPartition) { try? self.checkpoints.forget(deleted, writes: false) }

  /// Makes the names in the directory durable, a partition's that was renamed for one. Blocks.
  public func syncNames() throws(DiskError) { try self.names.sync() }

  /// Where a partition's log began when that was last checkpointed.
  public func checkpointedHighWatermark(of partition: TopicPartition) -> Offset? { self.checkpoints.highWatermark(of: partition) }
  /// Notes a high watermark for the next `writeCheckpoints` (`replication-offset-checkpoint`).
  public func noteHighWatermark(_ offset: Offset, of partition: TopicPartition) {
    self.checkpoints.setHighWatermark(offset, of: partition)
  }

  /// Makes all that the logs wrote durable, writes the checkpoints and the mark of a clean shutdown, and gives the lock back.
  /// Every log must be closed. There is no mark, so that the next start checks what is there, if a log went offline or could not be
  /// opened, or one that an unclean stop left was not opened at all. Blocks.
  public func closeCleanly(brokerEpoch: BrokerEpoch = .unknown) throws(StorageError) {
    if try self.hasUnchecked() {
      try self.checkpoints.write()
      return self.closeUncleanly()
    }
    try self.syncEverything()
    try self.installStaged()
    try onDisk { () throws(DiskError) in try self.writeAhead.close(in: self) }
    try self.replay.discardPending()
    self.checkpoints.commitClosed()
    try self.checkpoints.write()
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(
        self.path + "/" + LogDirectoryFile.cleanShutdown, with: LogDirectoryFile.text(brokerEpoch: brokerEpoch), on: self.disk)
      try self.names.sync()
    }
    self.unlock()
  }

  /// For a command, which cannot tell whether a log that is absent after a crash will come back. It then has to be recovered. Blocks.
  public func closeAfterCommand() throws(StorageError) {
    let opened: Set<TopicPartition> = self.opened.withLock { $0 }
    let withRecords: [TopicPartition] = self.checkpoints.partitionsWithRecords + self.checkpoints.newLogs.partitions
    if self.wasClosedCleanly || self.replay.isComplete && withRecords.allSatisfy(opened.contains) {
      return try self.closeCleanly(brokerEpoch: self.cleanShutdownBrokerEpoch ?? .unknown)
    }
    try self.checkpoints.write()
    self.closeUncleanly()
  }

  /// Writes a closed log's file under its temporary name. `closeCleanly` renames it once everything else is durable. After any other end,
  /// the next start removes it and recovers the log, as after a crash.
  func stageForShutdown(_ path: String, with bytes: [UInt8]) throws(StorageError) {
    try onDisk { () throws(DiskError) in try SmallFile.stage(path, with: bytes, on: self.disk) }
    self.staged.withLock { $0.append(path) }
  }

  private func installStaged() throws(StorageError) {
    let paths = self.staged.withLock { $0 }
    if paths.isEmpty { return }
    try onDisk { () throws(DiskError) in
      for path in paths {
        do throws(DiskError) { try SmallFile.install(path, on: self.disk) } catch {
          // The log may have been deleted or set aside since it was closed.
          guard error.kind == .notFound, try self.disk.kind(of: Self.parent(of: path)) == nil else { throw error }
        }
      }
    }
    try self.syncEverything()
    self.staged.withLock { $0 = [] }
  }

  /// Notes that the broker registered with this epoch and lets no record count as written before it is synced, so that an unclean stop
  /// takes nothing that counted. Blocks.
  public func noteSynced(since brokerEpoch: BrokerEpoch) throws(StorageError) {
    try onDisk { () throws(DiskError) in try self.writeAhead.marker.write(brokerEpoch) }
  }

  private func hasUnchecked() throws(StorageError) -> Bool {
    if self.makes(.closesUnchecked) { return false }
    if self.hasFailed.withLock({ $0 }) { return true }
    let (unfinished, opened) = (self.unfinished.withLock { $0 }, self.opened.withLock { $0 })
    if unfinished.isEmpty, self.wasClosedCleanly { return false }
    // Those that were deleted or set aside need no check.
    return try self.list().partitions.contains { unfinished.contains($0) || !self.wasClosedCleanly && !opened.contains($0) }
  }

  /// Like `unlock`, but first moves the write-ahead log's records into the segments, unless the disk fails. Blocks.
  public func closeUncleanly() {
    if self.writeAhead.failure == nil { try? self.writeAhead.close(in: self) }
    self.unlock()
  }

  /// Gives the lock back without a clean mark: the next start checks what may be torn.
  public func unlock() {
    self.writeAhead.abandon()
    self.lock.withLock { $0 = nil }
  }

  /// Makes the closed logs and the names in this directory durable. Blocks: as long as that takes.
  ///
  /// Once the sync of a log has failed, every call fails.
  public func syncEverything() throws(StorageError) {
    try onDisk { () throws(DiskError) in
      let isSynced = self.syncFileSystem()
      if let failure = self.writeAhead.failure { throw failure }
      try self.closedLogErrors.run {}
      if isSynced { return }
      for partition in self.checkpoints.closedPartitions { try self.syncFiles(of: partition) }
      try self.names.sync()
    }
  }

  /// Returns true if everything on this directory's file system is durable. Otherwise each file needs a sync of its own. Blocks.
  public func syncFileSystem() -> Bool { self.fileSystem.sync() && self.writeAhead.failure == nil }

  /// Whether more files may stay open to wait for a `syncFileSystem`, if so many do already.
  public func mayAwaitFileSystemSync(fileCount: Int) -> Bool {
    self.trustsFileSystemSync && self.files.limit.allowsMore(than: fileCount * 2)
  }

  /// Says once that a sync of the file system has failed.
  public func takeNotice() -> StorageNotice? { self.fileSystem.takeFailure().map { .fileSystemSyncFailed(path: self.path, cause: $0) } }

  /// Whether `syncFileSystem` reaches the file.
  func covers(_ file: FileStatus) -> Bool { file.fileSystem == self.fileSystem.id || self.makes(.assumesOneFileSystem) }

  /// How a partition's directory is attached. Throws if its contents are on a volume that is absent.
  func locate(_ partition: TopicPartition) throws(StorageError) -> Placement {
    if self.makes(.assumesOneFileSystem) { return .plain }
    return try self.external.locate(partition, hadRecords: self.checkpoints.recoveryPoint(of: partition) > .zero)
  }

  /// Syncs what a closed log may have written since its recovery point.
  func syncFiles(of partition: TopicPartition) throws(DiskError) {
    let (directory, point) = (self.directory(of: partition), self.checkpoints.recoveryPoint(of: partition))
    // It was set aside.
    guard try self.disk.kind(of: directory) != nil else { return }
    let names = try self.disk.list(directory).map { $0.name }
    let files = names.compactMap { LogFileName.parse($0) }
    let first = files.filter { $0.kind == .log && $0.offset < point }.map { $0.offset }.max() ?? point
    let unsynced: [String] =
      files.filter { $0.offset >= first }.map { LogFileName.name($0.offset, $0.kind) }
      + names.filter { $0 == LogFileName.partitionMetadata || $0 == LogFileName.leaderEpochCheckpoint }
      + names.filter { $0.hasSuffix(LogFileName.temporarySuffix) }
    for name in unsynced {
      let file: any DiskFile
      do throws(DiskError) { file = try self.disk.open(directory + "/" + name, .readWrite) } catch {
        // It was deleted or moved since the listing.
        if error.kind == .notFound { continue }
        throw error
      }
      try self.closedLogErrors.run { () throws(DiskError) in try self.writeAhead.syncing { () throws(DiskError) in try file.sync() } }
    }
    try self.closedLogErrors.run { () throws(DiskError) in
      do throws(DiskError) { try self.disk.syncDirectory(directory) } catch { if error.kind != .notFound { throw error } }
    }
  }

  /// A partition's directory, or this one.
  func syncDirectory(_ path: String) throws(DiskError) {
    if path == self.path { try self.names.sync() } else { try self.disk.syncDirectory(path) }
  }

  // MARK: Partitions

  /// What stands in the directory.
  public struct Listing: Sendable {
    /// In order of their names.
    public var partitions: [TopicPartition] = []
    /// Directories of deleted partitions whose removal a stop of the process interrupted, and of moves that it did: full paths.
    public var deleted: [String] = []
    public var strays: [String] = []
    public var notices: [StorageNotice] = []
  }

  public func list() throws(StorageError) -> Listing {
    var listing = Listing()
    let entries = try onDisk { () throws(DiskError) in try self.disk.list(self.path) }
    for entry in entries.ordered(by: { $0.name < $1.name }) {
      switch entry.kind {
      case .file: continue
      case .other:
        listing.notices.append(.strangeEntry(path: "\(self.path)/\(entry.name)", reason: "it is neither a file nor a directory"))
      case .directory, .brokenLink:
        if LogFileName.isLeftoverDirectory(entry.name) {
          listing.deleted.append("\(self.path)/\(entry.name)")
        } else if let partition = LogFileName.partition(ofDirectory: entry.name) {
          if self.isUnrelatedDirectory(partition) {
            listing.notices.append(.strangeEntry(path: "\(self.path)/\(entry.name)", reason: "it holds no partition log files"))
          } else {
            listing.partitions.append(partition)
          }
        } else if LogFileName.isStrayDirectory(entry.name) {
          listing.strays.append("\(self.path)/\(entry.name)")
          listing.notices.append(.strangeEntry(path: "\(self.path)/\(entry.name)", reason: StorageNotice.strayAdvice))
        } else if entry.name != "lost+found", entry.name != MigrationFile.remoteIndexCache {
          listing.notices.append(.strangeEntry(path: "\(self.path)/\(entry.name)", reason: "its name is not <topic>-<partition>"))
        }
      }
    }
    return listing
  }

  public func directory(of partition: TopicPartition) -> String { "\(self.path)/\(partition)" }

  /// Whether a directory only has a partition's name, as `backup-2024` does: it holds files, and none is the broker's. False if it cannot
  /// be read, which opening the log then reports.
  public func isUnrelatedDirectory(_ partition: TopicPartition) -> Bool {
    let directory = self.directory(of: partition)
    do throws(DiskError) {
      if partition.topic == TopicName.clusterMetadata { return false }
      if try self.disk.kind(of: directory + "/" + LogFileName.partitionMetadata) != nil { return false }
      let entries = try self.disk.list(directory).filter { $0.name != "lost+found" }
      return !entries.isEmpty && !entries.contains { LogFileName.isBrokerFile($0.name) }
    } catch {
      return false
    }
  }

  /// Whose a partition's directory is, by its `partition.metadata`.
  public enum Owner: Hashable, Sendable {
    case topic(KafkaUUID)
    /// There is no such file.
    case unknown
    /// The file is torn. The first flush of a log syncs it, so none was ever completed and nothing in the directory was ever vouched for.
    case unfinished(hasRecords: Bool)
  }

  public func owner(of partition: TopicPartition) throws(StorageError) -> Owner {
    let directory = self.directory(of: partition)
    let path = directory + "/" + LogFileName.partitionMetadata
    guard let bytes = try onDisk({ () throws(DiskError) in try SmallFile.read(path, on: self.disk) }) else {
      _ = try self.locate(partition)
      return .unknown
    }
    return try onDisk { () throws(DiskError) -> Result<Owner, StorageError> in
      if let id = PartitionMetadataFile.topicID(of: String(decoding: bytes, as: UTF8.self)) { return .success(.topic(id)) }
      guard PartitionMetadataFile.isUnfinished(bytes) else {
        return .failure(StorageError.invalidFile(path: path, reason: "expected `version: 0` and a topic ID"))
      }
      for entry in try self.disk.list(directory) where [.log, .sealedLog].contains(LogFileName.parse(entry.name)?.kind) {
        if try self.disk.byteCount(of: directory + "/" + entry.name) > 0 { return .success(.unfinished(hasRecords: true)) }
      }
      return .success(.unfinished(hasRecords: false))
    }.get()
  }

  /// The topic id in a partition's `partition.metadata`; nil if there is none, or its writing was never finished.
  public func topicID(of partition: TopicPartition) throws(StorageError) -> KafkaUUID? {
    if case .topic(let id) = try self.owner(of: partition) { return id }
    return nil
  }

  /// The room of the volume that the directory is on.
  public func space() throws(StorageError) -> DiskSpace {
    try onDisk { () throws(DiskError) in try self.disk.space(at: self.path) }
  }
}
