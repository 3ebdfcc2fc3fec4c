import Environment
import LogCore
import Model
import Records
import Synchronization

/// What reading a segment from its beginning to its end has shown.
public struct ScrubReport: Hashable, Sendable {
  public var baseOffset: Offset
  /// Where the next segment begins, or the log ended.
  public var endOffset: Offset
  /// Of the batches that are whole, without the compression of the segment.
  public var byteCount: Int64 = 0
  public var damages: [DamagedRange] = []
}

/// Reads one segment, a step at a time, and says what of it is damaged.
///
/// Works without the lock of the log's owner, who makes sure that nobody rewrites the segment meanwhile.
public final class SegmentScrub: Sendable {
  public enum Outcome: Sendable {
    /// So many bytes were read; more is to be done.
    case working
    case scrubbed(ScrubReport)
    /// The log was truncated or shortened: nothing is known of the segment.
    case abandoned
  }
  private struct State {
    var scan: SegmentScan
    /// Nil for the active segment, whose indexes grow.
    var audit: IndexAudit?
    var report: ScrubReport
    /// What the list of aborted transactions should say, if that is damaged.
    var transactions: [AbortedTransaction]?
  }
  /// Where the next segment begins; nil if this is the last.
  public let nextOffset: Offset?
  private let plan: RewritePlan
  private let index: Int
  private let state: Mutex<State>

  /// - Parameter index: of the segment in the plan.
  init(_ plan: RewritePlan, _ index: Int) {
    self.index = index
    let (segment, expected) = (plan.segments[index], plan.expectedHeaders(of: index))
    self.nextOffset = index + 1 < plan.segments.count ? expected.endOffset : nil
    self.plan = plan
    self.state = Mutex(
      State(
        scan: SegmentScan(segment, expected),
        audit: index + 1 < plan.segments.count ? IndexAudit(segment, interval: plan.indexInterval) : nil,
        report: ScrubReport(baseOffset: segment.baseOffset, endOffset: expected.endOffset)))
  }

  /// Reads about `byteCount` bytes. Blocks: on a lane of its own.
  public func step(byteCount: Int64) throws(StorageError) -> Outcome {
    let result = self.state.withLock { state in
      Result { () throws(StorageError) in try self.plan.whileCurrent { () throws(StorageError) in try Self.step(&state, byteCount) } }
    }
    let outcome = try result.get()
    // What was cut meanwhile looked damaged.
    return self.isCurrent ? outcome ?? .abandoned : .abandoned
  }

  private static func step(_ state: inout State, _ byteCount: Int64) throws(StorageError) -> Outcome {
    let target = state.scan.position + max(byteCount, 1)
    while state.scan.position < target {
      switch try state.scan.next() {
      case .batch(let batch, let position):
        state.report.byteCount += Int64(batch.header.totalByteCount)
        try state.audit?.note(batch.header, at: position)
      case .damage(let damage):
        state.report.damages.append(damage)
        // What an index should say of a damaged segment is not known.
        state.audit = nil
      case nil:
        try state.audit?.finish()
        return .scrubbed(state.report)
      }
    }
    return .working
  }

  /// The segment with its indexes as they should be, and what is wrong with those that it has; nil if nothing is.
  func takeRebuilt() -> (segment: Segment, path: String, reason: String)? {
    self.state.withLock { state in
      guard let audit = state.audit, let fault = audit.fault else { return nil }
      return (audit.rebuilt, fault.path, fault.reason)
    }
  }

  /// The list of aborted transactions is damaged: `readTransactions` comes before the scrub's end.
  public var lacksTransactions: Bool {
    let path = self.plan.segments[self.index].transactionIndex.slot.path
    return self.state.withLock { $0.audit?.fault?.path == path }
  }

  /// Finds out what the list should say. Blocks, and reads the segment once more: without the lock of the log's owner, from a copy.
  public func readTransactions(of log: PartitionLog) throws(StorageError) {
    var (segments, producers) = (log.segments, log.producers)
    // Retention may have removed others in front of it since.
    let base = self.plan.segments[self.index].baseOffset
    guard let index = segments.index(ofBaseOffset: base) else { return }
    let transactions = try self.plan.whileCurrent { () throws(StorageError) in try producers.markedTransactions(of: index, in: &segments) }
    self.state.withLock { $0.transactions = transactions }
  }

  var markedTransactions: [AbortedTransaction]? { self.state.withLock { $0.transactions } }

  var isCurrent: Bool { self.plan.isCurrent }
}
