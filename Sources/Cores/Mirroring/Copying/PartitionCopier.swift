import Base
import Metadata
import Model

/// Copies one partition, as its leader.
///
/// ```
/// closed -> opening -> locating -> checking -> copying
///                          |           |          |
///                          +------> searching <---+
/// ```
/// Every error, and every change of a leader or a connection, leads back to `closed`. A source can lose records only in such an event, so
/// nothing is appended behind a batch that the source no longer has.
public struct PartitionCopier: Sendable {
  private enum Phase: Equatable {
    case closed, opening
    /// Asks for the source's offsets.
    case locating
    /// Compares the last local batch.
    case checking
    /// Bisects these offsets for the first difference. The logs are known to be equal below `common`.
    case searching(Range<Offset>, common: Offset)
    case copying(from: Offset)
  }

  /// What one input works with.
  struct Step {
    var now: Instant
    var time: Timestamp
    var interval: Duration
    var mutant: MirrorMutant?
    var lastAttempt: UInt64
    var effects: [MirrorEffect] = []
  }

  public private(set) var assignment: CopyAssignment
  public private(set) var fault: MirrorFault?
  public private(set) var lag: CopyLag = CopyLag()
  private(set) var leader: SourceCluster.Leader?
  private(set) var attempt: UInt64 = 0
  private(set) var uncommittedByteCount: Int = 0
  /// When a closed partition is opened.
  private(set) var retryAt: Instant = .origin
  var fetcher: FetcherID?
  private var phase: Phase = .closed
  private var local: LocalCopy = LocalCopy(start: .zero, end: .zero)
  private var committedEnd: Offset = .zero
  private var followedStart: Offset = .zero
  /// It has no record below the source's start.
  private var beganBlank: Bool = false
  /// The source's epoch of the last batch. It shows a truncation even if that batch was compacted away.
  private var lastEpoch: LeaderEpoch = .unknown
  private var failureCount: Int = 0
  private var hasSourceForgottenEpoch: Bool = false
  /// The source's log start offset when this leader first saw it.
  private var firstSourceStart: Offset?
  /// The source's end when this attempt began.
  private var catchUpEnd: Offset = .max
  private var catchUpReportAt: Instant = .origin

  init(_ assignment: CopyAssignment) { self.assignment = assignment }

  public var isCopying: Bool { if case .copying = self.phase { self.fault == nil } else { false } }

  var query: SourceQuery? {
    guard let leader = self.leader else { return nil }
    var query: SourceQuery = SourceQuery(kind: .compare, assignment: self.assignment, attempt: self.attempt, sourceEpoch: leader.epoch)
    switch self.phase {
    case .closed, .opening: return nil
    case .locating: query.kind = .range
    case .checking: query.offset = self.local.end + -1
    case .searching(let range, _): query.offset = range.lowerBound + (range.upperBound - range.lowerBound) / 2
    case .copying(let offset): (query.kind, query.offset, query.lastFetchedEpoch) = (.copy, offset, self.lastEpoch)
    }
    if query.kind == .compare { query.byteCountMax = max(self.local.lastBatchByteCount, 4_096) }
    return query
  }

  // MARK: - Starting over

  mutating func assign(_ assignment: CopyAssignment, _ step: inout Step) {
    if assignment == self.assignment { return }
    if assignment.leaderEpoch != self.assignment.leaderEpoch { self.lastEpoch = .unknown }
    if assignment.state != self.assignment.state || assignment.keepsMore != self.assignment.keepsMore { self.firstSourceStart = nil }
    if assignment.state != self.assignment.state || assignment.stored.isTruncating { self.fault = nil }
    (self.assignment, self.failureCount) = (assignment, 0)
    self.close(for: .zero, &step)
  }

  mutating func locate(_ result: Result<SourceCluster.Leader, MirrorFault>, _ step: inout Step) {
    switch result {
    case .success(let leader):
      // A broker with old metadata must not lead us back to a deposed leader, which would report no lag.
      if leader == self.leader || self.isCopying && leader.epoch < self.leader?.epoch ?? .unknown { return }
      self.leader = leader
      self.close(for: .zero, &step)
    case .failure(let fault):
      // The source's last known end says nothing about this topic any more.
      if fault.kind == .topicRecreated || fault.kind == .topicMissing && self.assignment.state == .promoted { self.lag = CopyLag() }
      if self.leader.take() != nil { self.close(for: .zero, &step) }
      self.note(fault, &step)
    }
  }

  mutating func close(for delay: Duration, _ step: inout Step) {
    step.lastAttempt += 1
    (self.phase, self.attempt, self.retryAt, self.uncommittedByteCount) = (.closed, step.lastAttempt, step.now + delay, 0)
  }

