import Model

/// Tells compaction, as it walks through a log, which records belong to aborted transactions and which markers have nothing left to mark
/// (Kafka's `CleanedTransactionMetadata`).
///
/// A marker outlives its transaction's records: whoever reads the log must be able to tell what became of them.
public struct CompactedTransactions: Sendable {
  private struct Aborted: Sendable {
    var transaction: AbortedTransaction
    /// A batch of it was there.
    var hasBatches = false
  }
  /// Those that begin further on, the last first.
  private var coming: [AbortedTransaction] = []
  private var aborted: [ProducerID: Aborted] = [:]
  private var committed: Set<ProducerID> = []
  /// The aborted transactions whose markers were met, and of which the log still has batches: for the index of what is written.
  public private(set) var kept: [AbortedTransaction] = []

  public init() {}

  /// Nothing was added or noted yet.
  public var isEmpty: Bool { self.coming.isEmpty && self.aborted.isEmpty && self.committed.isEmpty && self.kept.isEmpty }

  /// Adds aborted transactions that begin in the part of the log which comes next, in any order.
  public mutating func add(_ transactions: [AbortedTransaction]) {
    self.coming = (self.coming + transactions).sorted { $0.firstOffset > $1.firstOffset }
  }

  /// Gives `kept` back and forgets it.
  public mutating func takeKept() -> [AbortedTransaction] {
    defer { self.kept = [] }
    return self.kept
  }

  /// Takes note of a batch of records. Returns whether they were aborted.
  public mutating func note(_ producer: ProducerID, isTransactional: Bool, lastOffset: Offset) -> Bool {
    self.begin(upTo: lastOffset)
    guard isTransactional else { return false }
    self.endIfPassed(producer, lastOffset)
    if self.aborted[producer] != nil {
      self.aborted[producer]!.hasBatches = true
      return true
    }
    self.committed.insert(producer)
    return false
  }

  /// Takes note of a marker; `isCommitted` is nil where an earlier compaction took its record. Returns whether it has nothing to mark.
  public mutating func noteMarker(_ producer: ProducerID, isCommitted: Bool?, offset: Offset) -> Bool {
    self.begin(upTo: offset)
    self.endIfPassed(producer, offset)
    switch isCommitted {
    case nil:
      // Whatever there was of the transaction is gone, and what comes next belongs to another.
      self.aborted[producer] = nil
      self.committed.remove(producer)
      return true
    case true?: return self.committed.remove(producer) == nil
    case false?:
      guard let ended = self.aborted.removeValue(forKey: producer), ended.hasBatches else { return true }
      self.kept.append(ended.transaction)
      return false
    }
  }

  /// A repair does not restore a marker that was deleted.
  private mutating func endIfPassed(_ producer: ProducerID, _ offset: Offset) {
    if let open = self.aborted[producer], open.transaction.lastOffset < offset { self.aborted[producer] = nil }
  }

  private mutating func begin(upTo offset: Offset) {
    while let next = self.coming.last, next.firstOffset <= offset {
      self.aborted[next.producerID] = Aborted(transaction: next)
      self.coming.removeLast()
    }
  }
}
