import Environment
import LogCore
import Model
import Records

/// The log of one partition: segments on a `Disk`, in Kafka's layout and formats.
///
/// A value with one owner at a time (the broker keeps it in a Mutex-guarded box). Its calls return after short work in the page
/// cache, but for those that say "blocks": they sync or walk files and belong on a work lane. What takes long and needs no
/// lock is handed out as a ticket, whose `run` is called without the owner's lock:
///
/// ```
/// owner: beginFlush() -> ticket    lane: ticket.run()    owner: completeFlush(ticket), or takeOffline(error)
/// owner: beginCheckpoint()         lane: ticket.run()    owner: completeCheckpoint(ticket)
/// owner: beginRetention(...)       lane: ticket.run()    owner: completeRetention(ticket), removal.mark()
///                                  lane: after file.delete.delay.ms removal.remove()
/// owner: delete(id)                lane: removal.mark(), after file.delete.delay.ms removal.run()
/// ```
/// Tickets of one log are run in the order in which they were begun.
///
/// The state belongs to parts that keep their own invariants: `LocalSegments`, `LogProducers`, `LeaderEpochHistory`, `LogDurability`,
/// `LogStartOffsets` and `PendingReplacement`. This type orders the steps that involve several of them, and takes the log offline when one
/// fails half way.
///
/// Invariants: `logStartOffset <= localLogStartOffset <= logEndOffset`, `recoveryPoint <= flushedOffset <= logEndOffset`.
public struct PartitionLog: Sendable {
  public enum State: Hashable, Sendable {
    case online
    /// Nothing is appended any more. What is known to be durable can be read.
    case offline(reason: String)
    /// The directory is gone or on its way.
    case deleted
  }

  public let topicPartition: TopicPartition
  public let directory: String
  public private(set) var state: State = .online
  let store: LogDirectory
  /// Counts the truncations: a ticket from before one must not vouch for what came after.
  let gate = SnapshotGate()
  var start: LogStartOffsets
  var segments: LocalSegments
  var producers: LogProducers
  var epochs: LeaderEpochHistory
  var durability: LogDurability
  /// Records that this log had may now be only in its backup. It must not lead before it has downloaded them.
  public internal(set) var isDownloading: Bool = false
  var replacement: PendingReplacement = PendingReplacement()
  var segmentList: SegmentListFile
  /// The next compaction begins here, because the checkpoint is not of these segments.
  var recompactionStart: Offset?
  var compactedLimit: CompactedSizeLimit = CompactedSizeLimit()
  /// The lowest offset at which a truncation has ended the log since `takeLowestStart`.
  var lowestCut: Offset = Offset(.max)

  /// May be changed at any time, from the next append on.
  public var config: LogConfig {
    get { self.segments.config }
    set { self.segments.config = newValue }
  }

  /// The first offset that can be read: what clients and other replicas are told, and what DeleteRecords moves.
  public var logStartOffset: Offset { self.start.readable }
  /// The first offset that can be read from this disk: where reads, searches and retention of the segments begin.
  public var localLogStartOffset: Offset { self.start.local }
  /// The offset the next batch gets.
  public var logEndOffset: Offset { self.segments.endOffset }
  /// Everything below is durable (exclusive).
  public var flushedOffset: Offset { self.durability.flushedOffset }
  /// After an unclean stop, what is below needs no check (exclusive).
  public var recoveryPoint: Offset { self.durability.recoveryPoint }
  public var leaderEpochs: LeaderEpochCache { self.epochs.cache }

  init(
    topicPartition: TopicPartition, topicID: KafkaUUID?, store: LogDirectory, segments: LocalSegments, logStartOffset: Offset,
    leaderEpochs: LeaderEpochCache, producers: ProducerTable, snapshots: [Offset]
  ) {
    let directory = store.directory(of: topicPartition)
    self.topicPartition = topicPartition
    self.directory = directory
    self.store = store
    self.start = LogStartOffsets(logStartOffset)
    self.segments = segments
    self.segmentList = SegmentListFile(of: topicPartition, in: store)
    self.producers = LogProducers(producers, snapshots: ProducerSnapshots(stored: snapshots, in: directory, of: store), store: store)
    self.epochs = LeaderEpochHistory(leaderEpochs)
    self.durability = LogDurability(endOffset: segments.endOffset, topicID: topicID)
  }

  // MARK: Creation

  /// Makes the directory and an empty log in it. Durable with the first flush that completes.
  ///
  /// Throws `.alreadyExists` if the partition's directory has a log already.
  public static func create(
    in store: LogDirectory, topicPartition: TopicPartition, topicID: KafkaUUID?, config: LogConfig, startOffset: Offset = .zero,
    awaitsRemoteLog: Bool = false, now: Timestamp
  ) throws(StorageError) -> PartitionLog {
    let directory = store.directory(of: topicPartition)
    let disk = store.disk
    let placement = try store.locate(topicPartition)
    try StrayRestoration.requireFinished(topicPartition, in: store)
    if try onDisk({ () throws(DiskError) in try disk.kind(of: directory) }) != nil {
      let names = try onDisk { () throws(DiskError) in try disk.list(directory) }.map { $0.name }
      guard names.allSatisfy({ LogFileName.parse($0) == nil }), !store.isUnrelatedDirectory(topicPartition) else {
        throw .alreadyExists(path: directory)
      }
    }
    try store.settleWriteAhead(of: topicPartition, topicID: topicID)
    // If this fails half way, whoever opens what it made must not take it for durable.
    _ = store.beginOpening(topicPartition)
    // An earlier partition of this name must not lend its recovery point to this one.
    try store.checkpoints.forget(topicPartition)
    try store.external.forget(topicPartition)
    var log = PartitionLog(
      topicPartition: topicPartition, topicID: topicID, store: store,
      segments: LocalSegments(of: topicPartition, in: store, config: config, endOffset: startOffset), logStartOffset: startOffset,
      leaderEpochs: LeaderEpochCache(), producers: ProducerTable(endOffset: startOffset), snapshots: [])
    try onDisk { () throws(DiskError) in
      try disk.createDirectory(directory)
      if awaitsRemoteLog {
        try log.summaryFile.write(RemoteSummaryFile.lostLog)
        try disk.syncDirectory(directory)
        (log.start.keepsSummary, log.start.replacesLostLog) = (true, true)
      }
      if let topicID, !store.format.toleratesTornFiles {
        try SmallFile.replace(directory + "/" + LogFileName.partitionMetadata, with: PartitionMetadataFile.text(topicID: topicID), on: disk)
      } else if let topicID {
        let file = try disk.open(directory + "/" + LogFileName.partitionMetadata, .create)
        try SmallFile.write(Array(PartitionMetadataFile.text(topicID: topicID).utf8), to: file, at: 0)
        log.durability.requireMetadataSync()
      }
    }
    try log.addSegment(now: now)
    log.durability.requireSync(of: directory, in: store.path)
    try log.settle(placement)
    store.endOpening(topicPartition)
    return log
  }