  mutating func disconnected(_ fault: MirrorFault, _ step: inout Step) { if self.query != nil { self.fail(fault, &step) } }

  private mutating func fail(_ fault: MirrorFault, _ step: inout Step) {
    self.note(fault, &step)
    self.failureCount += 1
    let backoff: ExponentialBackoff = .init(from: .milliseconds(8), doublingsMax: 7)
    // A resync waits for the next response of the source.
    self.close(for: fault.kind.isTransient ? backoff.delay(step: self.failureCount) : min(step.interval, .seconds(5)), &step)
  }

  private mutating func note(_ fault: MirrorFault?, _ step: inout Step) {
    if self.assignment.state != .copying, let fault, fault.kind != .localUnavailable { return }
    let wasStopped: Bool = self.fault?.kind.isTransient == false
    if wasStopped, fault?.kind.isTransient == true { return }
    if fault?.kind != self.fault?.kind, wasStopped || fault?.kind.isTransient == false {
      step.effects.append(.stopped(self.assignment.name, fault))
    }
    self.fault = fault
  }

  private mutating func report(_ state: MirroredPartition, _ step: inout Step) {
    step.effects.append(.report(self.assignment, state))
    self.close(for: .seconds(1), &step)
  }

  // MARK: - The local log

  mutating func openIfDue(_ step: inout Step) {
    guard self.retryAt <= step.now else { return }
    self.close(for: .zero, &step)
    (self.phase, self.retryAt) = (self.assignment.state == .promoted ? .locating : .opening, .distantFuture)
    if self.phase == .opening { step.effects.append(.open(self.assignment)) }
  }

  mutating func opened(_ result: Result<LocalCopy, MirrorFault>, _ step: inout Step) {
    guard self.phase == .opening else { return }
    let knownEnd: Offset = self.local.end
    do { self.local = try result.get() } catch { return self.fail(error, &step) }
    if self.local.end != knownEnd { self.lastEpoch = .unknown }
    // A resync can cut a tiered log back to the start of a transaction.
    let isCutEarly: Bool = self.local.end < self.assignment.stored.divergingOffset ?? .zero && self.local.tombstoneRetentionMs == nil
    if self.local.end < knownEnd, self.local.isBlank || isCutEarly { self.lag.noteEmptied() }
    if self.assignment.stored.divergingOffset ?? .max < self.local.end { self.lag.noteDivergence() }
    if self.local.end > knownEnd, self.local.compactedEnd > knownEnd { self.lag.noteGaps(after: self.committedEnd, sourceEnd: .max) }
    (self.committedEnd, self.followedStart, self.beganBlank) = (self.local.end, .zero, self.local.isBlank)
    self.lag.noteRecord(self.local.lastTimestamp, time: step.time)
    let stored: MirroredPartition = self.assignment.stored
    if self.assignment.state == .promoting, !stored.isTruncating { return self.seal(&step) }
    if let offset = stored.divergingOffset, self.local.end <= offset { return self.report(MirroredPartition(), &step) }
    if stored.isTruncating { return self.fail(MirrorFault(.localUnavailable, "the log is being truncated"), &step) }
    self.phase = .locating
  }

  /// The end of the copy is stored before any abort marker follows it, because a later leader could not tell them apart.
  private mutating func seal(_ step: inout Step) {
    let (stored, openCount): (MirroredPartition, Int32) = (self.assignment.stored, self.local.openTransactionCount)
    self.fault = nil
    if stored.promotion?.isSealed == true { return }
    if stored.promotion != nil, openCount > 0 {
      step.effects.append(.abortTransactions(self.assignment))
      return self.close(for: .milliseconds(50), &step)
    }
    let end: Offset = min(self.local.end, stored.divergingOffset ?? .max)
    var promotion: MirroredPartition.Promotion =
      stored.promotion
      ?? .init(
        copiedEnd: end, sourceEnd: self.lag.sourceEnd, completeTime: self.lag.completeTime(endingAt: self.local.end),
        abortedCount: openCount, isSealed: false)
    promotion.isSealed = openCount == 0 || step.mutant.is(.promotesOpenTransactions)
    self.report(MirroredPartition(promotion: promotion), &step)
  }

  mutating func committed(_ result: Result<Offset, MirrorFault>, byteCount: Int, _ step: inout Step) {
    do { self.committedEnd = max(self.committedEnd, try result.get()) } catch { return self.fail(error, &step) }
    (self.uncommittedByteCount, self.failureCount) = (self.uncommittedByteCount - byteCount, 0)
    self.note(nil, &step)
    self.followLogStart(&step)
  }

