import Base
import ConfigCore
import Model

/// Changes the state of a mirror's topics, each on its own.
public struct ChangeMirroredTopics: RetriableRequest {
  public enum Operation: Sendable {
    /// Ends copying. The leaders then seal their partitions.
    case promote
    /// Turns a writable topic into a copy of the topic that was promoted from it.
    case reverse
    /// Has partitions truncated at their diverging offsets.
    case resync
    /// Stores what partition leaders have found while the topic was in this state.
    case report(MirroredTopic.State)
    /// These partitions have caught up after a resync.
    case reportCaughtUp
  }

  public struct Topic: Sendable {
    public var id: KafkaUUID
    public var sourceTopicID: KafkaUUID
    public var sourceCopyEpoch: Int32 = 0
    /// The command has saved the records for a resync, or checked the groups for a promotion, unless the operator waived that.
    public var isPrepared: Bool = false
    public var partitions: [(id: PartitionID, leaderEpoch: LeaderEpoch, state: MirroredPartition)] = []

    public init(id: KafkaUUID, sourceTopicID: KafkaUUID = .zero) { (self.id, self.sourceTopicID) = (id, sourceTopicID) }
  }

  /// One error or nil for each topic.
  public typealias Response = [ApiError?]

  private let operation: Operation
  private let mirror: String
  private let topics: [Topic]

