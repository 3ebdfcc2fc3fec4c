import CommandSupport
import JSON
import KafkaClient

/// What would happen if one rack were lost now, with its disks. Nil stands for unknown.
package struct RackLoss {
  package let rack: String
  let nodes: [Int32]
  private(set) var keepsQuorum: Bool?
  /// Partitions with a replica in the rack that would reject `acks=all`.
  private(set) var unwritableCount: Int? = 0
  /// Partitions with no running ISR or ELR member outside the rack. Nobody knows whether a dead broker still has its disks.
  private(set) var lostCount: Int? = 0

  init(_ rack: String, _ layout: RackLayout, _ state: ClusterState, lagMax: Int64) {
    (self.rack, self.nodes) = (rack, layout.nodes(in: rack))
    guard !state.isStale else {
      (self.unwritableCount, self.lostCount) = (nil, nil)
      return
    }
    if let quorum = try? state.quorum.get() {
      let left: [QuorumReplica] = quorum.voters.filter {
        layout.racks[$0.id] != rack && !quorum.isLagging($0, now: state.now, lagMax: lagMax)
      }
      let majority: Int = quorum.voters.count / 2 + 1
      self.keepsQuorum = left.count < majority ? false : left.count { layout.racks[$0.id] != nil } >= majority ? true : nil
    }
    let nodes: Set<Int32> = Set(self.nodes)
    let survivors: Set<Int32> = Set(state.cluster.brokers.filter { $0.isFenced != true }.map(\.id)).subtracting(nodes)
    for topic in state.topics {
      for partition in topic.partitions where partition.replicas.contains(where: nodes.contains) {
        let holders: [Int32] = partition.inSyncReplicas + (partition.eligibleLeaderReplicas ?? [])
        if !holders.contains(where: survivors.contains) { self.lostCount? += 1 }
        let left: [Int32] = partition.inSyncReplicas.filter { !nodes.contains($0) }
        if let minimum = state.minInSyncReplicas[topic.name] {
          if left.count < min(minimum, partition.replicas.count) || !layout.meetsMinimum(of: topic.name, left) {
            self.unwritableCount? += 1
          }
        } else {
          self.unwritableCount = nil
        }
      }
    }
  }

  static func partitions(_ count: Int) -> String { count == 1 ? "1 partition" : "\(Readable.count(count)) partitions" }

  package var isHarmless: Bool { self.keepsQuorum == true && self.unwritableCount == 0 && self.lostCount == 0 }

  package var summary: String {
    let quorum: String = self.keepsQuorum.map { $0 ? "the quorum holds" : "the quorum is lost" } ?? "the effect on the quorum is unknown"
    let writes: String =
      switch (self.keepsQuorum, self.unwritableCount) {
      case (false?, _): "all writes stop"
      case (_, nil), (nil, 0?): "the effect on writes is unknown"
      case (_, let count?): count == 0 ? "writes continue" : "writes stop for \(Self.partitions(count))"
      }
    let records: String =
      self.lostCount.map { $0 == 0 ? "no acknowledged record is lost" : "acknowledged records of \(Self.partitions($0)) can be lost" }
      ?? "the effect on records is unknown"
    return "without rack \(TerminalText.escaped(self.rack)) (\(ClusterText.nodes(self.nodes))), \(quorum), \(writes), and \(records)"
  }

  var json: JSONValue {
    .object([
      ("rack", .string(self.rack)), ("nodes", ClusterText.json(self.nodes)), ("keepsQuorum", ClusterText.json(self.keepsQuorum)),
      ("unwritablePartitions", self.unwritableCount.map { .integer(Int64($0)) } ?? .null),
      ("lostPartitions", self.lostCount.map { .integer(Int64($0)) } ?? .null), ("summary", .string(self.summary)),
    ])
  }
}