  /// A former source can have history that the promoted site lacks. It follows only the deletions that it sees happen.
  private mutating func followLogStart(_ step: inout Step) {
    self.firstSourceStart = self.firstSourceStart ?? self.lag.sourceStart
    let keeps: Bool = self.assignment.keepsMore || self.assignment.isReversed && self.lag.sourceStart == self.firstSourceStart
    if keeps, !self.beganBlank, !step.mutant.is(.dropsHistoryOnReversal) { return }
    let start: Offset = min(self.lag.sourceStart, self.committedEnd)
    if start > self.followedStart { step.effects.append(.advanceLogStart(self.assignment, to: start)) }
    self.followedStart = max(self.followedStart, start)
    if self.committedEnd > .zero { self.beganBlank = false }
  }

  // MARK: - The source

  mutating func handle(_ result: SourceResult, of query: SourceQuery, sentAt: Instant, _ step: inout Step) {
    switch result {
    case .nothing: break
    case .failed(let fault): self.fail(fault, &step)
    case .outOfRange:
      // Also the response to an epoch that the source has forgotten.
      if self.failureCount > 0 { (self.lastEpoch, self.hasSourceForgottenEpoch) = (.unknown, true) }
      self.fail(MirrorFault(.offsetOutOfRange), &step)
    case .range(let start, let end):
      self.lag.noteSource(start: start, end: end, at: sentAt)
      self.located(&step)
    case .compared(let comparison): self.compared(comparison, at: query.offset, &step)
    case .epochEnded(let offset): self.diverge(before: offset, &step)
    case .fetched(let batches, let start, let end):
      // A new leader's high watermark can lag behind what its predecessor served.
      self.lag.noteSource(start: start, end: max(end, self.lag.sourceEnd), at: sentAt)
      self.append(batches, at: query.offset, &step)
    }
  }

  private mutating func located(_ step: inout Step) {
    let (start, end, own): (Offset, Offset, Offset) = (self.lag.sourceStart, self.lag.sourceEnd, self.local.end)
    if self.assignment.state == .promoted { return self.close(for: step.interval, &step) }
    if end < own { return self.diverge(before: end, &step) }
    self.catchUpEnd = end
    if start > own, !self.local.isBlank, !step.mutant.is(.skipsDeletedRecords) {
      let cause: String = "the source deleted offsets \(own) to \(start + -1) before they were copied"
      return self.fail(MirrorFault(.recordsDeleted, cause, resyncOffset: .zero), &step)
    }
    if step.mutant.is(.trustsMirrorSource) { return self.compared(.equal(end: own, epoch: .unknown), at: own, &step) }
    if max(start, self.local.start) < own { self.phase = .checking } else { self.compared(.unknown, at: own, &step) }
  }

  private mutating func compared(_ comparison: SourceResult.Comparison, at offset: Offset, _ step: inout Step) {
    if case .searching(let range, let common) = self.phase {
      guard case .equal(let end, _) = comparison else { return self.search(range.lowerBound, offset, common: common, &step) }
      return self.search(end, range.upperBound, common: end, &step)
    }
    let hasDiverged: Bool = self.assignment.stored.divergingOffset != nil
    switch comparison {
    case .different: return self.diverge(before: offset, &step)
    case .unknown:
      if hasDiverged { return self.diverge(before: offset, &step) }
      if self.lastEpoch == .unknown, !self.local.isBlank, !self.hasSourceForgottenEpoch, self.assignment.tombstoneRetentionMs != nil {
        self.lastEpoch = self.assignment.stored.evidence.sourceEpoch
      }
    case .equal(_, let epoch):
      self.lastEpoch = epoch
      if hasDiverged { return self.report(MirroredPartition(), &step) }
    }
    self.phase = .copying(from: max(self.local.end, self.lag.sourceStart))
    guard self.assignment.isPaused else { return }
    if self.local.end == self.lag.sourceEnd { self.lag.noteCaughtUp(now: step.now, time: step.time) }
    self.note(nil, &step)
    self.close(for: step.interval, &step)
  }

  private mutating func diverge(before limit: Offset, _ step: inout Step) {
    if let known = self.assignment.stored.divergingOffset, known <= limit { return self.stop(at: known, &step) }
    self.search(max(self.lag.sourceStart, self.local.start), min(limit, self.local.end + -1), common: .zero, &step)
  }

  private mutating func search(_ low: Offset, _ high: Offset, common: Offset, _ step: inout Step) {
    if low < high {
      self.phase = .searching(low..<high, common: common)
    } else {
      step.effects.append(.report(self.assignment, MirroredPartition(divergingOffset: common)))
      self.stop(at: common, &step)
    }
  }

