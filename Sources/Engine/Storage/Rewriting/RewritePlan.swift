import Environment
import LogCore
import Model

/// What is needed to write segments of a log anew: the log as it was when that began.
struct RewritePlan: Sendable {
  /// All of the log's.
  var segments: [Segment]
  /// Of what is behind the last of them.
  var expectedAtEnd: ExpectedHeaders
  var indexInterval: Int
  var sealing: SealingConfig?
  var now: Timestamp
  var generation: UInt64
  var gate: SnapshotGate
  var directory: String
  var store: LogDirectory
  var topicPartition: TopicPartition

  func expectedHeaders(of index: Int) -> ExpectedHeaders {
    var expected = self.expectedAtEnd
    if index + 1 < self.segments.count { expected.endOffset = self.segments[index + 1].baseOffset }
    return expected
  }

  func reader(of index: Int) -> BatchReader { BatchReader(self.segments[index], self.expectedHeaders(of: index)) }

  /// The aborted transactions whose markers a segment has.
  func transactions(of index: Int) throws(StorageError) -> [AbortedTransaction] {
    var (segment, transactions) = (self.segments[index], [AbortedTransaction]())
    _ = try segment.transactionIndex.walk(skippingWhile: { _ in false }) { transaction in
      transactions.append(transaction)
      return true
    }
    return transactions
  }

  /// Nothing was cut from the log since.
  var isCurrent: Bool { self.generation == self.gate.generation }

  /// Runs a step of what reads the segments, without the lock of the log's owner. Nil if the log was cut or shortened: what is cut or
  /// deleted while it is read looks damaged, or is not there.
  func whileCurrent<Result>(_ step: () throws(StorageError) -> Result) throws(StorageError) -> Result? {
    guard self.isCurrent else { return nil }
    do throws(StorageError) { return try step() } catch {
      if !self.isCurrent { return nil }
      if case .disk(let cause) = error, cause.kind == .notFound { return nil }
      throw error
    }
  }

  /// `segment` in the place of `count` segments from number `start` on.
  func replacement(_ segment: Segment, of start: Int, count: Int) -> SegmentReplacement {
    SegmentReplacement(
      segment: segment, replaced: self.segments[start..<start + count].map { $0.baseOffset },
      endOffset: self.segments[start + count].baseOffset, generation: self.generation, gate: self.gate, directory: self.directory,
      store: self.store, topicPartition: self.topicPartition, usesSwapFiles: self.store.format.usesSwapFiles && segment.sealed == nil)
  }
}
