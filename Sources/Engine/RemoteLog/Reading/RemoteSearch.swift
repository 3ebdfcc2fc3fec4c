import Base
import Compression
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Finds a record by its timestamp among those that are only remote. It decompresses batches, so it belongs on a lane.
///
/// A search that has to wait is run again from the start, and then finds in the cache what it asked for.
public struct RemoteSearch: Sendable {
  public struct Found: Sendable {
    public var offset: Offset
    public var timestamp: Timestamp
    public var leaderEpoch: LeaderEpoch
  }

  private let reader: RemoteReader
  private let offsets: Range<Offset>

  public init(_ reader: RemoteReader, upTo end: Offset) throws(RemoteWait) {
    self.reader = reader
    self.offsets = reader.log.start..<max(reader.log.start, min(end, reader.log.localStart))
    if !self.offsets.isEmpty { _ = try reader.target(holding: Offset(self.offsets.upperBound.rawValue - 1)) }
  }

  /// The first record that is not older than `timestamp`.
  public func first(notOlderThan timestamp: Timestamp) throws(RemoteWait) -> Found? {
    for segment in self.reader.manifest.segments where segment.maxTimestamp >= timestamp && self.overlaps(segment) {
      let (index, numbers): (RemoteIndexObject, Range<Int>) = try self.blocks(of: segment)
      for number in numbers where index.blocks[number].maxTimestamp >= timestamp.rawValue {
        if let found = try self.scan(number, index, segment, from: timestamp, stopsAtFirst: true) { return found }
      }
    }
    return nil
  }

  /// The first of the records with the largest timestamp, if that is at least `floor`.
  public func newest(notOlderThan floor: Timestamp) throws(RemoteWait) -> Found? {
    // Only the segments and blocks at the ends can have their newest record outside of the range.
    var largest: Timestamp = .none
    func isInside(_ start: Offset, _ end: Offset) -> Bool { start >= self.offsets.lowerBound && end <= self.offsets.upperBound }
    let segments: [RemoteSegment] = self.reader.manifest.segments.filter { $0.maxTimestamp >= floor && self.overlaps($0) }
    for segment in segments.ordered(by: { $0.maxTimestamp > $1.maxTimestamp }) where segment.maxTimestamp > largest {
      let (index, numbers): (RemoteIndexObject, Range<Int>) = try self.blocks(of: segment)
      for number in numbers.reversed() where index.blocks[number].maxTimestamp > largest.rawValue {
        let (start, end): (Offset, Offset) = (
          number > 0 ? Offset(index.blocks[number - 1].endOffset) : .unknown, Offset(index.blocks[number].endOffset)
        )
        if isInside(start, end), end <= segment.endOffset {
          largest = Timestamp(index.blocks[number].maxTimestamp)
        } else {
          largest = try self.scan(number, index, segment, from: largest, stopsAtFirst: false)?.timestamp ?? largest
        }
      }
    }
    return largest >= floor ? try self.first(notOlderThan: largest) : nil
  }

  private func overlaps(_ segment: RemoteSegment) -> Bool { self.offsets.overlaps(segment.baseOffset..<segment.endOffset) }

  private func blocks(of segment: RemoteSegment) throws(RemoteWait) -> (RemoteIndexObject, Range<Int>) {
    let index: RemoteIndexObject = try self.reader.partition.downloads.index(of: self.reader.target(segment))
    let first: Int = index.blocks.partitionPoint { $0.endOffset > self.offsets.lowerBound.rawValue }
    let last: Int = index.blocks.partitionPoint { $0.endOffset >= min(self.offsets.upperBound, segment.endOffset).rawValue }
    return (index, first..<max(first, min(last + 1, index.blocks.count)))
  }

  /// The first record from `timestamp` on, or the newest of them.
  private func scan(
    _ number: Int, _ index: RemoteIndexObject, _ segment: RemoteSegment, from timestamp: Timestamp, stopsAtFirst: Bool
  ) throws(RemoteWait) -> Found? {
    let (downloads, target): (Downloads, Downloads.Target) = (self.reader.partition.downloads, self.reader.target(segment))
    var batches: BatchSequence = BatchSequence(try downloads.block(number, in: index, of: target).batches, checksChecksums: false)
    let decompressor: Decompressor = Decompressor()
    var best: Found?
    do throws(RecordError) {
      while let batch = try batches.next(), batch.header.baseOffset < segment.endOffset {
        guard batch.header.maxTimestamp >= best?.timestamp ?? timestamp else { continue }
        var records: RecordIterator = try batch.records(using: decompressor)
        while let record = try records.next() {
          guard self.offsets.contains(record.offset), record.timestamp >= best?.timestamp ?? timestamp else { continue }
          best = Found(offset: record.offset, timestamp: record.timestamp, leaderEpoch: batch.header.partitionLeaderEpoch)
          guard stopsAtFirst else { continue }
          downloads.finish(block: number, in: index, of: target)
          return best
        }
      }
    } catch { throw .failed }
    return best
  }
}
