import Model

/// Decides when enough replicas run for `ReplicaComparison` to find a leader without an unclean election.
struct ComparisonRule {
  private let state: ControllerMachine

  init(_ state: ControllerMachine) { self.state = state }

  /// Kafka brokers cannot report their logs, and a Kafka controller would not ask for them.
  var applies: Bool {
    !self.state.image.hasKafkaBrokers && !self.state.sessions.hasKafkaVoters && !mutates(self.state.mutant, .electsWithoutComparing)
  }

  func canCompare(_ partition: PartitionImage) -> Bool {
    let image: MetadataImage = self.state.image
    let running: [NodeID] = partition.assignedReplicas.filter { image.isActive($0) && image.hasOnline(partition.directory(of: $0), $0) }
    if !partition.awaitedReplicas.isEmpty { return partition.awaitedReplicas.allSatisfy(running.contains) }
    if partition.isMajority(running), running.contains(where: partition.unconfirmedReplicas.contains) { return true }
    return self.canCompareSuspects(of: partition, among: running)
  }

  /// All former members must be among `replicas`, and no other replica may be starting. A majority is needed too, except for a last
  /// leader that was the only member and is known to have synced its records.
  func canCompareSuspects(of partition: PartitionImage, among replicas: [NodeID]) -> Bool {
    let members: [NodeID] = partition.formerMembers
    let isSynced: Bool = members.allSatisfy(partition.unconfirmedReplicas.contains)
    let isAlone: Bool = members.allSatisfy { partition.lastKnownEligibleLeaderReplicas == [$0] }
    guard self.applies, !partition.isRecovered, !members.isEmpty, members.allSatisfy(replicas.contains),
      isSynced ? isAlone : partition.isMajority(replicas)
    else { return false }
    return !self.hasStartingReplica(partition)
  }

  func hasStartingReplica(_ partition: PartitionImage) -> Bool {
    partition.assignedReplicas.contains { node in
      guard let broker = self.state.image.broker(node), self.state.sessions.shutdownEpochs[node] != broker.epoch else { return false }
      // A new controller cannot know yet that a fenced broker is dead.
      return broker.isFenced && !broker.isInControlledShutdown && self.state.sessions.mayHoldLease(node, broker.epoch)
    }
  }
}
