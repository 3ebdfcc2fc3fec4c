import Environment
import Metadata
import Model
import Replication

/// The committed metadata as this node serves it, with the partitions that it hosts.
final class MetadataCache: Sendable {
  private let published: Published<Catalog>

  init(image: MetadataImage, loops: EventLoops) {
    self.published = Published(Catalog(image: image), loops: loops)
  }

  /// The metadata as it is now. Take it once per request, so that a request sees one state.
  var catalog: Catalog { self.published.value }

  func publish(_ catalog: Catalog) { self.published.publish(catalog) }

  /// What the partition itself has heard or what the catalog says, whichever is newer: the catalog of a change is published when all
  /// partitions have heard of it. Nil if nobody is known to lead.
  func leaderHint(_ topic: TopicReference, _ id: PartitionID) -> LeaderHint? {
    let catalog = self.catalog
    var hint = catalog.leader(topic, id).map { LeaderHint(node: $0.0, epoch: $0.1) }
    if case .success(let partition) = catalog.partition(topic, id), let successor = partition.successor,
      successor.epoch > hint?.epoch ?? .unknown
    {
      hint = successor
    }
    return hint
  }

  /// The partition of an internal topic that a group, transactional id or share partition belongs to; nil: the topic has not been made yet.
  func partition(of key: String, _ topic: InternalTopic) -> PartitionID? {
    self.catalog.image.topic(topic.rawValue).map { PartitionID(javaHash(key) % Int32($0.partitions.count)) }
  }

  func offsetsPartition(of group: String) -> PartitionID? { self.partition(of: group, .offsets) }
  func transactionsPartition(of id: String) -> PartitionID? { self.partition(of: id, .transactions) }

  /// The broker that coordinates the key; nil or `none`: nobody does now.
  func coordinator(of key: String, _ topic: InternalTopic) -> NodeID? {
    self.partition(of: key, topic).flatMap { self.catalog.leader(.name(topic.rawValue), $0)?.0 }
  }
}
