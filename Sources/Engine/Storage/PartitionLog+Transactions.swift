import Environment
import LogCore
import Model
import NIOCore
import Records

extension PartitionLog {
  /// Where the first transaction begins that readers of committed records have to wait for (KIP-98): it is open, or its marker lies at or
  /// above `highWatermark`, so that the next leader may not have it. Nil: they may read up to the high watermark.
  ///
  /// Reads a producer snapshot the first time, if the log was closed cleanly.
  public mutating func firstUnstableOffset(highWatermark: Offset) throws(StorageError) -> Offset? {
    let first = try self.producers.firstUnstableOffset(of: &self.segments, highWatermark: highWatermark)
    // What was deleted of it is not waited for.
    return first.map { max($0, self.logStartOffset) }
  }

  /// Transactions have ended whose markers were not known to be committed.
  public var hasRecentEnds: Bool { self.producers.hasRecentEnds }

  /// Damage that the producer state was rebuilt without. A transaction whose marker it hides stays open until it is repaired.
  public var skippedDamage: StorageError? { self.producers.skippedDamage(from: self.logStartOffset) }

  /// Markers below the high watermark stay.
  public mutating func forgetEnds(below highWatermark: Offset) { self.producers.forgetEnds(below: highWatermark) }

  /// The aborted transactions of which a reader of `offset..<end` may meet records, by the order of their markers.
  public mutating func abortedTransactions(from offset: Offset, upTo end: Offset) throws(StorageError) -> [AbortedTransaction] {
    let aborted: [AbortedTransaction] = try self.segments.abortedTransactions(from: offset, upTo: end)
    try self.producers.requireCertain(aborted, from: self.logStartOffset)
    return aborted
  }
}

/// The aborted transactions of which a reader of `offset..<end` may meet records, by the order of their markers, which lie in the segment
/// at `start` or behind it.
func abortedTransactions(
  in segments: inout [Segment], at start: Int, from offset: Offset, upTo end: Offset
) throws(StorageError) -> [AbortedTransaction] {
  var found: [AbortedTransaction] = []
  for index in start..<segments.count {
    let isDone = try segments[index].transactionIndex.walk(skippingWhile: { $0.lastOffset < offset }) { transaction in
      if transaction.firstOffset < end { found.append(transaction) }
      return transaction.lastStableOffset < end
    }
    if !isDone { break }
  }
  return found
}

extension IndexFile where Entry == AbortedTransaction {
  /// The entries whose markers are at or after `offset`, without the damaged ones.
  mutating func readable(from offset: Offset) throws(StorageError) -> [AbortedTransaction] {
    var found: [AbortedTransaction] = []
    func take(_ entry: AbortedTransaction) -> Bool {
      if entry.lastOffset >= offset, entry.lastOffset > found.last?.lastOffset ?? .unknown { found.append(entry) }
      return true
    }
    do throws(StorageError) {
      _ = try self.walk(skippingWhile: { $0.lastOffset < offset }, take)
    } catch {
      guard error.damagedFile != nil else { throw error }
      for index in 0..<self.knownCount {
        do throws(StorageError) { _ = take(try self.entry(at: index)) } catch { if error.damagedFile == nil { throw error } }
      }
    }
    return found
  }
}

extension AbortedTransaction {
  init(_ end: EndedTransaction, firstOpenTransactionOffset: Offset?) {
    self.init(
      producerID: end.producerID, firstOffset: end.firstOffset, lastOffset: end.lastOffset,
      lastStableOffset: firstOpenTransactionOffset ?? end.lastOffset + 1)
  }
}

extension TransactionEnd {
  /// Reads the marker of a control batch; nil for any other batch, and where there is none.
  public init?(_ header: BatchHeader, batch: ByteBuffer) {
    guard header.attributes.isControl, header.producerID.rawValue >= 0, header.recordCount > 0,
      let view = try? RecordBatchView(frontOf: batch), var records = try? view.records(using: RecordWorkspace().decompressor),
      let record = try? records.next(), let marker = try? EndTransactionMarker(record)
    else { return nil }
    self.init(isCommitted: marker.isCommit, coordinatorEpoch: marker.coordinatorEpoch)
  }
}
