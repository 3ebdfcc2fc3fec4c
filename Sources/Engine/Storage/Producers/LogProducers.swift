import Environment
import LogCore
import Model
import NIOCore
import Records

/// What a log's batches say about producers and their transactions.
///
/// The table describes the log up to its end. It is derived from the newest snapshot and the batches after it, and so is each segment's
/// index of aborted transactions. The methods that read or repair those take the log's segments.
struct LogProducers: Sendable {
  private enum Table: Sendable {
    /// The snapshot at this offset has it, and no later batch has a producer. It is read on first use.
    case stored(at: Offset)
    case loaded(ProducerTable)
  }

  /// A transaction that ended in a segment, and the start of the first one that was still open.
  private struct ReplayedEnd {
    let transaction: EndedTransaction
    let segment: Int
    let firstOpenTransactionOffset: Offset?
  }

  var snapshots: ProducerSnapshots
  private var table: Table
  /// The table may lack these batches. It is rebuilt once one of their segments is repaired.
  private var skipped: SkippedDamage = .init()
  /// Transactions whose markers are not known to be committed, in the order of the markers.
  private var recentEnds: [EndedTransaction] = []
  private let store: LogDirectory

  init(_ table: ProducerTable, snapshots: ProducerSnapshots, store: LogDirectory) {
    self.table = .loaded(table)
    self.snapshots = snapshots
    self.store = store
  }

  // MARK: The table

  var isLoaded: Bool { if case .loaded = self.table { true } else { false } }

  /// After a clean stop, a snapshot at the log's end is left unread. Otherwise this rebuilds the table, and blocks.
  mutating func open(_ segments: inout LocalSegments, wasClean: Bool) throws(StorageError) {
    guard wasClean, self.snapshots.newestStored == segments.endOffset else { return try self.rebuild(from: &segments) }
    self.table = .stored(at: segments.endOffset)
  }

  /// Reads a snapshot the first time, if the log was closed cleanly.
  mutating func table(of segments: inout LocalSegments) throws(StorageError) -> ProducerTable {
    switch self.table {
    case .loaded(let table): return table
    case .stored(let offset):
      let stored = try self.snapshots.load(at: offset) { segments.report($0) }
      let table = if let stored { stored } else { try self.rebuiltTable(from: &segments) }
      self.table = .loaded(table)
      return table
    }
  }

  /// Takes in a batch that was appended to the active segment.
  mutating func record(_ header: BatchHeader, _ batch: ByteBuffer, in segments: inout LocalSegments, now: Timestamp) {
    switch self.table {
    case .stored:
      if header.producerID.rawValue < 0 { return }
      preconditionFailure("a producer's batch is checked against the table before it is appended")
    case .loaded(var table):
      // Moved out and back, so that the table is not copied.
      self.table = .stored(at: .unknown)
      let end = table.record(ProducerBatch(header, end: TransactionEnd(header, batch: batch)), at: now)
      let firstOpen = table.firstOpenTransactionOffset
      self.table = .loaded(table)
      if let end {
        self.note(ReplayedEnd(transaction: end, segment: segments.activeIndex, firstOpenTransactionOffset: firstOpen), &segments)
      }
    }
  }

  /// Returns how many producers expired. Does not load the table.
  mutating func expire(now: Timestamp, after expiration: Duration) -> Int {
    guard case .loaded(var table) = self.table else { return 0 }
    self.table = .stored(at: .unknown)
    defer { self.table = .loaded(table) }
    return table.expire(now: now, after: expiration)
  }

  // MARK: Transactions

  var hasRecentEnds: Bool { !self.recentEnds.isEmpty }

  /// Markers below the high watermark are committed.
  mutating func forgetEnds(below highWatermark: Offset) {
    if !self.recentEnds.isEmpty { self.recentEnds.removeAll { $0.lastOffset < highWatermark } }
  }

