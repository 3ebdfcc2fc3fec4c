import Metadata
import Replication

extension PartitionRegistration {
  /// What the replicas act on, out of what the metadata log says.
  init(_ image: PartitionImage) {
    self.init(
      leader: image.leader, leaderEpoch: image.leaderEpoch, partitionEpoch: image.partitionEpoch, assignedReplicas: image.assignedReplicas,
      inSyncReplicas: image.inSyncReplicas, uncleanLeaderEpoch: max(image.uncleanLeaderEpoch, image.adoptedLeaderEpoch))
    self.eligibleLeaderReplicas = image.eligibleLeaderReplicas
    self.isRecovering = image.leaderRecoveryState == .recovering
    (self.isUncleanChoice, self.uncleanChoiceEpoch) = (image.isUncleanChoice, image.uncleanChoiceEpoch)
    (self.electedLogStart, self.electedLogStartEpoch) = (image.electedLogStart, image.electedLogStartEpoch)
  }
}

extension BrokerStanding {
  /// What leaders act on, out of what the metadata log says of a broker.
  init(_ registration: BrokerRegistration, in image: MetadataImage) {
    self.init(
      node: registration.nodeID, brokerEpoch: registration.epoch, isFenced: registration.isFenced,
      isShuttingDown: registration.isInControlledShutdown, rack: registration.rack)
    self.isDemoted = image.restrictions[registration.nodeID].demotion != nil
  }
}