  /// Records whether the log's directory is a symbolic link or a mount point. Blocks.
  mutating func settle(_ placement: Placement) throws(StorageError) {
    guard placement != .plain else { return try self.store.external.forget(self.topicPartition) }
    self.durability.noteExternal()
    if self.store.external.contains(self.topicPartition) { return }
    // Whoever copied the log there may not have synced it. An error can be another program's; the syncs below report the log's own.
    try? self.segments.active.log.open().syncFileSystem()
    try self.syncRetried()
    try self.store.external.insert(self.topicPartition)
  }

  /// Makes the file of a new active segment at the end of the log. If that fails the log is as before.
  mutating func addSegment(now: Timestamp) throws(StorageError) {
    try self.segments.add(now: now)
    self.durability.requireSync(of: self.directory)
  }

  // MARK: What the owner may ask

  /// Of the segments that hold anything at or after `offset`: what is left once everything before is gone.
  public func byteCount(from offset: Offset) -> Int64 {
    let first = self.segments.all.lastIndex { $0.baseOffset <= offset } ?? 0
    return self.segments.all[first...].reduce(0) { $0 + $1.byteCount }
  }

  /// Bytes of records in all segments.
  public var byteCount: Int64 { self.segments.all.reduce(0) { $0 + $1.byteCount } }
  /// What they take on the disk, where sealed segments are smaller.
  public var storedByteCount: Int64 { self.segments.all.reduce(0) { $0 + $1.storedByteCount } }
  public var segmentCount: Int { self.segments.count }
  /// How often something was cut from the log or it was begun anew, since it was opened.
  public var cutCount: UInt64 { self.gate.generation }
  public var activeSegmentBaseOffset: Offset { self.segments.active.baseOffset }
  public var activeSegmentByteCount: Int64 { self.segments.active.byteCount }
  /// Bytes that a flush would make durable.
  public var unflushedByteCount: Int64 { self.segments.all.reduce(0) { $0 + ($1.byteCount - $1.syncedByteCount) } }
  public var hasUnflushed: Bool { self.flushedOffset < self.logEndOffset || !self.durability.unsyncedDirectories.isEmpty }
  /// See `LogDurability.mayVanish`.
  public var mayVanish: Bool { self.durability.mayVanish }

  /// What was repaired since the last call: for the operator's log.
  public mutating func takeNotices() -> [StorageNotice] { self.segments.takeNotices() }

  // MARK: States

  /// A checkpoint's sync failed: the log is to be taken offline, as after a flush that failed, and refuses whatever would change it.
  public var hasFailedSync: Bool { self.gate.hasFailedSync }

  func requireOnline() throws(StorageError) {
    switch self.state {
    case .online: if self.hasFailedSync { throw .offline(path: self.directory, reason: "a checkpoint could not be synced") }
    case .offline(let reason): throw .offline(path: self.directory, reason: reason)
    case .deleted: throw .notFound(path: self.directory)
    }
  }

  /// Takes the log out of service, after a failed sync for one: what the page cache holds of it can no longer be trusted to
  /// reach the disk, so nothing may be appended, and only what is below `flushedOffset` is read. There is no way back but a
  /// restart, which checks what is there.
  public mutating func takeOffline(_ reason: String) {
    // A log that was closed or deleted meanwhile has nothing left that could fail, and its directory may still be closed cleanly.
    guard case .online = self.state else { return }
    self.state = .offline(reason: reason)
    self.gate.end()
    self.store.noteFailure()
    // Whoever opens it again in this process finds a log that nobody has closed.
    _ = self.store.beginOpening(self.topicPartition)
  }

  mutating func markClosed() {
    self.state = .offline(reason: "it was closed")
    self.gate.end()
    self.segments.close()
  }

  mutating func markDeleted() throws(StorageError) {
    if case .deleted = self.state { throw .notFound(path: self.directory) }
    self.state = .deleted
    for segment in self.segments.all { segment.release() }
  }

  /// Appends to the batch's leader epoch history: `epoch` begins at the log's end. Called when a replica becomes leader.
  public mutating func beginLeaderEpoch(_ epoch: LeaderEpoch) {
    self.epochs.begin(epoch, at: self.logEndOffset)
  }

  /// OffsetForLeaderEpoch: the largest known epoch not above `epoch` and where it ends; nil where Kafka answers "undefined".
  public func endOffset(for epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Offset)? {
    self.leaderEpochs.endOffset(for: epoch, logEndOffset: self.logEndOffset)
  }
}
