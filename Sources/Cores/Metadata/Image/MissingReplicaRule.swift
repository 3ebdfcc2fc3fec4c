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
    /// Open the log, or create it, but report its directory only once it has caught up. Until then the replica stays a former holder,
    /// in case the others lose unsynced records and its own log is put back.
    case refill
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
    guard Self.isElectable(node, for: partition) else { return .open }
    if assigned.isAmong(directories) { return log == .lost ? .reportLost : .open }
    // After a quorum recovery, nothing shows which replica is complete. An empty one must not count as having reported its log.
    guard partition.awaitedReplicas.isEmpty else { return .hold }
    let others: [NodeID] = complete.filter { $0 != node && !partition.suspectReplicas.contains($0) }
    let canRefill = others.contains { image.isActive($0) && image.hasOnline(partition.directory(of: $0), $0) }
    return canRefill ? .refill : .hold
  }

  /// Whether an election can depend on the replica's log.
  public static func isElectable(_ node: NodeID, for partition: PartitionImage) -> Bool {
    partition.assignedReplicas == [node] || partition.formerMembers.contains(node)
  }
}
