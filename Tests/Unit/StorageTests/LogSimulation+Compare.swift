import Base
import Compression
import LogCore
import Model
import Records
import Storage
import VirtualWorld

extension LogSimulation {
  /// Asks the log everything that it answers, and the model too.
  mutating func compare(_ log: inout PartitionLog) throws {
    guard log.logStartOffset.rawValue == self.logStartOffset else {
      throw Failure(description: "the log starts at \(log.logStartOffset), not \(self.logStartOffset)")
    }
    guard log.recoveryPoint <= log.flushedOffset, log.flushedOffset <= log.logEndOffset, log.logStartOffset <= log.logEndOffset else {
      throw Failure(description: "recovery point \(log.recoveryPoint), flushed \(log.flushedOffset), end \(log.logEndOffset)")
    }
    let visible = self.batches.filter { $0.header.lastOffset.rawValue >= self.logStartOffset }
    let maxBytes = Int.random(in: 1...3_000, using: &self.generator)
    let all = try log.readAll(maxBytes: maxBytes)
    guard all == visible.flatMap({ $0.bytes }) else { throw Failure(description: "reading all in pieces of \(maxBytes) bytes is wrong") }
    try self.compareRead(&log, visible)
    try self.compareTimestamps(&log, visible)
    if self.options.hasTransactions { try self.compareTransactions(&log) }
    self.epochFloor = max(self.epochFloor, self.logStartOffset)
    for batch in visible where batch.header.baseOffset.rawValue >= self.epochFloor {
      guard log.leaderEpochs.epoch(at: batch.header.baseOffset) == batch.header.partitionLeaderEpoch else {
        throw Failure(
          description:
            "offset \(batch.header.baseOffset): epoch \(batch.header.partitionLeaderEpoch) expected in \(log.leaderEpochs.entries)")
      }
    }
  }

  /// The transactions in the model: where those that are open began, and those that were aborted.
  var transactions: (open: [Int64: Offset], aborted: [(producer: Int64, first: Offset, last: Offset)]) {
    var (open, aborted): ([Int64: Offset], [(producer: Int64, first: Offset, last: Offset)]) = ([:], [])
    for batch in self.batches where batch.header.attributes.isTransactional {
      let producer = batch.header.producerID.rawValue
      if !batch.header.attributes.isControl {
        if open[producer] == nil { open[producer] = batch.header.baseOffset }
        continue
      }
      // The key of its only record: version and type, behind a length, attributes and two deltas of a byte each, and its own length.
      let isAborted = batch.bytes[BatchHeader.byteCount + 5 + 3] == 0
      if let first = open.removeValue(forKey: producer), isAborted { aborted.append((producer, first, batch.header.lastOffset)) }
    }
    return (open, aborted)
  }

  private mutating func compareTransactions(_ log: inout PartitionLog) throws {
    let (open, aborted) = self.transactions
    let first = try log.firstUnstableOffset(highWatermark: log.logEndOffset)
    // Of one whose beginning was deleted the log may know the beginning or not.
    if !self.mayHaveOldTransactions, !open.values.contains(where: { $0.rawValue < self.logStartOffset }), first != open.values.min() {
      throw Failure(description: "the first open transaction begins at \(String(describing: first)), expected \(open)")
    }
    guard log.logStartOffset < log.logEndOffset else { return }
    let from = Offset(Int64.random(in: log.logStartOffset.rawValue..<log.logEndOffset.rawValue, using: &self.generator))
    let end = Offset(Int64.random(in: from.rawValue...log.logEndOffset.rawValue, using: &self.generator))
    let expected = aborted.filter { $0.first.rawValue >= self.logStartOffset && $0.last >= from && $0.first < end }
    let found = try log.abortedTransactions(from: from, upTo: end)
    for transaction in found where !aborted.contains(where: { $0.last == transaction.lastOffset }) && !self.mayHaveOldTransactions {
      throw Failure(description: "from \(from) up to \(end): an aborted transaction that is none: \(transaction)")
    }
    for transaction in expected
    where !found.contains(where: {
      $0.lastOffset == transaction.last && $0.firstOffset == transaction.first && $0.producerID.rawValue == transaction.producer
    }) {
      throw Failure(description: "from \(from) up to \(end): \(transaction) is missing in \(found)")
    }
  }

  private mutating func compareRead(_ log: inout PartitionLog, _ visible: [StoredBatch]) throws {
    guard log.logStartOffset < log.logEndOffset else { return }
    let from = Offset(Int64.random(in: log.logStartOffset.rawValue..<log.logEndOffset.rawValue, using: &self.generator))
    let end = Offset(Int64.random(in: from.rawValue...log.logEndOffset.rawValue, using: &self.generator))
    let maxBytes = Int.random(in: 1...1_500, using: &self.generator)
    let minOneBatch = Bool.random(using: &self.generator)
    let slice = try log.read(from: from, maxBytes: maxBytes, upTo: end, minOneBatch: minOneBatch)
    let found = headers(in: try slice.bytes())
    let readable = visible.filter { $0.header.lastOffset >= from && $0.header.lastOffset < end }
    guard Array(readable.prefix(found.count).map { $0.header }) == found else {
      throw Failure(description: "reading from \(from) up to \(end), \(maxBytes) bytes: found offsets \(found.map { $0.baseOffset })")
    }
    if let last = found.last, slice.nextOffset < last.nextOffset {
      throw Failure(description: "next offset \(slice.nextOffset) after \(last.lastOffset)")
    }
    if found.isEmpty, let first = readable.first, minOneBatch || first.bytes.count <= maxBytes {
      throw Failure(description: "nothing read from \(from) up to \(end), \(maxBytes) bytes, though a batch is there")
    }
    if slice.byteCount > maxBytes, found.count > 1 || !minOneBatch {
      throw Failure(description: "\(slice.byteCount) bytes read, \(maxBytes) asked for")
    }
  }

  private mutating func compareTimestamps(_ log: inout PartitionLog, _ visible: [StoredBatch]) throws {
    let records = visible.flatMap { batch in
      batch.timestamps.enumerated().map { (offset: batch.header.baseOffset + Int64($0.offset), timestamp: $0.element) }
    }.filter { $0.offset.rawValue >= self.logStartOffset }
    let target = Int64.random(in: 0...self.clock + 500, using: &self.generator)
    let expected = records.first { $0.timestamp >= target }
    let found = try log.offset(forTimestamp: Timestamp(target), upTo: log.logEndOffset, using: self.decompressor)
    guard found?.offset == expected?.offset, found?.timestamp.rawValue == expected?.timestamp else {
      throw Failure(description: "time \(target): \(String(describing: found)), expected \(String(describing: expected))")
    }
    for end in [log.logEndOffset, visible.randomElement(using: &self.generator)?.header.baseOffset ?? .zero] {
      let seen = records.filter { $0.offset < end }
      let youngest = seen.map { $0.timestamp }.max()
      let first = seen.first { $0.timestamp == youngest }
      let foundYoungest = try log.offsetOfMaxTimestamp(upTo: end, using: self.decompressor)
      guard foundYoungest?.timestamp.rawValue == youngest, foundYoungest?.offset == first?.offset else {
        throw Failure(description: "youngest below \(end): \(String(describing: foundYoungest)), expected \(String(describing: first))")
      }
    }
  }
}
