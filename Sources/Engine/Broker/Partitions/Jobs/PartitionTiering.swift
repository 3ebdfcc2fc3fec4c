import Environment
import LogCore
import Model
import RemoteLog
import Replication
import Storage
import Synchronization
import Tiering

/// Joins a partition's local log to its remote one.
///
/// A replica that is elected with an empty log, in a restored topic or after all copies were lost, would reuse the offsets of the remote
/// records. It *resumes* first: it stays a follower of nobody until its log continues the remote one.
struct PartitionTiering: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate(set) var remote: RemotePartition?
    fileprivate var election: DeferredElection?
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Runs under the lock, whenever the role or the configuration changes.
  func attachIfNeeded(_ state: inout Partition.State) {
    guard state.tiering.remote == nil, state.log.isTiered || state.log.config.deletesRemoteLog else { return }
    state.tiering.remote = self.partition.surroundings.tiering.attach(self.partition, state.log)
    if state.log.isTiered, !state.attachment.isDetached { state.log.checkpointLogStart() }
  }

  /// See `TieredReplica.localLog`. Blocks.
  func localLog() -> LocalLog? {
    let environment: any Environment = self.partition.environment
    return self.partition.withAttachedLog { state in
      guard state.log.state == .online, state.replica.ending == nil else {
        state.tiering = State()
        return nil
      }
      var role: LocalLog.Role = state.tiering.election.map { .resuming($0.registration.leaderEpoch) } ?? .follower
      if state.replica.isActiveLeader, self.partition.surroundings.lease.current.isLive(at: environment.now()) {
        role = .leader(state.replica.epoch)
      }
      var (stableEnd, failure): (Offset, StorageError?) = (state.log.logStartOffset, nil)
      do throws(StorageError) { stableEnd = try state.lastStableOffset() } catch { failure = error }
      var log: LocalLog = LocalLog(
        role: role, lineage: state.log.lineage, highWatermark: state.highWatermark, lastStableOffset: stableEnd,
        segments: state.log.segmentSummaries(failure: &failure), remoteMaxTimestamp: state.log.remoteMaxTimestamp,
        config: state.log.config, time: environment.wallClock())
      log.fault = failure.map { TieringFault(.localDisk, "uploads or retention wait for a local file: \($0)") }
      return log
    }
  }

  // MARK: - Reading

  /// Reads below the local segments, under the lock. Returns nil if no record is there, so that the read begins at the local start.
  @inline(never)
  func read(
    from offset: Offset, maxBytes: Int, minOneBatch: Bool, into read: inout FetchRead, _ state: inout Partition.State
  ) -> LogSlice? {
    do throws(RemoteWait) {
      guard let remote = state.tiering.remote else { throw .failed }
      if offset < read.readableEnd, maxBytes > 0 || minOneBatch {
        let reader: RemoteReader = try RemoteReader(remote, log: state.log.lineage)
        guard let records = try reader.read(from: offset, maxBytes: maxBytes, upTo: read.readableEnd, minOneBatch: minOneBatch) else {
          return nil
        }
        read.abortedTransactions = records.abortedTransactions
        return LogSlice(memory: records.pieces, nextOffset: records.nextOffset)
      }
    } catch {
      if error == .failed { read.error = .kafkaStorageError } else { read.awaitsDownload = true }
    }
    return LogSlice(memory: [], nextOffset: offset)
  }

  /// Adds to the earliest offset what a follower needs to skip the remote records. Blocks.
  func addLocalStart(to earliest: ListedOffset) -> Result<ListedOffset, ErrorCode.Refusal> {
    self.partition.withAttachedLog { state in
      guard state.replica.isActiveLeader else { return .failure(.init(code: .notLeaderOrFollower)) }
      guard state.log.hasRemoteRecords else { return .success(earliest) }
      guard let (summary, producers) = try? state.log.stateAtLocalStart() else { return .failure(.init(code: .kafkaStorageError)) }
      var listed: ListedOffset = earliest
      listed.localStart = LocalLogStart(offset: summary.endOffset, summary: summary.text, producers: producers)
      return .success(listed)
    }
  }

  // MARK: - Resuming

  /// Runs under the lock, for every registration. Returns whether it names this replica, which has to resume before it leads.
  func defers(_ registration: PartitionRegistration, _ standings: () -> [BrokerStanding], _ state: inout Partition.State) -> Bool {
    guard let remote = state.tiering.remote else { return false }
    let (end, unclean): (Offset, LeaderEpoch) = (state.log.logEndOffset, registration.uncleanLeaderEpoch)
    let wasResuming: Bool = state.tiering.election.take() != nil
    guard let tiering = state.log.config.tiering, registration.leader == self.partition.node, state.role == .follower,
      state.log.logStartOffset == end,
      wasResuming || state.log.awaitsRemoteLog || unclean == registration.leaderEpoch
        || end == .zero && (unclean != .unknown || tiering.restoreSource != nil)
    else { return false }
    state.tiering.election = DeferredElection(registration, standings())
    remote.beginResuming()
    return true
  }

  func standingChanged(_ standing: BrokerStanding, _ state: inout Partition.State) {
    state.tiering.election = state.tiering.election?.updated(standing)
  }

  /// Returns why it failed. Blocks.
  func resume(after summary: RemoteLogSummary, epoch: LeaderEpoch) -> StorageError? {
    var (error, event): (StorageError?, BrokerEvent?)
    self.partition.withDetachedLog { state -> Bool? in
      state.tiering.election?.registration.leaderEpoch == epoch && state.replica.ending == nil
        ? summary.endOffset > state.log.logEndOffset : nil
    } work: { isBehind, log throws(StorageError) in
      if isBehind { try log.restart(after: summary, producers: nil, now: self.partition.environment.wallClock()) }
    } finish: { isBehind, failure, state, effects in
      error = failure
      if state.log.state != .online { effects.failure = failure }
      guard failure == nil, state.replica.ending == nil, !state.replica.isClosing, let election = state.tiering.election.take() else {
        return
      }
      if isBehind { self.partition.handle(FollowerLogWriter.skipped(state.log), &state, &effects) }
      event = self.partition.lead(election.registration, { election.standings }, &state, &effects)
    }
    if let event { self.partition.events.record(event) }
    return error
  }
}

extension PartitionLog {
  var lineage: LogLineage {
    LogLineage(start: self.logStartOffset, localStart: self.localLogStartOffset, end: self.logEndOffset, epochs: self.leaderEpochs)
  }
}
