import ConfigCore
import Model

/// A topic's `leader.racks`.
public struct RackPreference: Sendable, Hashable {
  /// Best first; never empty.
  public let racks: [String]
  /// Differs between topics, so that small ones do not all choose the same broker.
  private let seed: UInt32

  /// Nil if `text` names no rack.
  public init?(_ text: String?, topic: String) {
    guard let text, !text.isEmpty else { return nil }
    self.racks = configList(text).filter { !$0.isEmpty }
    if self.racks.isEmpty { return nil }
    self.seed = topic.utf8.reduce(0) { $0 &* 31 &+ UInt32($1) }
  }

  /// Lower is better. All racks that are not listed share the last rank.
  public func rank(of rack: String?) -> Int { rack.flatMap { self.racks.firstIndex(of: $0) } ?? self.racks.count }

  /// The replicas in the order in which they should lead.
  ///
  /// In the rack of the first replica, the assignment decides, as it does without a preference. No planner evens out the later places, so
  /// the brokers of any other rack take turns. The golden ratio keeps the turns even for every pattern in the partition numbers.
  public func order(_ replicas: [NodeID], of partition: PartitionID, rack: (NodeID) -> String?) -> [NodeID] {
    var ranked: [(rank: Int, node: NodeID)] = replicas.map { (self.rank(of: rack($0)), $0) }
    let firstRank: Int? = ranked.first?.rank
    ranked.sort { $0.rank != $1.rank ? $0.rank < $1.rank : $0.rank != firstRank && $0.node < $1.node }
    let turn: Int = Int((self.seed &+ UInt32(truncatingIfNeeded: partition.rawValue)) &* 0x9E37_79B9)
    var start: Int = 0
    while start < ranked.count {
      let count: Int = ranked.count { $0.rank == ranked[start].rank }
      if ranked[start].rank != firstRank { ranked.swapAt(start, start + (turn * count) >> 32) }
      start += count
    }
    return ranked.map { $0.node }
  }
}