  private mutating func stop(at offset: Offset, _ step: inout Step) {
    // Such a copy is made anew, which loses what the source no longer has. So the operator is asked about all of it.
    let isCopiedAgain: Bool = self.local.start < offset && offset < self.local.compactedEnd
    let losesHistory: Bool = isCopiedAgain && self.local.start < self.lag.sourceStart
    // Both sites have aborted the transactions that the failover interrupted, each with markers of its own. A compacted partition is left
    // to the command, which saves it first.
    let isCompacted: Bool = self.local.tombstoneRetentionMs != nil
    if self.assignment.isReversed, self.local.divergesByAborts, offset == self.assignment.stored.divergingOffset, !isCompacted {
      step.effects.append(.dropMarkers(self.assignment))
      return self.close(for: .seconds(1), &step)
    }
    let cause: String =
      "the source does not have the records that are here at offsets \(max(offset, min(self.local.start, self.local.end + -1))) to "
      + "\(self.local.end + -1): it was truncated, or promoted without them"
      + (isCopiedAgain ? ". Compaction has used them, so a resync copies the whole partition again" : "")
    var fault: MirrorFault = MirrorFault(.diverged, cause, resyncOffset: losesHistory ? .zero : offset)
    fault.resyncEmptiesLog = isCopiedAgain
    self.fail(fault, &step)
  }

  /// A tombstone stays for `delete.retention.ms` after the records that it deletes have gone. It can have been missed only if that much
  /// time has passed since the copy began or was complete, and only where the source has a gap.
  private func evidence(with batches: SourceResult.Batches, time: Timestamp) -> MirroredPartition.Evidence {
    var evidence: MirroredPartition.Evidence = self.assignment.stored.evidence
    // A reversed topic begins to copy before it has the source's configs.
    let own: Int64? = self.assignment.isReversed ? self.local.tombstoneRetentionMs : nil
    guard let retention = self.assignment.tombstoneRetentionMs ?? own else { return evidence }
    if batches.lastEpoch != .unknown { evidence.sourceEpoch = batches.lastEpoch }
    if self.local.isBlank {
      if evidence.startTime == .none { evidence.startTime = time }
    } else if evidence.gapOffset == .unknown, batches.recordCount < batches.offsets.upperBound - self.local.end,
      time.rawValue - max(self.lag.copiedTime, evidence.startTime).rawValue > retention
    {
      evidence.gapOffset = self.local.end
    }
    return evidence
  }

  private mutating func append(_ batches: SourceResult.Batches?, at position: Offset, _ step: inout Step) {
    var end: Offset = self.local.end
    if let batches {
      guard batches.offsets.lowerBound >= end else { return self.diverge(before: batches.offsets.lowerBound, &step) }
      var found: MirroredPartition = MirroredPartition()
      found.evidence = self.evidence(with: batches, time: step.time)
      guard found.evidence == self.assignment.stored.evidence else { return self.report(found, &step) }
      (self.local.isBlank, self.hasSourceForgottenEpoch) = (false, false)
      (end, self.lastEpoch) = (batches.offsets.upperBound, batches.lastEpoch)
      let isCompacted: Bool = (self.assignment.tombstoneRetentionMs ?? self.local.tombstoneRetentionMs) != nil
      if isCompacted, batches.recordCount < end - position, !step.mutant.is(.hidesMissingValues) {
        self.lag.noteGaps(after: self.committedEnd, sourceEnd: self.lag.sourceEnd)
      }
      self.lag.noteRecord(batches.lastTimestamp, time: step.time)
    } else if position == self.lag.sourceEnd {
      // The source may have deleted all its records.
      end = position
    }
    if end > self.local.end {
      step.effects.append(
        .append(self.assignment, attempt: self.attempt, offsets: self.local.end..<end, byteCount: batches?.byteCount ?? 0))
      (self.local.end, self.phase) = (end, .copying(from: end))
      self.uncommittedByteCount += batches?.byteCount ?? 0
    } else if end >= self.lag.sourceEnd, self.committedEnd == end {
      self.failureCount = 0
      self.note(nil, &step)
    }
    if end >= self.lag.sourceEnd, self.fault == nil { self.lag.noteCaughtUp(now: step.now, time: step.time) }
    if self.assignment.stored.isCatchingUp, self.committedEnd >= self.catchUpEnd, step.now >= self.catchUpReportAt {
      step.effects.append(.reportCaughtUp(self.assignment))
      self.catchUpReportAt = step.now + .seconds(1)
    }
    self.followLogStart(&step)
  }
}
