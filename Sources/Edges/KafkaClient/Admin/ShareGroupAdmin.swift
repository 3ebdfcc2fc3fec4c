import AccessControl
import Model
import Wire

/// The admin calls for share groups. `KafkaAdmin` itself lists and deletes groups of every type.
public struct ShareGroupAdmin: Sendable {
  let admin: KafkaAdmin

  /// The IDs of all share groups, in order. The brokers leave out the other groups, which can be many.
  package func names() async throws(KafkaError) -> [String] {
    func list(_ node: Int32) async throws(KafkaError) -> [String] {
      let response: ListGroupsResponse = try await self.admin.cluster.send(ListGroupsRequest(typesFilter: ["share"]), to: .node(node))
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "groups of broker \(node)") }
      // Old versions have no filter.
      return response.groups.filter { $0.groupType == "share" }.map { $0.groupId }
    }
    return try await self.admin.onEveryBroker("list groups", list).sorted()
  }

  /// A share group with its members. Throws GROUP_ID_NOT_FOUND if there is none.
  public func describe(_ name: String) async throws(KafkaError) -> GroupDescription {
    try await self.admin.cluster.withCoordinator(of: name, "describe group") { node throws(KafkaError) in
      try Self.description(of: name, in: await self.admin.cluster.send(ShareGroupDescribeRequest(groupIds: [name]), to: .node(node)), node)
    }
  }

  /// The start offset and lag of each partition that the group has state for.
  public func offsets(_ name: String) async throws(KafkaError) -> [TopicPartition: SharePartitionOffsets] {
    try await self.admin.cluster.withCoordinator(of: name, "fetch offsets") { node throws(KafkaError) in
      let request: DescribeShareGroupOffsetsRequest = .init(groups: [.init(groupId: name, topics: nil)], includeDetails: true)
      return try Self.offsets(of: name, in: await self.admin.cluster.send(request, to: .node(node)))
    }
  }

  /// Sets start offsets, and forgets the acknowledgements and delivery counts of those partitions. Creates the group if needed; it must
  /// have no members. Returns an error, or nil, for each partition.
  public func setOffsets(_ name: String, _ offsets: [TopicPartition: Int64]) async throws(KafkaError) -> [TopicPartition: KafkaError?] {
    try await self.setProgress(name, offsets.mapValues { QueueProgress(start: Offset($0)) })
  }

  /// Also sets which of the later records are finished.
  package func setProgress(
    _ name: String, _ progress: [TopicPartition: QueueProgress]
  ) async throws(KafkaError) -> [TopicPartition: KafkaError?] {
    let request: AlterShareGroupOffsetsRequest = Self.request(name, progress)
    return try await self.admin.cluster.withCoordinator(of: name, "alter offsets", needs: .read) { node throws(KafkaError) in
      try Self.results(of: name, in: await self.admin.cluster.send(request, to: .node(node)))
    }
  }

  /// Deletes the group's state for whole topics. The group must have no members. Returns an error, or nil, for each topic, in order.
  public func deleteOffsets(_ name: String, topics: [String]) async throws(KafkaError) -> [KafkaError?] {
    let request: DeleteShareGroupOffsetsRequest = .init(groupId: name, topics: topics.map { .init(topicName: $0) })
    return try await self.admin.cluster.withCoordinator(of: name, "delete offsets", needs: .delete) { node throws(KafkaError) in
      let response: DeleteShareGroupOffsetsResponse = try await self.admin.cluster.send(request, to: .node(node))
      if let error = Self.error(response.errorCode, response.errorMessage, "group \(name)", .delete) { throw error }
      return topics.map { topic -> KafkaError? in
        guard let result = response.responses.first(where: { $0.topicName == topic }) else { return KafkaAdmin.missing("topic \(topic)") }
        return Self.error(result.errorCode, result.errorMessage, "topic \(topic)", .read)
      }
    }
  }

  private static func error(_ code: ErrorCode, _ message: String?, _ subject: String, _ operation: AclOperation) -> KafkaError? {
    code == .none ? nil : KafkaError(code, message, about: subject, needs: operation)
  }

  private static func description(of name: String, in response: ShareGroupDescribeResponse, _ node: Int32) throws(KafkaError)
    -> GroupDescription
  {
    guard let group = response.groups.first else { throw KafkaAdmin.missing("group \(name)") }
    if let error = Self.error(group.errorCode, group.errorMessage, "group \(name)", .describe) { throw error }
    var members: [GroupDescription.Member] = []
    for member in group.members {
      var partitions: [TopicPartition] = []
      for topic in member.assignment.topicPartitions {
        for number in topic.partitions { partitions.append(TopicPartition(topic: topic.topicName, partition: number)) }
      }
      members.append(.init(id: member.memberId, clientID: member.clientId, host: member.clientHost, partitions: partitions))
    }
    return GroupDescription(
      name: name, state: group.groupState, type: "share", assignor: group.assignorName, coordinator: node, members: members)
  }

  private static func offsets(
    of name: String, in response: DescribeShareGroupOffsetsResponse
  ) throws(KafkaError) -> [TopicPartition: SharePartitionOffsets] {
    guard let group = response.groups.first else { throw KafkaAdmin.missing("group \(name)") }
    if let error = Self.error(group.errorCode, group.errorMessage, "group \(name)", .describe) { throw error }
    var offsets: [TopicPartition: SharePartitionOffsets] = [:]
    for topic in group.topics {
      for data in topic.partitions {
        let partition: TopicPartition = TopicPartition(topic: topic.topicName, partition: data.partitionIndex)
        offsets[partition] = SharePartitionOffsets(data, of: partition)
      }
    }
    return offsets
  }

  private static func request(_ name: String, _ offsets: [TopicPartition: QueueProgress]) -> AlterShareGroupOffsetsRequest {
    var request: AlterShareGroupOffsetsRequest = AlterShareGroupOffsetsRequest(groupId: name)
    for (topic, partitions) in KafkaAdmin.grouped(Array(offsets.keys)) {
      request.topics.append(
        .init(
          topicName: topic,
          partitions: partitions.map {
            .init(partitionIndex: $0.partition, startOffset: offsets[$0]!.start.rawValue, deliveries: offsets[$0]!.deliveries)
          }))
    }
    return request
  }

  private static func results(of name: String, in response: AlterShareGroupOffsetsResponse) throws(KafkaError) -> [TopicPartition:
    KafkaError?]
  {
    if let error = Self.error(response.errorCode, response.errorMessage, "group \(name)", .read) { throw error }
    var results: [TopicPartition: KafkaError?] = [:]
    for topic in response.responses {
      for data in topic.partitions {
        let partition: TopicPartition = TopicPartition(topic: topic.topicName, partition: data.partitionIndex)
        let error: KafkaError? = Self.error(data.errorCode, data.errorMessage, "\(partition)", .read)
        if let error, error.isFailover { throw error }
        results.updateValue(error, forKey: partition)
      }
    }
    return results
  }
}
