import Base
import Environment
import LogCore
import Model
import NIOCore
import Records

/// What a compaction did.
public struct CompactionReport: Hashable, Sendable {
  /// Of the segments that were read, and of what was written in their place, without the compression of segments.
  public var readByteCount: Int64 = 0
  public var writtenByteCount: Int64 = 0
  public var readRecordCount: Int64 = 0
  public var writtenRecordCount: Int64 = 0
  /// Different keys in what had not been compacted before.
  public var keyCount = 0
  /// The log is compacted up to here.
  public var endOffset = Offset.zero
  /// Records before the first dirty offset have never been compacted. They are probably from an old copy of the partition's directory.
  var foundUncompacted: Bool = false
  /// Of the batches that an earlier round, or another replica, could have removed: with tombstones, markers or no record.
  var tombstoneByteCount: Int64 = 0
}

/// One round of compaction of one log: first it learns the last offset of each key in what was not compacted yet, then it writes the
/// segments anew without the records that have a successor (Kafka's `Cleaner`).
///
/// Memory: the map of the keys, and a few megabytes. Of what the map has no room for another round takes care.
struct CompactionRound: ~Copyable {
  private let plan: RewritePlan
  private let candidate: CompactionCandidate
  private let segmentBytes: Int
  private let deleteRetention: Duration
  private let deletionGrace: Duration
  private let clockSpread: Duration
  /// The tombstones and markers that the segment being written lacks are below this offset.
  private var removedTombstonesEnd: Offset?
  private let producers: ProducerTable
  private(set) var report = CompactionReport()
  private var keys: KeyOffsets
  private var isMapping = true
  /// Up to where the keys are known, and the log will be compacted.
  private var endOffset: Offset
  /// All of the log's segments: transactions may end behind what is compacted.
  private var segments: [Segment]
  /// The segment that is read.
  private var index: Int
  private var reader: BatchReader?
  /// Which segments become one each, the next last.
  private var groups: [Range<Int>] = []
  private var writer: SegmentWriter?
  private var transactions = CompactedTransactions()
  /// Of the batch before the one that is written. Where epoch 0 begins nobody asks: no replica has records of an earlier one.
  private var lastEpoch = LeaderEpoch(0)
  /// Where the last batch ends that was written.
  private var writtenEnd: Offset?
  private let workspace = RecordWorkspace()

  /// - Parameters:
  ///   - producers: those that the log knows: of each it keeps the last batch, if only for its numbers.
  ///   - memory: bytes for the map of the keys.
  ///   - loadFactor: the share of them that is used.
  ///   - deletionGrace: see `PartitionLog.beginCompaction`.
  init(
    _ plan: RewritePlan, _ candidate: CompactionCandidate, _ config: LogConfig, producers: ProducerTable, memory: Int,
    loadFactor: Double, deletionGrace: Duration, clockSpread: Duration
  ) {
    self.clockSpread = clockSpread
    self.deletionGrace = deletionGrace
    (self.plan, self.candidate, self.producers) = (plan, candidate, producers)
    (self.segmentBytes, self.deleteRetention) = (config.segmentBytes, config.compaction?.deleteRetention ?? .zero)
    self.segments = plan.segments
    self.endOffset = candidate.endOffset
    let first = candidate.firstDirtyOffset
    self.index = plan.segments.lastIndex { $0.baseOffset <= first } ?? 0
    self.keys = KeyOffsets(baseOffset: first, byteCount: memory, loadFactor: loadFactor, keyCountMax: candidate.endOffset - first)
  }

  /// Bytes to be read, the first and the second time.
  var byteCount: Int64 {
    let last = self.plan.segments.prefix { $0.baseOffset < self.candidate.endOffset }
    return self.candidate.dirtyByteCount + last.reduce(0) { $0 + $1.byteCount }
  }

  mutating func step(_ byteCount: Int64) throws(StorageError) -> LogRewrite.Outcome {
    let target = self.report.readByteCount + max(byteCount, 1)
    while self.report.readByteCount < target {
      if self.isMapping {
        if try self.mapNext() { continue }
        try self.beginWriting()
      } else if try self.writeNext() {
        continue
      } else if let replacement = try self.finishSegment() {
        return .replace(replacement)
      } else {
        self.report.endOffset = self.endOffset
        self.report.keyCount = self.keys.count
        return .compacted(self.report)
      }
    }
    return .working
  }

  mutating func abandon() throws(DiskError) {
    defer { self.writer = nil }
    try self.writer?.remove()
  }

