import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization
import Wire

/// What a follower removes of its log.
enum LogCut: Hashable, Sendable {
  /// Everything from this offset on.
  case end(Offset)
  /// Everything: the log restarts at this offset.
  case restart(Offset)
  /// Everything: the log restarts after the leader's remote records.
  indirect case skipRemoteLog(LocalLogStart)
}

/// Makes a follower's log match the leader's: appends the records of fetch responses, and truncates where the logs diverge. The follower
/// machine decides when. Whatever needs a sync runs on a lane.
struct FollowerLogWriter: Sendable {
  typealias Effects = Partition.Effects
  typealias Follower = Partition.Follower

  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate var deferredAppend: DeferredAppendSlot = DeferredAppendSlot()
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  private var environment: any Environment { self.partition.environment }

  /// The lane for the blocking work that this replica needs to go on fetching.
  private var followerLane: WorkLane {
    .follower(
      worker: Int((self.partition.topicID.low &+ UInt64(self.partition.topicPartition.partition.rawValue)) % Self.followerLaneCount))
  }

  /// A prime, because the partitions of one leader are often evenly spaced.
  private static var followerLaneCount: UInt64 { 17 }

  // MARK: - Appending

  /// The leader answered a fetch from `position`. Its records are appended as they lie in the network's buffer.
  func answered(_ data: FetchResponse.PartitionData, to position: FetchPosition) {
    var position = position
    if data.readOffset >= 0 { position.fetchOffset = Offset(data.readOffset) }
    var answer = FetchAnswer(
      position: position, error: data.errorCode, highWatermark: Offset(data.highWatermark), logStartOffset: Offset(data.logStartOffset))
    if data.readOffset >= 0 { answer.readEndOffset = Offset(data.readEndOffset) }
    answer.mustSync = data.mustSync
    if data.isUncompacted { answer.compactionNotice = .off }
    if data.deleteRetentionMs >= 0 {
      answer.compactionNotice = .on(
        CompactionDelays(minLag: .milliseconds(data.minCompactionLagMs), deleteRetention: .milliseconds(data.deleteRetentionMs)))
    }
    if let marks = data.compactions.first {
      answer.compaction = .init(removedTombstonesEnd: Offset(marks.removedTombstonesEnd), removalCount: marks.removalCount)
    }
    var records: ByteBuffer?
    if case .bytes(let bytes)? = data.records, let range = Self.range(of: bytes) {
      records = bytes
      // The leader's log may begin in the middle of a batch. One that holds what we ask for begins there for us.
      answer.records = .init(baseOffset: min(max(range.lowerBound, position.fetchOffset), range.upperBound), endOffset: range.upperBound)
    }
    let copied = self.partition.step { state, effects -> Int in
      // The position is about to change. The follower fetches again when the log is back.
      if state.attachment.isDetached { return 0 }
      // By what this very answer says of the leader, as Kafka.
      let counts = state.quotas.throttlesFollower(isInSync: state.replica.isInSync, isBehind: position.fetchOffset < answer.highWatermark)
      if data.divergingEpoch.endOffset >= 0 {
        let end = EpochEnd(epoch: LeaderEpoch(data.divergingEpoch.epoch), endOffset: Offset(data.divergingEpoch.endOffset))
        let own = state.log.endOffset(for: end.epoch).map { EpochEnd(epoch: $0.epoch, endOffset: $0.endOffset) }
        answer.divergence = .init(leaderEnd: end, ownEnd: own)
      }
      self.partition.handle(Follower.Input.answered(answer), &state, &effects, records: records)
      return counts ? records?.readableBytes ?? 0 : 0
    }
    if copied > 0 { self.partition.surroundings.fetchers.copied(copied) }
  }

  /// The offsets of the whole batches in `bytes`; nil if there is none.
  private static func range(of bytes: ByteBuffer) -> Range<Offset>? {
    bytes.withUnsafeReadableBytes { bytes in
      var (rest, first, end) = (bytes, Offset?.none, Offset.zero)
      while let header = BatchHeader(reading: rest), header.hasPossibleOffsets, header.totalByteCount >= BatchHeader.byteCount,
        header.totalByteCount <= rest.count
      {
        first = first ?? header.baseOffset
        end = header.nextOffset
        rest = UnsafeRawBufferPointer(rebasing: rest[header.totalByteCount...])
      }
      return first.flatMap { $0 < end ? $0..<end : nil }
    }
  }

