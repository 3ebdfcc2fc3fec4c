import ConfigCore
import Model

/// Prepares partitions for a new `min.insync.replicas` or `min.insync.racks` (KIP-966).
///
/// Once the ISR meets the minimums, its leader commits records that the ELR lacks. So the ELR is emptied before the config is written. A
/// failover can still lose that config, so the members become suspects, which a comparison waits for. `ClearOutdatedSuspects` follows.
struct MinInSyncReplicasChange {
  private static let name: String = ControllerConfig.minInSyncReplicas
  static let keys: [String] = [Self.name, RackRules.minimumKey]
  /// The new configs, by topic.
  private var topics: [String: ConfigValues] = [:]
  private var cluster: ConfigValues?

  mutating func note(_ resource: ConfigResource, _ current: ConfigValues, _ proposed: ConfigValues) {
    if Self.keys.allSatisfy({ current[$0] == proposed[$0] }) { return }
    if resource.kind == .topic { self.topics[resource.name] = proposed }
    if resource == .defaultBroker { self.cluster = proposed }
  }

  func candidates(on state: ControllerMachine) -> [PartitionSet] {
    self.topics.isEmpty && self.cluster == nil ? [] : [state.index.partitionsWithEligible]
  }

  func records(for partitions: [TopicIDPartition], on state: ControllerMachine) -> [MetadataChange] {
    var (stored, coming): (PartitionPlanner, PartitionPlanner) = (PartitionPlanner(state), PartitionPlanner(state))
    coming.minOverride = { self.minimums(of: $0, on: state) }
    return partitions.compactMap { id in
      guard let plan = stored.plan(id, .minInSyncReplicasChanged), plan.partition.hasLeader,
        plan.canCommit || coming.plan(id, plan.reason)?.canCommit == true
      else { return nil }
      let partition: PartitionImage = plan.partition
      let forgets: Bool = plan.canCommit || mutates(state.mutant, .forgetsHoldersBeforeMinimum)
      let suspects: [NodeID] = forgets ? [] : partition.suspectReplicas + partition.eligibleLeaderReplicas
      var change: PartitionChange = PartitionChange()
      change.reason = plan.reason
      if !partition.eligibleLeaderReplicas.isEmpty { change.eligibleLeaderReplicas = [] }
      if !partition.unconfirmedReplicas.isEmpty { change.unconfirmedReplicas = [] }
      if suspects != partition.suspectReplicas { change.suspectReplicas = suspects }
      return change.isEmpty ? nil : .partitionChange(id, change)
    }
  }

  private func minimums(of topic: TopicImage, on state: ControllerMachine) -> (replicas: Int, racks: Int) {
    var layers: BrokerConfigLayers = state.layers
    if let cluster = self.cluster { layers.dynamicDefault = cluster }
    let own: ConfigValues = self.topics[topic.name] ?? state.image.configs(of: .topic(topic.name))
    let racks: Int = RackRules.minimum(own[RackRules.minimumKey] ?? layers.dynamicDefault[RackRules.minimumKey])
    return (max(1, (own[Self.name] ?? layers.value(Self.name)).flatMap { Int(trimmed($0)) } ?? 1), racks)
  }
}

/// Clears the suspects of the partitions whose ISR meets the stored minimums.
public struct ClearOutdatedSuspects: ControllerRequest {
  public typealias Response = Void
  public init() {}

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let sweep: PartitionSweep = PartitionSweep([state.index.ledWithSuspects]) { MinInSyncReplicasChange().records(for: $0, on: $1) }
    return Decision(sweep, (), on: state)
  }
}
