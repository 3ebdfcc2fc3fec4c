import AccessControl
import Base
import Model
import NIOCore
import Wire

// Consumer groups: who is in them, and how far they have read.
extension KafkaAdmin {
  /// Groups by name.
  ///
  /// - Parameter coordinator: only those that this broker coordinates; nil: all of the cluster.
  public func listGroups(coordinator: Int32? = nil) async throws(KafkaError) -> [GroupListing] {
    let groups: [GroupListing]
    if let coordinator {
      try await self.refresh([])
      groups = try await self.cluster.retrying("list groups") { () throws(KafkaError) in try await self.groups(on: coordinator) }
    } else {
      groups = try await self.onEveryBroker("list groups") { node throws(KafkaError) in try await self.groups(on: node) }
    }
    return groups.sorted { $0.name < $1.name }
  }

  func groups(on node: Int32) async throws(KafkaError) -> [GroupListing] {
    let response = try await self.cluster.send(ListGroupsRequest(), to: .node(node))
    if response.errorCode != .none { throw KafkaError(response.errorCode, about: "groups of broker \(node)") }
    return response.groups.map { GroupListing(name: $0.groupId, state: $0.groupState, type: $0.groupType, protocolType: $0.protocolType) }
  }

  /// A consumer, classic or share group with its members. GROUP_ID_NOT_FOUND if there is none.
  public func describeGroup(_ name: String) async throws(KafkaError) -> GroupDescription {
    // The group has another type, or the cluster does not know this one.
    func isOtherType(_ error: KafkaError) -> Bool {
      error.code == .groupIdNotFound || error.code == .unsupportedVersion || error.kind == .unsupportedVersion
    }
    do throws(KafkaError) { return try await self.describeConsumers(name) } catch { if !isOtherType(error) { throw error } }
    do throws(KafkaError) { return try await self.describeClassic(name) } catch let classic {
      guard classic.code == .groupIdNotFound else { throw classic }
      do throws(KafkaError) { return try await self.shareGroups.describe(name) } catch { throw isOtherType(error) ? classic : error }
    }
  }

  private func describeClassic(_ name: String) async throws(KafkaError) -> GroupDescription {
    try await self.cluster.withCoordinator(of: name, "describe group") { node throws(KafkaError) in
      let response = try await self.cluster.send(DescribeGroupsRequest(groups: [name]), to: .node(node))
      guard let group = response.groups.first else { throw Self.missing("group \(name)") }
      if group.errorCode != .none { throw KafkaError(group.errorCode, group.errorMessage, about: "group \(name)", needs: .describe) }
      if group.groupState == "Dead" { throw KafkaError(.groupIdNotFound, "group \(name) does not exist") }
      return GroupDescription(
        name: name, state: group.groupState, type: "classic", assignor: group.protocolData, coordinator: node,
        members: group.members.map { member in
          .init(
            id: member.memberId, instanceID: member.groupInstanceId, clientID: member.clientId, host: member.clientHost,
            partitions: group.protocolType == "consumer" ? Self.partitions(inAssignment: member.memberAssignment) : [])
        })
    }
  }

  private func describeConsumers(_ name: String) async throws(KafkaError) -> GroupDescription {
    try await self.cluster.withCoordinator(of: name, "describe group") { node throws(KafkaError) in
      let response = try await self.cluster.send(ConsumerGroupDescribeRequest(groupIds: [name]), to: .node(node))
      guard let group = response.groups.first else { throw Self.missing("group \(name)") }
      if group.errorCode != .none { throw KafkaError(group.errorCode, group.errorMessage, about: "group \(name)", needs: .describe) }
      return GroupDescription(
        name: name, state: group.groupState, type: "consumer", assignor: group.assignorName, coordinator: node,
        members: group.members.map { member in
          .init(
            id: member.memberId, instanceID: member.instanceId, clientID: member.clientId, host: member.clientHost,
            partitions: member.assignment.topicPartitions.flatMap { topic in
              topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
            })
        })
    }
  }

  /// Kafka's `ConsumerProtocolAssignment`: a version, then topics with their partitions.
  static func partitions(inAssignment bytes: ByteBuffer) -> [TopicPartition] {
    var reader = WireReader(bytes)
    var partitions: [TopicPartition] = []
    do throws(WireError) {
      _ = try reader.readInteger("version", as: Int16.self)
      for _ in 0..<max(0, try reader.readInteger("topics", as: Int32.self)) {
        let topic = try reader.readString("topic", flexible: false)
        for _ in 0..<max(0, try reader.readInteger("partitions", as: Int32.self)) {
          partitions.append(TopicPartition(topic: topic, partition: try reader.readInteger("partition")))
        }
      }
    } catch { return [] }
    return partitions.sorted()
  }

