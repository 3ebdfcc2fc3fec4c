import Compression
import Environment
import LogCore
import Model

/// A search by timestamp in a copy of a log, so that it needs no lock.
///
/// ```
/// owner: beginSearch(for:upTo:)    lane: search.run()    owner: completeSearch(search)
/// ```
public struct TimestampSearch<Disk: DiskPort>: Sendable {
  var log: PartitionLog<Disk>
  let generation: UInt64
  let timestamp: Timestamp?
  let end: Offset
  var result: Result<TimestampedOffset?, StorageError>?

  /// Reads and decompresses batches. Blocks.
  public mutating func run() {
    do throws(StorageError) { self.result = .success(try self.log.search(for: self.timestamp, upTo: self.end)) } catch {
      self.result = .failure(error)
    }
  }
}

extension PartitionLog {
  /// Begins to search below `end` for the first record at or after `timestamp`. With nil, for the record with the largest timestamp.
  public func beginSearch(for timestamp: Timestamp?, upTo end: Offset) -> TimestampSearch<Disk> {
    TimestampSearch(log: self.copyForReading(), generation: self.gate.generation, timestamp: timestamp, end: end)
  }

  /// The result of a search that has run.
  ///
  /// Repeats the search if records were removed meanwhile, or if it found a damaged index, which only the log itself can replace. The
  /// first run has loaded most of what the second one reads.
  public mutating func completeSearch(_ search: TimestampSearch<Disk>) throws(StorageError) -> TimestampedOffset? {
    var isValid =
      search.generation == self.gate.generation && search.log.logStartOffset == self.logStartOffset && search.log.pendingNotices.isEmpty
    for segment in search.log.segments {
      let index = self.segmentIndex(for: segment.baseOffset)
      if self.segments[index].log !== segment.log {
        // The search may have reopened files that the log no longer has.
        segment.release()
        isValid = false
      } else if isValid, case .success? = search.result, index < self.activeIndex, segment.knowsTimes, !self.segments[index].knowsTimes {
        self.segments[index].resetTimes(segment.pacing)
      }
    }
    if isValid, let result = search.result { return try result.get() }
    return try self.search(for: search.timestamp, upTo: min(search.end, self.logEndOffset))
  }

  /// A copy to read records from. It has no producers, because sharing them would make the next append copy their table.
  func copyForReading() -> PartitionLog {
    var copy = self
    copy.producers = .loaded(ProducerTable())
    copy.pendingNotices = []
    return copy
  }

  mutating func search(for timestamp: Timestamp?, upTo end: Offset) throws(StorageError) -> TimestampedOffset? {
    guard let timestamp else { return try self.offsetOfMaxTimestamp(upTo: end, using: Decompressor()) }
    return try self.offset(forTimestamp: timestamp, upTo: end, using: Decompressor())
  }
}
