import Compression
import Environment
import LogCore
import Model

/// A search by timestamp in a copy of a log's segments, so that it needs no lock.
///
/// ```
/// owner: beginSearch(for:upTo:)    lane: search.run()    owner: completeSearch(search)
/// ```
public struct TimestampSearch: Sendable {
  var segments: LocalSegments
  let start: Offset
  let generation: UInt64
  let timestamp: Timestamp?
  let end: Offset
  var result: Result<TimestampedOffset?, StorageError>?

  /// Reads and decompresses batches. Blocks.
  public mutating func run() {
    let lookup = TimestampLookup(start: self.start, end: self.end, decompressor: Decompressor())
    do throws(StorageError) { self.result = .success(try lookup.find(self.timestamp, in: &self.segments)) } catch {
      self.result = .failure(error)
    }
  }
}

extension PartitionLog {
  /// Begins to search below `end` for the first record at or after `timestamp`. With nil, for the record with the largest timestamp.
  public func beginSearch(for timestamp: Timestamp?, upTo end: Offset) -> TimestampSearch {
    TimestampSearch(
      segments: self.segments.copyForReading(), start: self.localLogStartOffset, generation: self.gate.generation, timestamp: timestamp,
      end: end)
  }

  /// The result of a search that has run.
  ///
  /// Repeats the search if records were removed meanwhile, or if it found a damaged index, which only the log itself can replace. The
  /// first run has loaded most of what the second one reads.
  public mutating func completeSearch(_ search: TimestampSearch) throws(StorageError) -> TimestampedOffset? {
    let isValid = search.generation == self.gate.generation && search.start == self.localLogStartOffset && search.segments.notices.isEmpty
    let hasSucceeded = if case .success? = search.result { true } else { false }
    let hasSameSegments = self.segments.reconcile(with: search.segments, keepsTimes: isValid && hasSucceeded)
    if isValid, hasSameSegments, let result = search.result { return try result.get() }
    return try self.lookup(upTo: min(search.end, self.logEndOffset), Decompressor()).find(search.timestamp, in: &self.segments)
  }

  /// The first record, by offset, that is not older than `timestamp`; nil if there is none below `end`. Blocks.
  public mutating func offset(
    forTimestamp timestamp: Timestamp, upTo end: Offset, using decompressor: Decompressor
  ) throws(StorageError) -> TimestampedOffset? {
    try self.lookup(upTo: end, decompressor).find(timestamp, in: &self.segments)
  }

  /// The first of the records with the largest timestamp; nil if no record below `end` has one. Blocks.
  public mutating func offsetOfMaxTimestamp(
    upTo end: Offset, using decompressor: Decompressor
  ) throws(StorageError) -> TimestampedOffset? {
    try self.lookup(upTo: end, decompressor).find(nil, in: &self.segments)
  }

  private func lookup(upTo end: Offset, _ decompressor: Decompressor) -> TimestampLookup {
    TimestampLookup(start: self.localLogStartOffset, end: end, decompressor: decompressor)
  }
}
