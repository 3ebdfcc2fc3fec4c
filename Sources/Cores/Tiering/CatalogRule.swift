import Base
import Model

/// What the catalog in an object store, or a broker's metadata, says about a cluster.
public struct ClusterOutline: Hashable, Sendable {
  public var clusterID: String
  /// Rises with each `apus quorum recover`, which can lose topics and lower the metadata offset.
  public var recoveryCount: Int64
  public var metadataOffset: Offset
  /// Of the topics that the cluster has, or is known to have deleted.
  public var topicIDs: [KafkaUUID]
  public var directoryIDs: [KafkaUUID]
  /// The latest ones, oldest first. Earlier releases record none.
  public var starts: [BrokerStart] = []

  public init(clusterID: String, recoveryCount: Int64, metadataOffset: Offset, topicIDs: [KafkaUUID], directoryIDs: [KafkaUUID]) {
    (self.clusterID, self.recoveryCount, self.metadataOffset) = (clusterID, recoveryCount, metadataOffset)
    (self.topicIDs, self.directoryIDs) = (topicIDs, directoryIDs)
  }

  /// Whether it would have to know one of the other's starts, and does not.
  fileprivate func contradicts(_ other: ClusterOutline) -> Bool {
    guard let first = self.starts.first?.offset else { return false }
    return other.starts.contains { $0.offset >= first && $0.offset <= self.metadataOffset && !self.starts.contains($0) }
  }
}

/// Decides whether a broker may replace the catalog.
///
/// Neither the cluster ID nor a disk proves ownership: a cluster that has lost its metadata is often started again with both. The owner
/// shares a topic or a broker start with the catalog. A copy of its disks does too, but its later starts differ.
public enum CatalogRule {
  public enum Verdict: Hashable, Sendable {
    case foreign
    /// Two clusters come from the same disks, and nothing tells which is the real one.
    case disputed
    /// The catalog is at least as new as this broker's metadata.
    case keep
    case replace
  }

  /// - Parameter running: this process, if its lease shows that no successor has registered.
  public static func decide(stored: ClusterOutline, own: ClusterOutline, running: BrokerStart?, mutant: TieringMutant? = nil) -> Verdict {
    guard stored.clusterID == own.clusterID else { return .foreign }
    let isRecovered: Bool = own.recoveryCount > stored.recoveryCount
    if Set(own.topicIDs).isDisjoint(with: stored.topicIDs), Set(own.starts).isDisjoint(with: stored.starts) {
      let isBlank: Bool = stored.topicIDs.isEmpty && stored.starts.isEmpty
      if mutant.is(.deletesUnknownTopics) { return .replace }
      guard isBlank || isRecovered, !Set(own.directoryIDs).isDisjoint(with: stored.directoryIDs) else { return .foreign }
    }
    if isRecovered { return .replace }
    let hasTwin: Bool = stored.starts.contains {
      $0.node == running?.node && $0.incarnationID != running?.incarnationID && $0.offset > own.metadataOffset
    }
    if hasTwin || own.contradicts(stored) || stored.contradicts(own) { return mutant.is(.ignoresCopiedDisks) ? .replace : .disputed }
    let isNewer: Bool = own.recoveryCount == stored.recoveryCount && own.metadataOffset > stored.metadataOffset
    return isNewer || mutant.is(.trustsStaleMetadata) ? .replace : .keep
  }
}

/// Keeps a broker that has just started away from the objects that it found. If it runs on a copy of a live cluster's disks, that cluster
/// needs one task interval to see the new start in the catalog, and to dispute it.
public struct Probation: Sendable {
  /// Nil once it is over.
  private var topics: Set<KafkaUUID>?
  private var end: Instant?

  /// - Parameter topics: of the catalog that was found; nil if there was none.
  public init(topics: Set<KafkaUUID>?) { self.topics = topics }

  public var isOver: Bool { self.topics == nil }

  public func covers(_ topic: KafkaUUID) -> Bool { self.topics?.contains(topic) == true }

  /// A read that began at `readAt` found the catalog undisputed, and this broker's start is in it now.
  public mutating func noteUndisputed(readAt: Instant, now: Instant, taskInterval: Duration) {
    if let end = self.end, readAt >= end { self.topics = nil }
    self.end = self.end ?? now + min(taskInterval, .seconds(3_600)) * 3 / 2 + .milliseconds(500)
  }
}
