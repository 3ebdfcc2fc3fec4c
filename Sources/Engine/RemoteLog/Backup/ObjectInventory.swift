import Base
import Model
import Wire

/// The objects that one broker knows to exist, and that no manifest names. The catalog collects them from all brokers, so that a restore
/// can tell a lost object from one that was never written.
struct ObjectInventory: Sendable {
  var manifests: [TopicIDPartition] = []
  var positionKeys: [String] = []

  func add(to catalog: inout RemoteCatalogObject) {
    let byTopic: [KafkaUUID: [TopicIDPartition]] = Dictionary(grouping: self.manifests) { $0.topicID }
    for (index, topic) in catalog.topics.enumerated() {
      guard let own = byTopic[topic.topicId] else { continue }
      catalog.topics[index].storedPartitions = Set(topic.storedPartitions + own.map { $0.partition.rawValue }).ordered()
    }
    catalog.positionKeys = Set(catalog.positionKeys + self.positionKeys).ordered()
  }
}

extension RemoteCatalogObject {
  var inventory: ObjectInventory {
    ObjectInventory(
      manifests: self.topics.flatMap { topic in topic.storedPartitions.map { TopicIDPartition(topic.topicId, PartitionID($0)) } },
      positionKeys: self.positionKeys)
  }
}
