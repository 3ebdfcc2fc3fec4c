import Base
import Model

/// The leader's answer to a follower's fetch, of one partition.
public struct FetchAnswer: Hashable, Sendable {
  /// The position that was asked from. With read-ahead, its offset is where the leader began to read.
  public var position: FetchPosition
  /// With read-ahead: where the leader reads on.
  public var readEndOffset: Offset?
  public var error: ErrorCode
  public var highWatermark: Offset
  public var logStartOffset: Offset
  /// The records that came: all of them whole batches. Nil if none did.
  public var records: Records?
  /// The leader's log parts from ours: the end of the newest epoch it knows that is not newer than our last.
  public var divergence: Divergence?
  /// The leader counts only synced records, and this follower has reported others.
  public var mustSync: Bool = false
  public var compactionNotice: CompactionNotice?
  public var compaction: CompactionMarks?

  public struct Records: Hashable, Sendable {
    public var baseOffset: Offset
    /// Exclusive.
    public var endOffset: Offset
    public init(baseOffset: Offset, endOffset: Offset) { (self.baseOffset, self.endOffset) = (baseOffset, endOffset) }
  }

  public struct Divergence: Hashable, Sendable {
    public var leaderEnd: EpochEnd
    /// The same of our own log: the newest epoch not newer than the leader's, and its end. Nil if we have none such.
    public var ownEnd: EpochEnd?
    public init(leaderEnd: EpochEnd, ownEnd: EpochEnd?) { (self.leaderEnd, self.ownEnd) = (leaderEnd, ownEnd) }
  }

  public init(
    position: FetchPosition, error: ErrorCode = .none, highWatermark: Offset = .unknown, logStartOffset: Offset = .unknown,
    records: Records? = nil, divergence: Divergence? = nil
  ) {
    self.position = position
    self.error = error
    self.highWatermark = highWatermark
    self.logStartOffset = logStartOffset
    self.records = records
    self.divergence = divergence
  }
}

/// The leader's answer to ListOffsets for its earliest and latest offset.
public struct LeaderOffsets: Hashable, Sendable {
  /// The epoch that was named in the request.
  public var leaderEpoch: LeaderEpoch
  public var error: ErrorCode
  public var logStartOffset: Offset
  public var logEndOffset: Offset
  /// Nil if the leader has all its records on disk.
  public var localStart: LocalLogStart?
  public init(leaderEpoch: LeaderEpoch, error: ErrorCode = .none, logStartOffset: Offset, logEndOffset: Offset) {
    self.leaderEpoch = leaderEpoch
    self.error = error
    self.logStartOffset = logStartOffset
    self.logEndOffset = logEndOffset
  }
}

// What the leader's answers do to the log.
extension FollowerMachine {
  // MARK: - Answers

