import Environment
import LogCore
import Model
import NIOCore
import Records

/// Why a write to a segment failed, and what it left behind.
enum SegmentWriteFailure: Error {
  /// The file could not be opened.
  case notBegun(DiskError)
  /// What was written is cut off again. The cut is not synced.
  case undone(DiskError)
  /// The file may end in part of a batch.
  case torn(DiskError, undoing: DiskError)
}

/// How often each index of a segment had been changed when a checkpoint began.
struct IndexMark: Sendable {
  let segment: Offset
  fileprivate let offsetIndexChanges: Int
  fileprivate let timeIndexChanges: Int
  fileprivate let transactionIndexChanges: Int
}

/// One segment of a partition's log: its file, its indexes, and what is known of its contents.
struct Segment: Sendable {
  let baseOffset: Offset
  private(set) var log: FileSlot
  /// Nil: the log lies as it was written.
  private(set) var sealed: SealedFile?
  var offsetIndex: IndexFile<OffsetIndexEntry>
  var timeIndex: IndexFile<TimeIndexEntry>
  /// The aborted transactions whose markers are here. There is a file only if there are some.
  var transactionIndex: IndexFile<AbortedTransaction>
  /// Where the next batch goes: the bytes of the file that count.
  var byteCount: Int64 = 0
  /// How much of that is known to be durable.
  private(set) var syncedByteCount: Int64 = 0
  /// Of the file, if the segment is sealed.
  var sealedByteCount: Int64 = 0
  /// Index pacing and youngest timestamp; for the active segment always true, for others when `knowsTimes`.
  var pacing = IndexPacing()
  var knowsTimes: Bool
  /// Some batches were unreadable, so `pacing` may lack the largest timestamp.
  var mayLackTimes: Bool = false
  /// The timestamp of the time index's last entry; true when `knowsTimes`.
  private var lastIndexedTimestamp = Timestamp.none
  /// The maximum timestamp of the first batch; nil until it is read.
  var firstTimestamp: Timestamp?
  /// When the segment was made or last appended to, by the wall clock. The file's modification time keeps it across restarts.
  var lastTouched: Timestamp
  var createdAt: Timestamp
  /// It was tried to seal it, and it would not have shrunk.
  var resistsSealing = false
  /// It was cut below bytes that a response may still be sending from its file. Nothing may take their place.
  var takesNoAppends: Bool = false
  /// Holds the file open while it has bytes that are not synced.
  private(set) var unsyncedFile: (any DiskFile)?
  /// From here on this process has written the file or checked it, which is enough to give it out.
  var trustedFrom: Int64
  /// What else of it was held against its checksums since the log was opened.
  private(set) var checked: CheckedBytes?
  /// Nil until the first small write, and again after a truncation.
  var tail: SegmentTail?

  /// - Parameter suffix: behind the names of its files, while they do not count.
  init(
    baseOffset: Offset, directory: String, files: OpenFileCache, isNew: Bool, isSealed: Bool = false, now: Timestamp,
    suffix: String = ""
  ) {
    func slot(_ kind: LogFileName.Kind) -> FileSlot {
      FileSlot(directory: directory, baseOffset: baseOffset, kind: kind, suffix: suffix, cache: files)
    }
    self.baseOffset = baseOffset
    self.log = slot(isSealed ? .sealedLog : .log)
    self.sealed = isSealed ? SealedFile(slot: self.log, cache: files.frames) : nil
    self.offsetIndex = IndexFile(slot: slot(.offsetIndex), baseOffset: baseOffset, isNew: isNew)
    self.timeIndex = IndexFile(slot: slot(.timeIndex), baseOffset: baseOffset, isNew: isNew)
    self.transactionIndex = IndexFile(slot: slot(.transactionIndex), baseOffset: baseOffset, isNew: isNew, isOptional: true)
    self.knowsTimes = isNew
    self.trustedFrom = isNew ? 0 : .max
    self.firstTimestamp = nil
    self.createdAt = now
    self.lastTouched = now
  }

