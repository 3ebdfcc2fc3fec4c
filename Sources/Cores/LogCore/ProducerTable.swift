import Model

/// Where an appended batch comes from, which says what is checked (Kafka's `AppendOrigin`).
public enum AppendOrigin: Hashable, Sendable {
  /// A client's Produce request: epoch and sequence are checked, duplicates recognised.
  case client
  /// A coordinator on this node: only the epoch is checked.
  case coordinator
  /// The partition's leader, which has checked already; or this log itself, replayed.
  case replication
}

/// What the producer table wants to know of a batch.
public struct ProducerBatch: Hashable, Sendable {
  public var producerID: ProducerID
  public var epoch: ProducerEpoch
  public var baseSequence: Int32
  public var lastSequence: Int32
  public var baseOffset: Offset
  public var lastOffset: Offset
  public var maxTimestamp: Timestamp
  public var isTransactional: Bool
  public var isControl: Bool
  /// What a control batch says of the producer's transaction. Nil also where compaction has removed the marker.
  public var end: TransactionEnd?

  public init(
    producerID: ProducerID, epoch: ProducerEpoch, baseSequence: Int32, lastSequence: Int32, baseOffset: Offset,
    lastOffset: Offset, maxTimestamp: Timestamp, isTransactional: Bool = false, isControl: Bool = false, end: TransactionEnd? = nil
  ) {
    self.producerID = producerID
    self.epoch = epoch
    self.baseSequence = baseSequence
    self.lastSequence = lastSequence
    self.baseOffset = baseOffset
    self.lastOffset = lastOffset
    self.maxTimestamp = maxTimestamp
    self.isTransactional = isTransactional
    self.isControl = isControl
    self.end = end
  }
}

/// A batch that was appended before, as the answer to its repetition needs it.
public struct AppendedBatch: Hashable, Sendable {
  public var lastSequence: Int32
  public var lastOffset: Offset
  /// Last minus first, of offsets and of sequences alike.
  public var offsetDelta: Int32
  public var timestamp: Timestamp

  public init(lastSequence: Int32, lastOffset: Offset, offsetDelta: Int32, timestamp: Timestamp) {
    (self.lastSequence, self.lastOffset, self.offsetDelta, self.timestamp) = (lastSequence, lastOffset, offsetDelta, timestamp)
  }

  public var baseOffset: Offset { self.lastOffset + -Int64(self.offsetDelta) }
  /// Sequences wrap from `Int32.max` to 0.
  public var baseSequence: Int32 {
    self.lastSequence >= self.offsetDelta
      ? self.lastSequence - self.offsetDelta
      : Int32(truncatingIfNeeded: Int64(Int32.max) - Int64(self.offsetDelta) + Int64(self.lastSequence) + 1)
  }
}

/// Why a producer's batch is refused.
public enum ProducerRefusal: Error, Hashable, Sendable {
  case invalidProducerEpoch(ProducerID, got: ProducerEpoch, current: ProducerEpoch)
  case outOfOrderSequence(ProducerID, got: Int32, lastSequence: Int32)
  /// The producer is not known, and this is not its first batch.
  case unknownProducer(ProducerID, got: Int32)
  /// A batch outside a transaction from a producer that has one open.
  case invalidTransactionState(ProducerID)
  /// The marker comes from a transaction coordinator that has been replaced.
  case coordinatorFenced(ProducerID, got: Int32, current: Int32)

  /// What belongs before the batch is not there, as far as is known. Not where the batch is one from before.
  public var isGap: Bool {
    switch self {
    case .outOfOrderSequence(_, let got, let last): SequenceNumber.distance(from: last, to: got) > 0
    case .unknownProducer: true
    case .invalidProducerEpoch, .invalidTransactionState, .coordinatorFenced: false
    }
  }
}