  mutating func conclude(_ answer: FetchAnswer, _ now: Instant, into effects: inout [Effect]) {
    // An answer to a request of another epoch, or from before a truncation.
    guard self.phase == .fetching, !self.isCutting else { return }
    if answer.mustSync {
      self.owedSyncEnd = self.log.flushedOffset < self.log.logEndOffset ? self.log.logEndOffset : nil
      self.requestFlushIfNeeded(into: &effects)
    }
    // It follows an append that was deferred, after which the leader has to start over anyway.
    if answer.readEndOffset != nil, self.isAppending { return }
    var asked = answer.position
    let position: FetchPosition = self.position
    (asked.logStartOffset, asked.syncedOffset, asked.isContinuation) = (position.logStartOffset, position.syncedOffset, false)
    // The leader has compared the logs, and all that was appended since is its own.
    if answer.readEndOffset != nil, self.leaderReadOffset != nil { asked.lastFetchedEpoch = self.lastEpoch }
    if self.mutant == .appendsAfterGap { asked.fetchOffset = min(asked.fetchOffset, self.log.logEndOffset) }
    self.leaderReadOffset = nil
    // Whoever fetches for us holds the partition back until it hears of a position again.
    guard asked == position else { return self.resume(into: &effects) }
    guard answer.error == .none else { return self.refused(answer.error, now, into: &effects) }
    // One whose records then cannot be appended fails once more.
    if answer.records == nil { self.lastWait = nil }
    self.leaderLogStartOffset = max(.zero, answer.logStartOffset)
    if let divergence = answer.divergence { return self.cut(divergence, into: &effects) }
    if !self.isCompared, self.hasUncomparedRecords {
      effects.append(.trace(.restarted(at: self.leaderLogStartOffset, from: self.log.logEndOffset)))
      return self.beginCut(.restart(at: self.leaderLogStartOffset), into: &effects)
    }
    self.isCompared = true
    self.leaderCompaction.note(answer.compactionNotice, in: self.epoch)
    if self.tombstones.mustCopyAgain(self.log, under: answer.compaction, in: self.epoch), let marks = answer.compaction,
      self.mutant != .resumesAfterMissedTombstones
    {
      let (start, end): (Offset, Offset) = (self.leaderLogStartOffset, self.log.logEndOffset)
      effects.append(.trace(.missedTombstones(logEndOffset: end, removedEnd: marks.removedTombstonesEnd, restartOffset: start)))
      return self.beginCut(.restart(at: start), into: &effects)
    }
    self.leaderHighWatermark = answer.highWatermark
    self.advanceHighWatermark(into: &effects)
    // After a crash, the log can start there without a checkpoint that says so.
    if min(answer.logStartOffset, self.log.highWatermark) > min(self.log.logStartOffset, self.storedLogStartOffset) {
      effects.append(.advanceLogStart(to: min(answer.logStartOffset, self.log.highWatermark)))
    }
    if answer.readEndOffset == (answer.records?.endOffset ?? self.log.logEndOffset) { self.leaderReadOffset = answer.readEndOffset }
    guard let records = answer.records else { return self.resume(into: &effects) }
    guard records.baseOffset >= self.log.logEndOffset, records.endOffset > records.baseOffset else {
      return self.backOff(.corruptMessage, now, into: &effects)
    }
    effects.append(.append)
  }

  /// The leader has deleted the offsets of all these records, so it cannot tell whether they were its own. Others would stay in the
  /// producer state, where they make a retry look like a duplicate, or keep a transaction open.
  private var hasUncomparedRecords: Bool {
    let end: Offset = self.log.logEndOffset
    guard self.log.logStartOffset < end, end <= self.leaderLogStartOffset, self.mutant != .keepsUncomparedRecords else { return false }
    return self.log.highWatermark < end || self.uncleanLeaderEpoch > self.lastEpoch
  }

  private mutating func refused(_ error: ErrorCode, _ now: Instant, into effects: inout [Effect]) {
    switch error {
    case .offsetOutOfRange, .offsetMovedToTieredStorage:
      self.phase = .askingOffsets
      effects.append(.stopFetching)
      effects.append(.askLeaderOffsets(self.epoch, notBefore: nil))
    default: self.backOff(error, now, into: &effects)
    }
  }

  /// - Parameter waitMax: nil stands for the settings'.
  mutating func backOff(_ error: ErrorCode, waitMax: Duration? = nil, _ now: Instant, into effects: inout [Effect]) {
    guard self.phase == .fetching || self.phase == .askingOffsets else { return }
    // Twice the last wait, not by the count of errors: many that were held to a short wait must not make a long one of the next.
    let limit: Duration = waitMax ?? self.settings.backoffMax
    let wait: Duration = self.lastWait.map { ExponentialBackoff.doubled($0, upTo: limit) } ?? min(self.settings.backoff, limit)
    self.lastWait = wait
    self.leaderReadOffset = nil
    effects.append(.trace(.fetchFailed(error, retryAfter: wait)))
    if self.phase == .askingOffsets {
      effects.append(.askLeaderOffsets(self.epoch, notBefore: now + wait))
    } else if self.durableEnd < self.log.logEndOffset {
      // Earlier responses are not durable yet, so there is no position to name. The flush resumes.
      self.retryAt = now + wait
      self.requestFlushIfNeeded(into: &effects)
    } else {
      effects.append(.fetch(self.position, notBefore: now + wait))
    }
  }