  /// Carries out the follower's `append` effect, under the lock. Returns the outcome as its next input; nil if the append was deferred.
  func append(_ records: ByteBuffer, of answer: FetchAnswer, _ state: inout Partition.State, _ effects: inout Effects) -> Follower
    .Input?
  {
    // Nobody waits for it, and what room there is others need.
    if !state.replica.isInSync, self.partition.surroundings.directory.reserve.isShort { return .appendFailed(.kafkaStorageError) }
    let now: Timestamp = self.partition.surroundings.lease.timestamp(self.environment, for: &state.log)
    do throws(StorageError) {
      if try self.deferIfBlocking(records, of: answer, &state, &effects) { return nil }
      var start = state.log.logStartOffset
      // The log may have restarted at a batch that holds the leader's log start offset. Ours is to begin there as well.
      if start == state.log.logEndOffset { start = max(start, state.replica.follower?.log.logStartOffset ?? start) }
      let epoch: LeaderEpoch? = state.replica.follower?.epoch
      let appended = try state.log.appendAsFollower(records, leaderEnd: answer.highWatermark, leaderEpoch: epoch, now: now)
      if state.log.logStartOffset < start { try LogStartRecorder(self.partition).advance(to: min(start, state.log.logEndOffset), &state) }
      if appended == nil { return .appendFailed(.corruptMessage) }
      state.appendFailures.succeed()
      PartitionFlusher(self.partition).noteAppend(didRoll: appended?.didRoll == true, &state)
      return .appended(endOffset: state.log.logEndOffset, lastEpoch: Partition.lastEpoch(state.log))
    } catch {
      return self.appendFailed(error, &state, &effects)
    }
  }

  /// Reports a failed append. Returns the input for the follower.
  private func appendFailed(_ error: StorageError, _ state: inout Partition.State, _ effects: inout Effects) -> Follower.Input {
    if state.log.state != .online || error.isDeviceFailureOnOpen {
      effects.failure = error
      return .appendFailed(error.errorCode)
    }
    if error.isNotFound {
      effects.appendFailure = error
      return .appendFailed(error.errorCode)
    }
    if state.appendFailures.fail() { self.partition.events.record(.appendRefused(self.partition.topicPartition, cause: error)) }
    // Between two segments a part may be there already.
    if let follower = state.replica.follower, state.log.logEndOffset > follower.log.logEndOffset {
      return .appended(endOffset: state.log.logEndOffset, lastEpoch: Partition.lastEpoch(state.log))
    }
    return .appendFailed(error.errorCode)
  }

  // MARK: - Deferred appends

  // A follower appends on an event loop. In two cases it needs a sync first: the records have compaction gaps that no checkpoint records
  // yet, or its empty log starts inside the first batch. A lane then syncs and replays the response. The follower ignores a stale replay.

  /// Hands `records` to a lane if appending them would block. Returns whether it did.
  private func deferIfBlocking(
    _ records: ByteBuffer, of response: FetchAnswer, _ state: inout Partition.State, _ effects: inout Effects
  ) throws(StorageError) -> Bool {
    var restartOffset: Offset?
    let start = state.log.logStartOffset
    if start == state.log.logEndOffset, let first = Self.range(of: records)?.lowerBound, first < start { restartOffset = first }
    if restartOffset == nil, try !Self.noteCompaction(records, of: response, in: &state.log) { return false }
    // Responses that arrive before the replay are dropped, so the leader has to start over after it.
    var response = response
    response.readEndOffset = nil
    let append = DeferredAppend(response: response, records: records, restartOffset: restartOffset)
    if state.followerWriter.deferredAppend.put(append) { effects.defersAppend = true }
    return true
  }

  /// Notes what compaction has removed from the leader's log. Returns whether the checkpoints have to be written before the append.
  private static func noteCompaction(
    _ records: ByteBuffer, of response: FetchAnswer, in log: inout PartitionLog
  ) throws(StorageError) -> Bool {
    let hasNewGaps: Bool = try log.noteGaps(in: records, leaderEnd: response.highWatermark)
    guard let marks = response.compaction else { return hasNewGaps }
    return log.noteRemovedTombstones(below: marks.removedTombstonesEnd) || hasNewGaps
  }

  /// Carries out `defersAppend`.
  func startDeferredAppend() { self.environment.submit(to: self.followerLane) { self.finishDeferredAppend() } }

  /// Blocks: on `followerLane`.
  private func finishDeferredAppend() {
    guard let append = self.partition.state.withLock({ $0.followerWriter.deferredAppend.take() }) else { return }
    if let offset = append.restartOffset { return self.restart(at: offset, for: append) }
    var failure: StorageError?
    do throws(StorageError) { try self.partition.surroundings.directory.store.writeCheckpoints() } catch { failure = error }
    self.partition.stepWithAttachedLog { state, effects in self.replay(append, after: failure, &state, &effects) }
  }