  /// The start of the first transaction that is open, or whose marker is not below `highWatermark`.
  mutating func firstUnstableOffset(of segments: inout LocalSegments, highWatermark: Offset) throws(StorageError) -> Offset? {
    self.forgetEnds(below: highWatermark)
    var first = try self.table(of: &segments).firstOpenTransactionOffset
    for end in self.recentEnds { first = min(first ?? end.firstOffset, end.firstOffset) }
    return first
  }

  /// Of the damage that the table was rebuilt without, the first that is not below `start`.
  func skippedDamage(from start: Offset) -> StorageError? { self.skipped.cause(within: start..<Offset(.max)) }

  /// Throws the damage that lies within one of these. If that was a commit marker, the records before it were not aborted.
  func requireCertain(_ transactions: [AbortedTransaction], from start: Offset) throws(StorageError) {
    if self.skipped.isEmpty { return }
    for each in transactions where max(each.firstOffset, start) < each.lastOffset {
      if let cause = self.skipped.cause(within: max(each.firstOffset, start) + 1..<each.lastOffset) { throw cause }
    }
  }

  private mutating func note(_ end: ReplayedEnd, _ segments: inout LocalSegments) {
    self.recentEnds.append(end.transaction)
    if end.transaction.isCommitted { return }
    segments.noteAborted(AbortedTransaction(end.transaction, firstOpenTransactionOffset: end.firstOpenTransactionOffset), in: end.segment)
  }

  // MARK: Snapshots

  /// A table that is not empty is worth a snapshot. Without one, a recovery reads every header since the last roll.
  func wantsSnapshot(at end: Offset) -> Bool {
    guard case .loaded(let table) = self.table else { return false }
    return !table.isEmpty && self.snapshots.newestStored != end
  }

  /// A snapshot of the log's end, for `snapshots.add`. Nil if there is one already, or if the table is incomplete: that must not outlive
  /// the process.
  mutating func snapshotAtEnd(of segments: inout LocalSegments) throws(StorageError) -> ProducerSnapshots.Pending? {
    guard self.snapshots.newest != segments.endOffset, self.skipped.isEmpty else { return nil }
    return .init(offset: segments.endOffset, bytes: ProducerSnapshot.encode(try self.table(of: &segments)))
  }

  /// The encoded table of the batches before the first segment. Blocks.
  mutating func snapshotAtStart(of segments: inout LocalSegments) throws(StorageError) -> [UInt8] {
    if let pending = self.snapshots.pending.first(where: { $0.offset == segments.baseOffset }) { return pending.bytes }
    return ProducerSnapshot.encode(try self.storedTable(upTo: segments.baseOffset, of: &segments))
  }

  /// The table at the start of a segment, from an earlier snapshot and the batches since. Damaged ones are left out, because they must not
  /// hold up retention. Blocks.
  mutating func snapshot(before index: Int, of segments: inout LocalSegments) throws(DiskError) -> ProducerSnapshots.Pending {
    let offset: Offset = segments[index].baseOffset
    var table: ProducerTable = ProducerTable(endOffset: segments.baseOffset)
    do throws(StorageError) {
      table = try self.storedTable(upTo: offset, of: &segments)
      let known: [AbortedTransaction] = try segments.readableTransactions(from: table.endOffset)
      _ = try self.replay(segments.index(for: table.endOffset)..<index, of: &segments, into: &table, passesDamage: true, known: known)
    } catch { if case .disk(let cause) = error, !cause.isUnreadable { throw cause } }
    table.advance(to: offset)
    return .init(offset: offset, bytes: ProducerSnapshot.encode(table))
  }

  // MARK: Rebuilding

  /// Rebuilds the table, and the indexes of the transactions that were aborted since the snapshot that it starts from. Blocks.
  mutating func rebuild(from segments: inout LocalSegments) throws(StorageError) {
    self.table = .loaded(try self.rebuiltTable(from: &segments))
  }

  /// The segments from `start` to below `end` were replaced. Rebuilds the table if it lacked their damaged batches, and blocks then.
  mutating func noteReplacement(from start: Offset, upTo end: Offset, in segments: inout LocalSegments) throws(StorageError) {
    if self.skipped.hasSegment(in: start..<end) { try self.rebuild(from: &segments) }
  }