  // MARK: - Growing

  mutating func append(to endOffset: Offset, _ lastEpoch: LeaderEpoch, into effects: inout [Effect]) {
    invariant(endOffset >= self.log.logEndOffset, "appended to \(endOffset), before the log's end \(self.log.logEndOffset)")
    self.log.logEndOffset = endOffset
    self.lastWait = nil
    if endOffset != self.leaderReadOffset { self.leaderReadOffset = nil }
    if lastEpoch != self.lastEpoch { self.lastEpochKnownFrom = endOffset }
    self.lastEpoch = lastEpoch
    self.requestFlushIfNeeded(into: &effects)
    self.advanceHighWatermark(into: &effects)
    self.resume(into: &effects)
  }

  mutating func flush(upTo offset: Offset, into effects: inout [Effect]) {
    let before = self.durableEnd
    self.log.flushedOffset = min(max(self.log.flushedOffset, offset), self.log.logEndOffset)
    self.advanceHighWatermark(into: &effects)
    // The sync of a closed segment can come first.
    let owedSync: Bool = self.owedSyncEnd != nil
    if min(self.owedSyncEnd ?? .zero, self.log.logEndOffset) <= self.log.flushedOffset { self.owedSyncEnd = nil }
    if self.owedSyncEnd != nil { self.requestFlushIfNeeded(into: &effects) }
    if before < self.log.logEndOffset || owedSync { self.resume(into: &effects) }
    if before < self.durableEnd, self.durableEnd < self.log.logEndOffset { self.reportDurableEnd(into: &effects) }
  }

  mutating func requestFlushIfNeeded(into effects: inout [Effect]) {
    let unflushed = self.log.logEndOffset - self.log.flushedOffset
    guard !self.flushIsRequested, unflushed > 0 else { return }
    let policy = self.settings.flushPolicy
    guard policy.durability == .flushed || self.owedSyncEnd != nil || unflushed >= policy.unflushedRecordsMax else { return }
    self.flushIsRequested = true
    effects.append(.requestFlush)
  }

  mutating func advanceHighWatermark(into effects: inout [Effect]) {
    // What we do not hold durably a crash could take from a consumer that has read it here.
    let offset = min(self.leaderHighWatermark, self.durableEnd)
    guard offset > self.log.highWatermark else { return }
    self.log.highWatermark = offset
    effects.append(.highWatermarkAdvanced(to: offset))
  }

  mutating func advanceLogStart(to offset: Offset, into effects: inout [Effect]) {
    guard offset > self.log.logStartOffset else { return }
    self.log.logStartOffset = offset
    self.log.highWatermark = max(self.log.highWatermark, offset)
    // The leader counts our log start for deletions, so it is told with the next request.
    self.resume(into: &effects)
  }

  // MARK: - Cutting

  /// Cuts to the largest offset that may be common, which the next fetch puts to the test.
  private mutating func cut(_ divergence: FetchAnswer.Divergence, into effects: inout [Effect]) {
    var target = divergence.leaderEnd.endOffset
    if let own = divergence.ownEnd, self.mutant != .truncatesOnce {
      // Where the epochs differ, what follows ours belongs to epochs that the leader has not.
      target = own.epoch == divergence.leaderEnd.epoch ? min(own.endOffset, target) : own.endOffset
    }
    target = min(target, self.log.logEndOffset)
    self.cut(to: target, .divergence(divergence.leaderEnd), isAllowed: false, into: &effects)
  }

