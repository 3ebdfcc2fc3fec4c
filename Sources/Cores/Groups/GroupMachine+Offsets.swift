import AccessControl
import Base
import Model
import OrderedCollections

// What groups have committed, and until when it is kept.
extension GroupMachine {
  mutating func commit(_ request: CommitOffsets, _ token: Token) {
    let group = request.id.group
    if request.isMirrored { return self.copy(request, token) }
    if let error = self.objection(to: request) { return self.desk.answer(token, GroupRequest.commit(request).refusal(error)) }
    // Who commits lives.
    if !request.id.member.isEmpty { self.classicGroups[group]?.extendSession(of: request.id.member, &self.desk) }
    self.consumerGroups[group]?.noteCommit(by: request.id)
    let expireTime = request.retention.map { Timestamp(self.desk.time.rawValue + $0.wholeMilliseconds) } ?? .none
    var answer: [TopicOffsets<PartitionError>] = []
    for topic in request.topics {
      let topicID = topic.topicID ?? self.desk.topics[topic.topic]?.id ?? .zero
      var errors: [PartitionError] = []
      for each in topic.partitions {
        // Kafka counts Java's characters, whatever the setting is called.
        let isTooLarge = each.metadata.map { $0.utf16.count > self.desk.settings.offsetMetadataByteCountMax } ?? false
        errors.append(PartitionError(partition: each.partition, error: isTooLarge ? .offsetMetadataTooLarge : .none))
        if isTooLarge { continue }
        var offset: CommittedOffset = CommittedOffset(
          offset: each.offset, leaderEpoch: each.leaderEpoch, metadata: each.metadata ?? "", commitTime: self.desk.time,
          expireTime: expireTime, topicID: topicID)
        offset.copyEpoch = self.desk.topics.copyEpoch(of: topicID)
        if offset.copyEpoch != 0, each.metadata == CommitMetadata.resync {
          offset.copyEpoch = self.offsets[group]?[topic.topic, each.partition]?.copyEpoch ?? 0
        }
        let record = GroupRecord.offset(group: group, TopicPartition(topic.topic, each.partition), offset)
        self.replay(record, writtenAt: self.desk.time, producer: request.producer)
        self.desk.write(record)
      }
      answer.append(TopicOffsets(topic: topic.topic, partitions: errors))
    }
    self.desk.answer(token, .commit(answer))
  }

  /// Stores a mirror's offsets. A group that reads a topic here, or has committed here, keeps its own: GROUP_SUBSCRIBED_TO_TOPIC.
  private mutating func copy(_ request: CommitOffsets, _ token: Token) {
    let (group, time): (String, Timestamp) = (request.id.group, self.desk.time)
    // Unchanged offsets are written again only so that they do not expire.
    let renewal: Timestamp = Timestamp(time.rawValue - self.desk.settings.offsetRetention.wholeMilliseconds / 10)
    var answer: [TopicOffsets<PartitionError>] = []
    for topic in request.topics {
      let classic: Bool? = self.classicGroups[group].map { $0.state != .empty && $0.subscribedTopics?.contains(topic.topic) ?? true }
      let isRead: Bool = self.consumerGroups[group]?.reads(topic.topic) ?? classic ?? false
      let epoch: Int32 = self.desk.topics.copyEpoch(of: topic.topicID ?? .zero)
      var errors: [PartitionError] = []
      for each in topic.partitions {
        let old: CommittedOffset? = self.offsets[group]?[topic.topic, each.partition]
        let isOwn: Bool = isRead || old?.copyEpoch == epoch && old?.topicID == topic.topicID
        let error: ErrorCode = epoch == 0 ? .invalidRequest : isOwn ? .groupSubscribedToTopic : .none
        errors.append(PartitionError(partition: each.partition, error: error))
        if epoch == 0 || isOwn && self.desk.mutant != .mirrorsOverOwnOffsets { continue }
        // The source has deleted it.
        if each.offset == .unknown {
          if old?.copyEpoch == 0 &- epoch { self.deleteOffset(group, TopicPartition(topic.topic, each.partition)) }
          continue
        }
        var new: CommittedOffset = .init(offset: each.offset, metadata: each.metadata ?? "", commitTime: time)
        (new.topicID, new.copyEpoch) = (topic.topicID ?? .zero, 0 &- epoch)
        if let old, old.commitTime > renewal, old.copyEpoch == new.copyEpoch,
          (old.offset, old.metadata, old.topicID) == (new.offset, new.metadata, new.topicID)
        {
          continue
        }
        self.write(.offset(group: group, TopicPartition(topic.topic, each.partition), new))
      }
      answer.append(TopicOffsets(topic: topic.topic, partitions: errors))
    }
    self.desk.answer(token, .commit(answer))
  }

