import Environment
import LogCore
import Model
import Replication
import Storage
import Synchronization

/// A replica that fetches, as its request names it.
struct FetchingReplica: Hashable, Sendable {
  var node: NodeID
  /// Its incarnation; `.unknown` before v15.
  var brokerEpoch: BrokerEpoch
}

// What a leader gives to its followers.
extension Partition {
  /// What a follower gets: records up to the log's end, and the offsets it should know.
  ///
  /// Whatever this returns with `hasNews` has to reach the follower, or its session has to end: from here on the leader counts it as told.
  ///
  /// - Parameters:
  ///   - isPosition: the follower says where it is, which the leader counts. Otherwise it is only looked after news.
  ///   - mustTell: the follower is told in any case.
  ///   - isPatient: as for consumers.
  ///   - consumers: gets the fetches that a new high watermark wakes. The caller wakes them after its last partition.
  func read(
    _ interest: FetchInterest, for replica: FetchingReplica, isPosition: Bool, mustTell: Bool, maxBytes: Int, takesOversizedBatch: Bool,
    isPatient: Bool, consumers: inout [(fetch: PendingFetch<Env>, index: Int)]
  ) -> FetchRead<File> {
    var failure: StorageError?
    let (read, effects) = self.decide { state, effects -> FetchRead<File> in
      let fetch = FollowerFetch(
        node: replica.node, brokerEpoch: replica.brokerEpoch, fetchOffset: interest.fetchOffset, logStartOffset: interest.logStartOffset,
        currentLeaderEpoch: interest.currentLeaderEpoch)
      if let refusal = state.replica.leader.refusal(of: fetch) { return FetchRead(refusal) }
      if interest.fetchOffset < state.log.logStartOffset { return FetchRead(.offsetOutOfRange) }
      var read = FetchRead<File>()
      read.highWatermark = state.replica.leader.highWatermark
      read.logStartOffset = state.log.logStartOffset
      if interest.lastFetchedEpoch != .unknown, !self.environment.makes(.ignoresDivergence) {
        guard let end = state.log.endOffset(for: interest.lastFetchedEpoch) else { return FetchRead(.offsetOutOfRange) }
        if end.epoch < interest.lastFetchedEpoch || end.endOffset < interest.fetchOffset {
          read.divergence = end
          return read
        }
      }
      // Beyond our end, and no epoch that tells where the logs part.
      if interest.fetchOffset > state.log.logEndOffset { return FetchRead(.offsetOutOfRange) }
      if isPosition { self.handle(Machine.Input.followerFetched(fetch), &state, &effects) }
      let isThrottled = state.quotas.throttlesLeader && !state.replica.leader.waits(for: replica.node)
      read.isHeldBack =
        isThrottled && interest.fetchOffset < state.log.logEndOffset && self.surroundings.leaderThrottle.isExceeded
      let end = read.isHeldBack ? interest.fetchOffset : state.log.logEndOffset
      do throws(StorageError) {
        let slice = try state.log.read(
          from: interest.fetchOffset, maxBytes: maxBytes, upTo: end, minOneBatch: takesOversizedBatch, isPatient: isPatient)
        if slice.cold == nil { state.readFailures.succeed() }
        read.take(slice)
        // Nothing was told yet: it is read again when that is in memory.
        if read.cold != nil { return read }
        state.sampler.read(for: replica.node, from: interest.fetchOffset, to: slice.nextOffset, now: self.environment.now())
        if isThrottled { read.throttledByteCount = read.byteCount }
      } catch {
        if !Self.isExpected(error), Self.isNews(error, &state) { failure = error }
        return FetchRead(self.readErrorCode(error))
      }
      read.logEndOffset = state.log.logEndOffset
      read.owesOffsets = state.replica.leader.owesOffsets(to: replica.node)
      read.mayDelayOffsets = read.owesOffsets && read.slice == nil && state.replica.leader.mayDelayOffsets(to: replica.node)
      // The watermark may just have moved with this very fetch.
      read.highWatermark = state.replica.leader.highWatermark
      read.lastStableOffset = state.replica.leader.lastStableOffset
      // An answer with records may be one too many: where the follower has them already it passes over all that the answer says.
      if read.slice == nil, read.owesOffsets || mustTell { self.handle(Machine.Input.followerAnswered(replica.node), &state, &effects) }
      return read
    }
    var others = effects
    others.leader.removeAll { effect in
      guard case .wake(.fetch(let fetch, let index)) = effect else { return false }
      consumers.append((fetch, index))
      return true
    }
    self.carryOut(others)
    if let failure { self.noteFailedRead(failure, at: interest.fetchOffset) }
    return read
  }

  /// Wakes `waiter` when there is something for the follower at or after `offset`, or other offsets that it should know.
  ///
  /// - Parameter yields: does nothing, and returns false, if another fetch of this follower is waiting. Otherwise that one is woken.
  func awaitFollowerFetch(_ waiter: Waiter<Env>, _ node: NodeID, from offset: Offset, yields: Bool) -> Bool {
    self.step { state, effects -> Bool in
      // It may wait here already, and would wake itself.
      self.handle(Machine.Input.cancelFetch(waiter), &state, &effects)
      if yields, state.replica.leader.hasWaitingFetch(of: node) { return false }
      self.handle(Machine.Input.awaitFollowerFetch(waiter, node, from: offset), &state, &effects)
      return true
    }
  }

  static func isExpected(_ error: StorageError) -> Bool {
    switch error {
    case .offsetOutOfRange, .offline, .notFound: true
    default: false
    }
  }
}
