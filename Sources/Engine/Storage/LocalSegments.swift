import Environment
import LogCore
import Model
import NIOCore
import Records

/// The segments of one log on this disk, and the offset at which they end.
///
/// Others may look at a segment, but only these methods change one or the list. An index that a look-up finds damaged is rebuilt and
/// reported in `notices`.
///
/// Invariants of an open log: base offsets ascend, there is a segment, and the last one is active. `endOffset` follows its last batch.
/// Whatever moves or removes a batch forgets the cached boundaries.
struct LocalSegments: Sendable {
  var config: LogConfig
  /// The time of an append is later than the system's, which therefore must not date the file. Records can age by that date.
  var isClockBehind: Bool = false
  /// The records below the offset were written by that time, although a clock that was ahead has dated some of them later.
  private var seen: (endOffset: Offset, time: Timestamp) = (.zero, .none)
  private(set) var all: [Segment] = []
  /// The offset that the next batch gets.
  private(set) var endOffset: Offset
  /// What was repaired in the log's directory since `takeNotices`.
  private(set) var notices: [StorageNotice] = []
  private var boundaries: BoundaryCache = BoundaryCache()
  /// Reads have returned file regions up to this offset. A socket reads those at any later time.
  var lentEnd: Offset = .zero
  private let topicPartition: TopicPartition
  private let directory: String
  private let store: LogDirectory
  /// Nil for the metadata log, whose readers do not use it.
  private let recentWrites: RecentWrites?

  /// No segments yet: `load` or `add` comes next.
  init(of topicPartition: TopicPartition, in store: LogDirectory, config: LogConfig, endOffset: Offset) {
    self.topicPartition = topicPartition
    self.directory = store.directory(of: topicPartition)
    self.store = store
    self.recentWrites = topicPartition.topic == TopicName.clusterMetadata ? nil : store.recentWrites
    self.config = config
    self.endOffset = endOffset
  }

  // MARK: The list

  /// A getter would copy the segment, and retain all its files.
  subscript(index: Int) -> Segment { @inline(__always) _read { yield self.all[index] } }
  var count: Int { self.all.count }
  var activeIndex: Int { self.all.count - 1 }
  var active: Segment { @inline(__always) _read { yield self.all[self.all.count - 1] } }
  /// Of the first segment. The log may start later.
  var baseOffset: Offset { self.all[0].baseOffset }

  var firstFile: FirstSegmentFile? { FirstSegmentFile.kept(for: self.topicPartition, in: self.store) }
  func noteFirst() { self.firstFile?.write(self.baseOffset) }

  /// Where the next segment begins, or the log ends.
  func endOffset(of index: Int) -> Offset { index < self.activeIndex ? self.all[index + 1].baseOffset : self.endOffset }

  /// The segment that holds `offset` or comes last before it.
  func index(for offset: Offset) -> Int {
    var (low, high) = (0, self.all.count)
    while low < high {
      let middle = (low + high) / 2
      if self.all[middle].baseOffset <= offset { low = middle + 1 } else { high = middle }
    }
    return max(low - 1, 0)
  }

  /// Nil if no segment begins there any more.
  func index(ofBaseOffset offset: Offset) -> Int? {
    let index = self.index(for: offset)
    return self.all[index].baseOffset == offset ? index : nil
  }

  mutating func report(_ notice: StorageNotice) {
    self.notices.append(notice)
    self.store.noteLogNotice()
  }

  mutating func takeNotices() -> [StorageNotice] {
    defer { self.notices = [] }
    return self.notices
  }

  /// A copy to read from without the lock of the log's owner. Its notices are its own.
  func copyForReading() -> LocalSegments {
    var copy = self
    copy.notices = []
    return copy
  }

  // MARK: Opening and closing