  /// The aborted transactions whose markers a segment has, by the markers themselves. Blocks: it reads the segment, and those before it if
  /// there is no snapshot of their end.
  mutating func markedTransactions(of index: Int, in segments: inout LocalSegments) throws(StorageError) -> [AbortedTransaction] {
    var table = try self.storedTable(upTo: segments[index].baseOffset, of: &segments)
    return try self.replay(segments.index(for: table.endOffset)..<index + 1, of: &segments, into: &table)
      .filter { $0.segment == index && !$0.transaction.isCommitted }
      .map { AbortedTransaction($0.transaction, firstOpenTransactionOffset: $0.firstOpenTransactionOffset) }
  }

  private mutating func rebuiltTable(from segments: inout LocalSegments) throws(StorageError) -> ProducerTable {
    if self.store.makes(.forgetsProducers) { return ProducerTable(endOffset: segments.endOffset) }
    var table = try self.storedTable(upTo: segments.endOffset, of: &segments)
    let replayed = segments.index(for: table.endOffset)..<segments.count
    let known: [AbortedTransaction] = try segments.readableTransactions(from: table.endOffset)
    // The earlier entries were synced before the snapshot was written.
    for index in replayed { try self.cutTransactionIndex(of: index, to: table.endOffset, in: &segments) }
    self.recentEnds = []
    self.skipped = SkippedDamage()
    for end in try self.replay(replayed, of: &segments, into: &table, passesDamage: true, known: known) { self.note(end, &segments) }
    table.advance(to: segments.endOffset)
    return table
  }

  /// The table of the newest usable snapshot up to `offset`; without one, an empty table as of the first segment.
  private mutating func storedTable(upTo offset: Offset, of segments: inout LocalSegments) throws(StorageError) -> ProducerTable {
    // A snapshot from before the first segment is worse than none: the batches that would bring it up to date are gone.
    let start = segments.baseOffset
    return try self.snapshots.loadNewest(from: start, through: offset) { segments.report($0) } ?? ProducerTable(endOffset: start)
  }

