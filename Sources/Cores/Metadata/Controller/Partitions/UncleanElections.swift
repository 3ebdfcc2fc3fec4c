import Base
import Model

/// Finds the longest log where nobody may lead without loss: asks the replicas that are there, and once all have answered, or the time is
/// up, asks for the election of the one whose log ends last by leader epoch and offset.
///
/// Volatile, the active controller's own, like `BrokerSessions`. What it comes to is decided by `ElectUncleanLeader`, which looks at
/// the partition again.
public struct UncleanElections: Sendable, Equatable {
  /// What to ask, and of whom.
  public struct Question: Sendable, Hashable {
    public var partition: TopicIDPartition
    /// With another epoch the answers are of no use any more.
    public var partitionEpoch: PartitionEpoch
    public var replicas: [NodeID]
    /// Those that run Kafka and cannot report their log ends. They rank below every replica that does.
    public var kafkaReplicas: [NodeID]
    var leaderEpoch: LeaderEpoch
    var formerMembers: [NodeID]

    /// Nil: there is nobody to ask, or nobody else may lead yet.
    init?(_ id: TopicIDPartition, _ partition: PartitionImage, on state: ControllerMachine) {
      let image = state.image
      let replicas = partition.assignedReplicas.filter { image.isActive($0) && image.hasOnline(partition.directory(of: $0), $0) }
      if replicas.isEmpty || state.someoneMayStillServe(partition) { return nil }
      (self.partition, self.partitionEpoch, self.replicas) = (id, partition.partitionEpoch, replicas)
      self.kafkaReplicas = replicas.filter { image.broker($0)?.isKafka == true }
      (self.leaderEpoch, self.formerMembers) = (partition.leaderEpoch, partition.formerMembers)
    }
  }

  /// Where a replica's log ends.
  public struct LogEnd: Sendable, Hashable {
    public var replica: NodeID
    /// Of its last record.
    public var leaderEpoch: LeaderEpoch
    public var endOffset: Offset
    /// Up to where it knows records to be committed, and the leader epoch of the last of them.
    public var highWatermark: Offset
    public var committedEpoch: LeaderEpoch
    /// Where its latest leader epochs end. Empty from earlier releases.
    public var epochEnds: [LeaderEpoch: Offset] = [:]
    /// Zero from earlier releases.
    public var startOffset: Offset = .zero
    /// No checkpoint has that start. It follows from the first segment, and earlier ones may have been lost.
    public var isStartInferred: Bool = false
    /// An emptied log has no last record, and reports its epoch among `epochEnds`. The same in any order.
    var reachedEpoch: LeaderEpoch { self.epochEnds.keys.reduce(self.leaderEpoch, max) }
    /// The checkpoint's, if the start is inferred.
    public var checkpointedStart: Offset = .zero
    /// Zero if the log may lack records that nobody deleted.
    var recordedStart: Offset { self.isStartInferred ? .zero : self.startOffset }
    /// Records below this offset were deleted on purpose.
    var deletedEnd: Offset { self.isStartInferred ? self.checkpointedStart : self.startOffset }
    /// The partition's, as far as its broker has read the metadata.
    public var knownLeaderEpoch: LeaderEpoch?
    /// Of the process that responded. The next one may have lost these records.
    public var brokerEpoch: BrokerEpoch?
    /// A sync of the log has begun, and has not ended.
    public var isSyncing: Bool = false
    public init(
      _ replica: NodeID, leaderEpoch: LeaderEpoch, endOffset: Offset, highWatermark: Offset = .zero, committedEpoch: LeaderEpoch = .unknown
    ) {
      (self.replica, self.leaderEpoch, self.endOffset) = (replica, leaderEpoch, endOffset)
      (self.highWatermark, self.committedEpoch) = (highWatermark, committedEpoch)
    }

    /// Whether the replica could lose this log after its election. It may not have synced it. Unless it is a former member, it may also
    /// have yet to read that it was removed before it was added again.
    func isUnsettled(in epoch: LeaderEpoch, formerMembers: [NodeID]) -> Bool {
      self.isSyncing || (!formerMembers.contains(self.replica) && self.knownLeaderEpoch ?? epoch < epoch)
    }
  }

  public enum Input: Sendable {
    /// `isForced`: an administrator wants it, whatever the topic's configuration says.
    case begin(Question, isForced: Bool)
    case answered(TopicIDPartition, PartitionEpoch, LogEnd)
    /// The replica could not be asked.
    case failed(TopicIDPartition, PartitionEpoch, NodeID)
    /// Its log is out of service.
    case hasNoLog(TopicIDPartition, PartitionEpoch, NodeID)
    case timeAdvanced
    /// This node is no longer the active controller.
    case deactivated
  }

  public enum Effect: Sendable, Hashable {
    case ask(NodeID, TopicIDPartition, PartitionEpoch)
    case elect(ElectUncleanLeader)
    /// Nobody answered.
    case gaveUp(TopicIDPartition)
  }