  private func objection(to request: CommitOffsets) -> ErrorCode? {
    let id = request.id
    if let group = self.consumerGroups[id.group] {
      if id.generation < 0, group.isEmpty { return nil }
      // Older producers do not name the member.
      if request.producer != nil, id == GroupMemberID(group: id.group, member: "") { return nil }
      let isOld = !request.knowsMissingGroups && request.producer == nil
      if isOld, let member = group.members[id.member], member.subscription.classic == nil { return .unsupportedVersion }
      return self.objection(to: id, in: group) { member in
        request.topics.allSatisfy { topic in
          let topicID: KafkaUUID = topic.topicID ?? self.desk.topics[topic.topic]?.id ?? .zero
          return topic.partitions.allSatisfy {
            group.acceptsCommit(by: member, withEpoch: id.generation, to: TopicIDPartition(topicID, $0.partition), self.desk.mutant)
          }
        }
      }
    }
    if let group = self.classicGroups[id.group] { return group.objection(toCommitBy: id, isTransactional: request.producer != nil) }
    // A group of which only offsets are known has no members.
    if id.generation < 0 { return nil }
    if self.offsets[id.group] != nil { return .unknownMemberId }
    return request.knowsMissingGroups ? .groupIdNotFound : .illegalGeneration
  }

  /// A member speaks in its present epoch. Heartbeats can overtake its other requests, so an older one can be allowed.
  private func objection(to id: GroupMemberID, in group: ConsumerGroup, allows: (ConsumerMember) -> Bool) -> ErrorCode? {
    guard let member = group.members[id.member] else { return .unknownMemberId }
    let isClassic: Bool = member.subscription.classic != nil
    let isOlder: Bool = !isClassic && id.generation > 0 && id.generation < member.current.epoch
    if member.current.epoch == id.generation || isOlder, allows(member) { return nil }
    return isClassic ? .illegalGeneration : .staleMemberEpoch
  }

  mutating func fetch(_ request: FetchOffsets, _ token: Token) {
    let group = request.id.group
    let epoch: Int32 = request.id.generation
    if request.isFromMember, let consumers = self.consumerGroups[group],
      let error = self.objection(to: request.id, in: consumers, allows: { $0.current.epoch == epoch || $0.current.isPrevious(epoch) })
    {
      return self.desk.answer(token, .fetch(error, []))
    }
    let offsets = self.offsets[group]
    func fetched(_ topic: String, _ partition: PartitionID) -> FetchedOffset {
      if request.requiresStable, self.offsets.isUnstable(group, TopicPartition(topic, partition)) {
        return FetchedOffset(partition: partition, error: .unstableOffsetCommit)
      }
      guard let offset = offsets?[topic, partition] else { return FetchedOffset(partition: partition) }
      // Those of a deleted topic go only when the log can be written to. Other brokers may have a new topic of that name already.
      let id: KafkaUUID? = self.desk.topics[topic]?.id
      let isKnown: Bool = id != nil || self.desk.topics[GroupRecord.topic] != nil
      if isKnown, offset.isStray(from: id, wasDeleted: false) { return FetchedOffset(partition: partition) }
      return FetchedOffset(partition: partition, offset: offset.offset, leaderEpoch: offset.leaderEpoch, metadata: offset.metadata)
    }
    let topics = request.topics ?? (offsets?.all ?? []).map { TopicOffsets(topic: $0.topic, partitions: $0.partitions.map(\.partition)) }
    // Each once, however often a short request names it: its metadata may be long.
    var told: Set<TopicPartition> = []
    let answer = topics.map { topic in
      let partitions = topic.partitions.filter { told.insert(TopicPartition(topic.topic, $0)).inserted }
      return TopicOffsets(topic: topic.topic, partitions: partitions.map { fetched(topic.topic, $0) })
    }
    self.desk.answer(token, .fetch(.none, answer))
  }

  mutating func deleteOffsets(of group: String, _ topics: [TopicOffsets<PartitionID>], _ token: Token) {
    guard self.exists(group) else { return self.desk.answer(token, .deleteOffsets(.groupIdNotFound, [])) }
    let classic = self.classicGroups[group]
    let isUsed = classic.map { $0.state != .empty } ?? false
    // Of a group that is no consumers' it is not known which topics it needs.
    if isUsed, classic?.protocolType != ConsumerSubscription.protocolType {
      return self.desk.answer(token, .deleteOffsets(.nonEmptyGroup, []))
    }
    var subscribed = isUsed ? classic?.subscribedTopics : []
    if let consumers = self.consumerGroups[group] { subscribed = Set(topics.map(\.topic).filter(consumers.reads)) }
    var answer: [TopicOffsets<PartitionError>] = []
    for topic in topics {
      let partitionCount = self.desk.topics[topic.topic]?.partitionCount ?? 0
      let isRead = subscribed?.contains(topic.topic) ?? true
      var errors: [PartitionError] = []
      for partition in topic.partitions {
        let exists = (0..<partitionCount).contains(partition.rawValue)
        let error: ErrorCode = !exists ? .unknownTopicOrPartition : isRead ? .groupSubscribedToTopic : .none
        errors.append(PartitionError(partition: partition, error: error))
        if error == .none { self.deleteOffset(group, TopicPartition(topic.topic, partition)) }
      }
      answer.append(TopicOffsets(topic: topic.topic, partitions: errors))
    }
    self.desk.answer(token, .deleteOffsets(.none, answer))
  }