  /// Takes in the segments of a directory. `endOffset` is provisional until the tail is read or recovered. Returns whether a segment is on
  /// another file system than the log directory.
  mutating func load(_ files: DirectoryContents, now: Timestamp) throws(StorageError) -> Bool {
    var hasExternalSegment = false
    for base in files.logs {
      var segment = Segment(
        baseOffset: base, directory: self.directory, files: self.store.files, isNew: false, isSealed: files.sealed.contains(base), now: now)
      let status = try onDisk { () throws(DiskError) in try self.store.disk.status(of: segment.log.path) }
      if files.transactionIndexes.contains(base) {
        let path: String = segment.transactionIndex.slot.path
        segment.transactionIndex.hadEntries = try onDisk { () throws(DiskError) in try self.store.disk.byteCount(of: path) } > 0
      }
      if !self.store.covers(status) { hasExternalSegment = true }
      if let modified = status.modificationTime {
        // Also a time in the future, because this clock may be the one that is wrong.
        segment.lastTouched = Timestamp(max(modified, 0))
        segment.createdAt = min(segment.lastTouched, now)
      }
      if let sealed = segment.sealed {
        segment.byteCount = try sealed.byteCount()
        segment.sealedByteCount = status.byteCount
      } else {
        segment.byteCount = status.byteCount
      }
      self.all.append(segment)
      self.endOffset = base
    }
    return hasExternalSegment
  }

  /// Finds the log's end after the last index entry of the last segment.
  mutating func readCleanTail() throws(StorageError) {
    let index = self.activeIndex
    guard self.all[index].byteCount > 0 else {
      self.all[index].resetIndexes()
      self.endOffset = self.all[index].baseOffset
      return
    }
    self.endOffset = try self.all[index].readTail()
    // Scrubbing checks the transaction indexes of the other segments.
    _ = try self.all[index].transactionIndex.walk(skippingWhile: { _ in false }, { _ in true })
  }

  /// Moves `endOffset` to the end of a sealed segment. It was complete before it took its place, and each frame has a checksum.
  mutating func recoverSealed(_ index: Int) throws(StorageError) {
    self.endOffset = index < self.activeIndex ? self.all[index + 1].baseOffset : try self.all[index].readTail()
  }

  /// Scans a segment, moves `endOffset` to its last valid batch, and cuts off what follows that.
  mutating func recover(
    _ index: Int, from point: Offset, gapsEnd: Offset, scanner: inout SegmentScanner, epochs: inout LeaderEpochCache,
    report: inout RecoveryReport
  ) throws(StorageError) -> RecoveryScan {
    let presumedEnd: Offset = max(report.recoveryPoint, self.store.checkpoints.presumedSyncedEnd(of: self.topicPartition))
    let syncedEnd = index < self.activeIndex ? min(presumedEnd, self.all[index + 1].baseOffset) : report.recoveryPoint
    let scan = try scanner.scan(
      &self.all[index], recoveryPoint: point, syncedEnd: syncedEnd, presumedEnd: index < self.activeIndex ? syncedEnd : presumedEnd,
      gapsEnd: gapsEnd, epochs: &epochs,
      interval: self.config.indexIntervalBytes, report: &report)
    self.endOffset = scan.nextOffset
    guard let defect = scan.defect else { return scan }
    let removed = self.all[index].byteCount - scan.validEnd
    report.removedByteCount += removed
    report.notices.append(
      .tailTruncated(path: self.all[index].log.path, keptByteCount: scan.validEnd, removedByteCount: removed, defect: defect))
    try onDisk { () throws(DiskError) in try self.all[index].truncate(self.all[index].log.open(), to: scan.validEnd) }
    self.all[index].byteCount = scan.validEnd
    return scan
  }

  /// All that was found is durable. No file stays open.
  mutating func finishOpening() {
    for index in self.all.indices {
      self.all[index].noteSynced(byteCount: self.all[index].byteCount)
      self.all[index].release()
    }
  }

  /// Writes the indexes as a clean start expects them.
  mutating func writeIndexesForClosing(syncsTransactions: Bool) throws(StorageError) {
    try self.complete(self.activeIndex)
    for index in self.all.indices {
      try onDisk { () throws(DiskError) in
        try self.all[index].writeIndexes()
        // A producer snapshot may survive a power loss that comes before everything is synced, and it builds on this index.
        if syncsTransactions, self.all[index].transactionIndex.isUnsynced { try self.all[index].transactionIndex.slot.open().sync() }
      }
    }
  }

