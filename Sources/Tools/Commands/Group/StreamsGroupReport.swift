import ClusterAdmin
import JSON
import KafkaClient
import Model

/// A group of Kafka's Streams rebalance protocol (KIP-1071). Its members are unknown, because the client lacks StreamsGroupDescribe.
struct StreamsGroupReport {
  private let listing: GroupListing
  let rows: [GroupReport.Row]

  /// Nil if the cluster lists no Streams group of this name.
  init?(_ name: String, _ admin: KafkaAdmin) async throws {
    guard let groups = try? await admin.listGroups(),
      let listing = groups.first(where: { $0.name == name && $0.type.lowercased() == "streams" })
    else { return nil }
    let offsets: [KafkaClient.TopicPartition: CommittedGroupOffset] = try await admin.groupOffsets(name)
    let topics: [String] = Set(offsets.keys.map { $0.topic }).sorted()
    if !topics.isEmpty { _ = try await admin.describeTopics(topics) }
    let metadata: ClusterMetadata = try await admin.metadata()
    var positions: [GroupProgress.Position] = []
    for name in topics {
      guard let topic = metadata.topics[name] else { continue }
      for number in 0..<Int32(topic.partitions.count) {
        let partition: KafkaClient.TopicPartition = .init(topic: name, partition: number)
        positions.append(.init(partition, topicID: topic.id, committed: offsets[partition]?.offset))
      }
    }
    var reader: LagReader = LagReader()
    let result: LagReader.Result = await reader.read([GroupProgress(name, positions)], admin)
    if let failure = result.failure { throw failure }
    (self.listing, self.rows) = (listing, (result.rows[0] ?? []).filter { $0.committed != nil || $0.hasRecords })
  }

  var title: String { "Streams group \(self.listing.name): \(self.listing.state); kafka-streams-groups.sh shows its members" }

  /// Has the keys of a consumer group.
  func json(now: Int64) -> JSONValue {
    let offsets: [JSONValue] = self.rows.map { row in
      let age: Int64? = row.lag == 0 ? 0 : row.oldest.map { max(0, now - $0) }
      return .object([
        ("topic", .string(row.partition.topic)), ("partition", .integer(Int64(row.partition.partition))),
        ("committed", .nonNegative(row.committed)), ("end", .nonNegative(row.end)), ("lag", .nonNegative(row.lag)),
        ("lagMs", .nonNegative(age)), ("member", .null), ("problem", ClusterText.json(row.problem)),
      ])
    }
    return .object([
      ("name", .string(self.listing.name)), ("state", .string(self.listing.state)), ("type", "streams"), ("assignor", .null),
      ("coordinator", .null), ("members", .null), ("offsets", .array(offsets)),
    ])
  }
}
