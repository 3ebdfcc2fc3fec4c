import Base
import Environment
import LogCore
import Model
import RemoteLog
import Replication
import Storage
import Synchronization

/// Deletes the oldest records of one partition, by the topic's retention or for DeleteRecords, and reports the new log start offset.
///
/// Only the leader expires records, and only with a `DeletionPermit`. A follower removes the segments below the start that it was told.
struct LogRetention: Sendable {
  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Moves the log start to `offset`, -1 for the high watermark; returns where it is now. The other replicas follow: see
  /// `Partition.awaitLowWatermark`.
  func deleteRecords(before offset: Int64, clientID: String?, isLogged: Bool = true) -> Result<Offset, ErrorCode.Refusal> {
    var hasMoved = false
    let result: Result<Offset, ErrorCode.Refusal> = self.partition.step { state, effects in
      let (now, lease): (Instant, BrokerLease) = (self.partition.environment.now(), self.partition.surroundings.lease.current)
      if let refusal = state.replica.leader.refusalToSpeak(now: now, lease: lease) { return .failure(.init(code: refusal)) }
      // An earlier leader may have committed more than this one knows yet.
      let mayBeCommitted: Bool = offset == -1 || (Offset(offset) > state.highWatermark && Offset(offset) <= state.log.logEndOffset)
      if mayBeCommitted, state.replica.leader.isCatchingUp { return .failure(.init(code: .offsetNotAvailable)) }
      let target = offset == -1 ? state.replica.leader.highWatermark : Offset(offset)
      guard target >= .zero, target <= state.replica.leader.highWatermark else { return .failure(.init(code: .offsetOutOfRange)) }
      do throws(StorageError) {
        hasMoved = target > state.log.logStartOffset
        try state.log.advanceLogStart(to: target)
        self.noteLogStart(&state, &effects)
        return .success(state.log.logStartOffset)
      } catch {
        return .failure(.init(code: error.errorCode))
      }
    }
    if hasMoved, isLogged, case .success(let start) = result {
      self.partition.events.record(
        .recordsDeleted(self.partition.topicPartition, logStartOffset: start, cause: .deleteRecords(clientID: clientID)))
    }
    return result
  }

  /// The total retention of a tiered log: moves the log start offset, after which objects and segments are deleted. Blocks.
  func expire(before offset: Offset) {
    let start: Offset? = self.partition.stepWithAttachedLog { state, effects in
      // After a restart, the high watermark can be below the local segments. A leader's log start waits for it.
      let limit: Offset = state.role == .leader ? state.highWatermark : max(state.highWatermark, state.log.localLogStartOffset)
      let target: Offset = min(offset, limit)
      guard target > state.log.logStartOffset, (try? state.log.advanceLogStart(to: target)) != nil else { return nil }
      self.noteLogStart(&state, &effects)
      return target
    }
    if let start { self.partition.events.record(.recordsDeleted(self.partition.topicPartition, logStartOffset: start, cause: .retention)) }
  }

  /// Whether this replica leads, and needs a heartbeat before it may expire records.
  var awaitsPermit: Bool {
    self.partition.state.withLock { $0.isInService && $0.replica.isActiveLeader && ($0.expiry.isWaiting || self.expiryTime($0) == nil) }
  }

  /// The time by which this replica may expire records; nil if it may not.
  private func expiryTime(_ state: Partition.State) -> Timestamp? {
    let environment: any Environment = self.partition.environment
    if environment.makes(.followerAppliesRetention), state.role == .follower { return environment.wallClock() }
    return state.replica.isActiveLeader ? self.partition.surroundings.lease.deletionTime(environment)?.earliest : nil
  }

  /// Applies retention now, and has the files removed. Blocks: on the background lane.
  func run(_ remover: LogRemover) {
    do throws(StorageError) {
      if let removal = try self.applyRetention(now: self.partition.environment.wallClock()) { remover.remove(removal) }
    } catch {
      self.partition.events.record(.backgroundWorkFailed(what: "retention of \(self.partition.topicPartition)", cause: error))
    }
  }

  /// Takes segments that retention no longer keeps out of the log. Blocks, without the partition's lock: on the background lane.
  func applyRetention(now: Timestamp) throws(StorageError) -> SegmentRemoval? {
    do throws(StorageError) { return try self.takeSegments(now: now) } catch {
      // What can go without a write makes room for the rest.
      guard case .disk(let cause) = error, cause.kind == .noSpace, let removal = try self.takeSegments(now: now, isDiskFull: true) else {
        throw error
      }
      return removal
    }
  }

  /// The local records below this offset may be dropped.
  private func uploadedEnd(_ state: Partition.State) -> Offset {
    // By a newer config, the objects may be gone. But a broker with a full disk may be unable to store that config.
    let configOffset: Offset? = self.partition.surroundings.lease.currentConfigOffset(self.partition.environment)
    guard configOffset != nil || self.partition.surroundings.directory.reserve.isShort else { return .zero }
    return state.tiering.remote?.uploadedEnd(of: state.log.lineage, configOffset: configOffset) ?? .zero
  }

  /// Nil while the limit waits for a compaction. It does not if the cleaner is off, or on a disk that needs the room.
  private func sizeLimit(_ state: inout Partition.State, now: Timestamp, latest: Timestamp) throws(StorageError) -> Int64? {
    let (surroundings, configured): (PartitionSurroundings, Int64?) = (self.partition.surroundings, state.log.config.retentionBytes)
    guard state.log.config.compaction != nil, !surroundings.directory.reserve.isShort else { return configured }
    guard surroundings.scrubber.rewriter.compacts else { return configured }
    let (end, start): (Offset, Offset) = (state.highWatermark, state.replica.leader.epochStartOffset)
    return try state.log.compactedSizeLimit(highWatermark: end, epochStartOffset: start, now: now, latest: latest)
  }