  /// What a group has committed.
  public func groupOffsets(_ name: String) async throws(KafkaError) -> [TopicPartition: CommittedGroupOffset] {
    try await self.refresh([])
    return try await self.cluster.withCoordinator(of: name, "fetch offsets") { node throws(KafkaError) in
      let request = OffsetFetchRequest(groupId: name, topics: nil, groups: [.init(groupId: name, topics: nil)])
      // Later versions know topics by their IDs only, which takes the metadata of all topics.
      let response = try await self.cluster.send(request, to: .node(node), notAbove: 9)
      var offsets: [TopicPartition: CommittedGroupOffset] = [:]
      if let group = response.groups.first {
        if group.errorCode != .none { throw KafkaError(group.errorCode, about: "group \(name)", needs: .describe) }
        for topic in group.topics {
          for partition in topic.partitions where partition.committedOffset >= 0 {
            offsets[TopicPartition(topic: topic.name, partition: partition.partitionIndex)] = CommittedGroupOffset(
              offset: partition.committedOffset, leaderEpoch: partition.committedLeaderEpoch, metadata: partition.metadata ?? "")
          }
        }
      } else {
        if response.errorCode != .none { throw KafkaError(response.errorCode, about: "group \(name)", needs: .describe) }
        for topic in response.topics {
          for partition in topic.partitions where partition.committedOffset >= 0 {
            offsets[TopicPartition(topic: topic.name, partition: partition.partitionIndex)] = CommittedGroupOffset(
              offset: partition.committedOffset, leaderEpoch: partition.committedLeaderEpoch, metadata: partition.metadata ?? "")
          }
        }
      }
      return offsets
    }
  }

  /// Sets how far a group has read, while nobody is in it. One error, or nil, for each partition.
  public func setGroupOffsets(
    _ name: String, _ offsets: [TopicPartition: CommittedGroupOffset]
  ) async throws(KafkaError) -> [TopicPartition: KafkaError?] {
    try await self.refresh(Set(offsets.keys.map(\.topic)).sorted())
    return try await self.cluster.withCoordinator(of: name, "commit offsets", needs: .read) { node throws(KafkaError) in
      let metadata = try await self.metadata()
      var request = OffsetCommitRequest(groupId: name)
      request.topics = Self.grouped(offsets.keys.sorted()).map { topic, partitions in
        .init(
          name: topic, topicId: metadata.topics[topic]?.id ?? .zero,
          partitions: partitions.map { partition in
            let offset = offsets[partition]!
            return .init(
              partitionIndex: partition.partition, committedOffset: offset.offset, committedLeaderEpoch: offset.leaderEpoch,
              committedMetadata: offset.metadata)
          })
      }
      let response = try await self.cluster.send(request, to: .node(node))
      var results: [TopicPartition: KafkaError?] = [:]
      for topic in response.topics {
        guard let topicName = topic.name.isEmpty ? metadata.name(of: topic.topicId) : topic.name else { continue }
        for partition in topic.partitions {
          let id = TopicPartition(topic: topicName, partition: partition.partitionIndex)
          // All of them then: another broker coordinates the group.
          if [.notCoordinator, .coordinatorLoadInProgress, .coordinatorNotAvailable].contains(partition.errorCode) {
            throw KafkaError(partition.errorCode, about: "group \(name)", needs: .read)
          }
          results.updateValue(partition.errorCode == .none
            ? nil : KafkaError(partition.errorCode, about: "\(id)", needs: .read), forKey: id)
        }
      }
      return results
    }
  }

  /// Deletes a group and its offsets.
  public func deleteGroup(_ name: String) async throws(KafkaError) {
    try await self.cluster.withCoordinator(of: name, "delete group", needs: .delete) { node throws(KafkaError) in
      let response = try await self.cluster.send(DeleteGroupsRequest(groupsNames: [name]), to: .node(node))
      if let code = response.results.first?.errorCode, code != .none { throw KafkaError(code, about: "group \(name)", needs: .delete) }
    }
  }

  /// Deletes committed offsets. Returns the rejections.
  package func deleteGroupOffsets(_ name: String, _ partitions: [TopicPartition]) async throws(KafkaError) -> [TopicPartition: KafkaError] {
    var request = OffsetDeleteRequest(groupId: name)
    request.topics = Self.grouped(partitions).map { topic, partitions in
      .init(name: topic, partitions: partitions.map { .init(partitionIndex: $0.partition) })
    }
    return try await self.cluster.withCoordinator(of: name, "delete offsets", needs: .delete) { node throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .node(node))
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "group \(name)", needs: .delete) }
      var errors: [TopicPartition: KafkaError] = [:]
      for topic in response.topics {
        for answer in topic.partitions where answer.errorCode != .none {
          let partition = TopicPartition(topic: topic.name, partition: answer.partitionIndex)
          errors[partition] = KafkaError(answer.errorCode, about: "\(partition)", needs: .read)
        }
      }
      return errors
    }
  }

  /// When the first record at or after each offset was written, in milliseconds since 1970; nothing where there is none.
  public func timestamps(at offsets: [TopicPartition: Int64]) async throws(KafkaError) -> [TopicPartition: Int64] {
    let (times, failure) = await RecordTimes(self).find(offsets.mapValues { [$0] })
    if let failure { throw failure }
    return times.compactMapValues { $0.values.first }
  }
}