  public init(_ operation: Operation, mirror: String, topics: [Topic]) {
    (self.operation, self.mirror, self.topics) = (operation, mirror, topics)
  }

  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(size: self.topics.reduce(0) { $0 + 1 + $1.partitions.count })
  }

  public func appliedItems(in response: Response) -> [RequestReceipt.Item] {
    zip(self.topics, response).filter { $1 == nil }.map { topic, _ in RequestReceipt.Item(topicID: topic.id) }
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>
  {
    let link: MirrorLink = try state.image.mirrors.link(named: self.mirror)
    var done: Set<KafkaUUID> = Set(applied.map { $0.topicID })
    for topic in self.topics where !topic.isPrepared && !done.contains(topic.id) { try self.checkUnprepared(topic.id, state) }
    var (records, errors): (BoundedRecords, Response) = (BoundedRecords(), [])
    for topic in self.topics {
      do throws(ApiError) {
        if done.insert(topic.id).inserted { try records.append(contentsOf: try self.records(for: topic, link, state.image)) }
        errors.append(nil)
      } catch {
        if error == BoundedRecords.tooMany { throw error }
        errors.append(error)
      }
    }
    let changed: Set<KafkaUUID> = Set(self.appliedItems(in: errors).map { $0.topicID })
    guard case .reverse = self.operation, !records.records.isEmpty else { return Decision(records.records, errors) }
    let scope: MirrorScope = MirrorScope(link, try MirrorSettings(link.configs), state.image, reversing: changed)
    return Decision(records.records + scope.adoption(in: state.image), errors)
  }

  private func checkUnprepared(_ id: KafkaUUID, _ state: ControllerMachine) throws(ApiError) {
    guard let name = state.image.topic(id)?.name, let mirrored = state.image.mirrors[id], mirrored.state == .copying else { return }
    switch self.operation {
    case .resync:
      // Replicas compact independently. One that has used the removed records empties its log, and can become the leader.
      let policy: String? = state.image.configs(of: .topic(name))[Keys.topic.cleanupPolicy.name]
      guard policy?.contains("compact") ?? (mirrored.tombstoneRetentionMs != nil), !mutates(state.mutant, .resyncsUnsavedTable) else {
        return
      }
      throw ApiError(
        .policyViolation,
        "A resync can empty the compacted topic '\(name)', and the command has not saved it. That takes apus 0.3.0 or later, and "
          + "DESCRIBE_CONFIGS on the topics. --no-save skips it.")
    case .promote:
      guard mirrored.partitions.contains(where: { $0.isCatchingUp }), !mutates(state.mutant, .promotesUncheckedGroups) else { return }
      throw ApiError(
        .policyViolation,
        "Topic '\(name)' has not caught up since its resync, and the command has not checked whether groups would skip new records. That "
          + "takes apus 0.3.0 or later, access to the groups, and a leader for each partition. --accept consumer-offsets skips it.")
    case .reverse, .report, .reportCaughtUp: break
    }
  }

  private func records(for asked: Topic, _ link: MirrorLink, _ image: MetadataImage) throws(ApiError) -> [MetadataChange] {
    guard let topic = image.topic(asked.id), asked.partitions.allSatisfy({ topic[$0.id] != nil }) else {
      throw ApiError(.unknownTopicOrPartition, "The topic or one of its partitions does not exist.")
    }
    let old: MirroredTopic? = image.mirrors[topic.id]
    func current() throws(ApiError) -> MirroredTopic {
      if let old, old.linkID == link.id { return old }
      throw ApiError(.invalidRequest, "Topic '\(topic.name)' does not belong to mirror '\(link.name)'.")
    }
    var new: MirroredTopic
    var elections: [MetadataChange] = []
    switch self.operation {
    case .promote:
      new = try current()
      if new.state == .copying { new.state = .promoting }
    case .reverse:
      guard old?.state ?? .promoted == .promoted, !TopicName.isInternal(topic.name) else {
        throw ApiError(.invalidRequest, "Topic '\(topic.name)' is already read-only.")
      }
      if old?.wasPromoted(after: asked.sourceTopicID, copyEpoch: asked.sourceCopyEpoch) == true {
        throw ApiError(.invalidRequest, "Topic '\(topic.name)' was last promoted here. Reverse it on the other cluster.")
      }
      new = MirroredTopic(
        topicID: topic.id, linkID: link.id, sourceTopicID: asked.sourceTopicID,
        copyEpoch: max(old?.copyEpoch ?? 0, asked.sourceCopyEpoch) &+ 1)
      for id in topic.partitions.indices.map({ PartitionID(Int32($0)) }) {
        (new[id].divergingOffset, new[id].truncationEpoch) = (.zero, old?[id].truncationEpoch ?? .unknown)
      }
      for partition in asked.partitions { new[partition.id].divergingOffset = partition.state.divergingOffset ?? .zero }
    case .resync:
      new = try current()
      elections = try Self.truncate(asked, topic, &new)
    case .report(let state):
      new = try current()
      if new.state == state, state != .promoted { Self.store(asked, topic, &new) }
    case .reportCaughtUp:
      new = try current()
      for (id, epoch, _) in asked.partitions where topic[id]?.leaderEpoch == epoch { new[id].isCatchingUp = false }
    }
    return (new == old ? [] : [.mirror(.topic(new))]) + elections
  }

  /// A new leader epoch makes the followers compare their logs.
  private static func truncate(_ asked: Topic, _ topic: TopicImage, _ mirrored: inout MirroredTopic) throws(ApiError) -> [MetadataChange] {
    try asked.partitions.map { asked throws(ApiError) in
      guard mirrored.state == .copying, let partition = topic[asked.id], partition.leaderEpoch == asked.leaderEpoch,
        let offset = asked.state.divergingOffset
      else { throw ApiError(.invalidRequest, "Partition \(topic.name)-\(asked.id) has changed meanwhile. Try again.") }
      // A resync reuses offsets, so no later election could tell which records that deletion meant.
      guard partition.electedLogStart == .zero else {
        throw ApiError(
          .invalidRequest,
          "Partition \(topic.name)-\(asked.id) is still recovering from an election. Start its other replicas, and try again.")
      }
      (mirrored[asked.id].divergingOffset, mirrored[asked.id].isTruncating) = (offset, true)
      mirrored[asked.id].isCatchingUp = true
      mirrored[asked.id].evidence.sourceEpoch = .unknown
      if offset == .zero { mirrored[asked.id].evidence = MirroredPartition.Evidence() }
      mirrored[asked.id].truncationEpoch = LeaderEpoch(partition.leaderEpoch.rawValue + 1)
      var change: PartitionChange = PartitionChange()
      (change.leader, change.reason) = (partition.leader, .mirrorResync)
      return .partitionChange(TopicIDPartition(topic.id, asked.id), change)
    }
  }

  /// Reports of former leaders are dropped. The topic becomes writable with the report of its last sealed partition.
  private static func store(_ asked: Topic, _ topic: TopicImage, _ mirrored: inout MirroredTopic) {
    for (id, epoch, state) in asked.partitions where topic[id]?.leaderEpoch == epoch && mirrored[id].promotion?.isSealed != true {
      if state.evidence != MirroredPartition.Evidence() {
        // A late report must not take back a gap.
        let gap: Offset = max(mirrored[id].evidence.gapOffset, state.evidence.gapOffset)
        mirrored[id].evidence = state.evidence
        mirrored[id].evidence.gapOffset = gap
        continue
      }
      (mirrored[id].divergingOffset, mirrored[id].isTruncating) = (state.divergingOffset, false)
      mirrored[id].promotion = state.promotion ?? mirrored[id].promotion
    }
    if mirrored.partitions.count(where: { $0.promotion?.isSealed == true }) == topic.partitions.count { mirrored.state = .promoted }
  }
}
