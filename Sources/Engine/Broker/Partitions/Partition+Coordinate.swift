import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization

/// Something that waits for what this broker itself has written to be committed, or for a deletion to reach all replicas.
final class CommitWait: Sendable {
  /// Called once: `none`, or why it is not known to become committed here.
  let settle: @Sendable (ErrorCode) -> Void
  init(_ settle: @escaping @Sendable (ErrorCode) -> Void) { self.settle = settle }
}

// What coordinators do with the partitions of their own topics: read all of them, and write.
extension Partition {
  /// No batch may be larger.
  var segmentBytes: Int { self.state.withLock { $0.log.config.segmentBytes } }

  /// The epoch in which this broker leads the partition; nil: it does not, or the disk has failed.
  var ledEpoch: LeaderEpoch? {
    self.state.withLock { $0.role == .leader && $0.isInService ? $0.replica.leader.epoch : nil }
  }

  var logRange: (start: Offset, end: WrittenEnd) {
    self.state.withLock { ($0.log.logStartOffset, WrittenEnd($0.log.logEndOffset, $0)) }
  }

  /// Why nobody may be told what the log says: others may write to it by now.
  func refusalToSpeak() -> ErrorCode? {
    self.state.withLock { $0.replica.leader.refusalToSpeak(now: self.environment.now(), lease: self.surroundings.lease.current) }
  }

  /// Why a write would be refused now.
  func refusalOfWrite() -> ErrorCode? {
    self.state.withLock {
      $0.replica.leader.refusalOfProduce(needsAll: true, now: self.environment.now(), lease: self.surroundings.lease.current)
    }
  }

  /// Appends batches that were made here. Returns the offset behind them, up to which they have to be committed, and what is to be carried
  /// out once the caller holds no lock.
  ///
  /// - Parameter objection: is asked under the partition's lock before anything is written.
  func write(
    _ batches: [ByteBuffer], unless objection: (inout State) throws(StorageError) -> ErrorCode? = { _ in nil }
  ) -> (Result<WrittenEnd, ErrorCode.Refusal>, Effects) {
    self.decide { state, effects in
      let (now, lease) = (self.environment.now(), self.surroundings.lease.current)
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
          let appended = try state.log.append(
            header, batch: batch, leaderEpoch: state.replica.leader.epoch, origin: .coordinator, now: self.environment.wallClock())
          didRoll = didRoll || appended.didRoll
          if header.attributes.isTransactional { isTransactional = true }
        }
      } catch {
        refusal = error.errorCode
        if case .producer = error {} else { effects.appendFailure = error }
      }
      if isTransactional { self.noteTransactions(&state, &effects) }
      // Also of some that were written before one failed.
      self.handle(.appended(endOffset: state.log.logEndOffset), &state, &effects)
      if let interval = state.settings.flushInterval { self.scheduleFlush(after: interval, &state) }
      if didRoll { self.segmentClosed(state) }
      if let refusal { return .failure(.init(code: refusal)) }
      return .success(WrittenEnd(state.log.logEndOffset, state))
    }
  }

  /// The batches from `offset` on, up to `byteCount` of them; none at the end.
  func batches(from offset: Offset, upTo end: Offset, byteCount: Int) throws(StorageError) -> (bytes: ByteBuffer, nextOffset: Offset) {
    let result: Result<LogSlice<File>, StorageError> = self.withAttachedLog { state in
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
}
