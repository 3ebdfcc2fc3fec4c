import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records

/// An answer to ListOffsets: a record's offset, its time, and the leader epoch it was written in.
public struct TimestampedOffset: Hashable, Sendable {
  public var offset: Offset
  public var timestamp: Timestamp
  public var leaderEpoch: LeaderEpoch
}

/// Finds a record by its timestamp among the offsets `start..<end` of a log's local segments.
struct TimestampLookup {
  let start: Offset
  let end: Offset
  let decompressor: Decompressor

  /// With nil, finds the record with the largest timestamp.
  func find(_ timestamp: Timestamp?, in segments: inout LocalSegments) throws(StorageError) -> TimestampedOffset? {
    guard let timestamp else { return try self.youngest(in: &segments) }
    return try self.first(notOlderThan: timestamp, in: &segments)
  }

  /// The first record, by offset, that is not older than `timestamp`; nil if there is none below `end`.
  ///
  /// Exact to the record: the time index leads to the batch, and the batch is read (and decompressed) for the record. Reads the
  /// indexes of old segments the first time: may take a few milliseconds then.
  private func first(
    notOlderThan timestamp: Timestamp, in segments: inout LocalSegments
  ) throws(StorageError) -> TimestampedOffset? {
    for index in segments.index(for: self.start)..<segments.count {
      guard segments[index].byteCount > 0, segments[index].baseOffset < self.end else { continue }
      guard try segments.maxTimestamp(in: index).timestamp >= timestamp else { continue }
      var start = self.start
      // Up to and with the batch of this entry everything is older.
      if let entry = try segments.lastTimeEntry(in: index, where: { $0.timestamp < timestamp }) { start = max(start, entry.offset + 1) }
      let origin = try segments.position(of: start, in: index)
      var cursor = try segments[index].cursor(from: origin)
      while true {
        let position = cursor.position
        guard let header = try cursor.next(), header.baseOffset < self.end else { break }
        guard header.maxTimestamp >= timestamp else { continue }
        if let found = try self.record(notOlderThan: timestamp, header, at: position, in: segments[index]) {
          return found.offset < self.end ? found : nil
        }
      }
    }
    return nil
  }

  /// The first of the youngest records (ListOffsets' "max timestamp"); nil if no record below `end` has a time.
  ///
  /// What each segment knows of itself says where to look. Only where its youngest lies outside of what may be seen its headers are read,
  /// from the last entry of its time index on.
  private func youngest(in segments: inout LocalSegments) throws(StorageError) -> TimestampedOffset? {
    let first = segments.index(for: self.start)
    // Where the youngest batch has no such record, since the log starts within it or compaction has emptied it, its segment is looked
    // through instead.
    var lookedThrough: Set<Int> = []
    while true {
      var best: (index: Int, offset: Offset, timestamp: Timestamp)?
      for index in first..<segments.count where segments[index].byteCount > 0 && segments[index].baseOffset < self.end {
        let isLookedThrough = lookedThrough.contains(index)
        var (timestamp, offset) = try segments.maxTimestamp(in: index)
        if isLookedThrough || offset < self.start || offset >= self.end {
          (timestamp, offset) = try self.visibleMaxTimestamp(in: index, of: &segments, usesIndex: !isLookedThrough)
        }
        if timestamp.rawValue >= 0, timestamp > best?.timestamp ?? Timestamp.none { best = (index, offset, timestamp) }
      }
      guard let best else { return nil }
      let position = try segments.position(of: best.offset, in: best.index)
      var cursor = try segments[best.index].cursor(from: position)
      if let header = try cursor.next(),
        let found = try self.record(notOlderThan: best.timestamp, header, at: position, in: segments[best.index])
      {
        return found
      }
      if !lookedThrough.insert(best.index).inserted { return nil }
    }
  }

  /// The same of those batches of a segment that lie between the log's start and `end`; `.none` if there is no time.
  private func visibleMaxTimestamp(
    in index: Int, of segments: inout LocalSegments, usesIndex: Bool
  ) throws(StorageError) -> (timestamp: Timestamp, offset: Offset) {
    var (best, start) = ((timestamp: Timestamp.none, offset: Offset.unknown), self.start)
    if usesIndex, let entry = try segments.lastTimeEntry(in: index, where: { $0.offset < self.end }), entry.offset >= start {
      (best, start) = ((entry.timestamp, entry.offset), entry.offset + 1)
    }
    let origin = try segments.position(of: start, in: index)
    var cursor = try segments[index].cursor(from: origin, chunkByteCount: 65_536)
    while true {
      let position = cursor.position
      guard let header = try cursor.next(), header.baseOffset < self.end else { return best }
      guard header.maxTimestamp > best.timestamp, header.recordCount > 0 else { continue }
      if header.baseOffset >= self.start {
        best = (header.maxTimestamp, header.lastOffset)
        continue
      }
      // The log's start lies within this one.
      var records = try self.records(header, at: position, in: segments[index])
      while let record = try self.next(&records, at: position, in: segments[index]) {
        if record.offset >= self.start, record.timestamp > best.timestamp { best = (record.timestamp, record.offset) }
      }
    }
  }

  private func record(
    notOlderThan timestamp: Timestamp, _ header: BatchHeader, at position: Int64, in segment: Segment
  ) throws(StorageError) -> TimestampedOffset? {
    var records = try self.records(header, at: position, in: segment)
    while let record = try self.next(&records, at: position, in: segment) {
      if record.timestamp >= timestamp, record.offset >= self.start {
        return TimestampedOffset(offset: record.offset, timestamp: record.timestamp, leaderEpoch: header.partitionLeaderEpoch)
      }
    }
    return nil
  }

  private func records(_ header: BatchHeader, at position: Int64, in segment: Segment) throws(StorageError) -> RecordIterator {
    let bytes = try segment.batch(header, at: position)
    do { return try RecordBatchView(frontOf: bytes).records(using: self.decompressor) } catch {
      throw .corrupt(path: segment.log.path, position: position, reason: "\(error)")
    }
  }

  private func next(_ records: inout RecordIterator, at position: Int64, in segment: Segment) throws(StorageError) -> RecordView? {
    do { return try records.next() } catch {
      throw .corrupt(path: segment.log.path, position: position, reason: "\(error)")
    }
  }
}