  private struct Inquiry: Sendable, Equatable {
    var question: Question
    var isForced: Bool
    var answers: [LogEnd] = []
    var withoutLog: [NodeID] = []
    var open: [NodeID]
    var end: Instant
    /// When the unsettled replicas are asked again.
    var retryAt: Instant?

    var due: Instant { min(self.retryAt ?? self.end, self.end) }

    var unsettled: [NodeID] {
      self.answers.filter { $0.isUnsettled(in: self.question.leaderEpoch, formerMembers: self.question.formerMembers) }.map(\.replica)
    }
  }

  private static let retryInterval: Duration = .milliseconds(25)

  /// How many of its leader epochs a replica reports.
  public static let epochEndsMax: Int = 16

  /// For how many partitions a replica is asked in one request: Kafka answers for no more in one GetReplicaLogInfo (KIP-966).
  public static let questionsMax = 1_000

  /// How long a replica has to answer.
  public var answerTimeout: Duration
  private var inquiries: [TopicIDPartition: Inquiry] = [:]
  /// None ends before.
  public private(set) var nextDeadline: Instant?

  public init(answerTimeout: Duration = .milliseconds(500)) { self.answerTimeout = answerTimeout }

  public func isAsking(about partition: TopicIDPartition) -> Bool { self.inquiries[partition] != nil }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .begin(let question, let isForced): self.begin(question, isForced, now, into: &effects)
    case .answered(let partition, let epoch, let end): self.close(partition, epoch, end.replica, answer: end, now, into: &effects)
    case .failed(let partition, let epoch, let replica): self.close(partition, epoch, replica, answer: nil, now, into: &effects)
    case .hasNoLog(let partition, let epoch, let replica):
      self.close(partition, epoch, replica, answer: nil, hasNoLog: true, now, into: &effects)
    case .timeAdvanced: self.expire(now, into: &effects)
    case .deactivated: (self.inquiries, self.nextDeadline) = ([:], nil)
    }
  }

  private mutating func begin(_ question: Question, _ isForced: Bool, _ now: Instant, into effects: inout [Effect]) {
    if let known = self.inquiries[question.partition], known.question.partitionEpoch == question.partitionEpoch {
      if isForced { self.inquiries[question.partition]!.isForced = true }
      return
    }
    // Requests with many questions are put one after the other.
    let end = now + self.answerTimeout * (1 + self.inquiries.count / Self.questionsMax)
    // In a later leader epoch, it is another outage than the one that the operator has seen.
    let wasForced = self.inquiries[question.partition].map { $0.isForced && $0.question.leaderEpoch == question.leaderEpoch } ?? false
    self.inquiries[question.partition] = Inquiry(
      question: question, isForced: isForced || wasForced, open: question.replicas, end: end)
    self.nextDeadline = min(self.nextDeadline ?? end, end)
    for replica in question.replicas {
      if question.kafkaReplicas.contains(replica) {
        let unknown = LogEnd(replica, leaderEpoch: .unknown, endOffset: .unknown)
        self.close(question.partition, question.partitionEpoch, replica, answer: unknown, now, into: &effects)
      } else {
        effects.append(.ask(replica, question.partition, question.partitionEpoch))
      }
    }
  }

  private mutating func close(
    _ partition: TopicIDPartition, _ epoch: PartitionEpoch, _ replica: NodeID, answer: LogEnd?, hasNoLog: Bool = false, _ now: Instant,
    into effects: inout [Effect]
  ) {
    // Nobody is heard who was not asked, nor twice.
    guard var inquiry = self.inquiries[partition], inquiry.question.partitionEpoch == epoch,
      let open = inquiry.open.firstIndex(of: replica)
    else { return }
    inquiry.open.remove(at: open)
    if answer != nil || hasNoLog { inquiry.answers.removeAll { $0.replica == replica } }
    if let answer { inquiry.answers.append(answer) }
    if hasNoLog { inquiry.withoutLog.append(replica) }
    if inquiry.open.isEmpty, !inquiry.unsettled.isEmpty {
      inquiry.retryAt = now + Self.retryInterval
      self.nextDeadline = min(self.nextDeadline ?? inquiry.due, inquiry.due)
    }
    self.inquiries[partition] = inquiry
    if inquiry.open.isEmpty, inquiry.retryAt == nil { self.conclude(partition, into: &effects) }
  }

  private mutating func expire(_ now: Instant, into effects: inout [Effect]) {
    guard let due = self.nextDeadline, due <= now else { return }
    for partition in self.inquiries.filter({ $0.value.due <= now }).keys.sorted() {
      guard var inquiry = self.inquiries[partition], inquiry.end > now else {
        self.conclude(partition, into: &effects)
        continue
      }
      (inquiry.open, inquiry.retryAt) = (inquiry.unsettled, nil)
      effects += inquiry.open.map { .ask($0, partition, inquiry.question.partitionEpoch) }
      self.inquiries[partition] = inquiry
    }
    // The least of them, in any order.
    self.nextDeadline = self.inquiries.values.lazy.map(\.due).min()
  }

  private mutating func conclude(_ partition: TopicIDPartition, into effects: inout [Effect]) {
    guard let inquiry = self.inquiries.removeValue(forKey: partition) else { return }
    if self.inquiries.isEmpty { self.nextDeadline = nil }
    if inquiry.answers.isEmpty { return effects.append(.gaveUp(partition)) }
    effects.append(
      .elect(
        ElectUncleanLeader(
          partition, partitionEpoch: inquiry.question.partitionEpoch, logEnds: inquiry.answers, withoutLog: inquiry.withoutLog,
          isForced: inquiry.isForced)))
  }
}

