import LogCore
import Model
import Records

// How old a segment is if some of its batches cannot be read.
extension Segment {
  mutating func isTimeIndexMarked() throws(StorageError) -> Bool {
    guard try self.timeIndex.count() > 0 else { return false }
    return try self.timeIndex.entry(at: 0) == .incompleteMark(baseOffset: self.baseOffset)
  }

  /// Stores that the time index lacks some batches. Scrubbing removes the mark once it can read them all.
  mutating func markTimeIndex() throws(StorageError) {
    self.mayLackTimes = true
    if try self.isTimeIndexMarked() { return }
    var entries: [TimeIndexEntry] = [.incompleteMark(baseOffset: self.baseOffset)]
    while case let window = try self.timeIndex.window(from: entries.count - 1), !window.isEmpty { entries += window }
    self.timeIndex.reset()
    for entry in entries { self.timeIndex.append(entry) }
  }

  /// Removes the entries after the offset index's last one. The mark stays.
  mutating func truncateTimeIndex(after last: OffsetIndexEntry?) throws(StorageError) {
    let mark: TimeIndexEntry = .incompleteMark(baseOffset: self.baseOffset)
    try self.timeIndex.truncate { entry in entry == mark || last.map { entry.offset <= $0.offset } == true }
  }

  /// False also if it cannot be read.
  func hasIntactBatch(_ header: BatchHeader, at position: Int64) -> Bool {
    (try? RecordBatchView(frontOf: self.batch(header, at: position)).checkChecksum()) != nil
  }

  /// After a rebuild of the indexes that met unreadable batches: one of those may have had the largest timestamp, which `old` may know.
  mutating func keepLargestTimestamp(of old: inout Segment) throws(StorageError) {
    try self.markTimeIndex()
    self.mayLackTimes = old.mayLackTimes || !old.knowsTimes
    let inMemory: TimeIndexEntry = TimeIndexEntry(timestamp: old.pacing.maxTimestamp, offset: old.pacing.offsetOfMaxTimestamp)
    let known: TimeIndexEntry? = old.knowsTimes ? inMemory : try? old.timeIndex.last()
    guard let known, known.offset >= self.baseOffset, known.timestamp > self.pacing.maxTimestamp else { return }
    // The offsets of a time index never decrease.
    (self.pacing.maxTimestamp, self.pacing.offsetOfMaxTimestamp) = (known.timestamp, max(known.offset, self.pacing.offsetOfMaxTimestamp))
    self.noteTime()
  }

  /// What retention takes for the largest timestamp if `mayLackTimes`. Reads the last headers again, since a read error can pass.
  func assumedLargestTimestamp(_ config: LogConfig) -> Timestamp {
    var probe: Segment = self
    let isComplete: Bool = (try? probe.readTail()) != nil && !probe.mayLackTimes
    let readable: Timestamp = max(self.pacing.maxTimestamp, probe.pacing.maxTimestamp)
    return isComplete ? readable : RetentionRule.assumedLargestTimestamp(readable: readable, writeTime: self.lastTouched, config: config)
  }
}
