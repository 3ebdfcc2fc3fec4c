import CommandSupport
import KafkaClient
import Metadata

/// Finds what keeps a cluster from surviving the loss of a rack.
package struct RackCheck {
  /// Empty unless there are several racks.
  package private(set) var losses: [RackLoss] = []
  private(set) var warnings: [Diagnosis] = []
  let layout: RackLayout

  init(_ state: ClusterState, lagMax: Int64) {
    let layout: RackLayout = RackLayout(state)
    self.layout = layout
    self.checkTopics(state.topics, minimums: state.minInSyncReplicas)
    guard layout.names.count > 1 else { return }
    self.losses = layout.names.map { RackLoss($0, layout, state, lagMax: lagMax) }
    let voters: [Int32] = (try? state.quorum.get())?.voters.map(\.id) ?? []
    let unplaced: [Int32] = Set(state.cluster.brokers.map(\.id) + voters).filter { layout.racks[$0] == nil }.sorted()
    if !unplaced.isEmpty { self.warn("the rack of \(ClusterText.nodes(unplaced)) is not known", "set broker.rack, on controllers too") }
    for group in Dictionary(grouping: layout.names, by: { $0.lowercased() }).sorted(by: { $0.key < $1.key }) where group.value.count > 1 {
      self.warn("the racks \(TerminalText.escaped(group.value.joined(separator: " and "))) count as different zones", "check broker.rack")
    }
    // While nodes are down, that is the problem to report.
    guard !state.isStale, state.cluster.brokers.allSatisfy({ $0.isFenced != true }) else { return }
    for loss in self.losses where loss.keepsQuorum == false || loss.unwritableCount ?? 0 > 0 || loss.lostCount ?? 0 > 0 {
      let check: String = "`apus cluster can-stop --rack \(TerminalText.escaped(loss.rack))` names the partitions"
      self.warn(loss.summary, loss.keepsQuorum == false ? "keep a majority of the voters running outside each rack" : check)
    }
  }

  private mutating func warn(_ problem: String, _ advice: String) {
    self.warnings.append(Diagnosis(kind: .rack, problem: problem, advice: advice))
  }

  /// A file that asks for more racks than the cluster's stored value.
  static func unusedMinimum(_ state: ClusterState) -> Diagnosis? {
    let key: String = RackLayout.minimumKey
    for (id, inspection) in state.inspections.sorted(by: { $0.key < $1.key }) {
      guard let config = inspection.configs?[key], let wanted = config.staticValue.flatMap({ Int(DurabilitySettings.normalized($0)) }),
        wanted > (config.isDynamic ? Int(config.value) ?? 1 : 1)
      else { continue }
      let isWhole: Bool = state.topics.allSatisfy { $0.partitions.allSatisfy { $0.inSyncReplicas.count == $0.replicas.count } }
      return Diagnosis(
        kind: .rack, problem: "\(key)=\(wanted) in the file of broker \(id) is not in effect: only the cluster's stored value counts",
        command: isWhole ? "apus broker config --default --set \(key)=\(wanted)\(ClusterText.bootstrapOption(state.source))" : nil,
        advice: isWhole ? nil : "wait until all replicas are in sync before you raise it, or writes can stop")
    }
    return nil
  }

  private mutating func checkTopics(_ topics: [TopicDescription], minimums: [String: Int]) {
    let (layout, key): (RackLayout, String) = (self.layout, RackLayout.minimumKey)
    func names(where isMeant: (String, [Int32]) -> Bool) -> String? {
      let found: [String] = topics.filter { topic in topic.partitions.contains { isMeant(topic.name, $0.replicas) } }.map(\.name)
      return found.isEmpty ? nil : found.prefix(3).joined(separator: ", ") + (found.count > 3 ? " and \(found.count - 3) more" : "")
    }
    if let names = names(where: { !layout.meetsMinimum(of: $0, $1) }) {
      self.warn("replicas of \(names) are in fewer racks than \(key)", "check each broker.rack, reassign them, or lower \(key)")
    }
    let astray: String? = names { topic, replicas in
      layout.preference(of: topic).map { preference in !replicas.contains { preference.rank(of: layout.racks[$0]) == 0 } } ?? false
    }
    if let astray {
      self.warn("partitions of \(astray) have no replica in the first rack of leader.racks", "check its name, or reassign them")
    }
    guard layout.names.count > 1 else { return }
    let exposed: String? = names { topic, replicas in
      guard layout.minimum(of: topic) == 1, layout.span(replicas) > 1, let minimum = minimums[topic] else { return false }
      return replicas.contains { node in replicas.count { layout.racks[$0] == layout.racks[node] } >= minimum }
    }
    if let exposed {
      self.warn("if the ISR shrinks, writes to \(exposed) can be acknowledged within one rack", "set \(key)=2 for them or for the cluster")
    }
  }
}
