import ConfigCore
import Model

/// Grows internal topics that were created on too few brokers for their default replication factor.
///
/// Only partitions with a `targetReplicationFactor` grow. An explicit factor never sets one, and an operator's reassignment clears it.
/// Each step is an ordinary reassignment that adds one replica.
public struct GrowInternalTopics: ControllerRequest {
  public typealias Response = Void
  public init() {}

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    var records: [MetadataChange] = []
    for (kind, topic) in state.growingTopics where !mutates(state.mutant, .internalTopicNeverGrows) {
      let isGrown = topic.partitions.allSatisfy { $0.inSyncReplicas.count >= kind.defaultFactor && !$0.isReassigning }
      // The minimum comes first: a controller that finds only a prefix of the records still sees a target, and finishes.
      if isGrown || mutates(state.mutant, .growthRaisesMinimumEarly) { records += self.setMinimum(of: kind, on: state) }
      records += isGrown ? self.clearTargets(of: topic) : self.grow(topic, kind, on: state)
    }
    return Decision(records, (), isDivisible: true)
  }

  private func setMinimum(of kind: InternalTopic, on state: ControllerMachine) -> [MetadataChange] {
    let resource = ConfigResource.topic(kind.rawValue)
    let overrides = state.image.configs(of: resource)
    guard let minimum = kind.defaultMinInSyncReplicas, overrides[ControllerConfig.minInSyncReplicas] == nil,
      minimum >= state.minInSyncReplicas(override: overrides)
    else { return [] }
    return [.config(resource, name: ControllerConfig.minInSyncReplicas, value: String(minimum))]
  }

  private func clearTargets(of topic: TopicImage) -> [MetadataChange] {
    var change = PartitionChange()
    change.targetReplicationFactor = 0
    change.reason = .internalTopicGrowth
    return topic.growingPartitions.map { .partitionChange($0, change) }
  }

  private func grow(_ topic: TopicImage, _ kind: InternalTopic, on state: ControllerMachine) -> [MetadataChange] {
    var planner = PartitionPlanner(state)
    var placer = GrowthPlacer(topic, on: state)
    // The operator may have set a factor since the topic was created.
    let factorMax = kind.explicitFactor(in: state.settings.staticConfig) ?? .max
    var records: [MetadataChange] = []
    for id in topic.growingPartitions {
      guard let partition = topic[id.partition], state.image.isActive(partition.leader), partition.leaderRecoveryState == .recovered,
        var plan = planner.plan(id, partition.isReassigning ? .reassignmentCancelled : .internalTopicGrowth)
      else { continue }
      if partition.isReassigning {
        // A replica that is being added counts towards min.insync.replicas, so waiting for a failed one could block writes.
        guard partition.addingReplicas.contains(where: { !state.canTake(partition, $0) }) else { continue }
        // The target of a repair can have committed records long before the reassignment ends.
        guard !plan.addingReplicas.contains(where: plan.neededReplicas.contains), plan.revert() else { continue }
      } else {
        guard partition.assignedReplicas.count < min(Int(partition.targetReplicationFactor), factorMax),
          let replicas = placer.addReplica(to: partition)
        else { continue }
        plan.assignedReplicas = replicas
        plan.addingReplicas = replicas.filter { !partition.isReplica($0) }
      }
      if let change = plan.change() { records.append(.partitionChange(id, change)) }
    }
    return records
  }
}

extension TopicImage {
  fileprivate var growingPartitions: [TopicIDPartition] {
    self.partitions.indices.filter { self.partitions[$0].targetReplicationFactor > 0 }
      .map { TopicIDPartition(self.id, PartitionID(Int32($0))) }
  }
}

extension ControllerMachine {
  var growingTopics: [(kind: InternalTopic, topic: TopicImage)] {
    InternalTopic.allCases.compactMap { kind in
      guard let topic = self.image.topic(kind.rawValue), !topic.growingPartitions.isEmpty else { return nil }
      return (kind, topic)
    }
  }
}
