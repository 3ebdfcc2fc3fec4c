import Environment
import LogCore
import Model
import NIOCore
import Records

extension PartitionLog {
  /// The partition's idempotent producers. Reads a snapshot the first time, if the log was closed cleanly.
  public mutating func producerTable() throws(StorageError) -> ProducerTable {
    switch self.producers {
    case .loaded(let table): return table
    case .stored(let offset):
      var table = try self.loadSnapshot(at: offset)
      if table == nil { table = try self.rebuildProducers() }
      self.producers = .loaded(table!)
      return table!
    }
  }

  /// Whether somebody has asked for the producers since the log was opened.
  public var knowsProducers: Bool { if case .loaded = self.producers { true } else { false } }

  /// Forgets producers that were silent for `producer.id.expiration.ms`. Returns how many. Does nothing to a log that is idle
  /// since it was opened.
  @discardableResult
  public mutating func expireProducers(now: Timestamp) -> Int {
    guard case .loaded(var table) = self.producers else { return 0 }
    self.producers = .loaded(ProducerTable())
    defer { self.producers = .loaded(table) }
    return table.expire(now: now, after: self.config.producerIDExpiration)
  }

  /// The earlier append that `header` repeats, or nil if it is to be appended.
  mutating func earlierAppend(
    of header: BatchHeader, _ bytes: ByteBuffer, origin: AppendOrigin, admitsStrangers: Bool
  ) throws(StorageError) -> AppendedBatch? {
    let table = try self.producerTable()
    let batch = ProducerBatch(header, end: TransactionEnd(header, batch: bytes))
    do { return try table.check(batch, origin: origin, admitsStrangers: admitsStrangers) } catch { throw .producer(error) }
  }

  mutating func recordProducer(_ header: BatchHeader, _ batch: ByteBuffer, now: Timestamp) {
    switch self.producers {
    case .stored:
      // Nobody asked for the table yet, and this batch has no producer: the snapshot and the batches after it have it all.
      if header.producerID.rawValue < 0 { return }
      preconditionFailure("a producer's batch is checked against the table before it is appended")
    case .loaded(var table):
      // Moved out and back, so that the table is not copied.
      self.producers = .stored(at: .unknown)
      let end = table.record(ProducerBatch(header, end: TransactionEnd(header, batch: batch)), at: now)
      let firstOpen = table.firstOpenTransactionOffset
      self.producers = .loaded(table)
      if let end { self.noteEnd(end, in: self.activeIndex, firstOpenTransactionOffset: firstOpen) }
    }
  }

  /// What is to be written as the snapshot of the log's end; nil if that stands already.
  mutating func producerSnapshotAtEnd() throws(StorageError) -> PendingSnapshot? {
    let newest = max(self.snapshots.last ?? .unknown, self.pendingSnapshots.last?.offset ?? .unknown)
    // One that is not whole is not to outlive this process.
    guard newest != self.logEndOffset, self.producersLackFrom == nil else { return nil }
    return PendingSnapshot(offset: self.logEndOffset, bytes: ProducerSnapshot.encode(try self.producerTable()))
  }

  // MARK: Loading

  private func snapshotPath(_ offset: Offset) -> String { self.directory + "/" + LogFileName.name(offset, .producerSnapshot) }

  /// The table in the snapshot at `offset`; nil, with a notice, if it cannot be used. It is removed then.
  mutating func loadSnapshot(at offset: Offset) throws(StorageError) -> ProducerTable? {
    let path = self.snapshotPath(offset)
    do {
      guard let bytes = try SmallFile.read(path, on: self.store.disk) else {
        self.snapshots.removeAll { $0 == offset }
        return nil
      }
      return try ProducerSnapshot.decode(bytes, endOffset: offset)
    } catch {
      if let error = error as? DiskError, !error.isUnreadable { throw .disk(error) }
      self.pendingNotices.append(.snapshotDiscarded(path: path, reason: "\(error)"))
      self.snapshots.removeAll { $0 == offset }
      try onDisk { () throws(DiskError) in try self.store.disk.removeFile(path) }
      return nil
    }
  }

