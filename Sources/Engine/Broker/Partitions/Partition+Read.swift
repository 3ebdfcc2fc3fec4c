import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage
import Synchronization

// What clients read of a partition.
extension Partition {
  /// The records a fetch gets, at most `maxBytes` of them, up to the high watermark, or to the last stable offset.
  ///
  /// - Parameters:
  ///   - takesOversizedBatch: the first batch is given whole even if it is larger than `maxBytes`.
  ///   - isPatient: waits for what lies in a sealed segment; otherwise the answer may be `cold`.
  func read(
    _ interest: FetchInterest, for consumer: FetchingConsumer, maxBytes: Int, takesOversizedBatch: Bool, isPatient: Bool = false,
    memoryByteCountMax: Int = .max
  ) -> FetchRead<File> {
    var failure: StorageError?
    let read = self.state.withLock { state -> FetchRead<File> in
      if let refusal = self.refusal(of: interest, for: consumer, &state) { return FetchRead(refusal) }
      if state.attachment.isDetached { return FetchRead(.offsetNotAvailable) }
      let highWatermark = self.environment.makes(.showsUncommitted) ? state.log.logEndOffset : state.highWatermark
      var read = FetchRead<File>()
      read.highWatermark = highWatermark
      read.readableEnd = highWatermark
      read.lastStableOffset = state.role == .leader ? state.replica.leader.lastStableOffset : highWatermark
      read.logStartOffset = state.log.logStartOffset
      if let rack = consumer.rack, state.role == .leader,
        let replica = state.replica.leader.preferredReadReplica(
          rack: rack.name, leaderRack: rack.leader, fetchOffset: interest.fetchOffset, spread: rack.spread)
      {
        read.preferredReadReplica = replica
        return read
      }
      do throws(StorageError) {
        if interest.lastFetchedEpoch != .unknown {
          guard let end = state.log.endOffset(for: interest.lastFetchedEpoch), interest.fetchOffset >= state.log.logStartOffset else {
            return FetchRead(.offsetOutOfRange)
          }
          if end.epoch < interest.lastFetchedEpoch || end.endOffset < interest.fetchOffset {
            read.divergence = end
            return read
          }
        }
        if state.role == .leader, !self.environment.makes(.showsUncommitted), !self.environment.makes(.tellsOlderWatermark) {
          read.highWatermark = state.replica.leader.highWatermark(forConsumerAt: interest.fetchOffset)
        }
        if consumer.isReadCommitted {
          read.lastStableOffset = try Self.lastStableOffset(&state)
          if !self.environment.makes(.showsOpenTransactions) { read.readableEnd = read.lastStableOffset }
        }
        let slice = try state.log.read(
          from: interest.fetchOffset, maxBytes: maxBytes, upTo: read.readableEnd, minOneBatch: takesOversizedBatch,
          isPatient: isPatient, memoryByteCountMax: memoryByteCountMax)
        if consumer.isReadCommitted, !slice.isEmpty, !self.environment.makes(.forgetsAborted) {
          read.abortedTransactions = try state.log.abortedTransactions(from: interest.fetchOffset, upTo: slice.nextOffset)
        }
        if slice.cold == nil { state.readFailures.succeed() }
        read.take(slice)
        if read.slice != nil { state.traffic.noteFetch(byteCount: read.byteCount) }
        read.hasMore = !slice.isEmpty && slice.nextOffset < read.readableEnd
        // Nothing more will come: who waited for it would be woken at once, again and again.
        if state.hasFailed, read.cold == nil {
          let isAtEnd = takesOversizedBatch || interest.fetchOffset >= read.readableEnd
          if read.slice == nil, isAtEnd { return FetchRead(.kafkaStorageError) }
          read.isLast = true
        }
        return read
      } catch {
        if !Self.isExpected(error), Self.isNews(error, &state) { failure = error }
        return FetchRead(self.readErrorCode(error))
      }
    }
    if let failure { self.noteFailedRead(failure, at: interest.fetchOffset) }
    return read
  }

  /// Why a consumer's fetch is not served here: a follower serves those that may go to one (KIP-392). `inout` avoids a copy of the state.
  private func refusal(of interest: FetchInterest, for consumer: FetchingConsumer, _ state: inout State) -> ErrorCode? {
    if let follower = state.replica.follower, consumer.mayReadFollower, !self.environment.makes(.servesWhenDeposed) {
      return follower.refusal(ofConsumerAt: interest.fetchOffset, currentLeaderEpoch: interest.currentLeaderEpoch)
    }
    if let refusal = self.refusal(ofEpoch: interest.currentLeaderEpoch, &state) { return refusal.code }
    // The clock and the lease are looked at only where they matter.
    return state.replica.leader.isCatchingUp
      ? state.replica.leader.refusalOfFetch(now: self.environment.now(), lease: self.surroundings.lease.current) : nil
  }

