import Model

/// A state that Raft excludes as long as every node keeps its disk and has its own node ID. Only an operator can resolve it.
public enum QuorumConflict: Hashable, Sendable {
  /// The leader's log lacks or contradicts entries of this replica that it must have.
  case leaderLacksEntries(leader: NodeID)
  /// The same, as the leader sees it.
  case replicaHasOtherEntries(NodeID)
  /// A node leads a term that has ended, or that had another leader.
  case outdatedLeader(NodeID, Term)
  /// A voter from before a recovery leads a quorum of its own.
  case supersededLeader(NodeID)
  /// The quorum was recovered without this voter, which does not stand until it has the recovered log.
  case superseded
  /// The quorum was recovered while this process ran. Applying the difference would delete the topics that the recovery lost.
  case recoveredWhileRunning
  /// Another running process is the voter with this node's ID.
  case duplicateNodeID
}

/// A recovered log continues far beyond the lost one, so that it replaces every surviving copy and no term or index is used twice.
public enum RecoveryGap {
  private static let termCount: Int32 = 10_000_000
  private static let indexCount: Int64 = 1_000_000_000_000

  /// The number of recoveries before `index`.
  public static func generation(of index: LogIndex) -> Int64 { index.rawValue / Self.indexCount }

  /// Where the log continues after a recovery. Nil if the terms or indexes are used up.
  public static func start(after term: Term, _ index: LogIndex) -> LogEnd? {
    guard term.rawValue < Int32.max - 2 * Self.termCount, index.rawValue < Int64.max - 2 * Self.indexCount else { return nil }
    return LogEnd(term: Term(term.rawValue + Self.termCount), index: LogIndex((Self.generation(of: index) + 1) * Self.indexCount))
  }

  /// Whether a recovery lies between two terms. Half the gap allows for the terms that the recovery did not know of.
  static func separates(_ old: Term, _ new: Term) -> Bool { Int64(new.rawValue) - Int64(old.rawValue) >= Int64(Self.termCount / 2) }
}

/// When a term began, by its leader's clock. A quorum that lost its log uses the same term numbers again, but with other stamps.
public struct TermStamp: Hashable, Sendable {
  public var term: Term
  public var value: Int64
  public init(term: Term, value: Int64) { (self.term, self.value) = (term, value) }
}
