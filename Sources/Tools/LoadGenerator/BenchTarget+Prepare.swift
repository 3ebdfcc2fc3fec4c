import CommandSupport
import KafkaClient
import Model

extension BenchTarget {
  /// Waits until every partition of the topic has a leader. Creates a missing topic from `new`, or throws if that is nil.
  package static func prepare(_ name: String, creating new: NewTopic?, with admin: KafkaAdmin) async throws -> BenchTarget {
    if case .failure(let error) = try await admin.describeTopics([name])[0] {
      guard error.kind == .broker(code: 3, name: "UNKNOWN_TOPIC_OR_PARTITION") else { throw error }
      guard let new else {
        throw CommandFailure("topic \(name) does not exist: create and fill it with `apus bench produce --topic \(name)`")
      }
      // The topic may be so new that the broker which was asked does not know it yet.
      if case .failure(let error) = try await admin.createTopics([new])[0], error.kind != .broker(code: 36, name: "TOPIC_ALREADY_EXISTS") {
        throw error
      }
    }
    // Leaders follow within moments of the creation.
    var leaders: [Int32: Int32] = [:]
    for _ in 0..<100 {
      if case .success(let topic) = try await admin.describeTopics([name])[0], !topic.partitions.isEmpty {
        leaders = Dictionary(uniqueKeysWithValues: topic.partitions.compactMap { entry in entry.leader.map { (entry.partition, $0) } })
        if leaders.count == topic.partitions.count, try await Self.leadersKnow(name, Array(leaders.keys), admin) {
          let brokers = try await admin.describeCluster().brokers
          return BenchTarget(
            topic: topic.name, topicID: topic.id.flatMap { KafkaUUID($0) } ?? .zero, leaders: leaders,
            addresses: Dictionary(uniqueKeysWithValues: brokers.map { ($0.id, $0.address) }))
        }
      }
      try await Task.sleep(for: .milliseconds(100))
    }
    throw KafkaError(.timeout, "topic \(name) has partitions without a leader; see `apus topic describe \(name)`")
  }

  /// A leader with a busy disk learns of a new topic later than the other brokers, and a benchmark does not retry.
  private static func leadersKnow(_ name: String, _ partitions: [Int32], _ admin: KafkaAdmin) async throws -> Bool {
    let specs = partitions.map { (TopicPartition(topic: name, partition: $0), OffsetSpec.earliest) }
    for case .failure(let error) in try await admin.listOffsets(Dictionary(uniqueKeysWithValues: specs)).values {
      if error.kind == .broker(code: 3, name: "UNKNOWN_TOPIC_OR_PARTITION") { return false }
    }
    return true
  }
}
