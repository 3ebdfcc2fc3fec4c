import Model
import Wire

extension DeleteGroupsRequest: AuditedRequest {
  public func describe(_ response: DeleteGroupsResponse, to changes: inout ChangeList) {
    for group in response.results { changes.add("group", group.groupId, group.errorCode) }
  }
}

extension LeaveGroupRequest: AuditedRequest {
  public func describe(_ response: LeaveGroupResponse, to changes: inout ChangeList) {
    // A consumer that leaves names only itself, by its member ID. Java's admin client also gives this reason.
    guard self.members.count > 1 || self.members.contains(where: { $0.memberId.isEmpty || $0.reason == "member was removed by an admin" })
    else { return }
    if response.members.isEmpty { changes.add("group", self.groupId, response.errorCode) }
    for each in response.members { changes.add("group", self.groupId, each.errorCode, ["member=\(each.groupInstanceId ?? each.memberId)"]) }
  }
}

extension OffsetCommitRequest: AuditedRequest {
  public func describe(_ response: OffsetCommitResponse, to changes: inout ChangeList) {
    for topic in self.topics {
      let name: String = changes.topicName(topic.topicId) ?? topic.name
      for each in topic.partitions { changes.ask(name, partition: each.partitionIndex, "offset=\(each.committedOffset)") }
    }
    for topic in response.topics {
      let name: String = changes.topicName(topic.topicId) ?? topic.name
      for each in topic.partitions { changes.add(name, partition: each.partitionIndex, each.errorCode, group: self.groupId) }
    }
  }
}

extension OffsetDeleteRequest: AuditedRequest {
  public func describe(_ response: OffsetDeleteResponse, to changes: inout ChangeList) {
    if response.errorCode != .none { return changes.add("group", self.groupId, response.errorCode, self.topics.map { "topic=\($0.name)" }) }
    for topic in response.topics {
      for each in topic.partitions { changes.add(topic.name, partition: each.partitionIndex, each.errorCode, group: self.groupId) }
    }
  }
}

extension AlterShareGroupOffsetsRequest: AuditedRequest {
  public func describe(_ response: AlterShareGroupOffsetsResponse, to changes: inout ChangeList) {
    if response.errorCode != .none {
      return changes.add("group", self.groupId, response.errorCode, self.topics.map { "topic=\($0.topicName)" })
    }
    for topic in self.topics {
      for each in topic.partitions { changes.ask(topic.topicName, partition: each.partitionIndex, "offset=\(each.startOffset)") }
    }
    for topic in response.responses {
      for each in topic.partitions { changes.add(topic.topicName, partition: each.partitionIndex, each.errorCode, group: self.groupId) }
    }
  }
}

extension DeleteShareGroupOffsetsRequest: AuditedRequest {
  public func describe(_ response: DeleteShareGroupOffsetsResponse, to changes: inout ChangeList) {
    if response.errorCode != .none {
      return changes.add("group", self.groupId, response.errorCode, self.topics.map { "topic=\($0.topicName)" })
    }
    for topic in response.responses { changes.add("group", self.groupId, topic.errorCode, ["topic=\(topic.topicName)"]) }
  }
}
