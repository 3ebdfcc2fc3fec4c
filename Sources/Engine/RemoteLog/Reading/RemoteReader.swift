import Base
import LogCore
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Whole batches of one remote segment.
public struct RemoteRecords: Sendable {
  public var pieces: [ByteBuffer] = []
  public var byteCount: Int = 0
  public var nextOffset: Offset
  public var abortedTransactions: [AbortedTransaction] = []
}

extension AbortedTransaction {
  init(_ entry: RemoteIndexObject.Transaction) {
    let (first, last): (Offset, Offset) = (Offset(entry.firstOffset), Offset(entry.lastOffset))
    self.init(producerID: ProducerID(entry.producerId), firstOffset: first, lastOffset: last, lastStableOffset: last)
  }
}

/// Reads a replica's remote records from the cache, and has what is missing downloaded. It may run under the partition lock.
public struct RemoteReader: Sendable {
  let partition: RemotePartition
  let manifest: RemoteManifest
  let log: LogLineage
  /// The first offset that is not uploaded.
  public let uploadedEnd: Offset

  public init(_ partition: RemotePartition, log: LogLineage) throws(RemoteWait) {
    guard let manifest = partition.manifest else { throw Self.awaitManifest(of: partition) }
    (self.partition, self.manifest, self.log, self.uploadedEnd) = (partition, manifest, log, manifest.matchingEnd(of: log))
  }

  /// As `PartitionLog.read`. Nil if compaction once removed everything up to the local segments.
  public func read(from start: Offset, maxBytes: Int, upTo end: Offset, minOneBatch: Bool) throws(RemoteWait) -> RemoteRecords? {
    var offset: Offset = start
    while offset < self.log.localStart {
      let target: Downloads.Target = try self.target(holding: offset)
      let index: RemoteIndexObject = try self.partition.downloads.index(of: target)
      let limit: Offset = min(end, self.uploadedEnd, target.segment.endOffset)
      var records: RemoteRecords = RemoteRecords(nextOffset: offset)
      let isFull: Bool = try self.collect(into: &records, target, index, maxBytes: maxBytes, upTo: limit, minOneBatch: minOneBatch)
      if isFull || records.byteCount > 0 || limit == end {
        for entry in index.abortedTransactions where entry.lastOffset >= offset.rawValue && entry.firstOffset < records.nextOffset.rawValue
        {
          records.abortedTransactions.append(AbortedTransaction(entry))
        }
        return records
      }
      offset = limit
    }
    return nil
  }

  func target(holding offset: Offset) throws(RemoteWait) -> Downloads.Target {
    // Until the operator has decided, a replacement may be another history's, and this log's records the ones that were set aside.
    guard offset < self.uploadedEnd, let segment = self.manifest.segment(holding: offset),
      !self.manifest.isReplacement(segment) || !self.partition.mayBeForked
    else {
      throw Self.awaitManifest(of: self.partition)
    }
    return self.target(segment)
  }

  func target(_ segment: RemoteSegment) -> Downloads.Target {
    .init(partition: self.partition, segment: segment, source: self.manifest.source(of: segment))
  }

  private static func awaitManifest(of partition: RemotePartition) -> RemoteWait {
    partition.readers.wakeSoon()
    guard partition.readers.mayRequestManifest() else { return .pending }
    partition.send(.manifestWanted)
    return partition.status?.fault == nil ? .pending : .failed
  }

  /// Returns whether `maxBytes` ended it.
  private func collect(
    into records: inout RemoteRecords, _ target: Downloads.Target, _ index: RemoteIndexObject, maxBytes: Int, upTo end: Offset,
    minOneBatch: Bool
  ) throws(RemoteWait) -> Bool {
    let first: Int = index.blocks.partitionPoint { $0.endOffset > records.nextOffset.rawValue }
    for number in first..<index.blocks.count where records.nextOffset < end {
      let block: Downloads.Block
      do throws(RemoteWait) { block = try self.partition.downloads.block(number, in: index, of: target) } catch {
        if records.byteCount > 0 { break }
        throw error
      }
      if number == first { self.readAhead(after: number, target, window: block.window) }
      var (start, position): (Int, Int) = (0, 0)
      defer {
        if position > start, let piece = block.batches.getSlice(at: start, length: position - start) { records.pieces.append(piece) }
      }
      while let header = block.batches.batchHeader(at: position) {
        if header.nextOffset > end { return false }
        if records.byteCount == 0, header.nextOffset <= records.nextOffset {
          start = position + header.totalByteCount
        } else if records.byteCount + header.totalByteCount <= maxBytes || minOneBatch && records.byteCount == 0 {
          (records.byteCount, records.nextOffset) = (records.byteCount + header.totalByteCount, header.nextOffset)
        } else {
          return true
        }
        position += header.totalByteCount
      }
      self.partition.downloads.finish(block: number, in: index, of: target)
    }
    return false
  }

  /// Asks for the next blocks, and for the indexes of twice as many. Under a rate limit, that would delay other readers.
  private func readAhead(after number: Int, _ current: Downloads.Target, window: Int) {
    let downloads: Downloads = self.partition.downloads
    var (target, next, distance): (Downloads.Target, Int, Int) = (current, number + 1, 0)
    while distance < 2 * window, !downloads.limit.isThrottling {
      if let index = try? downloads.index(of: target, isReadAhead: true) {
        for number in (next..<index.blocks.count).prefix(max(0, window - distance)) {
          do throws(RemoteWait) { _ = try downloads.block(number, in: index, of: target, aheadOf: window) } catch {
            if error == .failed { return }
          }
        }
        distance += max(index.blocks.count, 1) - next
      } else {
        distance += 1 + Int(target.segment.byteCount) / self.partition.services.sizes.blockByteCount
      }
      guard target.segment.endOffset < self.log.localStart, let segment = self.manifest.segment(holding: target.segment.endOffset) else {
        return
      }
      (target, next) = (self.target(segment), 0)
    }
  }
}