  /// Opens the next segment below the end. False: there is none.
  private mutating func open(before limit: Int) throws(StorageError) -> Bool {
    guard self.index < limit else { return false }
    let segment = self.segments[self.index]
    let isFirst = self.transactions.isEmpty
    let aborted = try abortedTransactions(
      in: &self.segments, at: self.index, from: segment.baseOffset, upTo: self.segments[self.index + 1].baseOffset)
    // Those that began in an earlier segment were added with that.
    self.transactions.add(isFirst ? aborted : aborted.filter { $0.firstOffset >= segment.baseOffset })
    self.reader = self.plan.reader(of: self.index)
    return true
  }

  private mutating func read() throws(StorageError) -> RecordBatchView? {
    guard let batch = try self.reader!.next() else {
      self.reader = nil
      self.index += 1
      return nil
    }
    self.report.readByteCount += Int64(batch.header.totalByteCount)
    return batch
  }

  // MARK: The keys

  /// Takes the next batch's keys in. False: all are known, or there is no room for more.
  private mutating func mapNext() throws(StorageError) -> Bool {
    if self.reader == nil {
      let limit = self.segments.firstIndex { $0.baseOffset >= self.candidate.endOffset }!
      guard try self.open(before: limit) else { return false }
    }
    guard let batch = try self.read() else { return true }
    let (header, first) = (batch.header, self.candidate.firstDirtyOffset)
    guard header.producerID.rawValue < 0 || !self.isAborted(batch) else { return true }
    if header.attributes.isControl || header.lastOffset < first { return true }
    var isFull = false
    do throws(BatchRefusal) {
      try batch.walk(using: self.workspace) { record in
        if let key = record.key, record.offset >= first { isFull = !self.keys.note(KeyDigest(key), at: record.offset) }
        return !isFull
      }
    } catch { throw self.corrupt(error) }
    guard isFull else { return true }
    guard header.baseOffset > first else {
      throw .invalidBatch(reason: "the keys of one batch do not fit log.cleaner.dedupe.buffer.size")
    }
    self.endOffset = header.baseOffset
    return false
  }

  /// Whether the records of a batch were aborted. Takes note of markers.
  private mutating func isAborted(_ batch: RecordBatchView) -> Bool {
    let header = batch.header
    guard header.attributes.isControl else {
      return self.transactions.note(header.producerID, isTransactional: header.attributes.isTransactional, lastOffset: header.lastOffset)
    }
    return self.transactions.noteMarker(
      header.producerID, isCommitted: TransactionEnd(header, batch: batch.bytes)?.isCommitted, offset: header.lastOffset)
  }

  // MARK: The segments

  private mutating func beginWriting() throws(StorageError) {
    self.isMapping = false
    self.reader = nil
    self.transactions = CompactedTransactions()
    // With the first one that is left alone.
    let count = self.segments.firstIndex { $0.baseOffset >= self.endOffset }! + 1
    let summaries = self.segments[..<count].map {
      SegmentSummary(baseOffset: $0.baseOffset, byteCount: $0.byteCount, largestTimestamp: .none)
    }
    self.groups = CompactionRule.groups(summaries, segmentBytes: self.segmentBytes).reversed()
    self.index = 0
  }

  /// Writes what is left of the next batch. False: the segment is complete, or there is none any more.
  private mutating func writeNext() throws(StorageError) -> Bool {
    guard let group = self.groups.last else { return false }
    if self.writer == nil {
      self.writer = SegmentWriter(
        baseOffset: self.segments[group.lowerBound].baseOffset, directory: self.plan.directory, files: self.plan.store.files,
        interval: self.plan.indexInterval, sealing: self.plan.sealing,
        lastTouched: self.segments[group].map { $0.lastTouched }.max() ?? self.plan.now)
    }
    if self.reader == nil, try !self.open(before: group.upperBound) { return false }
    guard let batch = try self.read() else { return true }
    self.report.readRecordCount += Int64(batch.header.recordCount)
    var keepsTombstone: Bool = false
    guard let left = try self.remainder(of: batch, &keepsTombstone) else { return true }
    let header = left.withUnsafeReadableBytes { BatchHeader(reading: $0)! }
    let canExpire: Bool = keepsTombstone || header.attributes.isControl || header.recordCount == 0
    if canExpire { self.report.tombstoneByteCount += Int64(left.readableBytes) }
    self.report.writtenRecordCount += Int64(header.recordCount)
    self.report.writtenByteCount += Int64(left.readableBytes)
    try self.writer!.append(left, header)
    self.writtenEnd = header.nextOffset
    return true
  }

