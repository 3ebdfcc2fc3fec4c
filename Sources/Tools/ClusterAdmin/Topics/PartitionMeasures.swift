import ConfigCore
import KafkaClient

/// What several requests say of one partition. Nil: nobody told.
package struct PartitionMeasures {
  package var start: Int64?
  package var end: Int64?
  /// Of the leader's replica, as its clients see it: without the compression at rest.
  package var byteCount: Int64?
  /// Nil unless it is tiered. `byteCount` then covers only the local records.
  package var tiering: TieredPartition?

  /// With the remote records, as retention counts them.
  var totalByteCount: Int64? {
    guard let tiering, let byteCount else { return self.byteCount }
    return tiering.remoteOnlyByteCount.map { $0 &+ byteCount }
  }

  /// Asks the leaders. Partitions without one are not in the answer.
  package static func take(of topics: [TopicDescription], _ admin: KafkaAdmin) async throws -> [TopicPartition: PartitionMeasures] {
    var measures: [TopicPartition: PartitionMeasures] = [:]
    var leaders: [TopicPartition: Int32] = [:]
    for topic in topics {
      for partition in topic.partitions {
        guard let leader = partition.leader else { continue }
        leaders[TopicPartition(topic: topic.name, partition: partition.partition)] = leader
      }
    }
    if leaders.isEmpty { return [:] }
    let unserved = await Self.unserved(leaders, admin)
    let served = leaders.filter { !unserved.contains($0.key) }
    for (partition, result) in try await admin.listOffsets(served.mapValues { _ in .earliest }, waitsForLeaders: false) {
      measures[partition, default: PartitionMeasures()].start = try? result.get().offset
    }
    for (partition, result) in try await admin.listOffsets(served.mapValues { _ in .latest }, waitsForLeaders: false) {
      measures[partition, default: PartitionMeasures()].end = try? result.get().offset
    }
    // A leader may have been replaced while the offsets were listed.
    let current = try await admin.metadata()
    for id in leaders.keys { leaders[id] = current.partition(id.partition, of: id.topic).flatMap { $0.leader >= 0 ? $0.leader : nil } }
    // Sizes are a courtesy: a broker that does not tell them does not make the rest worthless.
    let directories = (try? await admin.describeLogDirectories(brokers: Set(leaders.values).sorted(), topics: Array(leaders.keys))) ?? []
    for directory in directories {
      for replica in directory.replicas where leaders[replica.partition] == directory.broker {
        measures[replica.partition, default: PartitionMeasures()].byteCount = replica.byteCount
        measures[replica.partition]?.tiering = replica.tiering.map(TieredPartition.init)
      }
    }
    return measures
  }

  /// The restored partitions whose leaders cannot read their source. A request for their offsets would only time out.
  private static func unserved(_ leaders: [TopicPartition: Int32], _ admin: KafkaAdmin) async -> Set<TopicPartition> {
    let configs = try? await admin.topicConfigs(Set(leaders.keys.map(\.topic)).sorted(), names: [Keys.topic.remoteRestoreSource.name])
    let restored = leaders.keys.filter { configs?[$0.topic]?[Keys.topic.remoteRestoreSource.name] != nil }
    guard !restored.isEmpty, let directories = try? await admin.describeLogDirectories(topics: restored) else { return [] }
    return Set(directories.flatMap(\.replicas).filter { $0.tiering.map(TieredPartition.init)?.isResuming == true }.map(\.partition))
  }
}
