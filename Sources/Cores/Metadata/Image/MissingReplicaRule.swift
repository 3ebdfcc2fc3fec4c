import Model

/// Decides whether a broker may serve a replica whose log is not where the metadata says.
///
/// An empty or outdated log in its place is harmless only if another replica has every committed record. Otherwise it would give out
/// offsets twice, or make the other replicas truncate.
public enum MissingReplicaRule {
  /// What the broker found at startup.
  public enum Log: Sendable, Hashable {
    case found
    /// There is no log, and no sign that there ever was one.
    case new
    /// There is no log, but there may have been one. Or the log lacks records that it had.
    case lost
  }

  /// What the broker does with the replica.
  public enum Verdict: Sendable, Hashable {
    /// Open the log, or create it.
    case open
    /// Open the log, or create it, once this holder has synced every committed record. Until then it could lose some in a crash, and the
    /// missing log would be the only one with them.
    case refill(from: NodeID)
    /// Keep the replica offline. The controller does not elect it.
    case hold
    /// Keep it offline, and assign it to the lost directory, so that the controller does not elect it.
    case reportLost
  }

  /// - Parameter directories: the IDs of the broker's log directories.
  public static func verdict(
    on partition: PartitionImage, of node: NodeID, directories: [KafkaUUID], log: Log, in image: MetadataImage
  ) -> Verdict {
    let assigned = partition.directory(of: node)
    if assigned == .lostDirectory, log == .found { return .open }
    let complete = partition.inSyncReplicas + partition.eligibleLeaderReplicas
    let former: [NodeID] = partition.lastKnownEligibleLeaderReplicas + partition.suspectReplicas
    let isElectable = partition.assignedReplicas == [node] || partition.isRecovered || (complete + former).contains(node)
    guard isElectable else { return .open }
    if assigned.isAmong(directories) { return log == .lost ? .reportLost : .open }
    // After a quorum recovery, nothing shows which replica is complete. An empty one must not count as having reported its log.
    guard !partition.isRecovered else { return .hold }
    // The leader comes first. Only it knows where the committed records end, and a follower under load is never fully synced.
    let others: [NodeID] = (complete.filter { $0 == partition.leader } + complete)
      .filter { $0 != node && !partition.suspectReplicas.contains($0) }
    let source: NodeID? = others.first { image.isActive($0) && image.hasOnline(partition.directory(of: $0), $0) }
    return source.map { .refill(from: $0) } ?? .hold
  }
}
