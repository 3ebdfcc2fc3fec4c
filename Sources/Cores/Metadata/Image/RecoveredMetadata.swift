import Model

/// The metadata that a recovered quorum starts with. It stays safe whatever the lost end of the log had decided.
public enum RecoveredMetadata {
  /// Beyond the leader epochs and partition epochs that the lost records can have used.
  public static let epochGap: Int32 = 1_000_000
  /// Beyond the producer IDs that they can have allocated: a million blocks.
  public static let producerIDGap: Int64 = 1_000_000_000

  /// The records of a snapshot. Every broker is fenced, and no partition has a leader. Nil if epochs or producer IDs are used up.
  ///
  /// - Parameter gaps: one for this recovery, and one for each that has followed the image.
  public static func records(of image: MetadataImage, gaps: Int32 = 1) -> [MetadataChange]? {
    guard gaps < Int32.max / Self.epochGap - 1 else { return nil }
    let (nextProducerID, overflows) = image.nextProducerID.rawValue.addingReportingOverflow(Int64(gaps) * Self.producerIDGap)
    if overflows { return nil }
    let keepsEligible: Bool = Self.electsAutomatically(image)
    var records: [MetadataChange] = []
    for record in MetadataSnapshot(image) {
      switch record {
      case .registerBroker(var broker):
        (broker.isFenced, broker.isInControlledShutdown) = (true, false)
        records.append(.registerBroker(broker))
      case .partition(let id, let partition):
        guard let recovered = Self.recovered(partition, gap: gaps * Self.epochGap, keepsEligible: keepsEligible) else { return nil }
        records.append(.partition(id, recovered))
      default: records.append(record)
      }
    }
    return records + [.producerIDs(broker: .none, epoch: .unknown, next: ProducerID(nextProducerID))]
  }

  /// Whether partitions get leaders without an operator once all their replicas are back. It takes eligible leader replicas (KIP-966).
  public static func electsAutomatically(_ image: MetadataImage) -> Bool {
    (image.featureLevel(EligibleLeaderReplicasVersion.feature) ?? 0) >= 1
  }

  /// The ISR may have changed since, so any replica may be the only one with the latest records. See `PartitionImage.awaitedReplicas`.
  private static func recovered(_ old: PartitionImage, gap: Int32, keepsEligible: Bool) -> PartitionImage? {
    guard max(old.leaderEpoch.rawValue, old.partitionEpoch.rawValue) < Int32.max - gap - Self.epochGap else { return nil }
    var partition: PartitionImage = old
    let isSole: Bool = old.assignedReplicas.count == 1
    (partition.leader, partition.reason) = (.none, .brokerFenced)
    if !isSole { partition.epochBeforeRecovery = old.knownLeaderEpoch }
    partition.leaderEpoch = LeaderEpoch(old.leaderEpoch.rawValue + gap)
    partition.partitionEpoch = PartitionEpoch(old.partitionEpoch.rawValue + gap)
    partition.inSyncReplicas = isSole && !keepsEligible ? old.assignedReplicas : []
    partition.eligibleLeaderReplicas = keepsEligible ? old.assignedReplicas : []
    partition.lastKnownEligibleLeaderReplicas = partition.eligibleLeaderReplicas
    partition.unconfirmedReplicas = isSole ? [] : partition.eligibleLeaderReplicas
    // They would pass for all former members.
    if !keepsEligible, !isSole { partition.suspectReplicas = [] }
    return partition
  }
}

extension PartitionImage {
  /// It has had no leader since a quorum recovery, so nobody knows which replicas are complete.
  var isRecovered: Bool { self.epochBeforeRecovery != .unknown || !self.awaitedReplicas.isEmpty }

  /// The metadata has every election up to this leader epoch.
  var knownLeaderEpoch: LeaderEpoch {
    if self.epochBeforeRecovery != .unknown { return self.epochBeforeRecovery }
    // An earlier release does not store it.
    return self.isRecovered ? LeaderEpoch(self.leaderEpoch.rawValue % RecoveredMetadata.epochGap) : self.leaderEpoch
  }

  /// The replicas that must all report their logs before one is elected. Only a recovery stores more than one last known leader.
  var awaitedReplicas: [NodeID] { self.lastKnownEligibleLeaderReplicas.count > 1 ? self.lastKnownEligibleLeaderReplicas : [] }
}