  mutating func close() { for index in self.all.indices { self.all[index].close() } }

  // MARK: Appending

  /// Creates a new active segment at `endOffset`. If that fails, nothing has changed. The caller syncs the directory.
  mutating func add(now: Timestamp) throws(StorageError) {
    let segment = Segment(baseOffset: self.endOffset, directory: self.directory, files: self.store.files, isNew: true, now: now)
    try onDisk { () throws(DiskError) in
      if self.store.format.createsIndexesWithSegment {
        for slot in [segment.offsetIndex.slot, segment.timeIndex.slot] { try self.store.disk.open(slot.path, .create).truncate(to: 0) }
      }
      let file = try segment.log.open(.create)
      // Only a failed roll or a crash can have left a file of this name.
      if try file.byteCount() > 0 { try file.truncate(to: 0) }
    }
    self.all.append(segment)
  }

  /// Whether a batch belongs in a new segment.
  mutating func needsRoll(for header: BatchHeader, now: Timestamp) throws(StorageError) -> Bool {
    let index = self.activeIndex
    if self.all[index].takesNoAppends { return true }
    if self.all[index].byteCount > 0, self.all[index].firstTimestamp == nil { try self.all[index].readFirstTimestamp() }
    let reason = self.all[index].rollRule.reason(
      toRollFor: header.totalByteCount, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp, config: self.config, now: now)
    return reason != nil
  }

  /// Writes the indexes of a segment that gets no more appends.
  mutating func complete(_ index: Int) throws(StorageError) { try self.all[index].complete() }

  /// Completes the segment that `add` has closed. Indexes that cannot be written now stay in memory for the next checkpoint.
  mutating func finishRoll() throws(StorageError) {
    let index = self.activeIndex - 1
    do { try self.complete(index) } catch {
      guard case .disk = error else { throw error }
    }
    self.all[index].dropIndexMemory()
  }

  /// Reads what a transaction marker's index entry needs, so that nothing can fail once the marker is written.
  mutating func prepare(for header: BatchHeader) throws(StorageError) {
    guard header.attributes.isControl, header.producerID.rawValue >= 0 else { return }
    _ = try self.all[self.activeIndex].transactionIndex.count()
  }

  /// Writes one or more batches to the active segment. `noteAppended` follows for each.
  mutating func write(_ header: BatchHeader, body: ByteBuffer, now: Timestamp) throws(SegmentWriteFailure) {
    try self.all[self.activeIndex].write(
      header, body: body, config: self.config, recent: self.recentWrites, now: now, setsFileTime: self.isClockBehind)
  }

  /// No sync of records makes their file's time durable, so those that a recovery has found count as new.
  mutating func noteRecovered(from offset: Offset, now: Timestamp) {
    guard offset < self.endOffset else { return }
    for index in self.index(for: offset)..<self.count where self.all[index].byteCount > 0 {
      self.all[index].lastTouched = max(self.all[index].lastTouched, now)
      try? self.all[index].log.open().setModificationTime(self.all[index].lastTouched.rawValue)
    }
  }

  /// Takes a written batch into the indexes and the end offset.
  mutating func noteAppended(_ header: BatchHeader, followedBy laterByteCount: Int) {
    let index = self.activeIndex
    let position = self.all[index].byteCount - Int64(header.totalByteCount + laterByteCount)
    self.all[index].note(header, at: position, interval: self.config.indexIntervalBytes)
    self.endOffset = header.nextOffset
  }

  // MARK: Flushes and checkpoints

  mutating func noteSynced(byteCount: Int64, ofSegment baseOffset: Offset) {
    if let index = self.index(ofBaseOffset: baseOffset) { self.all[index].noteSynced(byteCount: byteCount) }
  }

  /// Writes the new index entries. Returns the files to sync, and the marks for `noteIndexesSynced` afterwards.
  mutating func writeIndexes() throws(StorageError) -> (files: [any DiskFile], marks: [IndexMark]) {
    var files: [any DiskFile] = []
    var marks: [IndexMark] = []
    for index in self.all.indices {
      try onDisk { () throws(DiskError) in
        if self.all[index].hasUnwrittenIndex { try self.all[index].writeIndexes() }
        try self.all[index].openUnsyncedIndexes(into: &files)
      }
      if self.all[index].hasUnsyncedIndex { marks.append(self.all[index].indexMark) }
      if index < self.activeIndex { self.all[index].dropIndexMemory() }
    }
    return (files, marks)
  }

