import Base
import ConfigCore
import Environment
import LogCore
import Model
import NIOCore
import Peers
import Records
import Replication
import Storage
import Synchronization

/// Appends to a partition that this broker leads: the batches of producers and coordinators, and transaction markers. The leader machine
/// learns the new log end offset in the same step.
struct LeaderLogWriter: Sendable {
  typealias Effects = Partition.Effects
  typealias WrittenEnd = Partition.WrittenEnd

  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate var sequenceGaps: SequenceGaps = SequenceGaps()
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  private var environment: any Environment { self.partition.environment }

  // MARK: - Producers

  /// Where a produced batch went.
  struct Appended: Sendable {
    var baseOffset: Offset
    /// `none` where the topic has CreateTime.
    var logAppendTime: Timestamp
    var logStartOffset: Offset
    /// What `acks=all` waits for.
    var end: WrittenEnd
    var isCommitted: Bool
    /// It was there before: the producer had no answer.
    var isDuplicate: Bool
  }

  /// Appends a batch, or finds that it was appended before.
  ///
  /// - Parameters:
  ///   - proof: where the batch is part of a transaction: that the partition is, too.
  ///   - admitsStrangers: a producer whose past is not known here may begin anywhere. Not where each transaction has an epoch of its own,
  ///     and counts from 0 (KIP-890).
  func append(
    _ batch: ValidatedBatch, needsAll: Bool, proof: TransactionProof = .none, admitsStrangers: Bool = true,
    expectedOffset: Offset = .unknown
  ) -> Result<Appended, ApiError> {
    // A checksum that changes (LogAppendTime) is computed before the lock; it does not cover what the log itself sets.
    let header = batch.patchedHeader(baseOffset: .zero, leaderEpoch: .unknown)
    var failure: StorageError?
    let result: Result<Appended, ApiError> = self.partition.step { state, effects in
      let (now, lease) = (self.environment.now(), self.partition.surroundings.lease.current)
      if let mirror = state.settings.mirroring?.mirror {
        // Another broker may know of a promotion, and no client retries the error below.
        guard state.replica.isActiveLeader, lease.isLive(at: now) else { return .failure(ApiError(.notLeaderOrFollower)) }
        return .failure(TopicMirroring.readOnlyError(topic: self.partition.topicPartition.topic, mirror: mirror))
      }
      if let refusal = state.replica.leader.refusalOfProduce(needsAll: needsAll, now: now, lease: lease) {
        return .failure(ApiError(refusal, refusal == .notEnoughReplicas ? Self.tooFewReplicas(state.replica.leader) : nil))
      }
      if expectedOffset != .unknown, expectedOffset != state.log.logEndOffset, !self.environment.makes(.ignoresExpectedOffset) {
        return .failure(ApiError(.offsetOutOfRange))
      }
      do throws(StorageError) {
        if header.attributes.isTransactional, let refusal = try PartitionTransactions(self.partition).refusal(of: header, proof, &state) {
          return .failure(refusal)
        }
        let appended = try self.write(header, batch.bytes, &state, admitsStrangers: admitsStrangers, now: now)
        state.appendFailures.succeed()
        state.traffic.noteProduce(byteCount: batch.bytes.readableBytes)
        if !appended.isDuplicate {
          state.leaderWriter.sequenceGaps.close(header.producerID)
          if header.attributes.isTransactional { self.partition.noteTransactions(&state, &effects) }
          if needsAll { state.sampler.appended(endOffset: state.log.logEndOffset, startedAt: now, now: self.environment.now()) }
          self.partition.handle(.appended(endOffset: state.log.logEndOffset), &state, &effects)
          PartitionFlusher(self.partition).noteAppend(didRoll: appended.didRoll, &state)
        }
        let required = appended.lastOffset + 1
        return .success(
          Appended(
            baseOffset: appended.baseOffset, logAppendTime: batch.logAppendTime == nil ? .none : appended.maxTimestamp,
            logStartOffset: appended.logStartOffset, end: WrittenEnd(required, state),
            isCommitted: required <= state.replica.leader.highWatermark, isDuplicate: appended.isDuplicate))
      } catch {
        if error.isDeviceFailureOnOpen { state.log.takeOffline(error.description) }
        if case .disk = error, state.appendFailures.fail() || state.log.state != .online { failure = error }
        if case .offline = error { failure = error }
        if case .producer(let refusal) = error, refusal.isGap,
          state.leaderWriter.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: now)
        {
          return .failure(ApiError(.notLeaderOrFollower, "An earlier batch from this producer has not arrived yet."))
        }
        return .failure(ApiError(error.errorCode, error.description))
      }
    }
    if let failure { self.partition.noteAppendFailure(failure) }
    return result
  }

  /// While a batch will come again, the producer's later ones go on waiting for it. If it fails its transaction, librdkafka must hear
  /// of the gap at once, or the next transaction fails too.
  func noteRejection(of header: BatchHeader, isFinal: Bool) {
    if isFinal, !header.attributes.isTransactional { return }
    let past: Instant = self.environment.now() + (.zero - SequenceGaps.patience)
    self.partition.state.withLock { state in
      state.leaderWriter.sequenceGaps.close(header.producerID)
      if isFinal { _ = state.leaderWriter.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: past) }
    }
  }

  /// A producer that the log does not know begins with its first batch, unless that does not come.
  private func write(
    _ header: BatchHeader, _ bytes: ByteBuffer, _ state: inout Partition.State, admitsStrangers: Bool, now: Instant
  ) throws(StorageError) -> AppendResult {
    let epoch: LeaderEpoch = state.replica.leader.epoch
    let time: Timestamp = self.partition.surroundings.lease.timestamp(self.environment, now: now, for: &state.log)
    var mayFollowGap: Bool = false
    if state.settings.mayHaveMovedProducers, header.producerID != .none, !self.environment.makes(.forgetsMovedProducers) {
      switch try MovedProducers.judge(header, bytes, &state) {
      case .usual, .resembles: break
      case .duplicate(let earlier): return AppendResult(duplicateOf: earlier, logStartOffset: state.log.logStartOffset)
      case .continues: return try state.log.append(header, batch: bytes, leaderEpoch: epoch, origin: .coordinator, now: time)
      case .mayFollowGap: mayFollowGap = true
      }
    }
    do {
      return try state.log.append(header, batch: bytes, leaderEpoch: epoch, admitsStrangers: false, now: time)
    } catch {
      if mayFollowGap, case .producer(let refusal) = error, refusal.isGap,
        !state.leaderWriter.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: now)
      {
        return try state.log.append(header, batch: bytes, leaderEpoch: epoch, origin: .coordinator, now: time)
      }
      guard admitsStrangers, case .producer(.unknownProducer) = error,
        !state.leaderWriter.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: now)
      else { throw error }
      return try state.log.append(header, batch: bytes, leaderEpoch: epoch, now: time)
    }
  }

  private static func tooFewReplicas(_ leader: Partition.Machine) -> String {
    if leader.lacksRacks, leader.inSyncCount >= leader.minInSyncReplicas {
      return "The ISR is in \(leader.inSyncRackCount) rack(s), below min.insync.racks=\(leader.settings.minInSyncRacks)."
    }
    return "ISR size \(leader.inSyncReplicas.count) is below min.insync.replicas=\(leader.minInSyncReplicas)."
  }

  // MARK: - Coordinators

  /// No batch may be larger.
  var segmentBytes: Int { self.partition.state.withLock { $0.log.config.segmentBytes } }

  var logRange: (start: Offset, end: WrittenEnd) {
    self.partition.state.withLock { ($0.log.logStartOffset, WrittenEnd($0.log.logEndOffset, $0)) }
  }

  /// Why a write would be refused now.
  func refusalOfWrite() -> ErrorCode? {
    self.partition.state.withLock {
      $0.replica.leader.refusalOfProduce(needsAll: true, now: self.environment.now(), lease: self.partition.surroundings.lease.current)
    }
  }

  /// Appends batches that were made here. Returns the offset behind them, up to which they have to be committed, and what is to be carried
  /// out once the caller holds no lock.
  ///
  /// - Parameter objection: is asked under the partition's lock before anything is written.
  func write(
    _ batches: [ByteBuffer], unless objection: (inout Partition.State) throws(StorageError) -> ErrorCode? = { _ in nil }
  ) -> (Result<WrittenEnd, ErrorCode.Refusal>, Effects) {
    self.partition.decide { state, effects in
      let (now, lease) = (self.environment.now(), self.partition.surroundings.lease.current)
      if let refusal = state.replica.leader.refusalOfProduce(needsAll: true, now: now, lease: lease) {
        return .failure(.init(code: refusal))
      }
      var (didRoll, isTransactional, refusal) = (false, false, ErrorCode?.none)
      do throws(StorageError) {
        if let code = try objection(&state) { return .failure(.init(code: code)) }
        for batch in batches {
          guard let header = batch.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) else {
            throw .invalidBatch(reason: "it has no header")
          }
          let now: Timestamp = self.partition.surroundings.lease.timestamp(self.environment, for: &state.log)
          let appended = try state.log.append(header, batch: batch, leaderEpoch: state.replica.leader.epoch, origin: .coordinator, now: now)
          didRoll = didRoll || appended.didRoll
          if header.attributes.isTransactional { isTransactional = true }
        }
      } catch {
        refusal = error.errorCode
        if case .producer = error {} else { effects.appendFailure = error }
      }
      if isTransactional { self.partition.noteTransactions(&state, &effects) }
      // Also of some that were written before one failed.
      self.partition.handle(.appended(endOffset: state.log.logEndOffset), &state, &effects)
      PartitionFlusher(self.partition).noteAppend(didRoll: didRoll, &state)
      if let refusal { return .failure(.init(code: refusal)) }
      return .success(WrittenEnd(state.log.logEndOffset, state))
    }
  }

  /// Appends a transaction's marker. The result is as for `write`.
  func end(_ marker: TransactionMarker) -> (Result<WrittenEnd, ErrorCode.Refusal>, Effects) {
    self.write([marker.batch(timestamp: self.partition.surroundings.lease.timestamp(self.environment))]) { state throws(StorageError) in
      state.settings.isReadOnly ? .policyViolation : try PartitionTransactions.admit(marker, to: self.partition.topicID, &state)
    }
  }
}