  mutating func cut(to offset: Offset, _ cause: ReplicationEvent.TruncationCause, isAllowed: Bool, into effects: inout [Effect]) {
    // Records from before an unclean election, however long ago that was, may be among those it gave up.
    let isAllowed = isAllowed || self.settings.allowsUncleanTruncation || self.uncleanLeaderEpoch > self.lastEpoch
    if offset < self.log.highWatermark, !isAllowed {
      self.phase = .halted(truncationTo: offset)
      self.cutCause = cause
      effects.append(.stopFetching)
      return effects.append(.trace(.refusedTruncation(to: offset, highWatermark: self.log.highWatermark, cause)))
    }
    self.phase = .fetching
    // The hidden records before the start may be of an abandoned history, and would rebuild its producer state.
    let isAbandoned: Bool = offset > .zero && self.uncleanLeaderEpoch > self.lastEpoch
    if offset < self.log.logStartOffset || (offset == self.log.logStartOffset && isAbandoned) {
      // The leader's log ends, or parted from this one, before the first record that is left here: nothing of it is the leader's. And all
      // that the leader has is missing here, from its start on.
      let start = min(offset, self.leaderLogStartOffset)
      effects.append(.trace(.restarted(at: start, from: self.log.logEndOffset)))
      return self.beginCut(.restart(at: start), into: &effects)
    }
    effects.append(.trace(.truncated(from: self.log.logEndOffset, to: offset, cause)))
    self.beginCut(.truncate(to: offset), into: &effects)
  }

  private mutating func beginCut(_ cut: Effect, into effects: inout [Effect]) {
    self.isCutting = self.mutant != .fetchesBeforeCut
    effects.append(cut)
  }

  mutating func truncate(to endOffset: Offset, _ lastEpoch: LeaderEpoch, into effects: inout [Effect]) {
    invariant(endOffset <= self.log.logEndOffset, "truncated to \(endOffset), beyond the log's end \(self.log.logEndOffset)")
    self.log.logEndOffset = endOffset
    // The start may lie within the batch that went.
    self.log.logStartOffset = min(self.log.logStartOffset, endOffset)
    self.log.flushedOffset = min(self.log.flushedOffset, endOffset)
    self.log.highWatermark = min(self.log.highWatermark, endOffset)
    self.lastEpoch = lastEpoch
    (self.leaderReadOffset, self.lastEpochKnownFrom, self.isCutting) = (nil, endOffset, false)
    if self.mutant == .truncatesOnce { self.lastEpoch = .unknown }
    self.resume(into: &effects)
  }

  // MARK: - Out of range

  /// The fetch offset lies outside the leader's log.
  mutating func compare(_ offsets: LeaderOffsets, _ now: Instant, into effects: inout [Effect]) {
    guard self.phase == .askingOffsets, offsets.leaderEpoch == self.epoch else { return }
    guard offsets.error == .none else { return self.backOff(offsets.error, now, into: &effects) }
    self.leaderLogStartOffset = offsets.logStartOffset
    let first = offsets.localStart?.offset ?? offsets.logStartOffset
    if self.copiesAgain || self.log.logEndOffset < first || (self.isEmptyAfterLoss && offsets.logStartOffset <= self.log.logStartOffset) {
      // The leader deleted what we lack, so nobody needs what we have. Or we have nothing, and may lack what it has, or have the
      // producer state of another history. Nothing is fetched before that is done.
      effects.append(.trace(.restarted(at: first, from: self.log.logEndOffset)))
      effects.append(offsets.localStart.map { .skipRemoteLog($0) } ?? .restart(at: first))
    } else if self.log.logEndOffset > offsets.logEndOffset {
      self.cut(to: offsets.logEndOffset, .beyondLeaderEnd, isAllowed: false, into: &effects)
    } else {
      self.phase = .fetching
      self.resume(into: &effects)
    }
  }

  mutating func restart(at offset: Offset, logStartOffset: Offset, _ lastEpoch: LeaderEpoch, into effects: inout [Effect]) {
    self.log = LogPositions(logStartOffset: logStartOffset, logEndOffset: offset, flushedOffset: offset, highWatermark: offset)
    self.lastEpoch = lastEpoch
    (self.leaderReadOffset, self.lastEpochKnownFrom, self.copiesAgain, self.isCutting) = (nil, offset, false, false)
    self.tombstones.noteRestart()
    if self.phase == .askingOffsets { self.phase = .fetching }
    self.resume(into: &effects)
  }
}