  var rollRule: RollRule {
    RollRule(
      segmentBaseOffset: self.baseOffset, segmentByteCount: self.byteCount, firstTimestamp: self.firstTimestamp ?? .none,
      createdAt: self.createdAt, offsetIndexEntryCount: self.offsetIndex.knownCount, timeIndexEntryCount: self.timeIndex.knownCount)
  }

  /// What the log takes on the disk.
  var storedByteCount: Int64 { self.sealed == nil ? self.byteCount : self.sealedByteCount }

  var isUnsynced: Bool { self.syncedByteCount < self.byteCount }

  /// The file that is written to. Not of a sealed segment.
  func file() throws(DiskError) -> any DiskFile {
    if let file = self.unsyncedFile { return file }
    return try self.log.open()
  }

  /// What is to be read of it.
  func content() throws(StorageError) -> SegmentContent {
    if let sealed { return .sealed(sealed) }
    return .plain(try onDisk { () throws(DiskError) in try self.file() })
  }

  func cursor(from position: Int64, to end: Int64? = nil, chunkByteCount: Int = 4096) throws(StorageError) -> BatchCursor {
    BatchCursor(
      try self.content(), path: self.log.path, from: position, to: end ?? self.byteCount, chunkByteCount: chunkByteCount)
  }

  func batch(_ header: BatchHeader, at position: Int64) throws(StorageError) -> ByteBuffer {
    try self.content().buffer(at: position, count: header.totalByteCount)
  }

  /// The last batch boundary at or before `target`, which lies between `start` (a boundary) and `limit`. If the first batch goes
  /// beyond `target`: its end with `minOneBatch`, otherwise nil.
  mutating func boundary(atOrBefore target: Int64, from start: Int64, limit: Int64, minOneBatch: Bool) throws(StorageError) -> Boundary? {
    var cursor = try self.cursor(atLast: { $0.position <= target && $0.position < limit }, upTo: limit)
    if cursor.position < start { cursor = try self.cursor(from: start, to: limit) }
    let origin = cursor.position
    var last: BatchHeader?
    do throws(StorageError) {
      while let header = try cursor.peek(), cursor.position + Int64(header.totalByteCount) <= target {
        last = header
        _ = try cursor.next()
      }
    } catch {
      // What lies in front of something damaged can be read.
      guard error.damage != nil, last != nil else { throw error }
    }
    if let last { return Boundary(offset: last.nextOffset, segmentBaseOffset: self.baseOffset, position: cursor.position) }
    // The batch at `origin` itself goes beyond the target, so `origin` is the boundary, if it is not where we start.
    guard let first = try cursor.next() else { return nil }
    if origin > start { return Boundary(offset: first.baseOffset, segmentBaseOffset: self.baseOffset, position: origin) }
    guard minOneBatch else { return nil }
    return Boundary(offset: first.nextOffset, segmentBaseOffset: self.baseOffset, position: cursor.position)
  }

  /// Holds the batches from `start` on against their checksums, those that begin in front of `end`, and notes which are right.
  func check(
    from start: Int64, upTo end: Int64, holding offset: Offset, _ expected: ExpectedHeaders
  ) throws(StorageError) {
    var reader = BatchReader(self, expected, from: start, holding: offset)
    defer { self.checked?.insert(start..<reader.position) }
    while reader.position < end, try reader.next() != nil {}
  }

  // MARK: Writing

  /// Writes a batch at the end: `header` instead of the first 61 bytes of `body`, in one system call.
  mutating func write(
    _ header: BatchHeader, body: ByteBuffer, config: LogConfig, recent: RecentWrites?, now: Timestamp, setsFileTime: Bool
  ) throws(SegmentWriteFailure) {
    let position = self.byteCount
    let end = position + Int64(body.readableBytes)
    let file: any DiskFile
    do throws(DiskError) { file = try self.file() } catch { throw .notBegun(error) }
    let isSmall = body.readableBytes <= RecentWrites.writeByteCountMax
    if isSmall, self.tail == nil { self.tail = recent?.makeTail() }
    let tail = isSmall ? self.tail : nil
    var failure: DiskError?
    body.withUnsafeReadableBytes { bytes in
      withUnsafeTemporaryAllocation(byteCount: BatchHeader.byteCount, alignment: 8) { head in
        header.write(to: head)
        let records = UnsafeRawBufferPointer(rebasing: bytes[BatchHeader.byteCount...])
        do throws(DiskError) {
          try file.write(UnsafeRawBufferPointer(head), records, at: position)
          tail?.noteWrite(UnsafeRawBufferPointer(head), records, at: position)
        } catch {
          failure = error
        }
      }
    }
    if let failure { throw self.undoTornWrite(file, failure) }
    self.byteCount = end
    self.trustedFrom = min(self.trustedFrom, position)
    self.lastTouched = now
    if setsFileTime { file.setModificationTime(now.rawValue) }
    if config.holdsUnsyncedFiles, self.unsyncedFile == nil { self.unsyncedFile = file }
  }

