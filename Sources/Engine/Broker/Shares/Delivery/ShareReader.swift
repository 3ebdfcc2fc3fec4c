import Environment
import Model
import Shares
import Storage
import Synchronization

/// What is left of a ShareFetch's limits.
struct ShareFetchLimits: Sendable {
  var acquire: AcquireRequest
  var minBytes: Int
  var maxBytes: Int
  var memoryByteCountMax: Int = .max
  /// The response has no records yet, so its first batch may exceed `maxBytes`.
  var isEmpty: Bool = true
  var mayBlock: Bool = false
}

/// Reads the log for a share partition, and acquires what it finds. The read holds no lock of the share partition: if another member takes
/// the records meanwhile, it reads again.
struct ShareReader {
  typealias Delivery = (records: RecordSlice, acquired: [StateBatch])

  private let share: SharePartition

  init(_ share: SharePartition) { self.share = share }

  /// Bounds the work for a fetch that asks for few records and many bytes, as clients do by default.
  private static var byteCountMax: Int { 1 << 20 }

  /// Nil if there is nothing now. The share partition's queue is woken when that may have changed.
  func acquire(_ limits: ShareFetchLimits) throws(ApiError) -> Delivery? {
    // A long stretch of aborted records takes several turns of the event loop.
    for _ in 0..<4 {
      let position: (offset: Offset?, isReadCommitted: Bool, error: ApiError?) = self.share.position()
      if let error = position.error.flatMap(Self.fetchError) { throw error }
      guard let offset = position.offset, let (watch, logChanges) = self.share.fetches.beginRead() else { return nil }
      // Another leader may have delivered these records by now.
      if let refusal = self.share.log.refusalToSpeak() {
        self.share.fetches.retrySoon()
        throw ApiError(refusal)
      }
      if self.share.awaitsConfigs() { return nil }
      // The configs may have become current since `position` was taken.
      let read: FetchRead = self.read(from: offset, limits, isReadCommitted: self.share.position().isReadCommitted, watch)
      if read.error == .offsetOutOfRange {
        let start: Offset = LeaderLogWriter(self.share.log).logRange.start
        if start <= offset { return nil }
        self.share.handle(.logStartAdvanced(to: start))
        continue
      }
      if read.error != .none, read.error != .offsetNotAvailable { throw ApiError(read.error) }
      guard let slice = read.slice else {
        if let cold = read.cold {
          self.share.fetches.load(cold, lane: self.share.readingLane)
        } else if read.isIdle {
          self.share.fetches.foundNothing(at: offset, logChanges: logChanges)
        } else if limits.isEmpty {
          self.share.fetches.retrySoon()
        }
        return nil
      }
      if slice.byteCount < limits.minBytes, !read.hasMore { return nil }
      let scan: BatchScan = try self.scan(slice, read, from: offset, limits)
      let acquired: [StateBatch] = self.share.acquire(limits.acquire, from: offset, scan.batches)
      if let records = scan.records(acquired) { return (records, acquired) }
    }
    return nil
  }

  private func read(from offset: Offset, _ limits: ShareFetchLimits, isReadCommitted: Bool, _ watch: FetchWatch) -> FetchRead {
    let (id, byteCount): (TopicIDPartition, Int) = (self.share.key.partition, min(limits.maxBytes, Self.byteCountMax))
    let interest: FetchInterest = FetchInterest(
      topic: .id(id.topicID), partition: id.partition, fetchOffset: offset, currentLeaderEpoch: self.share.leaderEpoch,
      lastFetchedEpoch: .unknown, maxByteCount: byteCount, logStartOffset: .unknown)
    return PartitionReader(self.share.log).read(
      interest, for: FetchingConsumer(isReadCommitted: isReadCommitted), maxBytes: byteCount, takesOversizedBatch: limits.isEmpty,
      isPatient: limits.mayBlock, memoryByteCountMax: limits.memoryByteCountMax, watch: watch, minBytes: limits.minBytes)
  }

  private func scan(
    _ slice: RecordSlice, _ read: FetchRead, from offset: Offset, _ limits: ShareFetchLimits
  ) throws(ApiError) -> BatchScan {
    do throws(DiskError) {
      let scan: BatchScan = try BatchScan(
        slice, from: offset, recordCount: limits.acquire.maxRecords, aborted: read.abortedTransactions,
        deliveredEnd: self.share.inFlight.upperBound
      ) { gap in self.share.log.state.withLock { gap < $0.log.gaplessFrom } }
      // A damaged offset must not make the group skip records.
      let end: Offset = if case .file = slice { read.sliceEnd } else { self.share.log.logEndOffset }
      if scan.batches.last?.range.upperBound ?? offset <= end { return scan }
      throw DiskError(.io, operation: "find valid offsets after \(offset) in", path: "a segment")
    } catch {
      VerifiedBatchReader(log: self.share.log).reportDamage(error, at: offset)
      throw ApiError(.kafkaStorageError)
    }
  }

  /// What a fetch says about state that cannot be read or stored. Java's consumer throws on a coordinator's error codes.
  private static func fetchError(_ error: ApiError) -> ApiError? {
    if error.code == .fencedLeaderEpoch { return ApiError(.notLeaderOrFollower) }
    return error.code.isRetriable || error.code == .fencedStateEpoch ? nil : ApiError(.unknownServerError, error.message ?? "\(error)")
  }
}
