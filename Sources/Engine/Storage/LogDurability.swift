import Model

/// How much of a log is known to be on the disk, and what the next flush has to sync besides records. It does no I/O.
///
/// Invariant of an open log: `recoveryPoint <= flushedOffset <= logEndOffset`. Only a truncation lowers them.
struct LogDurability: Sendable {
  /// Everything below is durable.
  private(set) var flushedOffset: Offset
  /// After an unclean stop, nothing below needs a check.
  private(set) var recoveryPoint: Offset
  /// Directories with names that are not durable yet, innermost first.
  private(set) var unsyncedDirectories: [String] = []
  /// Counts the names added, so that a flush knows whether one came after it began.
  private(set) var directoryVersion: UInt64 = 0
  /// `partition.metadata` was written and not synced yet.
  private(set) var isMetadataUnsynced: Bool = false
  /// The log's directory or one of its segments may be on another file system than the log directory. The log then syncs its own files:
  /// neither the write-ahead log nor a sync of the log directory's file system replaces that.
  private(set) var isExternal: Bool = false
  /// Nil: the log does not use the write-ahead log.
  private let topicID: KafkaUUID?

  init(endOffset: Offset, topicID: KafkaUUID?) {
    (self.flushedOffset, self.recoveryPoint) = (endOffset, endOffset)
    self.topicID = topicID
  }

  // MARK: What a flush has to do

  /// The topic ID for an entry in the write-ahead log; nil if the next flush has to sync files.
  var writeAheadTopicID: KafkaUUID? { self.unsyncedDirectories.isEmpty && !self.isExternal ? self.topicID : nil }

  /// The topic ID if a flush up to `end` is the first one with records.
  func topicID(ifFirstFlushUpTo end: Offset) -> KafkaUUID? {
    (self.flushedOffset == .zero || self.mayVanish) && end > .zero ? self.topicID : nil
  }

  /// A power loss could take the log's directory, or all its segments.
  var mayVanish: Bool { self.unsyncedDirectories.count > 1 }

  func needsFlush(upTo end: Offset) -> Bool { end > self.flushedOffset || !self.unsyncedDirectories.isEmpty || self.isMetadataUnsynced }

  /// The next flush syncs the segments and `directory`, and bypasses the write-ahead log.
  mutating func requireSync(of directory: String) {
    self.directoryVersion += 1
    if !self.unsyncedDirectories.contains(directory) { self.unsyncedDirectories.append(directory) }
  }

  /// The same for a directory whose own name in `parent` may not be durable.
  mutating func requireSync(of directory: String, in parent: String) {
    self.directoryVersion += 1
    self.unsyncedDirectories = [directory, parent]
  }

  mutating func requireMetadataSync() { self.isMetadataUnsynced = true }
  mutating func noteExternal() { self.isExternal = true }

  // MARK: Progress

  /// A flush has returned that began at `directoryVersion`. Names that were added since still need a sync.
  mutating func completeFlush(upTo offset: Offset, directoryVersion: UInt64, logEndOffset: Offset) {
    self.isMetadataUnsynced = false
    if directoryVersion == self.directoryVersion { self.unsyncedDirectories = [] }
    self.flushedOffset = max(self.flushedOffset, min(offset, logEndOffset))
  }

  /// Returns whether the recovery point moved.
  mutating func completeCheckpoint(upTo offset: Offset, logEndOffset: Offset) -> Bool {
    guard offset > self.recoveryPoint else { return false }
    self.recoveryPoint = min(offset, logEndOffset)
    return true
  }

  /// Deleted records need no recovery.
  mutating func noteLogStart(_ offset: Offset) { self.recoveryPoint = max(self.recoveryPoint, min(offset, self.flushedOffset)) }

  /// Deleted segments need no flush.
  mutating func noteSegmentsRemoved(below offset: Offset) { self.flushedOffset = max(self.flushedOffset, offset) }

  mutating func truncate(to end: Offset) {
    self.flushedOffset = min(self.flushedOffset, end)
    self.recoveryPoint = min(self.recoveryPoint, end)
  }

  // MARK: Opening

  mutating func beginRecovery(at offset: Offset) { self.recoveryPoint = offset }

  /// The log ends at `end` and has nothing to flush: it was just read from the disk, or has lost its records.
  mutating func assumeFlushed(upTo end: Offset) { self.flushedOffset = end }

  /// Establishes the invariant, for a log with the local records `start..<end`.
  mutating func finishOpening(start: Offset, end: Offset) {
    self.flushedOffset = end
    self.recoveryPoint = min(max(self.recoveryPoint, start), end)
  }
}
