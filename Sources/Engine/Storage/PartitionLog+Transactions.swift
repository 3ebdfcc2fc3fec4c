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
    self.forgetEnds(below: highWatermark)
    var first = try self.producerTable().firstOpenTransactionOffset
    for end in self.recentEnds { first = min(first ?? end.firstOffset, end.firstOffset) }
    // What was deleted of it is not waited for.
    return first.map { max($0, self.logStartOffset) }
  }

  /// Transactions have ended whose markers were not known to be committed.
  public var hasRecentEnds: Bool { !self.recentEnds.isEmpty }

  /// Markers below the high watermark stay.
  public mutating func forgetEnds(below highWatermark: Offset) {
    if !self.recentEnds.isEmpty { self.recentEnds.removeAll { $0.lastOffset < highWatermark } }
  }

  /// The aborted transactions of which a reader of `offset..<end` may meet records, by the order of their markers.
  public mutating func abortedTransactions(from offset: Offset, upTo end: Offset) throws(StorageError) -> [AbortedTransaction] {
    try Storage.abortedTransactions(in: &self.segments, at: self.segmentIndex(for: offset), from: offset, upTo: end)
  }

  // MARK: What the log's owner does not see

  /// Reads what a marker's entry needs, so that nothing can fail once the marker is written.
  mutating func prepareForEnd(_ header: BatchHeader) throws(StorageError) {
    guard header.attributes.isControl, header.producerID.rawValue >= 0 else { return }
    _ = try self.segments[self.activeIndex].transactionIndex.count()
  }

  /// Takes note of a transaction that ended in the segment at `index`.
  mutating func noteEnd(_ end: EndedTransaction, in index: Int, firstOpenTransactionOffset: Offset?) {
    self.recentEnds.append(end)
    if end.isCommitted { return }
    self.segments[index].transactionIndex.append(AbortedTransaction(end, firstOpenTransactionOffset: firstOpenTransactionOffset))
  }

  /// The aborted transactions whose markers a segment has, by the markers themselves and the producers of the time before. Blocks: it reads
  /// the segment, and those before it if there is no snapshot of their end.
  mutating func markedTransactions(of index: Int) throws(StorageError) -> [AbortedTransaction] {
    var table = try self.storedProducers(upTo: self.segments[index].baseOffset)
    return try self.replay(in: self.segmentIndex(for: table.endOffset)..<index + 1, into: &table)
      .filter { $0.segment == index && !$0.transaction.isCommitted }
      .map { AbortedTransaction($0.transaction, firstOpenTransactionOffset: $0.firstOpenTransactionOffset) }
  }

  /// Puts a list of aborted transactions in the place of one that is damaged. After a crash it is either of them, whole.
  mutating func replaceTransactionIndex(of index: Int, with transactions: [AbortedTransaction], reason: String) throws(StorageError) {
    let (slot, base) = (self.segments[index].transactionIndex.slot, self.segments[index].baseOffset)
    var bytes: [UInt8] = []
    for transaction in transactions { transaction.encode(baseOffset: base, into: &bytes) }
    try onDisk { () throws(DiskError) in try SmallFile.replace(slot.path, with: bytes, on: self.store.disk) }
    slot.release()
    self.segments[index].transactionIndex = IndexFile(slot: slot, baseOffset: base, isNew: false, isOptional: true)
    self.pendingNotices.append(.indexRebuilt(path: slot.path, reason: reason))
  }

  /// Removes the aborted transactions that ended at or after `offset` from a segment's index, and what no entry can be.
  mutating func cutTransactionIndex(of index: Int, to offset: Offset) throws(StorageError) {
    if offset <= self.segments[index].baseOffset { return try self.segments[index].transactionIndex.truncate(toCount: 0) }
    do { try self.cutTransactionIndex(of: index, before: offset) } catch {
      guard let reason = error.damage?.reason else { throw error }
      let transactions: [AbortedTransaction]
      do throws(StorageError) { transactions = try self.markedTransactions(of: index) } catch {
        // Records that are needed for it are damaged too, and only a log that is open gets them repaired.
        guard error.damagedFile != nil, let whole = try self.wholeTransactions(of: index, before: offset) else { throw error }
        transactions = whole
      }
      try self.replaceTransactionIndex(of: index, with: transactions, reason: reason)
      try self.cutTransactionIndex(of: index, before: offset)
    }
  }

  /// What a damaged index says of the time before `offset`, if the segment's markers show that none of it is missing. So it is where a loss
  /// of power has torn the entries that came since.
  private mutating func wholeTransactions(of index: Int, before offset: Offset) throws(StorageError) -> [AbortedTransaction]? {
    var whole: [AbortedTransaction] = []
    while whole.count < (try self.segments[index].transactionIndex.count()),
      let next = try? self.segments[index].transactionIndex.entry(at: whole.count), next.lastOffset < offset
    {
      whole.append(next)
    }
    var batches = try SurvivingBatches(of: self.segments[index], passesDamage: false)
    while let (header, place) = try batches.next(of: &self.segments[index]), header.baseOffset < offset {
      guard header.attributes.isControl, header.baseOffset > whole.last?.lastOffset ?? .unknown else { continue }
      if TransactionEnd(header, batch: try self.batch(at: place, header, in: index))?.isCommitted != true { return nil }
    }
    return whole
  }

  private mutating func cutTransactionIndex(of index: Int, before offset: Offset) throws(StorageError) {
    var (count, previous) = (0, AbortedTransaction?.none)
    _ = try self.segments[index].transactionIndex.walk(skippingWhile: { _ in false }) { transaction in
      // After a loss of power zeros may stand where entries were not synced.
      guard transaction.firstOffset < transaction.lastOffset, transaction.lastOffset < offset,
        previous.map({ transaction.follows($0) }) ?? true
      else { return false }
      (count, previous) = (count + 1, transaction)
      return true
    }
    try self.segments[index].transactionIndex.truncate(toCount: count)
  }
}

/// The aborted transactions of which a reader of `offset..<end` may meet records, by the order of their markers, which lie in the segment
/// at `start` or behind it.
func abortedTransactions<Disk>(
  in segments: inout [Segment<Disk>], at start: Int, from offset: Offset, upTo end: Offset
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

extension AbortedTransaction {
  init(_ end: EndedTransaction, firstOpenTransactionOffset: Offset?) {
    self.init(
      producerID: end.producerID, firstOffset: end.firstOffset, lastOffset: end.lastOffset,
      lastStableOffset: firstOpenTransactionOffset ?? end.lastOffset + 1)
  }
}

extension TransactionEnd {
  /// Reads the marker of a control batch; nil for any other batch, and where there is none.
  init?(_ header: BatchHeader, batch: ByteBuffer) {
    guard header.attributes.isControl, header.producerID.rawValue >= 0, header.recordCount > 0,
      let view = try? RecordBatchView(frontOf: batch), var records = try? view.records(using: RecordWorkspace().decompressor),
      let record = try? records.next(), let marker = try? EndTransactionMarker(record)
    else { return nil }
    self.init(isCommitted: marker.isCommit, coordinatorEpoch: marker.coordinatorEpoch)
  }
}