  mutating func noteIndexesSynced(_ marks: [IndexMark]) {
    for mark in marks {
      if let index = self.index(ofBaseOffset: mark.segment) { self.all[index].noteIndexesSynced(mark) }
    }
  }

  // MARK: Look-ups

  mutating func rememberFlush(_ boundary: Boundary) { self.boundaries.rememberFlush(boundary) }
  mutating func rememberRead(_ boundary: Boundary, insteadOf offset: Offset) { self.boundaries.rememberRead(boundary, insteadOf: offset) }

  /// Where the batch at `offset` begins in a segment, if a recent read or flush ended there.
  func rememberedPosition(of offset: Offset, in index: Int) -> Int64? {
    guard let known = self.boundaries[offset], known.segmentBaseOffset == self.all[index].baseOffset else { return nil }
    return known.position
  }

  /// Where the batch that holds `offset` begins in a segment, or the first one after it. The segment's end if there is none.
  mutating func position(of offset: Offset, in index: Int) throws(StorageError) -> Int64 {
    if offset <= self.all[index].baseOffset { return 0 }
    if index == self.activeIndex, offset >= self.endOffset { return self.all[index].byteCount }
    if let known = self.rememberedPosition(of: offset, in: index) { return known }
    let (checkpoints, partition) = (self.store.checkpoints, self.topicPartition)
    return try self.withIndexes(of: index) { segment throws(StorageError) in
      let cursor = try segment.cursor(atLast: { $0.offset <= offset })
      return try segment.position(of: offset, from: cursor, wholeFrom: checkpoints.wholeFrom(partition))
    }
  }

  /// Where the last index entry at or before `offset` points; 0 if there is none.
  ///
  /// - Parameter repairs: rebuilds a damaged index, which reads the whole segment, instead of throwing.
  mutating func indexedPosition(before offset: Offset, in index: Int, repairs: Bool) throws(StorageError) -> Int64 {
    func lookUp(_ segment: inout Segment) throws(StorageError) -> Int64 {
      try segment.offsetIndex.last { $0.offset <= offset }?.position ?? 0
    }
    return repairs ? try self.withIndexes(of: index, lookUp) : try lookUp(&self.all[index])
  }

  /// See `Segment.boundary`.
  mutating func boundary(
    atOrBefore target: Int64, from start: Int64, limit: Int64, minOneBatch: Bool, in index: Int
  ) throws(StorageError) -> Boundary? {
    try self.withIndexes(of: index) { segment throws(StorageError) in
      try segment.boundary(atOrBefore: target, from: start, limit: limit, minOneBatch: minOneBatch)
    }
  }

  /// The next batch of `batches`, which was made for this segment.
  mutating func next(_ batches: inout SurvivingBatches, in index: Int) throws(StorageError) -> (header: BatchHeader, position: Int64)? {
    try batches.next(of: &self.all[index])
  }

  /// From here on each batch continues where the previous one ends. Below, compaction may have left gaps.
  var wholeFrom: Offset { self.store.checkpoints.wholeFrom(self.topicPartition) }

  /// Throws if a closed segment below `end` stops short of the next one. After a compaction, that loss would pass for its work.
  mutating func requireNoGaps(below end: Offset) throws(StorageError) {
    let wholeFrom: Offset = self.wholeFrom
    for index in 0..<self.activeIndex where self.endOffset(of: index) > wholeFrom && self.endOffset(of: index) <= end {
      guard try self.position(of: self.endOffset(of: index) + -1, in: index) >= self.all[index].byteCount else { continue }
      throw .corrupt(path: self.all[index].log.path, position: self.all[index].byteCount, reason: "gap before the next segment")
    }
  }

  func expectedHeaders(of index: Int, epochs: LeaderEpochCache) -> ExpectedHeaders {
    ExpectedHeaders(endOffset: self.endOffset(of: index), wholeFrom: self.wholeFrom, leaderEpochs: epochs, format: self.store.format)
  }

