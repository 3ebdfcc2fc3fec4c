import Model

/// The committed offsets of one group, from which its lag is computed.
package struct GroupProgress: Sendable {
  package struct Position: Sendable {
    package var partition: TopicPartition
    /// Zero if it is not known.
    package var topicID: KafkaUUID
    /// Nil for a partition that is assigned and has no committed offset.
    package var committed: Int64?

    package init(_ partition: TopicPartition, topicID: KafkaUUID = .zero, committed: Int64?) {
      (self.partition, self.topicID, self.committed) = (partition, topicID, committed)
    }
  }

  package var group: String
  package var positions: [Position]
  /// Nil for a share group, and if it is not known.
  package var memberCount: Int?

  package init(_ group: String, _ positions: [Position], memberCount: Int? = nil) {
    (self.group, self.positions, self.memberCount) = (group, positions, memberCount)
  }
}
