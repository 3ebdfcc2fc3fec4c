import Base
import ConfigCore
import Environment
import LogCore
import Mirroring
import Mirrors
import Model
import NIOCore
import Records
import RemoteLog
import Replication
import Storage
import Synchronization
import Tiering

/// A mirror's use of a partition that this broker leads. Everything blocks.
struct MirrorLogWriter: Sendable {
  private let partition: Partition
  private let epoch: LeaderEpoch

  init(_ partition: Partition, epoch: LeaderEpoch) { (self.partition, self.epoch) = (partition, epoch) }

  private static func fault(_ cause: String) -> MirrorFault { MirrorFault(.localUnavailable, cause) }

  private func checkLeads(_ state: inout Partition.State) throws(MirrorFault) {
    guard state.replica.isActiveLeader, state.replica.epoch == self.epoch else { throw Self.fault("the partition has no leader here") }
  }

  func open(divergingAt offset: Offset?) throws(MirrorFault) -> LocalCopy {
    var copy: LocalCopy = try self.partition.withAttachedLog { state throws(MirrorFault) in
      try self.checkLeads(&state)
      let isTruncating: Bool = state.settings.mirroring?.truncationOffsets[self.partition.key.partition] != nil
      guard state.highWatermark == state.log.logEndOffset, !isTruncating || state.replica.leader.areReplicasAtEnd else {
        throw Self.fault("waiting for the replicas here")
      }
      var copy: LocalCopy = LocalCopy(start: state.log.logStartOffset, end: state.log.logEndOffset)
      copy.compactedEnd = state.log.compactedEnd
      copy.tombstoneRetentionMs = state.log.config.compaction?.deleteRetention.wholeMilliseconds
      copy.openTransactionCount = Int32(try Self.openTransactions(&state).count)
      return copy
    }
    // A promotion must not depend on the object store. The comparison that follows reports a failed read.
    guard let last = (try? self.read(from: copy.end + -1))?.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) else { return copy }
    if let offset, offset >= copy.start, (1...1_000).contains(copy.end - offset) {
      copy.divergesByAborts = (offset.rawValue..<copy.end.rawValue).allSatisfy { self.isAbortMarker(at: Offset($0)) }
    }
    (copy.lastTimestamp, copy.lastBatchByteCount) = (last.maxTimestamp, last.totalByteCount)
    copy.isBlank = BatchTranslator.isFullFiller(last)
    return copy
  }

  private func isAbortMarker(at offset: Offset) -> Bool {
    guard let batch = try? self.read(from: offset), let header = batch.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) else {
      return false
    }
    return TransactionEnd(header, batch: batch)?.isCommitted == false
  }

  private static func openTransactions(_ state: inout Partition.State) throws(MirrorFault) -> [ProducerEntry] {
    do { return try state.log.producerTable().sortedEntries.filter { $0.transactionFirstOffset != nil } } catch {
      throw Self.fault("\(error)")
    }
  }

  /// The batch at `offset` or the next one. Empty if that is not in the log. Throws while it is being downloaded.
  func read(from offset: Offset) throws(MirrorFault) -> ByteBuffer {
    let (log, remote): (LogLineage, RemotePartition?) = self.partition.state.withLock { ($0.log.lineage, $0.tiering.remote) }
    guard log.start <= offset, offset < log.end else { return ByteBuffer() }
    if offset < log.localStart, let remote {
      if self.partition.environment.makes(.comparesOnlyLocalRecords) { return ByteBuffer() }
      do {
        return try RemoteReader(remote, log: log).read(from: offset, maxBytes: 1, upTo: log.end, minOneBatch: true)?.pieces.first
          ?? ByteBuffer()
      } catch { throw Self.fault("waiting for the object store, to compare offset \(offset) with the source") }
    }
    do { return try PartitionReader(self.partition).batches(from: offset, upTo: log.end, byteCount: 1).bytes } catch {
      throw Self.fault("\(error)")
    }
  }

  /// Appends batches that have their offsets, if the log ends at `start`.
  func append(_ batches: ByteBuffer, at start: Offset, sourceEnd: Offset) throws(MirrorFault) -> Partition.WrittenEnd {
    let directory: ServedDirectory = self.partition.surroundings.directory
    if directory.reserve.isShort { throw Self.fault("free space in \(directory.path) is below disk.reserve.bytes") }
    do throws(StorageError) {
      let hasNewGaps: Bool = try self.partition.withAttachedLog { state throws(StorageError) in
        try state.log.noteGaps(in: batches, leaderEnd: sourceEnd)
      }
      if hasNewGaps { try directory.store.writeCheckpoints() }
    } catch { throw Self.fault("\(error)") }
    return try self.partition.step { state, effects in
      Result { () throws(MirrorFault) in try self.write(batches, at: start, &state, &effects) }
    }.get()
  }

  private func write(
    _ batches: ByteBuffer, at start: Offset, _ state: inout Partition.State, _ effects: inout Partition.Effects
  ) throws(MirrorFault) -> Partition.WrittenEnd {
    try self.checkLeads(&state)
    guard state.settings.mirroring?.isCopying == true, state.log.logEndOffset == start else { throw Self.fault("the log has changed") }
    let (environment, lease): (any Environment, BrokerLease) = (self.partition.environment, self.partition.surroundings.lease.current)
    if let code = state.replica.leader.refusalOfProduce(needsAll: true, now: environment.now(), lease: lease) {
      throw Self.fault("cannot append here: \(code)")
    }
    var didRoll: Bool = true
    // Also after a failure between two segments.
    defer {
      self.partition.noteTransactions(&state, &effects)
      self.partition.handle(.appended(endOffset: state.log.logEndOffset), &state, &effects)
      PartitionFlusher(self.partition).noteAppend(didRoll: didRoll, &state)
    }
    let time: Timestamp = self.partition.surroundings.lease.timestamp(environment, for: &state.log)
    do { didRoll = try state.log.appendAsFollower(batches, now: time)?.didRoll == true } catch {
      if state.appendFailures.fail() || state.log.state != .online { effects.appendFailure = error }
      throw Self.fault("\(error)")
    }
    state.appendFailures.succeed()
    state.traffic.noteProduce(byteCount: batches.readableBytes)
    return Partition.WrittenEnd(state.log.logEndOffset, state)
  }

  /// `done` runs on any thread.
  func awaitCommit(_ end: Partition.WrittenEnd, _ done: @escaping @Sendable (Result<Offset, MirrorFault>) -> Void) {
    let wait: CommitWait = CommitWait { done($0 == .none ? .success(end.offset) : .failure(Self.fault("cannot commit here: \($0)"))) }
    self.partition.awaitCommit(.commit(wait), end)
  }

  func advanceLogStart(to offset: Offset) {
    guard self.partition.ledEpoch == self.epoch else { return }
    _ = LogRetention(self.partition).deleteRecords(before: offset.rawValue, clientID: nil, isLogged: false)
    // After a promotion, nobody would delete these records again.
    self.partition.state.withLock { if $0.isInService { LogStartRecorder(self.partition).storeIfNeeded(&$0) } }
  }

  /// The caller finds out whether it worked when it opens the log again.
  func abortTransactions() {
    let open: [ProducerEntry] = self.partition.withAttachedLog { (try? Self.openTransactions(&$0)) ?? [] }
    let markers: [ByteBuffer] = open.map {
      TransactionMarker(
        producerID: $0.producerID, producerEpoch: $0.epoch, isCommit: false, coordinatorEpoch: max(0, $0.coordinatorEpoch),
        transactionVersion: 0
      ).batch(timestamp: self.partition.timestamp)
    }
    let (_, effects): (_, Partition.Effects) = LeaderLogWriter(self.partition).write(markers) { state in
      state.replica.epoch == self.epoch && state.settings.isReadOnly ? nil : .notLeaderOrFollower
    }
    self.partition.carryOut(effects)
  }
}
