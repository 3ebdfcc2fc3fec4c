import JSON
import KafkaClient
import Model

/// The offsets and lag of consumer groups, as `apus group` and the console report them.
package enum GroupReport {
  /// One partition that the group reads or has read.
  package struct Row {
    package var partition: KafkaClient.TopicPartition
    package var committed: Int64?
    package var end: Int64?
    /// When the oldest record was written that has not been read; 0 where that says a time before 1970.
    package var oldest: Int64?
    package var member: GroupDescription.Member?
    package var hasRecords: Bool = false

    package var lag: Int64? { self.end.flatMap { end in self.committed.map { max(0, end - $0) } } }

    /// Why the lag is missing or misleading.
    package var problem: String? {
      guard let end else { return "\(self.partition) has no leader, or its end offset is not known" }
      if self.committed == nil, self.hasRecords { return "no offset is committed in \(self.partition), so its records are not counted" }
      guard let committed, committed > end else { return nil }
      return "the committed offset \(committed) is past the end of \(self.partition), \(end); records can be skipped"
    }

    func lagMilliseconds(now: Int64) -> Int64? { self.lag == 0 ? 0 : self.oldest.map { max(0, now - $0) } }
  }

  package static func rows(of group: GroupDescription, reader: inout LagReader, _ admin: KafkaAdmin) async throws -> [Row] {
    let offsets = try await admin.groupOffsets(group.name)
    var members: [KafkaClient.TopicPartition: GroupDescription.Member] = [:]
    for member in group.members { for partition in member.partitions { members[partition] = member } }
    let known: Set<KafkaClient.TopicPartition> = Set(offsets.keys).union(members.keys)
    if !known.isEmpty { _ = try? await admin.describeTopics(Set(known.map { $0.topic }).sorted()) }
    let metadata = try await admin.metadata()
    let topics = metadata.topics
    let positions = Self.allPartitions(besides: known, metadata).map {
      GroupProgress.Position($0, topicID: topics[$0.topic]?.id ?? .zero, committed: offsets[$0]?.offset)
    }
    let result = await reader.read([GroupProgress(group.name, positions)], admin)
    if let failure = result.failure { throw failure }
    var rows: [Row] = result.rows[0] ?? []
    for index in rows.indices { rows[index].member = members[rows[index].partition] }
    return rows.filter { known.contains($0.partition) || $0.hasRecords }
  }

  /// In order, with the other partitions of their topics.
  static func allPartitions(besides known: Set<KafkaClient.TopicPartition>, _ metadata: ClusterMetadata) -> [KafkaClient.TopicPartition] {
    let all: [KafkaClient.TopicPartition] = Set(known.map { $0.topic }).flatMap { name in
      (0..<Int32(metadata.topics[name]?.partitions.count ?? 0)).map { .init(topic: name, partition: $0) }
    }
    return known.union(all).sorted()
  }

  package static func json(_ groups: [GroupListing]) -> JSONValue {
    .array(groups.map { .object([("name", .string($0.name)), ("state", .string($0.state)), ("type", .string($0.type))]) })
  }

  package static func json(_ group: GroupDescription, _ rows: [Row], now: Int64) -> JSONValue {
    let offsets: [JSONValue] = rows.map { row in
      .object([
        ("topic", .string(row.partition.topic)), ("partition", .integer(Int64(row.partition.partition))),
        ("committed", ClusterText.json(row.committed)), ("end", ClusterText.json(row.end)), ("lag", ClusterText.json(row.lag)),
        ("lagMs", ClusterText.json(row.lagMilliseconds(now: now))),
        ("member", row.member.map { .string($0.id) } ?? .null), ("problem", ClusterText.json(row.problem)),
      ])
    }
    return Self.json(group, offsets: offsets)
  }

  static func json(_ group: GroupDescription, offsets: [JSONValue]) -> JSONValue {
    .object([
      ("name", .string(group.name)), ("state", .string(group.state)), ("type", .string(group.type)), ("assignor", .string(group.assignor)),
      ("coordinator", .integer(Int64(group.coordinator))),
      (
        "members",
        .array(
          group.members.map { member in
            .object([
              ("id", .string(member.id)), ("instance", member.instanceID.map { .string($0) } ?? .null),
              ("clientId", .string(member.clientID)),
              ("host", .string(member.host)), ("partitions", .array(member.partitions.map { .string("\($0)") })),
            ])
          })
      ),
      ("offsets", .array(offsets)),
    ])
  }
}
