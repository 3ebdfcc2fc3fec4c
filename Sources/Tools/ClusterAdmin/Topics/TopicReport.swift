import JSON
import KafkaClient

/// A topic's configuration and partitions, as `apus topic describe` and the console report them.
package enum TopicReport {
  /// What was set on the topic itself. Older brokers may not say.
  package static func configs(of topic: TopicDescription, _ admin: KafkaAdmin) async throws -> [ConfigEntry] {
    do {
      return try await admin.describeConfigs(.topic(topic.name)).filter { $0.source == .topic }
    } catch {
      if error.kind == .unsupportedVersion { return [] }
      throw error
    }
  }

  /// A warning before an internal topic is deleted.
  package static func internalUse(of name: String) -> String? {
    let contents: [String: String] = [
      "__consumer_offsets": "the offsets of every consumer group", "__transaction_state": "every transaction's state",
      "__share_group_state": "the start offsets and acknowledgements of every share group",
      "_schemas": "the schemas without which Avro and Protobuf records cannot be read",
    ]
    return contents[name].map { "\(name) is an internal topic. It holds \($0)." }
  }

  package static func json(
    _ topic: TopicDescription, _ configs: [ConfigEntry]?, _ measures: [TopicPartition: PartitionMeasures],
    consumers: [GroupOverview.Row]? = nil
  ) -> JSONValue {
    let partitions = topic.partitions.map { partition -> JSONValue in
      let measured = measures[TopicPartition(topic: topic.name, partition: partition.partition)]
      var members: [(String, JSONValue)] = [
        ("partition", .integer(Int64(partition.partition))), ("leader", ClusterText.json(partition.leader)),
        ("leaderEpoch", .integer(Int64(partition.leaderEpoch))), ("replicas", ClusterText.json(partition.replicas)),
        ("isr", ClusterText.json(partition.inSyncReplicas)), ("offline", ClusterText.json(partition.offlineReplicas)),
        ("startOffset", ClusterText.json(measured?.start)),
        ("endOffset", ClusterText.json(measured?.end)), ("size", ClusterText.json(measured?.byteCount)),
      ]
      if let tiering = measured?.tiering { members.append(("tiering", tiering.json)) }
      return .object(members)
    }
    let more: [(String, JSONValue)] = consumers.map { [("consumers", .array($0.map { $0.json }))] } ?? []
    return .object(
      [
        ("topic", .string(topic.name)), ("id", topic.id.map(JSONValue.string) ?? .null), ("internal", .bool(topic.isInternal)),
        ("configs", configs.map { .object($0.map { ($0.name, ClusterText.json($0.value)) }) } ?? .null), ("partitions", .array(partitions)),
      ] + more)
  }
}
