import Environment
import LogCore
import Model
import NIOCore
import Replication
import Storage
import Synchronization

/// A replica that fetches, as its request names it.
struct FetchingReplica: Hashable, Sendable {
  var node: NodeID
  /// Its incarnation; `.unknown` before v15.
  var brokerEpoch: BrokerEpoch
}

/// Reads one partition for consumers, followers and coordinators: decides what each may see, and finds those records or offsets in the log.
struct PartitionReader: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    /// Reads that found no file descriptor.
    fileprivate var failures: FailureStreak = FailureStreak()
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  private var environment: any Environment { self.partition.environment }

  // MARK: - Records

  /// The records a fetch gets, at most `maxBytes` of them, up to the high watermark, or to the last stable offset.
  ///
  /// - Parameters:
  ///   - takesOversizedBatch: the first batch is given whole even if it is larger than `maxBytes`.
  ///   - isPatient: waits for what lies in a sealed segment; otherwise the answer may be `cold`.
  ///   - watch: is notified of the partition's next change, unless this read alone ends a wait for `minBytes`.
  func read(
    _ interest: FetchInterest, for consumer: FetchingConsumer, maxBytes: Int, takesOversizedBatch: Bool, isPatient: Bool = false,
    memoryByteCountMax: Int = .max, watch: FetchWatch? = nil, minBytes: Int = 1
  ) -> FetchRead {
    var failure: StorageError?
    var foundTransaction = false
    let read = self.partition.state.withLock { state -> FetchRead in
      if let refusal = self.refusal(of: interest, for: consumer, &state) { return FetchRead(refusal) }
      if state.attachment.isDetached { return FetchRead(.offsetNotAvailable) }
      let highWatermark = self.environment.makes(.showsUncommitted) ? state.log.logEndOffset : state.highWatermark
      var read = FetchRead()
      read.highWatermark = highWatermark
      read.readableEnd = highWatermark
      read.lastStableOffset = state.role == .leader ? state.replica.leader.lastStableOffset : highWatermark
      read.logStartOffset = state.log.logStartOffset
      // Without a controller, the followers' leases have ended too, and they would send the consumer back.
      if let rack = consumer.rack, state.role == .leader, self.partition.surroundings.lease.current.isLive(at: self.environment.now()),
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
          read.lastStableOffset = try state.lastStableOffset()
          // This reader may never get as far as the damage, so its repair has to start here.
          failure = state.log.skippedDamage
          // A new leader loads its producers only when somebody needs them.
          foundTransaction = state.role == .leader && read.lastStableOffset != state.replica.leader.lastStableOffset
          if !self.environment.makes(.showsOpenTransactions) { read.readableEnd = read.lastStableOffset }
        }
        var (start, remote): (Offset, LogSlice?) = (interest.fetchOffset, nil)
        if start < state.log.localLogStartOffset, start >= state.log.logStartOffset {
          remote = PartitionTiering(self.partition).read(
            from: start, maxBytes: min(maxBytes, memoryByteCountMax), minOneBatch: takesOversizedBatch && memoryByteCountMax > 0,
            into: &read, &state)
          if read.error != .none { return FetchRead(read.error) }
          start = state.log.localLogStartOffset
        }
        let slice = if let remote { remote } else { try state.log.read(
          from: start, maxBytes: maxBytes, upTo: read.readableEnd, minOneBatch: takesOversizedBatch,
          isPatient: isPatient, memoryByteCountMax: memoryByteCountMax) }
        if consumer.isReadCommitted, remote == nil, !slice.isEmpty, !self.environment.makes(.forgetsAborted) {
          read.abortedTransactions = try state.log.abortedTransactions(from: interest.fetchOffset, upTo: slice.nextOffset)
        }
        if slice.cold == nil { state.reader.failures.succeed() }
        read.take(slice)
        if read.slice != nil {
          state.traffic.noteFetch(byteCount: read.byteCount)
          self.partition.noteChange(for: PeriodicJobs(only: .loadReport), &state)
        }
        read.hasMore = !slice.isEmpty && slice.nextOffset < read.readableEnd
        // Nothing more will come: who waited for it would be woken at once, again and again.
        if state.hasFailed, read.cold == nil {
          let isAtEnd = takesOversizedBatch || interest.fetchOffset >= read.readableEnd
          if read.slice == nil, isAtEnd { return FetchRead(.kafkaStorageError) }
          read.isLast = true
        }
        if let watch, !read.isUrgent, read.cold == nil, read.byteCount < max(1, minBytes) {
          read.isIdle = PartitionWatching(self.partition).add(watch, interest, for: consumer, readableEnd: read.readableEnd, &state)
        }
        return read
      } catch {
        if !Self.isExpected(error), Self.isNews(error, &state) { failure = error }
        return FetchRead(self.readErrorCode(error))
      }
    }
    if let failure { self.noteFailedRead(failure, at: interest.fetchOffset) }
    if foundTransaction {
      self.partition.step { state, effects in if !state.attachment.isDetached { self.partition.noteTransactions(&state, &effects) } }
    }
    return read
  }

  /// Why a consumer's fetch is not served here: a follower serves those that may go to one (KIP-392). `inout` avoids a copy of the state.
  private func refusal(of interest: FetchInterest, for consumer: FetchingConsumer, _ state: inout Partition.State) -> ErrorCode? {
    if let follower = state.replica.follower, consumer.mayReadFollower, !self.environment.makes(.servesWhenDeposed) {
      let hasLease: Bool = self.partition.surroundings.lease.current.isLive(at: self.environment.now())
      return follower.refusal(ofConsumerAt: interest.fetchOffset, currentLeaderEpoch: interest.currentLeaderEpoch, hasLease: hasLease)
    }
    if let refusal = self.refusal(ofEpoch: interest.currentLeaderEpoch, &state) { return refusal.code }
    // A successor may have these records, and the consumer would give up its position for an offset that is out of range.
    if interest.fetchOffset > state.replica.leader.logEndOffset || interest.lastFetchedEpoch > state.replica.leader.epoch {
      return state.replica.leader.refusalToSpeak(now: self.environment.now(), lease: self.partition.surroundings.lease.current)
    }
    // The clock and the lease are looked at only where they matter.
    return state.replica.leader.isCatchingUp
      ? state.replica.leader.refusalOfFetch(now: self.environment.now(), lease: self.partition.surroundings.lease.current) : nil
  }

  /// What a follower gets: records up to the log's end, and the offsets it should know.
  ///
  /// Whatever this returns with `hasNews` has to reach the follower, or its session has to end: from here on the leader counts it as told.
  ///
  /// - Parameters:
  ///   - readOffset: where to read for a follower that reads ahead. Only its fetch offset counts as held.
  ///   - isPosition: the follower says where it is, which the leader counts. Otherwise it is only looked after news.
  ///   - mustTell: the follower is told in any case.
  ///   - isPatient: as for consumers.
  ///   - consumers: gets the fetches that a new high watermark wakes. The caller wakes them after its last partition.
  func read(
    _ interest: FetchInterest, for replica: FetchingReplica, readOffset: Offset?, isPosition: Bool, mustTell: Bool, maxBytes: Int,
    takesOversizedBatch: Bool, isPatient: Bool, consumers: inout [(fetch: PendingFetch, index: Int)]
  ) -> FetchRead {
    var failure: StorageError?
    let (read, effects) = self.partition.decide { state, effects -> FetchRead in
      var fetch = FollowerFetch(
        node: replica.node, brokerEpoch: replica.brokerEpoch, fetchOffset: interest.fetchOffset, logStartOffset: interest.logStartOffset,
        currentLeaderEpoch: interest.currentLeaderEpoch)
      let start = readOffset ?? interest.fetchOffset
      fetch.readOffset = start
      if interest.syncedOffset >= .zero { fetch.syncedOffset = interest.syncedOffset }
      if let refusal = state.replica.leader.refusal(of: fetch) { return FetchRead(refusal) }
      if interest.fetchOffset < state.log.logStartOffset { return FetchRead(.offsetOutOfRange) }
      var read = FetchRead()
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
      if interest.fetchOffset < state.log.localLogStartOffset { return FetchRead(.offsetMovedToTieredStorage) }
      if fetch.syncedOffset != nil, state.log.notedCompactedEnd > state.replica.leader.compactedEnd {
        self.partition.handle(Partition.Machine.Input.compacted(upTo: state.log.notedCompactedEnd), &state, &effects)
      }
      if isPosition { self.partition.handle(Partition.Machine.Input.followerFetched(fetch), &state, &effects) }
      let hasQuota = state.quotas.throttlesLeader || state.repairTargets.contains(replica.node)
      let isThrottled = hasQuota && !state.replica.leader.waits(for: replica.node)
      read.isHeldBack = isThrottled && start < state.log.logEndOffset && self.partition.surroundings.leaderThrottle.isExceeded
      let end = read.isHeldBack ? start : state.log.logEndOffset
      do throws(StorageError) {
        let slice = try state.log.read(
          from: start, maxBytes: maxBytes, upTo: end, minOneBatch: takesOversizedBatch, isPatient: isPatient)
        if slice.cold == nil { state.reader.failures.succeed() }
        read.take(slice)
        if readOffset != nil { read.readRange = start..<(slice.isEmpty ? start : max(start, slice.nextOffset)) }
        // Nothing was told yet: it is read again when that is in memory.
        if read.cold != nil { return read }
        state.sampler.read(for: replica.node, from: start, to: slice.nextOffset, now: self.environment.now())
        if isThrottled { read.throttledByteCount = read.byteCount }
      } catch {
        if !Self.isExpected(error), Self.isNews(error, &state) { failure = error }
        return FetchRead(self.readErrorCode(error))
      }
      read.compactionNotice = state.replica.leader.settings.compaction
      read.mustSync = fetch.syncedOffset != nil && state.replica.leader.awaitsSync(of: replica.node)
      if state.replica.leader.mayLackCommitted(replica.node, endingAt: start) {
        let unknownEnd: Offset? = state.log.leaderEpochs.unknownEnd(after: interest.lastFetchedEpoch)
        read.compaction = .told(
          state.log.compactionMarks.map { CompactionMarks(removedTombstonesEnd: $0.removedTombstonesEnd, removalCount: $0.removalCount) },
          unknownEnd: interest.fetchOffset > read.logStartOffset ? unknownEnd : nil)
      }
      read.logEndOffset = state.log.logEndOffset
      read.owesOffsets = state.replica.leader.owesOffsets(to: replica.node)
      read.mayDelayOffsets = read.owesOffsets && read.slice == nil && state.replica.leader.mayDelayOffsets(to: replica.node)
      // The watermark may just have moved with this very fetch.
      read.highWatermark = state.replica.leader.highWatermark
      read.lastStableOffset = state.replica.leader.lastStableOffset
      // An answer with records may be one too many: where the follower has them already it passes over all that the answer says.
      if read.slice == nil, read.owesOffsets || mustTell {
        self.partition.handle(Partition.Machine.Input.followerAnswered(replica.node), &state, &effects)
      }
      return read
    }
    var others = effects
    others.leader.removeAll { effect in
      guard case .wake(.fetch(let fetch, let index)) = effect else { return false }
      consumers.append((fetch, index))
      return true
    }
    self.partition.carryOut(others)
    if let failure { self.noteFailedRead(failure, at: interest.fetchOffset) }
    return read
  }

  /// The batches from `offset` on, up to `byteCount` of them; none at the end.
  func batches(from offset: Offset, upTo end: Offset, byteCount: Int) throws(StorageError) -> (bytes: ByteBuffer, nextOffset: Offset) {
    let result: Result<LogSlice, StorageError> = self.partition.withAttachedLog { state in
      do throws(StorageError) {
        return .success(try state.log.read(from: offset, maxBytes: byteCount, upTo: end, minOneBatch: true))
      } catch {
        return .failure(error)
      }
    }
    if case .failure(let error) = result, error.damagedFile != nil { self.noteFailedRead(error, at: offset) }
    let slice = try result.get()
    do throws(DiskError) { return (ByteBuffer(bytes: try slice.bytes()), slice.nextOffset) } catch { throw .disk(error) }
  }

  // MARK: - Offsets

  /// Answers ListOffsets. Blocks if the query `isSearch`. Fails with `RemoteOffsetQuery.pending` while it waits for the object store.
  ///
  /// - Parameter allowsFollower: any replica may answer: for tools that look into one.
  func offset(
    of query: OffsetQuery, currentLeaderEpoch: LeaderEpoch, seesUncommitted: Bool, isReadCommitted: Bool = false,
    allowsFollower: Bool = false
  ) -> Result<ListedOffset, ErrorCode.Refusal> {
    var failure: StorageError?
    var search: TimestampSearch?
    // As of the start of the search, which saw the high watermark of that time.
    var refusalIfNotFound: ErrorCode?
    var remote: RemoteOffsetQuery?
    // Nil: `search` has to run first.
    func attempt(_ state: inout Partition.State) -> Result<ListedOffset, ErrorCode.Refusal>? {
      if !allowsFollower || state.role == .leader, let refusal = self.refusal(ofQueryIn: currentLeaderEpoch, &state) {
        return .failure(refusal)
      }
      if state.attachment.isDetached { return .failure(.init(code: .offsetNotAvailable)) }
      var end = seesUncommitted ? state.log.logEndOffset : state.highWatermark
      func refusalOfLatest() -> ErrorCode? {
        if seesUncommitted || self.environment.makes(.tellsLatestTooEarly) { return nil }
        return state.replica.leader.refusalOfLatest(now: self.environment.now(), lease: self.partition.surroundings.lease.current)
      }
      do throws(StorageError) {
        if isReadCommitted, !seesUncommitted { end = try state.lastStableOffset() }
        if let partition = state.tiering.remote, state.log.isTiered {
          remote = RemoteOffsetQuery(remote: partition, log: state.log.lineage, remoteMaxTimestamp: state.log.remoteMaxTimestamp, end: end)
        }
        switch query {
        case .latest:
          if let refusal = refusalOfLatest() { return .failure(.init(code: refusal)) }
          return .success(ListedOffset(offset: end, leaderEpoch: state.replica.epoch))
        case .earliest, .earliestLocal:
          let start = if case .earliestLocal = query { state.log.localLogStartOffset } else { state.log.logStartOffset }
          return .success(ListedOffset(offset: start, leaderEpoch: state.log.leaderEpochs.epoch(at: start) ?? .unknown))
        // Kafka says with the offset -1 that nothing is tiered.
        case .latestTiered, .earliestPendingUpload: return .success(ListedOffset())
        case .maxTimestamp, .time:
          // A replica whose disk has failed no longer reads the store, and its local segments alone would give too late an offset.
          if remote == nil, state.log.hasRemoteRecords { return .failure(.init(code: .kafkaStorageError)) }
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
      if let result = self.partition.state.withLock({ attempt(&$0) }) {
        if let failure { self.noteFailedRead(failure, at: .unknown) }
        return remote?.run(query, local: try? result.get()) ?? result
      }
      remote = nil
      search?.run()
    }
  }

  /// Answers OffsetForLeaderEpoch: the largest known epoch not above `epoch`, and where it ends; nil if none is known.
  func endOffset(
    of epoch: LeaderEpoch, currentLeaderEpoch: LeaderEpoch
  ) -> Result<(epoch: LeaderEpoch, endOffset: Offset)?, ErrorCode.Refusal> {
    self.partition.state.withLock { state in
      if let refusal = self.refusal(ofQueryIn: currentLeaderEpoch, &state) { return .failure(refusal) }
      return .success(state.log.endOffset(for: epoch))
    }
  }

  // MARK: - Errors

  /// Holds the epoch a client names against ours (KIP-320), and tells whether the partition is gone.
  private func refusal(ofEpoch epoch: LeaderEpoch, _ state: inout Partition.State) -> ErrorCode.Refusal? {
    // After a failure of the disk, what was durable before stays readable; other resignations end the reading.
    if let resignation = state.replica.leader.resignation, resignation != .kafkaStorageError, !self.environment.makes(.servesWhenDeposed) {
      return .init(code: resignation)
    }
    if epoch == .unknown || epoch == state.replica.leader.epoch { return nil }
    return .init(code: epoch < state.replica.leader.epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch)
  }

  /// A follower, too, first tells a client that its epoch is another one.
  private func refusal(ofQueryIn epoch: LeaderEpoch, _ state: inout Partition.State) -> ErrorCode.Refusal? {
    guard let refusal = self.refusal(ofEpoch: epoch, &state) else { return nil }
    guard refusal.code == .notLeaderOrFollower, epoch != .unknown, let own = state.replica.follower?.epoch, epoch != own else {
      return refusal
    }
    return .init(code: epoch < own ? .fencedLeaderEpoch : .unknownLeaderEpoch)
  }

  private static func isExpected(_ error: StorageError) -> Bool {
    switch error {
    case .offsetOutOfRange, .offline, .notFound: true
    default: false
    }
  }

  /// Whether to report a failed read. A lack of file descriptors is reported once, until a read succeeds.
  private static func isNews(_ error: StorageError, _ state: inout Partition.State) -> Bool {
    error.isTransient ? state.reader.failures.fail() : true
  }

  /// A client that asks for damaged records gets a retriable error for as long as they may be repaired.
  private func readErrorCode(_ error: StorageError) -> ErrorCode {
    self.partition.surroundings.scrubber.mayMend(self.partition, error) ? .kafkaStorageError : error.errorCode
  }

  /// Reports a failed read that the request is not to blame for. Damage goes to the scrubber.
  func noteFailedRead(_ error: StorageError, at offset: Offset) {
    if error.damagedFile != nil { return self.partition.surroundings.scrubber.suspect(self.partition, error) }
    self.partition.events.record(.readFailed(self.partition.topicPartition, offset, cause: error))
  }
}
