import Environment
import LogCore
import Model
import Synchronization

/// Writes closed segments of one log anew, a step at a time: to compact them, or to seal one.
///
/// Works without the lock of the log's owner, who puts each new segment in its place.
public final class LogRewrite: Sendable {
  public enum Outcome: Sendable {
    /// So many bytes were read; more is to be done.
    case working
    /// To be put in its place before the next step.
    case replace(SegmentReplacement)
    case compacted(CompactionReport)
    case sealed(SealingReport)
    /// The log was truncated or shortened: nothing more will come of this.
    case abandoned
  }
  enum Round: ~Copyable {
    case compaction(CompactionRound)
    case sealing(SealingRound)
  }

  /// It decompresses batches, which then count toward `retention.bytes` at their full size.
  public let recompresses: Bool
  private let plan: RewritePlan
  private let round: Mutex<Round>

  init(_ plan: RewritePlan, _ round: consuming sending Round, recompresses: Bool = false) {
    (self.plan, self.recompresses) = (plan, recompresses)
    self.round = Mutex(round)
  }

  /// False once the log was truncated or shortened.
  public var isCurrent: Bool { self.plan.isCurrent }

  /// How far it is: bytes read of those to be read.
  public var progress: (done: Int64, total: Int64) {
    self.round.withLock { round in
      switch round {
      case .compaction(let compaction): (compaction.report.readByteCount, compaction.byteCount)
      case .sealing(let sealing): (sealing.readByteCount, sealing.byteCount)
      }
    }
  }

  /// Reads about `byteCount` bytes and writes what comes of them. Blocks: on a lane of its own, without the owner's lock.
  public func step(byteCount: Int64) throws(StorageError) -> Outcome {
    let result = self.round.withLock { round in
      Result { () throws(StorageError) in try self.plan.whileCurrent { () throws(StorageError) in try round.step(byteCount) } }
    }
    return try result.get() ?? .abandoned
  }

  /// Removes what was written by one that is not to go on. Blocks.
  public func abandon() throws(DiskError) {
    try self.round.withLock { round in Result { () throws(DiskError) in try round.abandon() } }.get()
  }
}

extension LogRewrite.Round {
  fileprivate mutating func step(_ byteCount: Int64) throws(StorageError) -> LogRewrite.Outcome {
    switch consume self {
    case .compaction(var compaction):
      let result = Result { () throws(StorageError) in try compaction.step(byteCount) }
      self = .compaction(compaction)
      return try result.get()
    case .sealing(var sealing):
      let result = Result { () throws(StorageError) in try sealing.step(byteCount) }
      self = .sealing(sealing)
      return try result.get()
    }
  }

  fileprivate mutating func abandon() throws(DiskError) {
    switch consume self {
    case .compaction(var compaction):
      let result = Result { () throws(DiskError) in try compaction.abandon() }
      self = .compaction(compaction)
      try result.get()
    case .sealing(let sealing):
      self = .sealing(sealing)
      try sealing.abandon()
    }
  }
}