/// The numbers that a producer gives its records in a partition; they wrap from `Int32.max` to 0.
enum SequenceNumber {
  static func distance(from a: Int32, to b: Int32) -> Int32 {
    let distance = (Int64(b) - Int64(a)) & 0x7FFF_FFFF
    return Int32(distance < 1 << 30 ? distance : distance - 1 << 31)
  }
}

/// What a partition knows of one producer.
public struct ProducerEntry: Hashable, Sendable {
  public static let batchesKept = 5

  public var producerID: ProducerID
  public var epoch: ProducerEpoch
  /// The last batches of this epoch, oldest first; at most five.
  public var batches: [AppendedBatch] = []
  /// When it wrote last.
  public var lastTimestamp: Timestamp
  public var coordinatorEpoch: Int32 = -1
  /// Where the producer's open transaction began in this log.
  public var transactionFirstOffset: Offset?

  /// Whether a transaction is open that the producer began in this epoch. One of an epoch before is decided, and its marker on the way.
  public func hasOpenTransaction(in epoch: ProducerEpoch) -> Bool { self.transactionFirstOffset != nil && self.epoch == epoch }

  public var lastSequence: Int32 { self.batches.last?.lastSequence ?? -1 }
  public var lastOffset: Offset { self.batches.last?.lastOffset ?? .unknown }
}

/// The idempotent producers of one partition: who they are, their last batches, and what they may append next (KIP-98, KIP-360).
public struct ProducerTable: Hashable, Sendable {
  /// Never iterated but in the order of the ids.
  private var entries: [ProducerID: ProducerEntry] = [:]
  /// Where the transactions that are open began, ascending.
  private var openTransactions: [Offset] = []
  /// The table covers the log up to here.
  public private(set) var endOffset: Offset

  public init(endOffset: Offset = .zero) { self.endOffset = endOffset }

  public init(entries: [ProducerEntry], endOffset: Offset) {
    self.endOffset = endOffset
    // A list: any order of it gives the same table.
    for entry in entries { self.entries[entry.producerID] = entry }
    self.openTransactions = self.entries.values.compactMap(\.transactionFirstOffset).sorted()
  }

  public var isEmpty: Bool { self.entries.isEmpty }
  public var count: Int { self.entries.count }
  public subscript(_ id: ProducerID) -> ProducerEntry? { self.entries[id] }
  public var sortedEntries: [ProducerEntry] { self.entries.values.sorted { $0.producerID < $1.producerID } }

  /// Checks a batch before it is appended. Returns the earlier append if this is its repetition (then nothing is to be
  /// written, and it is answered with the offsets it got), nil if it may be appended.
  ///
  /// - Parameter admitsStrangers: whether a producer that is not known may begin anywhere, as retention may have removed its past.
  public func check(
    _ batch: ProducerBatch, origin: AppendOrigin, admitsStrangers: Bool = true
  ) throws(ProducerRefusal) -> AppendedBatch? {
    guard origin != .replication else { return nil }
    guard let entry = self.entries[batch.producerID] else {
      if !admitsStrangers, origin == .client, batch.baseSequence > 0 { throw .unknownProducer(batch.producerID, got: batch.baseSequence) }
      return nil
    }
    if origin == .client, batch.epoch == entry.epoch {
      for earlier in entry.batches where earlier.lastSequence == batch.lastSequence && earlier.baseSequence == batch.baseSequence {
        return earlier
      }
    }
    if batch.epoch < entry.epoch {
      throw .invalidProducerEpoch(batch.producerID, got: batch.epoch, current: entry.epoch)
    }
    if let end = batch.end, end.coordinatorEpoch < entry.coordinatorEpoch {
      throw .coordinatorFenced(batch.producerID, got: end.coordinatorEpoch, current: entry.coordinatorEpoch)
    }
    if origin == .client {
      if batch.epoch != entry.epoch {
        // A new epoch counts from 0.
        if batch.baseSequence != 0 { throw .outOfOrderSequence(batch.producerID, got: batch.baseSequence, lastSequence: -1) }
      } else if entry.batches.isEmpty {
        // Only its marker is left of what it sent, or it begins its next transaction.
        if !admitsStrangers, batch.baseSequence > 0 { throw .unknownProducer(batch.producerID, got: batch.baseSequence) }
      } else {
        let last = entry.lastSequence
        let expected = last == Int32.max ? 0 : last + 1
        if batch.baseSequence != expected {
          throw .outOfOrderSequence(batch.producerID, got: batch.baseSequence, lastSequence: last)
        }
      }
    }
    if entry.transactionFirstOffset != nil, !batch.isTransactional, !batch.isControl {
      throw .invalidTransactionState(batch.producerID)
    }
    return nil
  }

