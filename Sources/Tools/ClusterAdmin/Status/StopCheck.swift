import CommandSupport
import JSON
import KafkaClient

/// Decides whether a node can stop without costing the quorum or a partition's `min.insync.replicas`. What cannot be verified blocks.
package struct StopCheck {
  package let node: Int32
  /// What stopping the node would break.
  package private(set) var blockers: [String] = []
  /// What could not be verified.
  package private(set) var unknowns: [String] = []

  package var canStop: Bool { self.blockers.isEmpty && self.unknowns.isEmpty }

  package init(_ node: Int32, unknown reason: String) { (self.node, self.unknowns) = (node, [reason]) }

  /// - Parameters:
  ///   - current: the nodes that proved during the check that they are alive and have the committed metadata.
  ///   - hosted: the topics on the node's disks, including those that ACLs hide from `state`.
  ///   - observers: those of `current` that fetched without a vote. A voter with a replaced disk does, under the voter's node ID.
  init(_ node: Int32, _ state: ClusterState, current: Set<Int32>, hosted: [String], observers: Set<Int32> = []) {
    self.node = node
    guard let quorum = try? state.quorum.get(), quorum.leader != nil else {
      self.unknowns = ["no active controller with a live majority was found"]
      return
    }
    let brokers = state.cluster.brokers
    if !((quorum.voters + quorum.observers).map(\.id) + brokers.map(\.id)).contains(node) {
      self.unknowns.append("this cluster has no node \(node)")
    }
    if let source = brokers.first(where: { $0.address == state.source }), !current.contains(source.id) {
      self.unknowns.append("the metadata of broker \(source.id) is out of date")
    }
    if !Set(hosted).isSubset(of: state.topics.map(\.name)) {
      self.unknowns.append("node \(node) hosts topics that cannot be described; the check needs DESCRIBE on every topic")
    }
    let stopping = brokers.filter { $0.isInControlledShutdown == true }.map(\.id)
    // Such a node still follows and votes, but it could not take over if one more node failed, and clients may not reach it either.
    let unreachable = state.unverifiedBrokers.union(state.connectionFailures.map(\.node)).intersection(current).subtracting([node])
    let survivors = current.subtracting(stopping + state.unreachableBrokers + unreachable + [node])
    let voters = quorum.voters.map(\.id).filter(survivors.subtracting(observers).contains)
    if voters.count * 2 <= quorum.voters.count {
      let behind = quorum.voters.map(\.id).filter { $0 != node && !current.contains($0) }
      self.blockers.append(
        "the quorum needs \(quorum.voters.count / 2 + 1) of \(quorum.voters.count) voters; "
          + "up-to-date voters left: \(voters.isEmpty ? "none" : ClusterText.nodes(voters))"
          + (behind.isEmpty ? "" : "; down or behind: \(ClusterText.nodes(behind))"))
    }
    let serving = survivors.intersection(brokers.filter { $0.isFenced != true }.map(\.id))
    for topic in state.topics { self.check(topic, minimum: state.minInSyncReplicas[topic.name], serving) }
    if !self.blockers.isEmpty {
      self.blockers.insert(contentsOf: unreachable.sorted().map { "node \($0) does not count until the others can connect to it" }, at: 0)
    }
  }

  private mutating func check(_ topic: TopicDescription, minimum: Int?, _ serving: Set<Int32>) {
    // A replica outside the ISR counts too: the partition may be waiting for it.
    for partition in topic.partitions where partition.replicas.contains(self.node) {
      guard let minimum else {
        return self.unknowns.append("cannot read min.insync.replicas of \(topic.name); the check needs DESCRIBE_CONFIGS on every topic")
      }
      let left = partition.inSyncReplicas.filter(serving.contains)
      if left.count >= max(1, minimum) { continue }
      let hint = partition.replicas.count <= minimum ? " (replication factor \(partition.replicas.count) allows no broker to stop)" : ""
      self.blockers.append(
        "\(topic.name)-\(partition.partition): ISR size would be \(left.count), below min.insync.replicas=\(minimum)\(hint)")
    }
  }

  package var lines: [String] {
    if self.canStop { return ["node \(self.node) can stop: the quorum and min.insync.replicas hold without it"] }
    let reasons = self.unknowns + self.blockers
    let shown = reasons.prefix(20).map { "  " + TerminalText.escaped($0) }
    return [self.blockers.isEmpty ? "cannot verify that node \(self.node) can stop" : "node \(self.node) cannot stop"] + shown
      + (reasons.count > shown.count ? ["  and \(reasons.count - shown.count) more; --json lists all"] : [])
  }

  package var json: JSONValue {
    .object([
      ("node", .integer(Int64(self.node))), ("canStop", .bool(self.canStop)), ("blockers", .array(self.blockers.map(JSONValue.string))),
      ("unknowns", .array(self.unknowns.map(JSONValue.string))),
    ])
  }
}
