import Environment
import Model
import NIOCore
import Replication
import Storage
import Synchronization

/// A fetch response whose records can be appended only after a sync.
struct DeferredAppend: Sendable {
  var response: FetchAnswer
  var records: ByteBuffer
  /// Where the empty log has to restart, because the first batch begins before its start offset.
  var restartOffset: Offset?
}

/// Holds a partition's latest `DeferredAppend` until a lane takes it.
struct DeferredAppendSlot: Sendable {
  private var append: DeferredAppend?

  /// Returns whether a lane has to be asked. One that was asked for an earlier append takes this one instead.
  mutating func put(_ append: DeferredAppend) -> Bool { exchange(&self.append, with: append) == nil }
  mutating func take() -> DeferredAppend? { self.append.take() }
}

// A follower appends on an event loop. In two cases it needs a sync first: the records have compaction gaps that no checkpoint records
// yet, or its empty log starts inside the first batch. A lane then syncs and replays the response. The follower ignores a stale replay.
extension Partition {
  /// Hands `records` to a lane if appending them would block. Returns whether it did.
  func deferIfBlocking(
    _ records: ByteBuffer, of response: FetchAnswer, _ state: inout State, _ effects: inout Effects
  ) throws(StorageError) -> Bool {
    var restartOffset: Offset?
    let start = state.log.logStartOffset
    if start == state.log.logEndOffset, let first = Self.range(of: records)?.lowerBound, first < start { restartOffset = first }
    if restartOffset == nil, try !state.log.noteGaps(in: records, leaderEnd: response.highWatermark) { return false }
    let append = DeferredAppend(response: response, records: records, restartOffset: restartOffset)
    if state.deferredAppend.put(append) { effects.defersAppend = true }
    return true
  }

  /// Blocks: on `followerLane`.
  func finishDeferredAppend() {
    guard let append = self.state.withLock({ $0.deferredAppend.take() }) else { return }
    if let offset = append.restartOffset { return self.restart(at: offset, for: append) }
    var failure: StorageError?
    do throws(StorageError) { try self.surroundings.directory.store.writeCheckpoints() } catch { failure = error }
    self.stepWithAttachedLog { state, effects in self.replay(append, after: failure, &state, &effects) }
  }

  private func restart(at offset: Offset, for append: DeferredAppend) {
    self.withDetachedLog { state -> Offset? in
      Self.isCurrent(append, state) && state.log.logStartOffset == state.log.logEndOffset ? offset : nil
    } work: { offset, log throws(StorageError) in
      try log.truncateFully(to: offset, now: self.environment.wallClock())
      // The replay must not be deferred again: until it has appended, the log ends before the follower's position.
      if try log.noteGaps(in: append.records, leaderEnd: append.response.highWatermark) {
        try self.surroundings.directory.store.writeCheckpoints()
      }
    } finish: { _, failure, state, effects in
      self.replay(append, after: failure, &state, &effects)
    }
  }

  private static func isCurrent(_ append: DeferredAppend, _ state: State) -> Bool {
    guard let follower = state.replica.follower, follower.phase == .fetching else { return false }
    let position = append.response.position
    return follower.epoch == position.currentLeaderEpoch && follower.log.logEndOffset == position.fetchOffset
  }

  private func replay(_ append: DeferredAppend, after failure: StorageError?, _ state: inout State, _ effects: inout Effects) {
    guard Self.isCurrent(append, state) else { return }
    let input = failure.map { self.appendFailed($0, &state, &effects) } ?? .answered(append.response)
    self.handle(input, &state, &effects, records: append.records)
  }
}