  private func takeSegments(now: Timestamp, isPrepared: Bool = false, isDiskFull: Bool = false) throws(StorageError) -> SegmentRemoval? {
    var (expiryConfig, uploadedEnd): (LogConfig?, Offset) = (nil, .zero)
    var sizeError: StorageError?
    let ticket = try self.partition.withAttachedLog { state throws(StorageError) -> RetentionTicket? in
      guard state.isInService else { return nil }
      // In this order, so that a heartbeat in between confirms nothing that this replica lacks.
      let confirmedAt: Instant = self.partition.surroundings.lease.confirmedAt
      let expiryTime: Timestamp? = self.expiryTime(state)
      if expiryTime != nil || state.log.isTiered { expiryConfig = state.log.config }
      let permitted: DeletionPermit.Time? = self.partition.surroundings.lease.deletionTime(self.partition.environment)
      let latest: Timestamp? = permitted.map { Timestamp($0.earliest.rawValue + $0.spread.wholeMilliseconds) }
      if let latest { state.log.noteTime(latest) }
      var now: Timestamp = min(now, expiryTime ?? permitted?.earliest ?? now)
      if self.partition.environment.makes(.expiresRecordsEarly) { now = Timestamp(now.rawValue + 1_000) }
      uploadedEnd = self.uploadedEnd(state)
      var (limit, expiry): (Offset, PendingExpiry) = (state.highWatermark, exchange(&state.expiry, with: PendingExpiry()))
      if expiryTime != nil, !state.log.isTiered {
        var sizeLimit: Int64?
        // A log that cannot be read or rolled cannot be compacted either, and retention by age goes on.
        do throws(StorageError) { sizeLimit = try self.sizeLimit(&state, now: now, latest: latest ?? now) } catch { sizeError = error }
        let end: Offset = try state.log.expiredEnd(highWatermark: limit, now: now, sizeLimit: sizeLimit)
        let time: Instant = self.partition.environment.now()
        limit = min(limit, expiry.confirm(upTo: end, logStart: state.log.logStartOffset, confirmedAt: confirmedAt, now: time))
        state.expiry = expiry
      }
      return try state.log.beginRetention(
        highWatermark: limit, uploadedEnd: uploadedEnd, now: now, isDiskFull: isDiskFull, expiresRecords: expiryTime != nil)
    }
    if let sizeError {
      self.partition.events.record(.backgroundWorkFailed(what: "retention.bytes of \(self.partition.topicPartition)", cause: sizeError))
    }
    guard let ticket else { return nil }
    let isCheckpointed: Bool
    do throws(DiskError) { isCheckpointed = try ticket.run() } catch {
      if self.partition.isDeleted { return nil }
      self.partition.failIfUnsynced(error)
      throw .disk(error)
    }
    var start: Offset?
    let outcome: Result<SegmentRemoval?, StorageError> = self.partition.stepWithAttachedLog { state, effects in
      do throws(StorageError) {
        let before: Offset = state.log.logStartOffset
        // The role or the configs may have changed while the ticket ran.
        let isWanted: Bool =
          expiryConfig.map { $0.hasSameRetention(as: state.log.config) && (state.log.isTiered || self.expiryTime(state) != nil) } ?? true
        // They can also have changed back, after the objects were deleted.
        let isUploaded: Bool = !state.log.isTiered || min(uploadedEnd, ticket.end) <= max(self.uploadedEnd(state), state.log.logStartOffset)
        let removal = try state.log.completeRetention(ticket, isCheckpointed: isCheckpointed, isWanted: isWanted && isUploaded)
        self.noteLogStart(&state, &effects)
        // If the topic becomes tiered after a crash, an outdated checkpoint would pass for records in the object store.
        if removal != nil, !state.log.isTiered, self.partition.surroundings.tiering.isConfigured {
          LogStartRecorder(self.partition).storeIfNeeded(&state)
        }
        if removal != nil, !state.log.isTiered || state.log.logStartOffset > before { start = state.log.logStartOffset }
        // Under the lock, as a deletion is: files are renamed by their paths, and a recreated topic has the same ones.
        do throws(DiskError) { try removal?.mark() } catch {
          // The log has to be reopened: files that it does not know would stay for ever, and mislead a recovery.
          state.log.takeOffline("cannot delete segments past retention: \(error)")
          effects.failure = .disk(error)
          throw .disk(error)
        }
        return .success(removal)
      } catch {
        return .failure(error)
      }
    }
    // Consumers see the new log start offset even if the files could not be removed.
    if let start { self.partition.events.record(.recordsDeleted(self.partition.topicPartition, logStartOffset: start, cause: .retention)) }
    let removal: SegmentRemoval? = try outcome.get()
    return ticket.isPreparation && !isPrepared ? try self.takeSegments(now: now, isPrepared: true) : removal
  }

  private func noteLogStart(_ state: inout Partition.State, _ effects: inout Partition.Effects) {
    let offset = state.log.logStartOffset
    switch state.role {
    case .leader: self.partition.handle(Partition.Machine.Input.logStartAdvanced(to: offset), &state, &effects)
    case .follower:
      self.partition.handle(Partition.Follower.Input.logStartAdvanced(to: offset), &state, &effects)
      LogStartRecorder(self.partition).storeIfNeeded(&state)
    }
  }
}

extension LogConfig {
  fileprivate func hasSameRetention(as other: LogConfig) -> Bool {
    self.retentionAge == other.retentionAge && self.retentionBytes == other.retentionBytes && self.tiering == other.tiering
      && self.retainsFromArrival == other.retainsFromArrival
  }
}