  /// Takes the batches from the table's end on into it, up to the end of the last of the segments. Returns the transactions that ended.
  ///
  /// - Parameter passesDamage: skips what cannot be read, and remembers that in `skipped`.
  /// - Parameter known: from the transaction indexes, in the order of their markers. Near damage they count instead of the batches.
  private mutating func replay(
    _ indices: Range<Int>, of segments: inout LocalSegments, into table: inout ProducerTable, passesDamage: Bool = false,
    known: [AbortedTransaction] = []
  ) throws(StorageError) -> [ReplayedEnd] {
    var ends: [ReplayedEnd] = []
    var aborts: ArraySlice<AbortedTransaction> = known[...]
    func restoreAborts(below offset: Offset, in segment: Int, openSince: Offset? = nil) {
      while let aborted = aborts.first, aborted.lastOffset < offset {
        aborts.removeFirst()
        let first: Offset = min(aborted.firstOffset, openSince ?? aborted.lastOffset, aborted.lastOffset)
        guard self.skipped.cause(within: first..<aborted.lastOffset + 1) != nil else { continue }
        ends.append(Self.restore(aborted, in: &table, segment: segment))
      }
    }
    let start = table.endOffset
    for index in indices where segments[index].byteCount > 0 {
      var position: Int64 = 0
      if start > segments[index].baseOffset {
        do throws(StorageError) { position = try segments.position(of: start, in: index) } catch {
          // The look-up met the damage. The loop below skips the earlier batches instead.
          guard passesDamage, error.damagedFile != nil else { throw error }
        }
      }
      var batches = try SurvivingBatches(of: segments[index], from: position, passesDamage: passesDamage)
      let base: Offset = segments[index].baseOffset
      let damage: StorageError = .corrupt(path: segments[index].log.path, position: position, reason: "a batch from here on is invalid")
      while let (header, place) = try segments.next(&batches, in: index) {
        let followsDamage: Bool = place != position
        position = place + Int64(header.totalByteCount)
        if header.nextOffset <= start { continue }
        if followsDamage { self.skipped.add(from: table.endOffset, through: header.baseOffset + -1, segment: base, cause: damage) }
        // One flipped bit can turn a commit into an abort, or take a batch out of its transaction.
        let isTransactional: Bool = header.attributes.isControl || header.attributes.isTransactional
        let isChecked: Bool = isTransactional || header.producerID.rawValue >= 0 || !known.isEmpty
        let batch: ByteBuffer? = isChecked ? try segments[index].batch(header, at: place) : nil
        if batch?.withUnsafeReadableBytes({ BatchChecksum.matches(header, $0) }) == false {
          guard passesDamage || !isTransactional else { throw damage }
          if passesDamage { self.skipped.add(from: table.endOffset, through: header.baseOffset, segment: base, cause: damage) }
          if isTransactional { continue }
        }
        restoreAborts(below: header.baseOffset, in: index)
        let end = self.store.makes(.forgetsMarkers) ? nil : batch.flatMap { TransactionEnd(header, batch: $0) }
        let ended: EndedTransaction? = table.record(ProducerBatch(header, end: end), at: segments[index].lastTouched)
        restoreAborts(below: header.nextOffset, in: index, openSince: ended?.firstOffset)
        if let ended, ends.last?.transaction.lastOffset != ended.lastOffset {
          ends.append(ReplayedEnd(transaction: ended, segment: index, firstOpenTransactionOffset: table.firstOpenTransactionOffset))
        }
      }
      if batches.hasPassedDamage, position != segments[index].byteCount {
        self.skipped.add(from: table.endOffset, through: segments.endOffset(of: index) + -1, segment: base, cause: damage)
      }
      restoreAborts(below: segments.endOffset(of: index), in: index)
    }
    return ends
  }

  /// Ends a transaction as the index had it. Otherwise the producer's next marker would decide its outcome.
  private static func restore(_ aborted: AbortedTransaction, in table: inout ProducerTable, segment: Int) -> ReplayedEnd {
    if let producer = table[aborted.producerID], producer.transactionFirstOffset ?? aborted.lastOffset < aborted.lastOffset {
      table.record(
        ProducerBatch(
          producerID: producer.producerID, epoch: producer.epoch, baseSequence: -1, lastSequence: -1, baseOffset: aborted.lastOffset,
          lastOffset: aborted.lastOffset, maxTimestamp: producer.lastTimestamp, isTransactional: true, isControl: true,
          end: TransactionEnd(isCommitted: false, coordinatorEpoch: producer.coordinatorEpoch)))
    }
    let ended: EndedTransaction = .init(
      producerID: aborted.producerID, firstOffset: aborted.firstOffset, lastOffset: aborted.lastOffset, isCommitted: false)
    return ReplayedEnd(transaction: ended, segment: segment, firstOpenTransactionOffset: aborted.lastStableOffset)
  }

  /// Removes the transactions that ended at or after `offset` from a segment's index. Replaces the index first if it is damaged.
  private mutating func cutTransactionIndex(of index: Int, to offset: Offset, in segments: inout LocalSegments) throws(StorageError) {
    if offset <= segments[index].baseOffset { return try segments.clearTransactionIndex(of: index) }
    do { try segments.cutTransactionIndex(of: index, before: offset) } catch {
      guard let reason = error.damage?.reason else { throw error }
      let transactions: [AbortedTransaction]
      do throws(StorageError) { transactions = try self.markedTransactions(of: index, in: &segments) } catch {
        // The records are damaged too, and only an open log gets them repaired.
        guard error.damagedFile != nil, let intact = try segments.intactTransactions(of: index, before: offset) else { throw error }
        transactions = intact
      }
      try segments.replaceTransactionIndex(of: index, with: transactions, reason: reason)
      try segments.cutTransactionIndex(of: index, before: offset)
    }
  }
}