  mutating func distrust() { for index in self.all.indices { self.all[index].distrust() } }

  /// The ranges of a segment whose checksums were verified. Copies made from now on share it.
  mutating func checkedBytes(of index: Int) -> CheckedBytes { self.all[index].checkedBytes() }

  /// Runs a look-up. If it finds an index file missing or wrong, rebuilds the segment's indexes and runs it again.
  private mutating func withIndexes<Result>(
    of index: Int, _ lookUp: (inout Segment) throws(StorageError) -> Result
  ) throws(StorageError) -> Result {
    do {
      return try lookUp(&self.all[index])
    } catch {
      guard let (path, reason) = error.damage, path != self.all[index].log.path else { throw error }
      try self.all[index].rebuildIndexes(interval: self.config.indexIntervalBytes, forgetsTimes: self.store.makes(.forgetsUnreadableTimes))
      if index < self.activeIndex { self.all[index].noteTime() }
      self.report(.indexRebuilt(path: path, reason: reason))
      return try lookUp(&self.all[index])
    }
  }

  // MARK: Timestamps

  /// The largest timestamp in a segment and the last offset of the first batch that has it; `.none` if its records have none.
  mutating func maxTimestamp(in index: Int) throws(StorageError) -> (timestamp: Timestamp, offset: Offset) {
    if !self.all[index].knowsTimes {
      try self.withIndexes(of: index) { segment throws(StorageError) in _ = try segment.readTail() }
    }
    return (self.all[index].pacing.maxTimestamp, self.all[index].pacing.offsetOfMaxTimestamp)
  }

  /// The last entry of a segment's time index that satisfies `predicate`, which holds for none after it.
  mutating func lastTimeEntry(in index: Int, where predicate: (TimeIndexEntry) -> Bool) throws(StorageError) -> TimeIndexEntry? {
    try self.withIndexes(of: index) { segment throws(StorageError) in try segment.timeIndex.last(where: predicate) }
  }

  /// Notices segments whose write time is later than `latest`, the time by the later of two clocks.
  mutating func noteTime(_ latest: Timestamp) {
    if self.all.indices.contains(where: { self.all[$0].lastTouched > latest && !self.wasSeen($0) }) { self.seen = (self.endOffset, latest) }
  }

  private func wasSeen(_ index: Int) -> Bool { self.seen.time != .none && self.endOffset(of: index) <= self.seen.endOffset }

  /// For retention and compaction. A segment whose records have no timestamps counts as old as its last write.
  mutating func summaries(withTimestamps: Bool) throws(StorageError) -> [SegmentSummary] {
    var summaries: [SegmentSummary] = []
    for index in self.all.indices {
      var largest = Timestamp.none
      if withTimestamps, self.all[index].byteCount > 0 {
        largest = try self.maxTimestamp(in: index).timestamp
        if self.all[index].mayLackTimes { largest = self.all[index].assumedLargestTimestamp(self.config) }
        if largest.rawValue < 0 { largest = self.all[index].lastTouched }
      }
      summaries.append(
        SegmentSummary(baseOffset: self.all[index].baseOffset, byteCount: self.all[index].byteCount, largestTimestamp: largest))
      summaries[index].writeTime = self.all[index].lastTouched
      if self.wasSeen(index) { summaries[index].seenTime = self.seen.time }
    }
    return summaries
  }

  /// Takes back a copy that was read from. Returns whether all its segments are still here.
  ///
  /// - Parameter keepsTimes: the largest timestamps that the copy has read are valid, and need not be read again.
  mutating func reconcile(with copy: LocalSegments, keepsTimes: Bool) -> Bool {
    var isCurrent = true
    for segment in copy.all {
      let index = self.index(for: segment.baseOffset)
      if self.all[index].log !== segment.log {
        // The copy may have reopened files that the log no longer has.
        segment.release()
        isCurrent = false
      } else if isCurrent, keepsTimes, index < self.activeIndex, segment.knowsTimes, !segment.mayLackTimes, !self.all[index].knowsTimes {
        self.all[index].resetTimes(segment.pacing)
      }
    }
    return isCurrent
  }

