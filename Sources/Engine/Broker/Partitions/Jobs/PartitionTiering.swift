import ConfigCore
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
/// A replica that is elected uncleanly, or in a restored topic, would reuse the offsets of remote records that it lacks. It *resumes*
/// first: it stays a follower of nobody until its log continues the remote one.
struct PartitionTiering: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate(set) var remote: RemotePartition?
    fileprivate var election: DeferredElection?
    fileprivate var inheritedEnd: Offset = .zero
    fileprivate var uncleanChoiceEpoch: LeaderEpoch = .unknown
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Runs under the lock, whenever the role or the configuration changes.
  func attachIfNeeded(_ state: inout Partition.State) {
    guard state.tiering.remote == nil,
      state.log.isTiered || state.log.config.deletesRemoteLog || state.log.config.backup != nil || state.log.isDownloading
    else { return }
    state.tiering.inheritedEnd = state.log.logEndOffset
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
      let expiryTime: Timestamp? = self.partition.surroundings.lease.deletionTime(environment)?.earliest
      let highWatermark: Offset = state.highWatermark
      var config: LogConfig = state.log.retentionConfig(highWatermark: highWatermark, sizeLimit: state.log.config.retentionBytes)
      if expiryTime == nil { (config.retentionAge, config.retentionBytes) = (nil, nil) }
      var log: LocalLog = LocalLog(
        role: role, lineage: state.log.lineage, highWatermark: state.highWatermark, lastStableOffset: stableEnd,
        segments: state.log.segmentSummaries(failure: &failure), remoteMaxTimestamp: state.log.remoteMaxTimestamp,
        config: config, time: expiryTime ?? environment.wallClock())
      log.uploadTime = self.partition.timestamp
      (log.inheritedEnd, log.isCopy) = (state.tiering.inheritedEnd, state.settings.isReadOnly)
      // In this order, so that a heartbeat in between confirms nothing that this replica lacks.
      log.configConfirmedAt = self.partition.surroundings.lease.confirmedAt
      log.configOffset = self.partition.surroundings.lease.currentConfigOffset(environment)
      log.restoreSource = state.log.config.restoreSource(of: self.partition.key.partition)
      log.truncationOffset = state.log.isTiered ? state.settings.mirroring?.truncationOffsets[self.partition.key.partition] : nil
      log.fault = failure.map { TieringFault(.localDisk, "uploads or retention wait for a local file: \($0)") }
      (log.removedTombstonesEnd, log.removalCount) = (state.log.removedTombstonesEnd, state.log.compactionMarks?.removalCount ?? 0)
      (log.compactedEnd, log.isPartial) = (state.log.notedCompactedEnd, state.log.isDownloading)
      log.isUncleanChoice = state.tiering.election?.registration.isUncleanChoice == true
      log.uncleanChoiceEpoch = state.tiering.uncleanChoiceEpoch
      if config.compaction != nil, state.log.hasRemoteRecords {
        let advice: String = "Set cleanup.policy=delete until the records before offset \(state.log.localLogStartOffset) are deleted"
        log.fault = TieringFault(.misconfigured, "the log is not compacted, because some records are only in the object store. \(advice)")
      }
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
    state.tiering.uncleanChoiceEpoch = registration.uncleanChoiceEpoch
    guard let remote = state.tiering.remote else { return false }
    let (end, unclean): (Offset, LeaderEpoch) = (state.log.logEndOffset, registration.uncleanLeaderEpoch)
    let wasResuming: Bool = state.tiering.election.take() != nil
    guard registration.leader == self.partition.node else { return false }
    if MirrorTruncation(self.partition).offset(&state) == nil, state.role == .leader || !state.log.isDownloading {
      guard state.log.config.uploads != nil, state.role == .follower else { return false }
      // A compacted log is downloaded, and then replicated. Until `apus cluster restore` has seen its end, any replica can lack a part.
      // A tiered one may have been restored before `remote.restore.partitions` was lowered.
      let isRestored: Bool =
        state.log.config.tiering?.restoreSource != nil || state.log.config.restoreSource(of: self.partition.key.partition) != nil
      let isResync: Bool = state.settings.mirroring?.truncationEpochs[self.partition.key.partition] == unclean
      // Retention may have emptied a log that has led in this epoch before.
      let hasLed: Bool = Partition.lastEpoch(state.log) >= unclean || end == state.log.logStartOffset && !registration.isRecovering
      let isUnclean: Bool = unclean == registration.leaderEpoch && !hasLed && !isResync
      guard
        wasResuming || state.log.awaitsRemoteLog || isUnclean || isRestored && state.log.config.backup != nil
          || end == .zero && (unclean != .unknown && (state.log.isTiered || !isResync) || isRestored)
      else { return false }
    }
    state.tiering.election = DeferredElection(registration, standings())
    remote.beginResuming()
    return true
  }

  func standingChanged(_ standing: BrokerStanding, _ state: inout Partition.State) {
    state.tiering.election = state.tiering.election?.updated(standing)
  }

  /// Returns why it failed. Blocks.
  func resume(_ change: LogResumption, epoch: LeaderEpoch) -> TieringFault? {
    var (fault, event): (TieringFault?, BrokerEvent?) = (TieringFault(.conflict, "the leader has changed"), nil)
    var inputs: [Partition.Follower.Input] = []
    self.partition.withDetachedLog { state -> Void? in
      state.tiering.election?.registration.leaderEpoch == epoch && state.replica.ending == nil ? () : nil
    } work: { _, log throws(StorageError) in
      try self.apply(change, to: &log, &inputs)
    } finish: { _, failure, state, effects in
      fault = failure.map { TieringFault(.localDisk, "\($0)") }
      if state.log.state != .online { effects.failure = failure }
      guard state.log.state == .online, state.replica.ending == nil, !state.replica.isClosing else { return }
      for input in inputs { self.partition.handle(input, &state, &effects) }
      if case .append = change { return PartitionFlusher(self.partition).noteAppend(didRoll: true, &state) }
      guard failure == nil, let election = state.tiering.election.take() else { return }
      event = self.partition.lead(election.registration, { election.standings }, &state, &effects)
    }
    if let event { self.partition.events.record(event) }
    return fault
  }

  /// - Parameter inputs: gets what the follower machine must be told.
  private func apply(_ change: LogResumption, to log: inout PartitionLog, _ inputs: inout [Partition.Follower.Input]) throws(StorageError) {
    let now: Timestamp = self.partition.surroundings.lease.timestamp(self.partition.environment, for: &log)
    func cut(at offset: Offset) throws(StorageError) {
      guard offset < log.logEndOffset else { return }
      if offset > log.logStartOffset { try log.truncate(to: offset, now: now) } else { try log.truncateFully(to: offset, now: now) }
      inputs.append(.truncated(endOffset: log.logEndOffset, lastEpoch: Partition.lastEpoch(log)))
    }
    switch change {
    case .lead(let offset):
      try cut(at: offset ?? .max)
      try log.endDownload()
    case .restart(let summary, let producers):
      try log.restart(after: summary, producers: producers.map(ProducerSnapshot.encode), now: now)
      inputs.append(FollowerLogWriter.skipped(log))
      try log.endDownload()
    case .append(let batches, let offset, let backup, let removedEnd):
      let start: Offset = backup.lowerBound
      if offset < log.logEndOffset { try log.beginDownload() }
      try cut(at: offset)
      if log.logEndOffset < offset, offset <= start {
        try log.truncateFully(to: offset, now: now)
        inputs.append(.restarted(at: offset))
      }
      if removedEnd > .zero, log.noteRemovedTombstones(below: removedEnd) {
        try self.partition.surroundings.directory.store.writeCheckpoints()
      }
      // Also after a failure between two segments.
      defer { inputs.append(.appended(endOffset: log.logEndOffset, lastEpoch: Partition.lastEpoch(log))) }
      _ = try log.appendAsFollower(batches, leaderEnd: backup.upperBound, now: now)
      try log.advanceLogStart(to: min(start, log.logEndOffset))
    }
  }
}

extension PartitionLog {
  var lineage: LogLineage {
    LogLineage(start: self.logStartOffset, localStart: self.localLogStartOffset, end: self.logEndOffset, epochs: self.leaderEpochs)
  }
}
