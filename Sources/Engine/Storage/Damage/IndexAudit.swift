import Environment
import LogCore
import Records

/// Holds the indexes of a closed segment against its batches as they go by, and makes them anew meanwhile.
struct IndexAudit {
  private struct Entries<Entry: IndexEntry> {
    private var window: ArraySlice<Entry> = []
    private var count = 0

    /// The entry that was not passed yet.
    mutating func next(of index: inout IndexFile<Entry>) throws(StorageError) -> Entry? {
      if self.window.isEmpty {
        self.window = try index.window(from: self.count)[...]
        self.count += self.window.count
      }
      return self.window.first
    }

    mutating func pass() { self.window.removeFirst() }
  }

  private let interval: Int
  private var stored: Segment
  /// With the indexes as they should be.
  private(set) var rebuilt: Segment
  private var offsets = Entries<OffsetIndexEntry>()
  private var times = Entries<TimeIndexEntry>()
  /// What is wrong, if something is.
  private(set) var fault: (path: String, reason: String)?

  init(_ segment: Segment, interval: Int) {
    (self.interval, self.stored, self.rebuilt) = (interval, segment, segment)
    self.rebuilt.offsetIndex.reset()
    self.rebuilt.timeIndex.reset()
    self.rebuilt.resetTimes()
  }

  mutating func note(_ header: BatchHeader, at position: Int64) throws(StorageError) {
    self.rebuilt.note(header, at: position, interval: self.interval)
    if self.fault != nil { return }
    try self.judge { (audit) throws(StorageError) in
      if let entry = try audit.offsets.next(of: &audit.stored.offsetIndex), entry.position <= position {
        guard entry.position == position, entry.offset == header.lastOffset else { return audit.stored.offsetIndex.slot.path }
        audit.offsets.pass()
      }
      let pacing = audit.rebuilt.pacing
      if let entry = try audit.times.next(of: &audit.stored.timeIndex), entry.timestamp <= pacing.maxTimestamp {
        guard entry.timestamp == pacing.maxTimestamp, entry.offset == pacing.offsetOfMaxTimestamp else {
          return audit.stored.timeIndex.slot.path
        }
        audit.times.pass()
      }
      return nil
    }
  }

  /// The list of aborted transactions has checksums of its own.
  mutating func checkTransactions() throws(StorageError) {
    try self.judge { (audit) throws(StorageError) in
      _ = try audit.stored.transactionIndex.walk(skippingWhile: { _ in false }) { _ in true }
      return nil
    }
  }

  /// The segment is at its end: so should be the entries.
  mutating func finish() throws(StorageError) {
    self.rebuilt.noteTime()
    if self.fault != nil { return }
    try self.checkTransactions()
    if self.fault != nil { return }
    try self.judge { (audit) throws(StorageError) in
      if try audit.offsets.next(of: &audit.stored.offsetIndex) != nil { return audit.stored.offsetIndex.slot.path }
      return try audit.times.next(of: &audit.stored.timeIndex) != nil ? audit.stored.timeIndex.slot.path : nil
    }
  }

  /// - Parameter findFault: returns the path of the index that is wrong.
  private mutating func judge(_ findFault: (inout IndexAudit) throws(StorageError) -> String?) throws(StorageError) {
    do throws(StorageError) {
      if let path = try findFault(&self) { self.fault = (path, "an entry does not point to its batch") }
    } catch {
      guard let (path, reason) = error.damage else { throw error }
      self.fault = (path, reason)
    }
  }
}