  /// Holds the epoch a client names against ours (KIP-320), and tells whether the partition is gone.
  private func refusal(ofEpoch epoch: LeaderEpoch, _ state: inout State) -> ErrorCode.Refusal? {
    // After a failure of the disk, what was durable before stays readable; other resignations end the reading.
    if let resignation = state.replica.leader.resignation, resignation != .kafkaStorageError, !self.environment.makes(.servesWhenDeposed) {
      return .init(code: resignation)
    }
    if epoch == .unknown || epoch == state.replica.leader.epoch { return nil }
    return .init(code: epoch < state.replica.leader.epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch)
  }

  /// Answers ListOffsets. Blocks if the query `isSearch`.
  ///
  /// - Parameter allowsFollower: any replica may answer: for tools that look into one.
  func offset(
    of query: OffsetQuery, currentLeaderEpoch: LeaderEpoch, seesUncommitted: Bool, isReadCommitted: Bool = false,
    allowsFollower: Bool = false
  ) -> Result<ListedOffset, ErrorCode.Refusal> {
    var failure: StorageError?
    var search: TimestampSearch<Env.Disk>?
    // As of the start of the search, which saw the high watermark of that time.
    var refusalIfNotFound: ErrorCode?
    // Nil: `search` has to run first.
    func attempt(_ state: inout State) -> Result<ListedOffset, ErrorCode.Refusal>? {
      if !allowsFollower || state.role == .leader, let refusal = self.refusal(ofEpoch: currentLeaderEpoch, &state) {
        return .failure(refusal)
      }
      if state.attachment.isDetached { return .failure(.init(code: .offsetNotAvailable)) }
      var end = seesUncommitted ? state.log.logEndOffset : state.highWatermark
      func refusalOfLatest() -> ErrorCode? {
        if seesUncommitted || self.environment.makes(.tellsLatestTooEarly) { return nil }
        return state.replica.leader.refusalOfLatest(now: self.environment.now(), lease: self.surroundings.lease.current)
      }
      do throws(StorageError) {
        if isReadCommitted, !seesUncommitted { end = try Self.lastStableOffset(&state) }
        switch query {
        case .latest:
          if let refusal = refusalOfLatest() { return .failure(.init(code: refusal)) }
          return .success(ListedOffset(offset: end, leaderEpoch: state.replica.epoch))
        case .earliest, .earliestLocal:
          let start = if case .earliestLocal = query { state.log.localLogStartOffset } else { state.log.logStartOffset }
          return .success(ListedOffset(offset: start, leaderEpoch: state.log.leaderEpochs.epoch(at: start) ?? .unknown))
        // Nothing is tiered, which Kafka says with the offset -1.
        case .latestTiered, .earliestPendingUpload: return .success(ListedOffset())
        case .maxTimestamp, .time:
          guard let finished = search else {
            let timestamp: Timestamp? = if case .time(let timestamp) = query { timestamp } else { nil }
            search = state.log.beginSearch(for: timestamp, upTo: end)
            refusalIfNotFound = refusalOfLatest()
            return nil
          }
          guard let found = try state.log.completeSearch(finished) else {
            if let refusal = refusalIfNotFound { return .failure(.init(code: refusal)) }
            return .success(ListedOffset())
          }
          return .success(ListedOffset(timestamp: found.timestamp, offset: found.offset, leaderEpoch: found.leaderEpoch))
        }
      } catch {
        if Self.isNews(error, &state) { failure = error }
        return .failure(.init(code: error.errorCode))
      }
    }
    while true {
      if let result = self.state.withLock({ attempt(&$0) }) {
        if let failure { self.noteFailedRead(failure, at: .unknown) }
        return result
      }
      search?.run()
    }
  }

  /// Answers OffsetForLeaderEpoch: the largest known epoch not above `epoch`, and where it ends; nil if none is known.
  func endOffset(
    of epoch: LeaderEpoch, currentLeaderEpoch: LeaderEpoch
  ) -> Result<(epoch: LeaderEpoch, endOffset: Offset)?, ErrorCode.Refusal> {
    self.state.withLock { state in
      if let refusal = self.refusal(ofEpoch: currentLeaderEpoch, &state) { return .failure(refusal) }
      return .success(state.log.endOffset(for: epoch))
    }
  }

  /// Bytes of records on disk.
  var byteCount: Int64 { self.state.withLock { $0.log.byteCount } }
}