  /// What is to be written in the place of a batch; nil if nothing.
  private mutating func remainder(of batch: RecordBatchView, _ keepsTombstone: inout Bool) throws(StorageError) -> ByteBuffer? {
    let (header, now) = (batch.header, self.plan.now)
    let isControl = header.attributes.isControl
    let isDone = header.producerID.rawValue >= 0 && self.isAborted(batch)
    defer { self.lastEpoch = header.partitionLeaderEpoch }
    if header.baseOffset >= self.endOffset { return batch.bytes }
    let hasExpired = batch.deleteHorizon.map { now.rawValue &- $0.rawValue >= self.deletionGrace.wholeMilliseconds } ?? false
    // A marker with nothing to mark stays as long as a tombstone.
    let discardsAll = isDone && (!isControl || hasExpired)
    // The earlier values of such a tombstone are still there, so it must not begin to expire.
    let isUnmapped: Bool = !isControl && batch.deleteHorizon == nil && header.baseOffset < self.candidate.firstDirtyOffset
    let horizon = Timestamp(now.rawValue &+ self.clockSpread.wholeMilliseconds &+ self.deleteRetention.wholeMilliseconds)
    let remainder: BatchRemainder
    var removesTombstone: Bool = discardsAll && isControl && header.recordCount > 0
    var keepsUnmapped: Bool = false
    do throws(BatchRefusal) {
      remainder = try batch.remainder(using: self.workspace, deleteHorizon: isUnmapped ? nil : horizon, marksHorizon: isDone && isControl) {
        record in
        if discardsAll { return false }
        if isControl || record.offset >= self.endOffset { return true }
        guard let key = record.key else { return false }
        if let last = self.keys[KeyDigest(key)], record.offset < last { return false }
        if !record.hasValue, hasExpired { removesTombstone = true }
        if !record.hasValue, isUnmapped { keepsUnmapped = true }
        if !record.hasValue, !hasExpired { keepsTombstone = true }
        return record.hasValue || !hasExpired
      }
    } catch { throw self.corrupt(error) }
    if keepsUnmapped { self.report.foundUncompacted = true }
    if removesTombstone { self.removedTombstonesEnd = header.nextOffset }
    switch remainder {
    case .whole: return batch.bytes
    case .part(let bytes): return bytes
    case .nothing:
      guard self.isNeededWithoutRecords(header) else { return nil }
      return header.recordCount == 0 ? batch.bytes : batch.emptied()
    }
  }

  /// As few as can be: librdkafka reports an error once several fetches have brought nothing else.
  private func isNeededWithoutRecords(_ header: BatchHeader) -> Bool {
    // A replica that copies the log learns from the batches where leader epochs begin, and will judge by that whose log diverges.
    if header.partitionLeaderEpoch > self.lastEpoch { return true }
    // It begins a segment where its log ends, and the next batch must lie within the 31 bits that a segment has for offsets.
    let mayGape = self.endOffset - (self.writtenEnd ?? self.segments[0].baseOffset) > Int64(Int32.max)
    if mayGape, let group = self.groups.last, header.nextOffset == self.segments[group.upperBound].baseOffset { return true }
    // Of what was compacted the log tells where it ends, and of each producer the last sequence numbers.
    return header.nextOffset == self.endOffset || self.isLastOfProducer(header)
  }

  private func isLastOfProducer(_ header: BatchHeader) -> Bool {
    guard header.producerID.rawValue >= 0, let producer = self.producers[header.producerID] else { return false }
    if producer.lastOffset != .unknown { return producer.lastOffset == header.lastOffset }
    return header.attributes.isControl && producer.epoch == header.producerEpoch
  }

  private mutating func finishSegment() throws(StorageError) -> SegmentReplacement? {
    guard let group = self.groups.popLast() else { return nil }
    let segment = try self.writer!.finish(self.transactions.takeKept())
    self.writer = nil
    // Written down before the segment takes its place.
    var replacement: SegmentReplacement = self.plan.replacement(segment, of: group.lowerBound, count: group.count)
    if let end: Offset = self.removedTombstonesEnd.take(), self.plan.isCurrent {
      self.plan.store.checkpoints.noteRemovedTombstones(below: end, in: self.plan.topicPartition)
      replacement.removesTombstones = true
    }
    return replacement
  }

  private func corrupt(_ refusal: BatchRefusal) -> StorageError {
    .corrupt(path: self.segments[self.index].log.path, position: self.reader?.position ?? 0, reason: "\(refusal)")
  }
}

extension KeyDigest {
  /// Two keyed hashes, whose key is another one in each process: so that nobody can make records whose keys are taken for others'.
  fileprivate init(_ key: UnsafeRawBufferPointer) {
    var (high, low) = (Hasher(), Hasher())
    high.combine(bytes: key)
    low.combine(true)
    low.combine(bytes: key)
    self.init(high: UInt64(bitPattern: Int64(high.finalize())), low: UInt32(truncatingIfNeeded: low.finalize()))
  }
}