  /// Keeps the file's time, by which records can age. The system's clock may be behind.
  func truncate(_ file: any DiskFile, to byteCount: Int64) throws(DiskError) {
    try file.truncate(to: byteCount)
    file.setModificationTime(self.lastTouched.rawValue)
  }

  /// Cuts what a failed write may have left off the file.
  private mutating func undoTornWrite(_ file: any DiskFile, _ failure: DiskError) -> SegmentWriteFailure {
    do throws(DiskError) { try self.truncate(file, to: self.byteCount) } catch { return .torn(failure, undoing: error) }
    // The cut has to be synced with what comes next, also if that is in another segment.
    self.syncedByteCount = min(self.syncedByteCount, self.byteCount - 1)
    return .undone(failure)
  }

  mutating func noteSynced(byteCount: Int64) {
    self.syncedByteCount = max(self.syncedByteCount, byteCount)
    if !self.isUnsynced { self.unsyncedFile = nil }
  }

  /// The file was cut at `position` and synced.
  mutating func noteSyncedCut(to position: Int64) {
    (self.byteCount, self.syncedByteCount) = (position, position)
  }

  // MARK: Indexes

  /// Takes a batch into the indexes of a segment that `knowsTimes`. `byteCount` is not touched.
  mutating func note(_ header: BatchHeader, at position: Int64, interval: Int) {
    if position == 0 { self.firstTimestamp = header.maxTimestamp }
    let isDue = self.pacing.note(
      byteCount: header.totalByteCount, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp, interval: interval)
    if isDue {
      self.offsetIndex.append(OffsetIndexEntry(offset: header.lastOffset, position: position))
      self.noteTime()
    }
  }

  /// Adds the youngest timestamp so far to the time index, if it is news to it.
  mutating func noteTime() {
    guard self.pacing.maxTimestamp > self.lastIndexedTimestamp else { return }
    self.lastIndexedTimestamp = self.pacing.maxTimestamp
    self.timeIndex.append(TimeIndexEntry(timestamp: self.pacing.maxTimestamp, offset: self.pacing.offsetOfMaxTimestamp))
  }

  /// Begins anew, as for an empty segment.
  mutating func resetTimes(_ pacing: IndexPacing = IndexPacing()) {
    self.pacing = pacing
    self.lastIndexedTimestamp = pacing.maxTimestamp
    self.firstTimestamp = nil
    self.knowsTimes = true
  }

  /// Forgets the entries of the offset and time indexes.
  mutating func resetIndexes() {
    self.offsetIndex.reset()
    self.timeIndex.reset()
    self.resetTimes()
    self.mayLackTimes = false
  }

  /// Makes the indexes anew from the batches' headers, but for those that are damaged.
  ///
  /// - Parameter forgetsTimes: a deliberate bug.
  mutating func rebuildIndexes(interval: Int, forgetsTimes: Bool) throws(StorageError) {
    var new = self
    new.resetIndexes()
    var batches = try SurvivingBatches(of: self)
    // A header's timestamp can be corrupt too. The frames of a sealed segment have checksums of their own.
    let checksBatches: Bool = self.sealed == nil && (self.mayLackTimes || !self.knowsTimes)
    var isIntact: Bool = true
    while let (header, position) = try batches.next(of: &self) {
      new.note(header, at: position, interval: interval)
      if checksBatches, isIntact { isIntact = self.hasIntactBatch(header, at: position) }
    }
    if batches.hasPassedDamage || !isIntact, !forgetsTimes { try new.keepLargestTimestamp(of: &self) }
    self = new
  }