  /// Also if there is none: only a write shows that no other coordinator has taken over, and has one.
  private mutating func deleteOffset(_ group: String, _ partition: TopicPartition) {
    self.write(.offset(group: group, partition, nil))
    if self.desk.mutant == .forgetsGroupsWithoutOffsets { self.offsets.forgetUnusedGroups() }
  }

  /// All groups with their offsets, in no particular order.
  public var commits: [GroupCommits] {
    // Most groups read the same few topics, and a lookup in the metadata costs more than a comparison.
    var last: (topic: String, id: KafkaUUID?)?
    let committed: [GroupCommits] = self.offsets.commits { topic in
      if last?.topic != topic { last = (topic, self.desk.topics[topic]?.id) }
      return last?.id
    }
    var groups: [GroupCommits] = committed + self.groupsWithoutOffsetEntry.map { GroupCommits(group: $0.text, commits: []) }
    for index in groups.indices {
      let name: ExactName = ExactName(groups[index].group)
      groups[index].memberCount = self.consumerGroups[name]?.members.count ?? self.classicGroups[name]?.members.count ?? 0
    }
    return groups
  }

  private var groupsWithoutOffsetEntry: [ExactName] {
    let classic: [ExactName] = self.classicGroups.keys.filter { self.offsets[$0.text] == nil }
    // A log can hold records of both kinds for one name.
    return classic + self.consumerGroups.keys.filter { self.offsets[$0.text] == nil && self.classicGroups[$0] == nil }
  }

  /// The groups that `expireOffsets` may change, in the order of their names: those without offsets, and those with an old one.
  private func retentionCandidates(_ retention: Int64) -> [String] {
    let now: Int64 = self.desk.time.rawValue
    func isOld(_ offset: CommittedOffset) -> Bool {
      now >= (offset.expireTime == .none ? offset.commitTime.rawValue + retention : offset.expireTime.rawValue)
    }
    let found: [ExactName] = self.offsets.groups.filter { self.offsets[$0.text].map { $0.isEmpty || $0.hasOffset(where: isOld) } ?? false }
    return (found + self.groupsWithoutOffsetEntry).sorted().map { $0.text }
  }

  /// Offsets go when nobody has used them for `offsets.retention.minutes`: counted from when the group was left, or where there never was
  /// one, from the commit. What a group still reads stays (KIP-211).
  mutating func expireOffsets() {
    guard let lead: Int64 = self.clockLead?.wholeMilliseconds else { return }
    let retention = self.desk.settings.offsetRetention.wholeMilliseconds
    var (groups, count) = (0, 0)
    // A partition with a pending offset never expires, so this stays the same.
    let pending: Set<ExactName> = self.offsets.groupsWithPending
    for group in self.retentionCandidates(retention) {
      let classic = self.classicGroups[group]
      let consumers = self.consumerGroups[group]
      if consumers?.knowsTopics == false { continue }
      var subscribed: Set<String> = []
      if let classic, classic.state != .empty {
        guard classic.state == .stable, let topics = classic.subscribedTopics else { continue }
        subscribed = topics
      }
      let leftAt =
        classic.flatMap { $0.state == .empty && $0.protocolType != nil ? $0.stateTime : nil }
        ?? consumers.flatMap { $0.isEmpty ? $0.emptySince : nil }
      var expired: [TopicPartition] = []
      for topic in self.offsets[group]?.all ?? [] where !subscribed.contains(topic.topic) && consumers?.reads(topic.topic) != true {
        for (partition, offset) in topic.partitions where !self.offsets.isUnstable(group, TopicPartition(topic.topic, partition)) {
          let end = offset.expireTime == .none ? max(offset.commitTime, leftAt ?? .none).rawValue + retention : offset.expireTime.rawValue
          if self.desk.time.rawValue - lead >= end { expired.append(TopicPartition(topic.topic, partition)) }
        }
      }
      for partition in expired { self.write(.offset(group: group, partition, nil)) }
      if !expired.isEmpty { (groups, count) = (groups + 1, count + expired.count) }
      if !self.hasMembers(group), classic?.isBlank != true, self.offsets[group]?.isEmpty != false, !pending.contains(ExactName(group)) {
        self.deleteEmpty(group)
      }
    }
    if count > 0 { self.desk.tell(.offsetsExpired(groups: groups, offsets: count)) }
  }
}
