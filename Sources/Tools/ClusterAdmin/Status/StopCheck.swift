import CommandSupport
import JSON
import KafkaClient

/// Decides whether a node or a rack can stop without costing the quorum, or a partition's `min.insync.replicas` or `min.insync.racks`.
/// What cannot be verified blocks.
package struct StopCheck {
  /// What is to stop.
  package enum Subject {
    case node(Int32)
    case rack(String)

    var name: String {
      switch self {
      case .node(let id): "node \(id)"
      case .rack(let name): "rack \(TerminalText.escaped(name))"
      }
    }

    func nodes(in layout: RackLayout) -> [Int32] {
      switch self {
      case .node(let id): [id]
      case .rack(let name): layout.nodes(in: name)
      }
    }
  }

  private let subject: Subject
  private var nodes: [Int32] = []
  /// What stopping the node would break.
  package private(set) var blockers: [String] = []
  /// What could not be verified.
  package private(set) var unknowns: [String] = []

  package var canStop: Bool { self.blockers.isEmpty && self.unknowns.isEmpty }

  package init(_ subject: Subject, unknown reason: String) { (self.subject, self.unknowns) = (subject, [reason]) }

  /// - Parameters:
  ///   - current: the nodes that proved during the check that they are alive and have the committed metadata.
  ///   - hosted: the topics on the node's disks, including those that ACLs hide from `state`.
  ///   - observers: those of `current` that fetched without a vote. A voter with a replaced disk does, under the voter's node ID.
  init(_ subject: Subject, _ state: ClusterState, current: Set<Int32>, hosted: [String], observers: Set<Int32> = []) {
    let layout: RackLayout = RackLayout(state)
    let nodes: [Int32] = subject.nodes(in: layout)
    (self.subject, self.nodes) = (subject, nodes)
    guard let quorum = try? state.quorum.get(), quorum.leader != nil else {
      self.unknowns = ["no active controller with a live majority was found"]
      return
    }
    let brokers = state.cluster.brokers
    if case .rack(let rack) = subject {
      let unplaced: [Int32] = Set(quorum.voters.map(\.id) + brokers.map(\.id)).filter { layout.racks[$0] == nil }.sorted()
      if nodes.isEmpty {
        self.unknowns.append(layout.unknownRack(rack))
      } else if !unplaced.isEmpty {
        self.unknowns.append("the rack of \(ClusterText.nodes(unplaced)) is not known; set broker.rack, on controllers too")
      }
    }
    if case .node(let node) = subject, !((quorum.voters + quorum.observers).map(\.id) + brokers.map(\.id)).contains(node) {
      self.unknowns.append("this cluster has no node \(node)")
    }
    if let source = brokers.first(where: { $0.address == state.source }), !current.contains(source.id) {
      self.unknowns.append("the metadata of broker \(source.id) is out of date")
    }
    if !Set(hosted).isSubset(of: state.topics.map(\.name)) {
      self.unknowns.append("\(subject.name) hosts topics that cannot be described; the check needs DESCRIBE on every topic")
    }
    let stopping = brokers.filter { $0.isInControlledShutdown == true }.map(\.id)
    // Such a node still follows and votes, but it could not take over if one more node failed, and clients may not reach it either.
    let unreachable = state.unverifiedBrokers.union(state.connectionFailures.map(\.node)).intersection(current).subtracting(nodes)
    let survivors = current.subtracting(stopping + state.unreachableBrokers + unreachable + nodes)
    let voters = quorum.voters.map(\.id).filter(survivors.subtracting(observers).contains)
    if voters.count * 2 <= quorum.voters.count {
      let behind = quorum.voters.map(\.id).filter { !nodes.contains($0) && !current.contains($0) }
      self.blockers.append(
        "the quorum needs \(quorum.voters.count / 2 + 1) of \(quorum.voters.count) voters; "
          + "up-to-date voters left: \(voters.isEmpty ? "none" : ClusterText.nodes(voters))"
          + (behind.isEmpty ? "" : "; down or behind: \(ClusterText.nodes(behind))"))
    }
    let serving = survivors.intersection(brokers.filter { $0.isFenced != true }.map(\.id))
    for topic in state.topics { self.check(topic, minimum: state.minInSyncReplicas[topic.name], serving, layout) }
    if !self.blockers.isEmpty {
      self.blockers.insert(contentsOf: unreachable.sorted().map { "node \($0) does not count until the others can connect to it" }, at: 0)
    }
  }

  private mutating func check(_ topic: TopicDescription, minimum: Int?, _ serving: Set<Int32>, _ layout: RackLayout) {
    // A replica outside the ISR counts too: the partition may be waiting for it.
    for partition in topic.partitions where partition.replicas.contains(where: self.nodes.contains) {
      guard let minimum else {
        return self.unknowns.append("cannot read min.insync.replicas of \(topic.name); the check needs DESCRIBE_CONFIGS on every topic")
      }
      let left = partition.inSyncReplicas.filter(serving.contains)
      if left.count >= max(1, minimum) {
        if layout.meetsMinimum(of: topic.name, left) { continue }
        self.blockers.append(
          "\(topic.name)-\(partition.partition): the ISR would be in \(layout.span(left)) rack(s), "
            + "below min.insync.racks=\(layout.minimum(of: topic.name))")
        continue
      }
      let hint = partition.replicas.count <= minimum ? " (replication factor \(partition.replicas.count) allows no broker to stop)" : ""
      self.blockers.append(
        "\(topic.name)-\(partition.partition): ISR size would be \(left.count), below min.insync.replicas=\(minimum)\(hint)")
    }
  }

  package var lines: [String] {
    if self.canStop { return ["\(self.subject.name) can stop: the quorum and min.insync.replicas hold without it"] }
    let reasons = self.unknowns + self.blockers
    let shown = reasons.prefix(20).map { "  " + TerminalText.escaped($0) }
    return [self.blockers.isEmpty ? "cannot verify that \(self.subject.name) can stop" : "\(self.subject.name) cannot stop"] + shown
      + (reasons.count > shown.count ? ["  and \(reasons.count - shown.count) more; --json lists all"] : [])
  }

  package var json: JSONValue {
    let subject: [(String, JSONValue)] =
      switch self.subject {
      case .node(let id): [("node", .integer(Int64(id)))]
      case .rack(let name): [("rack", .string(name)), ("nodes", ClusterText.json(self.nodes))]
      }
    let verdict: [(String, JSONValue)] = [
      ("canStop", .bool(self.canStop)), ("blockers", .array(self.blockers.map(JSONValue.string))),
      ("unknowns", .array(self.unknowns.map(JSONValue.string))),
    ]
    return .object(subject + verdict)
  }
}