  mutating func readFirstTimestamp() throws(StorageError) {
    do throws(StorageError) {
      var cursor = try self.cursor(from: 0, chunkByteCount: BatchHeader.byteCount)
      self.firstTimestamp = try cursor.peek()?.maxTimestamp ?? Timestamp.none
    } catch {
      // What is lost of old records is no reason to refuse new ones.
      guard error.damage != nil else { throw error }
      self.firstTimestamp = Timestamp.none
    }
  }

  /// Learns what appending to the segment or judging its age needs, from the indexes and the headers behind their last entry.
  /// Returns the offset after the last batch.
  ///
  /// Throws `.corrupt` if the offset index does not fit the log, or the headers do not end where the file ends.
  mutating func readTail() throws(StorageError) -> Offset {
    var nextOffset = self.baseOffset
    var pacing = IndexPacing()
    let isMarked: Bool = try self.isTimeIndexMarked()
    if let time = try self.timeIndex.last(), time != .incompleteMark(baseOffset: self.baseOffset) {
      guard time.offset >= self.baseOffset else { throw self.corruptIndex("its last entry is out of range") }
      (pacing.maxTimestamp, pacing.offsetOfMaxTimestamp) = (time.timestamp, time.offset)
    }
    self.resetTimes(pacing)
    // It stays set if a read below fails.
    self.mayLackTimes = true
    let last = try self.offsetIndex.last()
    var cursor = try self.cursor(from: last?.position ?? 0)
    if let last {
      guard last.position > 0, last.position < self.byteCount, try cursor.isIndexed(as: last.offset) else {
        throw self.corruptIndex("its last entry does not point to a batch that ends at offset \(last.offset)")
      }
    }
    while let header = try cursor.next() {
      guard header.baseOffset >= nextOffset else { throw self.corruptIndex("it points to out-of-order offsets") }
      _ = self.pacing.note(
        byteCount: header.totalByteCount, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp, interval: .max)
      nextOffset = header.nextOffset
    }
    self.mayLackTimes = isMarked
    return nextOffset
  }

  /// The same once the log and its offset index were cut. Another entry is the last now, which nobody may have looked at before: if there
  /// is no batch where it leads, the index is blamed first, since it can be made anew.
  mutating func readTailAfterCut() throws(StorageError) -> Offset {
    let last = try self.offsetIndex.last()
    if let last, last.position > 0, try self.header(at: last.position) == nil {
      throw self.corruptIndex("its last entry does not point to a batch")
    }
    try self.truncateTimeIndex(after: last)
    return try self.readTail()
  }

  private func corruptIndex(_ reason: String) -> StorageError {
    .corrupt(path: self.offsetIndex.slot.path, position: 0, reason: reason)
  }

  var hasUnwrittenIndex: Bool { self.offsetIndex.hasUnwritten || self.timeIndex.hasUnwritten || self.transactionIndex.hasUnwritten }
  var hasUnsyncedIndex: Bool { self.offsetIndex.isUnsynced || self.timeIndex.isUnsynced || self.transactionIndex.isUnsynced }

  mutating func writeIndexes() throws(DiskError) {
    try self.offsetIndex.write()
    try self.timeIndex.write()
    try self.transactionIndex.write()
  }

  func openUnsyncedIndexes(into files: inout [any DiskFile]) throws(DiskError) {
    if self.offsetIndex.isUnsynced { files.append(try self.offsetIndex.slot.open()) }
    if self.timeIndex.isUnsynced { files.append(try self.timeIndex.slot.open()) }
    if self.transactionIndex.isUnsynced { files.append(try self.transactionIndex.slot.open()) }
  }

  var indexMark: IndexMark {
    IndexMark(
      segment: self.baseOffset, offsetIndexChanges: self.offsetIndex.changeCount, timeIndexChanges: self.timeIndex.changeCount,
      transactionIndexChanges: self.transactionIndex.changeCount)
  }

