import Base
import Model

/// Compares the logs of all replicas after a quorum recovery, when nobody knows which of them were in the ISR.
///
/// The latest epoch does not decide: a leader that writes nothing can commit older records over it (figure 8 of the Raft paper). So a log
/// is chosen only if every other one is a part of it, or has parted from it below what it knows to be committed.
struct RecoveryComparison {
  typealias LogEnd = UncleanElections.LogEnd

  let ends: [LogEnd]
  /// Commits before this leader epoch may have been given up.
  let lossEpoch: LeaderEpoch
  /// The last leader epoch in the recovered metadata. A later one may have begun with an unclean election.
  let knownEpoch: LeaderEpoch

  /// The logs that may lead, best first. Of equal ones, that which has deleted most, and then one that has lost no segment.
  var candidates: [LogEnd] {
    self.ends.filter { log in self.ends.allSatisfy { self.supersedes(log, $0) } }
      .ordered { ($0.recordedStart, $0.leaderEpoch, $1.startOffset) > ($1.recordedStart, $1.leaderEpoch, $0.startOffset) }
  }

  /// Below this offset, a replica has deleted the same records that `leader` has.
  func logStart(for leader: LogEnd) -> Offset {
    let related: [LogEnd] = self.ends.filter { other in
      Self.commonEnd(leader, other) ?? .zero >= other.deletedEnd
        || (other.leaderEpoch == .unknown && other.reachedEpoch >= leader.reachedEpoch && other.endOffset <= leader.endOffset)
    }
    return related.map(\.deletedEnd).reduce(leader.startOffset, max)
  }

  /// The replicas that may lack what `leader` has, or have what it has deleted.
  func replicas(behind leader: LogEnd) -> [NodeID] {
    let position: (LeaderEpoch, Offset, Offset) = (leader.leaderEpoch, leader.endOffset, leader.recordedStart)
    return self.ends.filter { ($0.leaderEpoch, $0.endOffset, min($0.startOffset, leader.recordedStart)) != position }.map(\.replica)
  }

  /// Whether `other` has no committed record that `log` lacks.
  private func supersedes(_ log: LogEnd, _ other: LogEnd) -> Bool {
    if self.isAbandoned(log, beside: other) { return false }
    if self.ends.allSatisfy({ $0.reachedEpoch < self.lossEpoch }) { return Self.contains(log, other) }
    if other.reachedEpoch > max(self.knownEpoch, log.reachedEpoch) { return false }
    if other.leaderEpoch == .unknown { return self.supersedes(log, empty: other) }
    let isCurrent: Bool = log.committedEpoch >= self.lossEpoch
    if let common = Self.commonEnd(log, other), common >= other.endOffset || (isCurrent && log.highWatermark > common) { return true }
    if isCurrent, log.committedEpoch > other.leaderEpoch { return true }
    let isLater: Bool = log.reachedEpoch >= other.leaderEpoch || (log.reachedEpoch == .unknown && self.lossEpoch == .unknown)
    return other.endOffset <= log.startOffset && isLater
  }

  /// The only evidence if nothing was written since an election that may have lost records: any log may be the one that it chose.
  private static func contains(_ log: LogEnd, _ other: LogEnd) -> Bool {
    Self.commonEnd(log, other) ?? .zero >= other.endOffset
      || (log.startOffset == log.endOffset && other.startOffset == log.endOffset
        && other.endOffset == log.endOffset)
  }

  /// All records of an emptied log were committed. A longer log may have parted from them, and would revive those before.
  private func supersedes(_ log: LogEnd, empty other: LogEnd) -> Bool {
    if other.endOffset <= log.startOffset || self.isAbandoned(other, beside: log) { return true }
    // Without an epoch, nothing shows whether its deletion applies to this log.
    guard other.endOffset <= log.endOffset, other.reachedEpoch != .unknown else { return false }
    return log.highWatermark >= other.endOffset || log.reachedEpoch >= other.reachedEpoch
  }

  /// Whether only `other` has followed the last election that may have lost records.
  private func isAbandoned(_ log: LogEnd, beside other: LogEnd) -> Bool {
    log.reachedEpoch != .unknown && log.reachedEpoch < self.lossEpoch && other.reachedEpoch >= self.lossEpoch
  }

  /// Up to where two logs are the same. Nil if they report no common epoch.
  private static func commonEnd(_ first: LogEnd, _ second: LogEnd) -> Offset? {
    if first.leaderEpoch == second.leaderEpoch, first.leaderEpoch != .unknown { return min(first.endOffset, second.endOffset) }
    // The same in any order.
    return first.epochEnds.compactMap { epoch, end in second.epochEnds[epoch].map { min(end, $0) } }.max()
  }
}
