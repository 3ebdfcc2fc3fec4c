import ConfigCore
import Model

/// The source's metadata, as one of its brokers described it.
public struct SourceCluster: Sendable {
  public struct Leader: Sendable, Hashable {
    public var node: NodeID
    public var epoch: LeaderEpoch

    public init(node: NodeID, epoch: LeaderEpoch) { (self.node, self.epoch) = (node, epoch) }
  }

  public struct Topic: Sendable {
    public var id: KafkaUUID
    /// By partition.
    public var leaders: [Leader]
    public var replicationFactor: Int

    public init(id: KafkaUUID, leaders: [Leader], replicationFactor: Int) {
      (self.id, self.leaders, self.replicationFactor) = (id, leaders, replicationFactor)
    }

    /// A source without topic IDs cannot tell. The comparison of the last batch then finds a recreated topic.
    public func isSame(as id: KafkaUUID) -> Bool { id == .zero || self.id == .zero || self.id == id }
  }

  public var id: String
  public var brokers: [NodeID]
  public var topics: [String: Topic] = [:]
  /// The topics that it lists with an error.
  public var failedTopics: [String: ErrorCode] = [:]
  public var product: SourceProduct = .kafka

  public init(id: String, brokers: [NodeID]) { (self.id, self.brokers) = (id, brokers) }

  public func leader(of partition: TopicPartition, topicID: KafkaUUID) throws(MirrorFault) -> Leader {
    guard let topic = self.topics[partition.topic] else {
      if let code = self.failedTopics[partition.topic], code != .unknownTopicOrPartition { throw MirrorFault(code) }
      throw MirrorFault(.topicMissing, "the topic was deleted on the source, or the mirror's user may not describe it")
    }
    guard topic.isSame(as: topicID) else {
      let advice: String = "This may be the only copy of its records: promote it with --force, or delete it here to copy the new one"
      throw MirrorFault(.topicRecreated, "the topic was deleted and recreated on the source, or restored there. \(advice)")
    }
    let index: Int = Int(partition.partition.rawValue)
    guard index < topic.leaders.count else { throw MirrorFault(.topicMissing, "the source topic has no such partition; add it there") }
    guard self.brokers.contains(topic.leaders[index].node) else { throw MirrorFault(.sourceUnavailable, "no leader on the source") }
    return topic.leaders[index]
  }
}
