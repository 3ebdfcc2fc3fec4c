import Model
import Tiering
import Wire

/// A broker's committed metadata, as far as the catalog depends on it.
public struct CatalogDraft: Sendable {
  /// With its topics in the order of their names.
  public var catalog: RemoteCatalogObject
  /// This process.
  public var member: BucketMember
  /// This process, while its lease is live.
  public var running: BrokerStart?
  public var deletedTopics: [KafkaUUID] = []
  /// Unknown topics whose objects an operator has given up.
  public var discardedTopics: [KafkaUUID] = []
  /// The dispute that an operator has decided for this cluster.
  public var claim: KafkaUUID?

  public init(_ catalog: RemoteCatalogObject, by member: BucketMember) { (self.catalog, self.member) = (catalog, member) }
}

/// One partition of `__consumer_offsets` or of `__share_group_state`.
public struct CoordinatedPartition: Hashable, Sendable {
  public let id: PartitionID
  public let isShareState: Bool

  public init(_ id: PartitionID, isShareState: Bool) { (self.id, self.isShareState) = (id, isShareState) }

  var key: String { (self.isShareState ? RemoteFormat.sharesDirectory : RemoteFormat.offsetsDirectory) + "\(self.id)" }
}

/// What a broker knows of its cluster, for the backup. Called on a lane.
public protocol BackupSource: Sendable {
  /// Nil until the broker has caught up.
  func catalog() -> CatalogDraft?
  /// True on about one broker at a time. Several do no harm.
  var purgesDeletedTopics: Bool { get }
  var coordinatedPartitions: [CoordinatedPartition] { get }
  /// In a fixed order. Nil unless the coordinator serves requests.
  func committedOffsets(in partition: CoordinatedPartition) -> RemoteOffsetsObject?
}
