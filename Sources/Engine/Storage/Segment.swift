import Environment
import LogCore
import Model
import Records

/// One segment of a partition's log: its file, its indexes, and what is known of its contents.
struct Segment<Disk: DiskPort>: Sendable {
  let baseOffset: Offset
  private(set) var log: FileSlot<Disk>
  /// Nil: the log lies as it was written.
  private(set) var sealed: SealedFile<Disk>?
  var offsetIndex: IndexFile<OffsetIndexEntry, Disk>
  var timeIndex: IndexFile<TimeIndexEntry, Disk>
  /// The aborted transactions whose markers are here. There is a file only if there are some.
  var transactionIndex: IndexFile<AbortedTransaction, Disk>
  /// Where the next batch goes: the bytes of the file that count.
  var byteCount: Int64 = 0
  /// How much of that is known to be durable.
  var syncedByteCount: Int64 = 0
  /// Of the file, if the segment is sealed.
  var sealedByteCount: Int64 = 0
  /// Up to where blocks were reserved; 0 if none were.
  var reservedByteCount: Int64 = 0
  /// Index pacing and youngest timestamp; for the active segment always true, for others when `knowsTimes`.
  var pacing = IndexPacing()
  var knowsTimes: Bool
  /// The timestamp of the time index's last entry; true when `knowsTimes`.
  private var lastIndexedTimestamp = Timestamp.none
  /// The maximum timestamp of the first batch; nil until it is read.
  var firstTimestamp: Timestamp?
  /// When the segment was made or last appended to, by the wall clock. The file's modification time keeps it across restarts.
  var lastTouched: Timestamp
  var createdAt: Timestamp
  /// It was tried to seal it, and it would not have shrunk.
  var resistsSealing = false
  /// Holds the file open while it has bytes that are not synced.
  var unsyncedFile: Disk.File?
  /// From here on this process has written the file or checked it, which is enough to give it out.
  var trustedFrom: Int64
  /// What else of it was held against its checksums since the log was opened.
  private(set) var checked: CheckedBytes?

  /// - Parameter suffix: behind the names of its files, while they do not count.
  init(
    baseOffset: Offset, directory: String, files: OpenFileCache<Disk>, isNew: Bool, isSealed: Bool = false, now: Timestamp,
    suffix: String = ""
  ) {
    func slot(_ kind: LogFileName.Kind) -> FileSlot<Disk> {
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
  func file() throws(DiskError) -> Disk.File {
    if let file = self.unsyncedFile { return file }
    return try self.log.open()
  }

  /// What is to be read of it.
  func content() throws(StorageError) -> SegmentContent<Disk> {
    if let sealed { return .sealed(sealed) }
    return .plain(try onDisk { () throws(DiskError) in try self.file() })
  }

  func cursor(from position: Int64, to end: Int64? = nil, chunkByteCount: Int = 4096) throws(StorageError) -> BatchCursor<Disk> {
    BatchCursor(
      try self.content(), path: self.log.path, from: position, to: end ?? self.byteCount, chunkByteCount: chunkByteCount)
  }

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

  /// Makes the indexes anew from the batches' headers, but for those that are damaged.
  mutating func rebuildIndexes(interval: Int) throws(StorageError) {
    var new = self
    new.offsetIndex.reset()
    new.timeIndex.reset()
    new.resetTimes()
    var batches = try SurvivingBatches(of: self)
    while let (header, position) = try batches.next(of: &self) { new.note(header, at: position, interval: interval) }
    self = new
  }

  /// Learns what appending to the segment or judging its age needs, from the indexes and the headers behind their last entry.
  /// Returns the offset after the last batch.
  ///
  /// Throws `.corrupt` if the offset index does not fit the log, or the headers do not end where the file ends.
  mutating func readTail() throws(StorageError) -> Offset {
    var nextOffset = self.baseOffset
    var pacing = IndexPacing()
    if let time = try self.timeIndex.last() {
      guard time.offset >= self.baseOffset else { throw self.corruptIndex("its last entry is out of range") }
      (pacing.maxTimestamp, pacing.offsetOfMaxTimestamp) = (time.timestamp, time.offset)
    }
    self.resetTimes(pacing)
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
    return nextOffset
  }

  /// The same once the log and its offset index were cut. Another entry is the last now, which nobody may have looked at before: if there
  /// is no batch where it leads, the index is blamed first, since it can be made anew.
  mutating func readTailAfterCut() throws(StorageError) -> Offset {
    let last = try self.offsetIndex.last()
    if let last, last.position > 0, try self.header(at: last.position) == nil {
      throw self.corruptIndex("its last entry does not point to a batch")
    }
    try self.timeIndex.truncate { last != nil && $0.offset <= last!.offset }
    return try self.readTail()
  }

  private func corruptIndex(_ reason: String) -> StorageError {
    .corrupt(path: self.offsetIndex.slot.path, position: 0, reason: reason)
  }

  /// The log goes to a sealed file. Nothing was written to the other.
  mutating func seal(in directory: String, _ files: OpenFileCache<Disk>, suffix: String) {
    self.log = FileSlot(directory: directory, baseOffset: self.baseOffset, kind: .sealedLog, suffix: suffix, cache: files)
    self.sealed = SealedFile(slot: self.log, cache: files.frames)
  }

  /// Makes a segment ready for a life without appends: indexes complete and written, reserved blocks given back.
  mutating func complete() throws(StorageError) {
    if self.knowsTimes { self.noteTime() }
    try onDisk { () throws(DiskError) in
      try self.offsetIndex.write(evenIfEmpty: true)
      try self.timeIndex.write(evenIfEmpty: true)
      try self.transactionIndex.write()
      try self.trim()
    }
  }

  /// Gives blocks that were reserved beyond the end back.
  mutating func trim() throws(DiskError) {
    guard self.reservedByteCount > self.byteCount else { return }
    let file = try self.file()
    try file.truncate(to: self.byteCount)
    file.setModificationTime(self.lastTouched.rawValue)
    self.reservedByteCount = 0
  }

  var hasUnsyncedIndex: Bool { self.offsetIndex.isUnsynced || self.timeIndex.isUnsynced || self.transactionIndex.isUnsynced }

  /// Takes over what is known of a segment with the same contents under other names, all of which is durable.
  mutating func adopt(_ other: Segment, lastTouched: Timestamp) {
    (self.byteCount, self.syncedByteCount, self.sealedByteCount) = (other.byteCount, other.byteCount, other.sealedByteCount)
    self.resetTimes(other.pacing)
    (self.firstTimestamp, self.lastTouched) = (other.firstTimestamp, lastTouched)
    self.trustedFrom = 0
  }

  /// What was checked of the file, to be added to.
  mutating func checkedBytes() -> CheckedBytes {
    if let checked { return checked }
    let checked = CheckedBytes()
    self.checked = checked
    return checked
  }

  func release() { for slot in self.slots { slot.release() } }

  /// The segment's files, the log first.
  var slots: [FileSlot<Disk>] { [self.log, self.offsetIndex.slot, self.timeIndex.slot, self.transactionIndex.slot] }
  var paths: [String] { self.slots.map { $0.path } }
}