  private func restart(at offset: Offset, for append: DeferredAppend) {
    self.partition.withDetachedLog { state -> Offset? in
      Self.isCurrent(append, state) && state.log.logStartOffset == state.log.logEndOffset ? offset : nil
    } work: { offset, log throws(StorageError) in
      try log.truncateFully(to: offset, now: self.partition.timestamp)
      // The replay must not be deferred again: until it has appended, the log ends before the follower's position.
      if try Self.noteCompaction(append.records, of: append.response, in: &log) {
        try self.partition.surroundings.directory.store.writeCheckpoints()
      }
    } finish: { _, failure, state, effects in
      self.replay(append, after: failure, &state, &effects)
    }
  }

  private static func isCurrent(_ append: DeferredAppend, _ state: Partition.State) -> Bool {
    guard let follower = state.replica.follower, follower.phase == .fetching else { return false }
    let position = append.response.position
    return follower.epoch == position.currentLeaderEpoch && follower.log.logEndOffset == position.fetchOffset
  }

  private func replay(_ append: DeferredAppend, after failure: StorageError?, _ state: inout Partition.State, _ effects: inout Effects) {
    guard Self.isCurrent(append, state) else { return }
    let input = failure.map { self.appendFailed($0, &state, &effects) } ?? .answered(append.response)
    self.partition.handle(input, &state, &effects, records: append.records)
  }

  // MARK: - Truncating

  /// Has a lane make the `LogCut` that the follower asked for last.
  func startCut() { self.environment.submit(to: self.followerLane) { self.cut() } }

  /// What the follower is told of a log that has restarted after its remote records.
  static func skipped(_ log: PartitionLog) -> Follower.Input {
    .skippedRemoteLog(log.logStartOffset..<log.logEndOffset, lastEpoch: Partition.lastEpoch(log))
  }

  /// Cuts what the leader does not have. Blocks, without the partition's lock: on `followerLane`.
  private func cut() {
    var (followsLoss, isElectable): (Bool, Bool) = (false, true)
    self.partition.withDetachedLog { state -> LogCut? in
      isElectable = state.replica.follower?.isElectable ?? true
      followsLoss = state.replica.follower?.uncleanLeaderEpoch ?? .unknown > Partition.lastEpoch(state.log)
      return state.log.state == .online ? state.replica.takeCut() : nil
    } work: { cut, log throws(StorageError) in
      let now = self.partition.timestamp
      switch cut {
      case .end(let offset) where followsLoss && offset < log.compactedEnd: try log.giveUpRecords(from: offset, now: now)
      case .end(let offset):
        if !isElectable, !self.environment.makes(.truncatesCorruptSegment), let corruption = log.corruption(blockingCutAt: offset) {
          // The replica would go offline after every start. Instead it fetches the whole segment again.
          self.partition.events.record(.readFailed(self.partition.topicPartition, corruption.baseOffset, cause: corruption.cause))
          try log.giveUpRecords(from: corruption.baseOffset, now: now)
        } else if !self.environment.makes(.keepsDivergingTail) {
          try log.truncate(to: offset, now: now)
        }
      case .restart(let offset):
        try log.restart(at: offset, now: now)
        try log.endDownload()
      case .skipRemoteLog(let start):
        guard let summary = RemoteLogSummary(text: start.summary) else { return invariant(false, "the fetcher has parsed the summary") }
        try log.restart(after: summary, producers: start.producers, now: now)
        try log.endDownload()
      }
    } finish: { cut, failure, state, effects in
      if failure == nil { LogStartRecorder(self.partition).storeIfNeeded(&state) }
      if let failure {
        // A log that is still in service is as before: the leader says again what is to go.
        if state.log.state == .online, !state.log.hasFailedSync {
          self.partition.handle(Follower.Input.appendFailed(failure.errorCode), &state, &effects)
        } else {
          effects.failure = failure
        }
      } else if case .skipRemoteLog = cut {
        PartitionTiering(self.partition).attachIfNeeded(&state)
        self.partition.handle(Self.skipped(state.log), &state, &effects)
      } else if case .restart(let offset) = cut {
        self.partition.handle(Follower.Input.restarted(at: offset), &state, &effects)
      } else {
        let (end, epoch) = (state.log.logEndOffset, Partition.lastEpoch(state.log))
        self.partition.handle(Follower.Input.truncated(endOffset: end, lastEpoch: epoch), &state, &effects)
      }
    }
  }
}