  /// Takes note of a batch that was appended. Returns the transaction that it ended, if it had records here.
  ///
  /// - Parameter time: when it was; `none` where only the log is left to say. Its records may have timestamps of long ago.
  @discardableResult
  public mutating func record(_ batch: ProducerBatch, at time: Timestamp = .none) -> EndedTransaction? {
    self.endOffset = max(self.endOffset, batch.lastOffset + 1)
    guard batch.producerID.rawValue >= 0 else { return nil }
    let change = self.entries[
      batch.producerID, default: ProducerEntry(producerID: batch.producerID, epoch: batch.epoch, lastTimestamp: .none)
    ].record(batch, at: time)
    switch change {
    case .nothing: return nil
    case .began(let offset):
      // Offsets ascend, and with them the beginnings.
      self.openTransactions.append(offset)
      return nil
    case .ended(let first):
      if let place = self.openTransactions.firstIndex(of: first) { self.openTransactions.remove(at: place) }
      return batch.end.map {
        EndedTransaction(producerID: batch.producerID, firstOffset: first, lastOffset: batch.lastOffset, isCommitted: $0.isCommitted)
      }
    }
  }

  /// Takes note that the log goes on to `offset` without a producer's batch.
  public mutating func advance(to offset: Offset) { self.endOffset = max(self.endOffset, offset) }

  /// Forgets producers that were silent for `expiration`, unless they have a transaction open. Returns how many.
  @discardableResult
  public mutating func expire(now: Timestamp, after expiration: Duration) -> Int {
    let limit = expiration.exactMilliseconds
    if limit == .max { return 0 }
    let before = self.entries.count
    // What stays is the same in any order.
    self.entries = self.entries.filter { _, entry in
      entry.transactionFirstOffset != nil || entry.lastTimestamp.rawValue > now.rawValue - limit
    }
    return before - self.entries.count
  }

  /// Where the earliest open transaction begins; nil if none is open.
  public var firstOpenTransactionOffset: Offset? { self.openTransactions.first }
}

/// What a batch does to its producer's transaction.
private enum TransactionChange { case nothing, began(Offset), ended(first: Offset) }

extension ProducerEntry {
  fileprivate mutating func record(_ batch: ProducerBatch, at time: Timestamp) -> TransactionChange {
    if batch.epoch != self.epoch {
      self.epoch = batch.epoch
      self.batches.removeAll(keepingCapacity: true)
    }
    self.lastTimestamp = max(batch.maxTimestamp, time)
    if batch.isControl {
      guard let end = batch.end else { return .nothing }
      self.coordinatorEpoch = end.coordinatorEpoch
      defer { self.transactionFirstOffset = nil }
      return self.transactionFirstOffset.map { .ended(first: $0) } ?? .nothing
    }
    if self.batches.count == Self.batchesKept { self.batches.removeFirst() }
    self.batches.append(
      AppendedBatch(
        lastSequence: batch.lastSequence, lastOffset: batch.lastOffset,
        offsetDelta: Int32(truncatingIfNeeded: batch.lastOffset - batch.baseOffset), timestamp: batch.maxTimestamp))
    guard batch.isTransactional, self.transactionFirstOffset == nil else { return .nothing }
    self.transactionFirstOffset = batch.baseOffset
    return .began(batch.baseOffset)
  }
}