  /// Makes the table from the newest snapshot that can be used and the headers of the batches after it, and with it what is listed of the
  /// transactions that were aborted since. Blocks.
  mutating func rebuildProducers() throws(StorageError) -> ProducerTable {
    if self.store.makes(.forgetsProducers) { return ProducerTable(endOffset: self.logEndOffset) }
    var table = try self.storedProducers(upTo: self.logEndOffset)
    let first = self.segmentIndex(for: table.endOffset)
    // What is listed of the time before was synced before the snapshot was written.
    for index in first..<self.segments.count { try self.cutTransactionIndex(of: index, to: table.endOffset) }
    self.recentEnds = []
    self.producersLackFrom = nil
    for end in try self.replay(in: first..<self.segments.count, into: &table, passesDamage: true) {
      self.noteEnd(end.transaction, in: end.segment, firstOpenTransactionOffset: end.firstOpenTransactionOffset)
    }
    table.advance(to: self.logEndOffset)
    return table
  }

  /// The producers of the newest snapshot up to `offset` that can be used; none, as of the log's first segment, if there is no such.
  mutating func storedProducers(upTo offset: Offset) throws(StorageError) -> ProducerTable {
    // One from before the first segment knows nothing of the batches in between: worse than none, for what it says is out of date.
    while let newest = self.snapshots.last(where: { $0 <= offset }), newest >= self.segments[0].baseOffset {
      if let stored = try self.loadSnapshot(at: newest) { return stored }
    }
    return ProducerTable(endOffset: self.segments[0].baseOffset)
  }

  /// A transaction that ended in a segment, and where the first one began that was open still.
  struct ReplayedEnd {
    var transaction: EndedTransaction
    var segment: Int
    var firstOpenTransactionOffset: Offset?
  }

  /// Takes the batches from the table's end on into it, up to the end of the last of the segments. Returns the transactions that ended.
  ///
  /// - Parameter passesDamage: leaves out what cannot be read, and remembers that in `producersLackFrom`.
  mutating func replay(
    in segments: Range<Int>, into table: inout ProducerTable, passesDamage: Bool = false
  ) throws(StorageError) -> [ReplayedEnd] {
    var ends: [ReplayedEnd] = []
    let start = table.endOffset
    for index in segments where self.segments[index].byteCount > 0 {
      var position: Int64 = 0
      if start > self.segments[index].baseOffset {
        do throws(StorageError) { position = try self.position(of: start, in: index) } catch {
          // The damage lies where the place is looked for: what is in front of it is passed over below.
          guard passesDamage, error.damagedFile != nil else { throw error }
        }
      }
      var batches = try SurvivingBatches(of: self.segments[index], from: position, passesDamage: passesDamage)
      while let (header, place) = try batches.next(of: &self.segments[index]) {
        if header.nextOffset <= start { continue }
        let isMarker = header.attributes.isControl && !self.store.makes(.forgetsMarkers)
        let end = isMarker ? TransactionEnd(header, batch: try self.batch(at: place, header, in: index)) : nil
        if let ended = table.record(ProducerBatch(header, end: end)) {
          ends.append(
            ReplayedEnd(transaction: ended, segment: index, firstOpenTransactionOffset: table.firstOpenTransactionOffset))
        }
      }
      if batches.hasPassedDamage { self.producersLackFrom = self.producersLackFrom ?? self.segments[index].baseOffset }
    }
    return ends
  }

  func batch(at position: Int64, _ header: BatchHeader, in index: Int) throws(StorageError) -> ByteBuffer {
    try self.segments[index].content().buffer(at: position, count: header.totalByteCount)
  }
}

extension ProducerBatch {
  init(_ header: BatchHeader, end: TransactionEnd? = nil) {
    self.init(
      producerID: header.producerID, epoch: header.producerEpoch, baseSequence: header.baseSequence, lastSequence: header.lastSequence,
      baseOffset: header.baseOffset, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp,
      isTransactional: header.attributes.isTransactional, isControl: header.attributes.isControl, end: end)
  }
}
