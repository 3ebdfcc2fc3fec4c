import Environment
import LogCore
import Model
import NIOCore
import Replication
import Storage
import Wire

/// What one partition gives to one fetch.
struct FetchRead: Sendable {
  var error = ErrorCode.none
  var highWatermark = Offset.unknown
  var lastStableOffset = Offset.unknown
  var logStartOffset = Offset.unknown
  /// Up to where this consumer may read now.
  var readableEnd = Offset.unknown
  /// For a reader of committed records: whose records among those of the slice it has to leave out.
  var abortedTransactions: [AbortedTransaction] = []
  /// Where the client's log and this one part: the largest epoch both know, and where it ends here.
  var divergence: (epoch: LeaderEpoch, endOffset: Offset)?
  /// The log is out of service, and has no more for anybody.
  var isLast = false
  /// For a consumer: there is more than this answer can take, so that waiting would add nothing to it.
  var hasMore = false
  /// For a consumer: there is nothing to read, and this result holds until the partition notifies the fetch's watch.
  var isIdle = false
  /// Whole batches, as they lie in one segment.
  var slice: RecordSlice?
  /// The offset at which the next read continues.
  var sliceEnd: Offset = .unknown
  /// Replaces a small `slice`: see `FetchResponder.copySmall`.
  var copy: ByteBuffer?
  /// There are records that would have to be waited for: see `Environment.warm`.
  var cold: ColdRead?
  /// The records are in the object store. The partition notifies its watches when they have arrived.
  var awaitsDownload: Bool = false
  /// The consumer had better read there (KIP-392).
  var preferredReadReplica: NodeID?
  /// For a follower: where the leader's log ended, and whether it does not know the high watermark or the log start.
  var logEndOffset = Offset.unknown
  /// For a follower that reads ahead: from where the log was read, up to where the next read begins.
  var readRange: Range<Offset>?
  var owesOffsets = false
  var mayDelayOffsets = false
  /// For a follower: see `FetchAnswer`.
  var mustSync: Bool = false
  var compactionNotice: CompactionNotice?
  var compaction: CompactionMarks?
  /// For a follower that is not in sync: what of the records counts against the quota, and whether there are some that it holds back.
  var throttledByteCount = 0
  var isHeldBack = false

  var byteCount: Int { self.slice?.byteCount ?? 0 }
  /// Whether the answer must go out now, whatever it is waiting for.
  var isUrgent: Bool { self.error != .none || self.isLast || self.hasMore || self.divergence != nil || self.preferredReadReplica != nil }
  /// Whether a follower has to hear of it.
  var hasNews: Bool { self.isUrgent || self.owesOffsets || self.slice != nil }

  var outcome: FetchOutcome {
    FetchOutcome(
      highWatermark: self.highWatermark, logStartOffset: self.logStartOffset, hasRecords: self.slice != nil || self.copy != nil,
      isError: self.error != .none || self.preferredReadReplica != nil, isDiverging: self.divergence != nil, isIdle: self.isIdle)
  }

  /// Takes over what was read of the log.
  mutating func take(_ slice: LogSlice) {
    self.cold = slice.cold
    (self.slice, self.sliceEnd) = (RecordSlice(slice), slice.nextOffset)
  }

  init() {}
  init(_ error: ErrorCode) { self.error = error }
}

/// The limits of one fetch over all its partitions.
struct FetchLimits: Sendable {
  var minBytes: Int
  var maxBytes: Int
  var maxWait: Duration
  var consumer = FetchingConsumer()
  /// How many of `maxBytes` may come from sealed segments: see `ResponseSink.recordMemoryAllowance`.
  var memoryByteCountMax = Int.max
}

/// What of a consumer decides where it reads (KIP-392).
struct FetchingConsumer: Equatable, Sendable {
  struct Rack: Equatable, Sendable {
    var name: String
    /// This broker's.
    var leader: String?
    /// Shares consumers out among the replicas of their rack.
    var spread: UInt64
  }
  var isReadCommitted = false
  /// It knows that replicas differ in what they have (v11).
  var mayReadFollower = false
  var isInOtherRack: Bool = false
  /// Nil unless the leader is to send consumers to their racks.
  var rack: Rack?
}

