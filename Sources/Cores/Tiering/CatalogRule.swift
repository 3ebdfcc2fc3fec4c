import Model

/// What the catalog in an object store, or a broker's metadata, says about a cluster.
public struct ClusterOutline: Hashable, Sendable {
  public var clusterID: String
  /// Rises with each `apus quorum recover`, which can lose topics and lower the metadata offset.
  public var recoveryCount: Int64
  public var metadataOffset: Offset
  public var topicIDs: [KafkaUUID]
  public var directoryIDs: [KafkaUUID]

  public init(clusterID: String, recoveryCount: Int64, metadataOffset: Offset, topicIDs: [KafkaUUID], directoryIDs: [KafkaUUID]) {
    (self.clusterID, self.recoveryCount, self.metadataOffset) = (clusterID, recoveryCount, metadataOffset)
    (self.topicIDs, self.directoryIDs) = (topicIDs, directoryIDs)
  }
}

/// Decides whether a broker may replace the catalog, and which topics' objects are to be deleted.
///
/// The cluster ID does not prove ownership: a lost cluster is often started again, empty, from the same configuration. It would take every
/// topic of its backup for a deleted one. Topic IDs and log directory IDs are random, so the owner is whoever also shares one of those.
public enum CatalogRule {
  public enum Verdict: Hashable, Sendable {
    case foreign
    /// The catalog is at least as new as this broker's metadata.
    case keep
    /// The topics that only the catalog lists were deleted, unless a recovery may have lost them.
    case replace(deletesMissingTopics: Bool)
  }

  public static func decide(stored: ClusterOutline, own: ClusterOutline, mutant: TieringMutant? = nil) -> Verdict {
    guard stored.clusterID == own.clusterID, !Set(own.topicIDs + own.directoryIDs).isDisjoint(with: stored.topicIDs + stored.directoryIDs)
    else { return .foreign }
    guard (own.recoveryCount, own.metadataOffset) > (stored.recoveryCount, stored.metadataOffset) || mutant.is(.trustsStaleMetadata) else {
      return .keep
    }
    return .replace(deletesMissingTopics: own.recoveryCount == stored.recoveryCount)
  }
}