  // MARK: Aborted transactions

  mutating func abortedTransactions(from offset: Offset, upTo end: Offset) throws(StorageError) -> [AbortedTransaction] {
    let start = self.index(for: offset)
    return try Storage.abortedTransactions(in: &self.all, at: start, from: offset, upTo: end)
  }

  /// The transactions that were aborted at or after `offset`, without the damaged entries of an index.
  mutating func readableTransactions(from offset: Offset) throws(StorageError) -> [AbortedTransaction] {
    var found: [AbortedTransaction] = []
    for index in self.index(for: offset)..<self.all.count { found += try self.all[index].transactionIndex.readable(from: offset) }
    return found
  }

  mutating func noteAborted(_ transaction: AbortedTransaction, in index: Int) { self.all[index].transactionIndex.append(transaction) }

  mutating func clearTransactionIndex(of index: Int) throws(StorageError) { try self.all[index].transactionIndex.truncate(toCount: 0) }

  mutating func cutTransactionIndex(of index: Int, before offset: Offset) throws(StorageError) {
    try self.all[index].cutTransactionIndex(before: offset)
  }

  mutating func intactTransactions(of index: Int, before offset: Offset) throws(StorageError) -> [AbortedTransaction]? {
    try self.all[index].intactTransactions(before: offset)
  }

  /// Replaces a damaged transaction index. A crash leaves the old file or the new one.
  mutating func replaceTransactionIndex(of index: Int, with transactions: [AbortedTransaction], reason: String) throws(StorageError) {
    let (slot, base) = (self.all[index].transactionIndex.slot, self.all[index].baseOffset)
    var bytes: [UInt8] = []
    for transaction in transactions { transaction.encode(baseOffset: base, into: &bytes) }
    try onDisk { () throws(DiskError) in try SmallFile.replace(slot.path, with: bytes, on: self.store.disk) }
    slot.release()
    self.all[index].transactionIndex = IndexFile(slot: slot, baseOffset: base, isNew: false, isOptional: true)
    self.all[index].transactionIndex.hadEntries = !transactions.isEmpty
    self.report(.indexRebuilt(path: slot.path, reason: reason))
  }

  // MARK: Retention and rewriting

  /// Takes closed segments off the front and closes their files. The caller deletes them.
  mutating func takeFirst(_ count: Int) -> [Segment] {
    precondition(count < self.all.count, "the active segment stays")
    let removed = Array(self.all[..<count])
    self.all.removeFirst(count)
    for segment in removed { segment.release() }
    return removed
  }

  /// The run of closed segments with these base offsets, if it is still here and ends at `end`.
  func place(of baseOffsets: [Offset], from start: Offset, upTo end: Offset) -> Range<Int>? {
    let first = self.index(for: start)
    let next = first + baseOffsets.count
    guard next < self.all.count, self.all[next].baseOffset == end,
      zip(self.all[first..<next], baseOffsets).allSatisfy({ $0.baseOffset == $1 })
    else { return nil }
    return first..<next
  }

  /// Puts one segment in the `place` of others. The caller has renamed the files.
  mutating func replace(_ place: Range<Int>, with segment: Segment) {
    for old in self.all[place] { old.release() }
    self.all.replaceSubrange(place, with: CollectionOfOne(segment))
    self.boundaries.removeAll()
  }

  /// Replaces a segment's offset and time indexes with those of `rebuilt`, a copy of it.
  mutating func replaceIndexes(of index: Int, from rebuilt: Segment) throws(StorageError) {
    self.all[index].offsetIndex = rebuilt.offsetIndex
    self.all[index].timeIndex = rebuilt.timeIndex
    self.all[index].resetTimes(rebuilt.pacing)
    self.all[index].mayLackTimes = false
    try onDisk { () throws(DiskError) in
      try self.all[index].offsetIndex.write(evenIfEmpty: true)
      try self.all[index].timeIndex.write(evenIfEmpty: true)
    }
  }