/// A partition of a fetch: what is asked of it, and the partition itself if it is there.
struct FetchTarget: Sendable {
  var interest: FetchInterest
  /// The partition, or why it cannot be read.
  var partition: Result<Partition, ErrorCode.Refusal>
  /// The error only prompts the client. With a leader hint, it would not refresh its metadata.
  var isPrompt = false
}

extension ErrorCode {
  /// An error code where an `Error` is needed.
  struct Refusal: Error { var code: ErrorCode }
}

/// The reads of one fetch, in the order of its targets.
struct FetchReads: Sendable {
  /// Up to so many bytes of records are read into the answer; more go out by `sendfile`. A `sendfile` answer is two or three writes where a
  /// copy is one, which is worth it from some tens of kilobytes on (22 us against 17 us at 64 KiB with NIO, equal CPU
  /// there and less from there on); at 16 KiB the copy is two microseconds.
  static var copiedByteCountMax: Int { 16 << 10 }

  var reads: [FetchRead] = []
  private(set) var byteCount = 0
  private(set) var isUrgent = false
  private(set) var hasCold = false

  /// Reads the partitions in order until the limit is used up; the rest tell their offsets only. The first batch found is given whole even
  /// if it is larger than every limit, so that a client always gets on (KIP-74).
  ///
  /// A second call, with the same targets, keeps the reads of idle partitions.
  ///
  /// - Parameters:
  ///   - watch: is notified when one of the partitions changes.
  ///   - isPatient: waits for what lies in sealed segments; not on an event loop.
  mutating func read(_ targets: [FetchTarget], limits: FetchLimits, watch: FetchWatch? = nil, isPatient: Bool = false) {
    self.reads.reserveCapacity(targets.count)
    (self.byteCount, self.isUrgent, self.hasCold) = (0, false, false)
    var (left, memoryLeft, watch) = (limits.maxBytes, limits.memoryByteCountMax, watch)
    for index in targets.indices where index == self.reads.count || !self.reads[index].isIdle {
      let target = targets[index]
      let read: FetchRead
      switch target.partition {
      case .failure(let refusal): read = FetchRead(refusal.code)
      case .success(let partition):
        read = PartitionReader(partition).read(
          target.interest, for: limits.consumer, maxBytes: min(left, target.interest.maxByteCount),
          takesOversizedBatch: self.byteCount == 0 && !self.hasCold, isPatient: isPatient, memoryByteCountMax: memoryLeft, watch: watch,
          minBytes: limits.minBytes)
      }
      // What is not there yet will be about as much as was asked for: no more is loaded than the answer can take.
      left = max(0, left - (read.cold == nil ? read.byteCount : target.interest.maxByteCount))
      self.hasCold = self.hasCold || read.cold != nil
      if case .memory? = read.slice { memoryLeft = max(0, memoryLeft - read.byteCount) }
      if read.cold != nil { memoryLeft = max(0, memoryLeft - target.interest.maxByteCount) }
      self.byteCount += read.byteCount
      self.isUrgent = self.isUrgent || read.isUrgent
      if index == self.reads.count { self.reads.append(read) } else { self.reads[index] = read }
      // This request will not wait.
      if self.isEnough(limits), watch?.isSession == false { watch = nil }
    }
  }

  /// Has the next `read` read this partition again.
  mutating func discard(at index: Int) { self.reads[index] = FetchRead() }

  /// What has to be loaded before all of it can be read.
  ///
  var cold: [ColdRead] { self.reads.compactMap { $0.cold } }

  func isEnough(_ limits: FetchLimits) -> Bool {
    self.isUrgent || self.hasCold || self.byteCount >= limits.minBytes
  }
}
