import Model
import Wire

/// What a broker knows of its cluster, for the backup. Called on a lane.
public protocol BackupSource: Sendable {
  /// The committed metadata, with its topics in the order of their names. Nil until the broker has caught up.
  func catalog() -> RemoteCatalogObject?
  /// True on about one broker at a time. Several do no harm.
  var purgesDeletedTopics: Bool { get }
  /// The partitions of `__consumer_offsets` that this broker coordinates.
  var coordinatedPartitions: [PartitionID] { get }
  /// In a fixed order. Nil unless the coordinator serves requests.
  func committedOffsets(in partition: PartitionID) -> RemoteOffsetsObject?
}