  mutating func noteIndexesSynced(_ mark: IndexMark) {
    self.offsetIndex.noteSynced(changeCount: mark.offsetIndexChanges)
    self.timeIndex.noteSynced(changeCount: mark.timeIndexChanges)
    self.transactionIndex.noteSynced(changeCount: mark.transactionIndexChanges)
  }

  mutating func dropIndexMemory() {
    self.offsetIndex.dropMemory()
    self.timeIndex.dropMemory()
    self.transactionIndex.dropMemory()
  }

  /// What a damaged index says of the time before `offset`, if the segment's markers show that none of it is missing. So it is where a loss
  /// of power has torn the entries that came since.
  mutating func intactTransactions(before offset: Offset) throws(StorageError) -> [AbortedTransaction]? {
    var whole: [AbortedTransaction] = []
    while whole.count < (try self.transactionIndex.count()),
      let next = try? self.transactionIndex.entry(at: whole.count), next.lastOffset < offset
    {
      whole.append(next)
    }
    var batches = try SurvivingBatches(of: self, passesDamage: false)
    while let (header, place) = try batches.next(of: &self), header.baseOffset < offset {
      guard header.attributes.isControl, header.baseOffset > whole.last?.lastOffset ?? .unknown else { continue }
      if TransactionEnd(header, batch: try self.batch(header, at: place))?.isCommitted != true { return nil }
    }
    return whole
  }

  /// Removes the aborted transactions that ended at or after `offset` from the index, and what no entry can be.
  mutating func cutTransactionIndex(before offset: Offset) throws(StorageError) {
    var (count, previous) = (0, AbortedTransaction?.none)
    _ = try self.transactionIndex.walk(skippingWhile: { _ in false }) { transaction in
      // After a loss of power zeros may stand where entries were not synced.
      guard transaction.firstOffset < transaction.lastOffset, transaction.lastOffset < offset,
        previous.map({ transaction.follows($0) }) ?? true
      else { return false }
      (count, previous) = (count + 1, transaction)
      return true
    }
    try self.transactionIndex.truncate(toCount: count)
  }

  // MARK: The files

  /// The log goes to a sealed file. Nothing was written to the other.
  mutating func seal(in directory: String, _ files: OpenFileCache, suffix: String) {
    self.log = FileSlot(directory: directory, baseOffset: self.baseOffset, kind: .sealedLog, suffix: suffix, cache: files)
    self.sealed = SealedFile(slot: self.log, cache: files.frames)
  }

  /// Makes a segment ready for a life without appends: indexes complete and written.
  mutating func complete() throws(StorageError) {
    if self.knowsTimes { self.noteTime() }
    try onDisk { () throws(DiskError) in
      try self.offsetIndex.write(evenIfEmpty: true)
      try self.timeIndex.write(evenIfEmpty: true)
      try self.transactionIndex.write()
    }
  }

  /// Takes over what is known of a segment with the same contents under other names, all of which is durable.
  mutating func adopt(_ other: Segment, lastTouched: Timestamp) {
    (self.byteCount, self.syncedByteCount, self.sealedByteCount) = (other.byteCount, other.byteCount, other.sealedByteCount)
    self.resetTimes(other.pacing)
    (self.firstTimestamp, self.lastTouched) = (other.firstTimestamp, lastTouched)
    self.transactionIndex.hadEntries = other.transactionIndex.knownCount > 0
    self.trustedFrom = 0
  }

  mutating func distrust() { (self.trustedFrom, self.checked) = (.max, nil) }

  /// What was checked of the file, to be added to.
  mutating func checkedBytes() -> CheckedBytes {
    if let checked { return checked }
    let checked = CheckedBytes()
    self.checked = checked
    return checked
  }

  func release() { for slot in self.slots { slot.release() } }

  /// Also gives up the file that is held for a sync.
  mutating func close() {
    self.unsyncedFile = nil
    self.release()
  }

  /// The segment's files, the log first.
  var slots: [FileSlot] { [self.log, self.offsetIndex.slot, self.timeIndex.slot, self.transactionIndex.slot] }
  var paths: [String] { self.slots.map { $0.path } }
}
