import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Observability

/// The series of the JMX exporter and of kafka_exporter that describe topics and partitions.
///
/// kafka_exporter is one process for a cluster, and queries sum its series. So exactly one node reports each: a partition's leader, and
/// the active controller for all that has no leader.
struct KafkaTopicMetrics {
  private typealias Labels = [(name: String, value: String)]

  private(set) var families: [MetricFamily] = []

  init(_ broker: Broker, _ measures: BrokerMeasures) {
    let image: MetadataImage = broker.controller.image
    if broker.config.cluster.isBroker { self.families = TopicTrafficMetrics(broker, measures).kafkaFamilies }
    let replicas: [(Labels, BrokerMeasures.Partition)] = measures.partitions.map { (Self.labels($0.name.topic, $0.name.partition), $0) }
    self.add("kafka_log_log_size", "Size of the replica on disk, in bytes.", replicas) { $0.storedByteCount }
    self.add("kafka_log_log_logstartoffset", "Log start offset of the replica.", replicas) { $0.logStartOffset.rawValue }
    self.add("kafka_log_log_logendoffset", "Log end offset of the replica.", replicas) { $0.logEndOffset.rawValue }
    self.add("kafka_cluster_partition_replicascount", "Replicas; 0 on a follower.", replicas) { Int64($0.isLeader ? $0.replicaCount : 0) }
    self.add("kafka_cluster_partition_insyncreplicascount", "ISR size; 0 on a follower.", replicas) { Int64($0.inSyncCount) }
    self.add("kafka_cluster_partition_underreplicated", "1 if a replica is outside the ISR.", replicas) { $0.isUnderReplicated ? 1 : 0 }
    self.add("kafka_cluster_partition_underminisr", "1 if the ISR is below its minimum.", replicas) { $0.isUnderMinInSync ? 1 : 0 }
    self.add("kafka_cluster_partition_atminisr", "1 if the ISR is at its minimum.", replicas) { $0.isAtMinInSync ? 1 : 0 }
    // A broker that has lost the controller may have been replaced without knowing it.
    let led: [(Labels, BrokerMeasures.Partition)] = broker.condition == .fenced ? [] : replicas.filter { $1.isLeader }
    self.add("kafka_topic_partition_current_offset", "High watermark of the partition.", led) { $0.highWatermark.rawValue }
    self.add("kafka_topic_partition_oldest_offset", "Log start offset of the partition.", led) { $0.logStartOffset.rawValue }
    var states: [(Labels, PartitionImage)] = led.compactMap { labels, replica in
      image.topicID(replica.name.topic).flatMap { image.partition(TopicIDPartition($0, replica.name.partition)) }.map { (labels, $0) }
    }
    if broker.controller.isActive { states += self.addCluster(image) }
    self.add(states)
  }

  private mutating func add(_ states: [(Labels, PartitionImage)]) {
    let prefix: String = "kafka_topic_partition_"
    self.add(prefix + "leader", "The partition's leader, or -1.", states) { Int64($0.leader.rawValue) }
    self.add(prefix + "replicas", "Replicas of the partition.", states) { Int64($0.assignedReplicas.count) }
    self.add(prefix + "in_sync_replica", "ISR size of the partition.", states) { Int64($0.inSyncReplicas.count) }
    self.add(prefix + "leader_is_preferred", "1 if the first replica leads.", states) { $0.leader == $0.assignedReplicas.first ? 1 : 0 }
    self.add(prefix + "under_replicated_partition", "1 if a replica is outside the ISR.", states) {
      $0.inSyncReplicas.count < $0.assignedReplicas.count ? 1 : 0
    }
  }

  /// Returns the partitions without a leader.
  private mutating func addCluster(_ image: MetadataImage) -> [(Labels, PartitionImage)] {
    let (topics, brokers): ([TopicImage], [BrokerRegistration]) = (image.topicsByName, image.brokers.filter { !$0.isFenced })
    var info: MetricFamily = MetricFamily("kafka_broker_info", .gauge, "Always 1; the labels name an unfenced broker.")
    for broker in brokers {
      info.add(1, ("id", "\(broker.nodeID)"), ("address", broker.endpoints.first.map { "\($0.host):\($0.port)" } ?? ""))
    }
    self.families += [info, MetricFamily("kafka_brokers", .gauge, "Unfenced brokers.", brokers.count)]
    self.add("kafka_topic_partitions", "Partitions of the topic.", topics.map { ([("topic", $0.name)], $0) }) { Int64($0.partitions.count) }
    return topics.flatMap { topic in
      topic.partitions.enumerated().filter { !$1.hasLeader }.map { (Self.labels(topic.name, PartitionID(Int32($0))), $1) }
    }
  }

  private static func labels(_ topic: String, _ partition: PartitionID) -> Labels {
    [("topic", topic), ("partition", String(partition.rawValue))]
  }

  private mutating func add<Item>(_ name: String, _ help: String, _ items: [(Labels, Item)], _ value: (Item) -> Int64) {
    var family: MetricFamily = MetricFamily(name, .gauge, help)
    for (labels, item) in items { family.add(Double(value(item)), labels: labels) }
    self.families.append(family)
  }
}