/// Elects a replica by the logs of those that answered: one that has all that was committed, if it can be told from them, and else, where
/// that is allowed, the one with the longest log. Then records that were acknowledged may be lost.
public struct ElectUncleanLeader: ControllerRequest, Hashable {
  public var partition: TopicIDPartition
  /// At which the replicas were asked.
  public var partitionEpoch: PartitionEpoch
  public var logEnds: [UncleanElections.LogEnd]
  /// Those whose logs are out of service: they are as good as away.
  public var withoutLog: [NodeID]
  public var isForced: Bool
  public init(
    _ partition: TopicIDPartition, partitionEpoch: PartitionEpoch, logEnds: [UncleanElections.LogEnd], withoutLog: [NodeID] = [],
    isForced: Bool = false
  ) {
    (self.partition, self.partitionEpoch, self.logEnds, self.isForced) = (partition, partitionEpoch, logEnds, isForced)
    self.withoutLog = withoutLog
  }

  /// The new leader.
  public typealias Response = NodeID

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<NodeID> {
    guard let partition = state.image.partition(self.partition) else { throw ApiError(.unknownTopicOrPartition) }
    if partition.hasLeader { throw ApiError(.electionNotNeeded) }
    if partition.partitionEpoch != self.partitionEpoch {
      throw ApiError(.invalidUpdateVersion, "The partition changed after its replica logs were queried.")
    }
    var planner = PartitionPlanner(state)
    if state.someoneMayStillServe(partition) {
      throw ApiError(.eligibleLeadersNotAvailable, "The previous leader may still be active.")
    }
    guard var plan = planner.plan(self.partition, .election) else { throw ApiError(.unknownTopicOrPartition) }
    let comparison: ReplicaComparison = ReplicaComparison(self, plan, on: state)
    let confirmed: NodeID? = comparison.confirmed
    let recovered: ReplicaComparison.Recovered? = comparison.recovered
    if let chosen = recovered?.leader {
      // The longest log can be on a replica that left the ELR when it restarted.
      plan.election = partition.eligibleLeaderReplicas.contains(chosen) ? .compared(chosen) : .unclean(chosen)
      if recovered?.laterStart != nil || recovered?.mayFollowLoss == true { plan.election = .mostComplete(chosen) }
      plan.staleReplicas = recovered?.stale ?? []
    } else if let election = confirmed.flatMap(comparison.election) {
      plan.election = election
    } else if confirmed == nil, let chosen = comparison.mostComplete {
      plan.election = .mostComplete(chosen)
    } else if self.isForced || (!partition.isRecovered && planner.rules(self.partition.topicID)?.allowsUnclean == true) {
      // A longer log beside a confirmed one lacks its first records.
      if let chosen = confirmed ?? comparison.longest { plan.election = .unclean(chosen) }
    }
    // Somebody may have come who can lead without loss.
    guard var change = plan.change(), let leader = change.leader, leader != .none else { throw ApiError(.eligibleLeadersNotAvailable) }
    let end: UncleanElections.LogEnd? = self.logEnds.first { $0.replica == leader }
    if end?.isUnsettled(in: partition.leaderEpoch, formerMembers: partition.formerMembers) == true,
      !mutates(state.mutant, .electsUnsettledLog)
    {
      let cause: String = end?.isSyncing == true ? "is still syncing it" : "its metadata is late"
      throw ApiError(.eligibleLeadersNotAvailable, "Broker \(leader) has the best log, but \(cause). Try again in a moment.")
    }
    if plan.election == .mostComplete(leader) || recovered?.leader == leader {
      change.electedLogStart = recovered.map { $0.laterStart ?? .zero } ?? comparison.logStart(for: leader)
    }
    return Decision([.partitionChange(self.partition, change)], leader)
  }
}

extension ControllerMachine {
  /// Whether one who led the partition, and leads it no more because it shuts down, may not know of that yet: by its lease it commits
  /// alone what a leader from outside the ISR would not have. (Who is in the ISR or the ELR and may lead is elected anyway.)
  func someoneMayStillServe(_ partition: PartitionImage) -> Bool {
    (partition.inSyncReplicas + partition.eligibleLeaderReplicas + partition.lastKnownEligibleLeaderReplicas).contains { node in
      guard let broker = self.image.broker(node) else { return false }
      return broker.isInControlledShutdown && !broker.isFenced && self.sessions.isLive(node, broker.epoch)
    }
  }
}