  /// Sealing would not have shrunk the segment. It is not tried again until the next start.
  mutating func noteIncompressible(baseOffset: Offset) {
    if let index = self.index(ofBaseOffset: baseOffset) { self.all[index].resistsSealing = true }
  }

  // MARK: Truncating

  /// Where to cut so that the batch that holds `offset` goes, and the offset at which the log then ends at the latest.
  mutating func cutPoint(for offset: Offset) throws(StorageError) -> (index: Int, position: Int64, endOffset: Offset) {
    let index = self.index(for: offset)
    let position = try self.position(of: offset, in: index)
    var end: Offset = offset
    // A segment that goes whole may be unreadable.
    if offset > self.all[index].baseOffset {
      var cursor = try self.all[index].cursor(from: position)
      end = min(offset, try cursor.peek()?.baseOffset ?? offset)
    }
    // Instead of an empty segment, the previous one becomes active, unless it would have to be unsealed for that.
    guard position == 0, index > 0, self.all[index - 1].sealed == nil else { return (index, position, end) }
    return (index - 1, self.all[index - 1].byteCount, end)
  }

  /// Comes before the methods below in an open log, also if they are never reached.
  mutating func beginTruncation() { self.boundaries.removeAll() }

  /// Deletes the last segment. The previous one becomes active; `cutActive` or a recovery sets `endOffset`.
  mutating func removeLast() throws(StorageError) {
    try self.removeFiles(of: self.active)
    self.all.removeLast()
  }

  /// Deletes all segments. `add` or `abandon` comes next.
  mutating func removeAll(restartingAt offset: Offset) throws(StorageError) {
    let old = self.all
    self.all = []
    for segment in old.reversed() { try self.removeFiles(of: segment) }
    self.endOffset = offset
  }

  /// A restart at `offset` has failed and the log goes offline. It still needs an active segment, even one without a file.
  mutating func abandon(at offset: Offset, now: Timestamp) {
    if self.all.isEmpty {
      self.all = [Segment(baseOffset: offset, directory: self.directory, files: self.store.files, isNew: true, now: now)]
    }
    self.endOffset = offset
  }

  /// Cuts the active segment at a batch boundary, durably. Blocks.
  mutating func cutActive(to position: Int64, offset: Offset, epochs: LeaderEpochCache) throws(StorageError) {
    let index = self.activeIndex
    let isLent: Bool = position < self.all[index].byteCount && (offset < self.lentEnd || self.all[index].takesNoAppends)
    if self.all[index].sealed != nil {
      let expected = self.expectedHeaders(of: index, epochs: epochs)
      self.all[index] = try self.all[index].unsealed(upTo: position, expected, in: self.directory, of: self.store)
    }
    if !self.store.makes(.keepsTruncatedTail) { self.all[index].tail = nil }
    // The index first: an entry must never point beyond the end.
    try self.withIndexes(of: index) { segment throws(StorageError) in try segment.offsetIndex.truncate { $0.position < position } }
    let file = try onDisk { () throws(DiskError) in try self.all[index].file() }
    try onDisk { () throws(DiskError) in
      try self.all[index].truncate(file, to: position)
      // A power loss that undid the cut would bring back what was replaced since.
      try file.sync()
      if isLent, position == 0 {
        // No new segment can follow an empty one, so it gets a new file.
        try SmallFile.replace(self.all[index].log.path, with: [], on: self.store.disk)
        self.all[index].close()
      }
      try self.store.disk.syncDirectory(self.directory)
    }
    self.all[index].noteSyncedCut(to: position)
    self.all[index].takesNoAppends = position > 0 && (isLent || self.all[index].takesNoAppends)
    if position == 0 {
      self.all[index].resetIndexes()
      self.endOffset = self.all[index].baseOffset
    } else {
      self.endOffset = try self.withIndexes(of: index) { segment throws(StorageError) in try segment.readTailAfterCut() }
    }
  }

  private func removeFiles(of segment: Segment) throws(StorageError) {
    segment.release()
    try onDisk { () throws(DiskError) in
      // The log file last: as long as it is there, the next start finds the segment.
      for path in segment.paths.reversed() where try self.store.disk.kind(of: path) != nil { try self.store.disk.removeFile(path) }
    }
  }
}
