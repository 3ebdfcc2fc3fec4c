import Model

/// Elects leaders at an administrator's wish. An unclean election cannot be decided at once: the replicas' logs must be compared first.
/// The answer names the partitions for which that is to be done, and `UncleanElection` carries it out.
public struct ElectLeaders: RetriableRequest {
  public enum ElectionType: Int8, Sendable, Hashable { case preferred = 0, unclean = 1 }
  public struct Topic: Sendable, Hashable {
    public var name: String
    public var partitions: [PartitionID]
    public init(_ name: String, _ partitions: [PartitionID]) { (self.name, self.partitions) = (name, partitions) }
  }
  public struct PartitionResult: Sendable, Hashable {
    public enum Outcome: Sendable, Hashable {
      case elected
      case refused(ApiError)
      /// Nobody may lead without loss. Ask the replicas for their logs and decide by them (`UncleanElections`).
      case needsLogEnds(UncleanElections.Question)
    }
    public var topic: String
    public var partition: PartitionID
    public var outcome: Outcome
  }

  /// As the client wrote it.
  public var electionType: Int8
  /// Nil: all partitions; then those that need no election are left out of the answer.
  public var topics: [Topic]?
  public init(electionType: Int8, _ topics: [Topic]?) { (self.electionType, self.topics) = (electionType, topics) }

  /// In the order of the request, or of names and numbers.
  public typealias Response = [PartitionResult]
  public static var writesReceiptAhead: Bool { true }

  public func appliedItems(in response: [PartitionResult]) -> [RequestReceipt.Item] {
    response.flatMap { result -> [RequestReceipt.Item] in
      let item: RequestReceipt.Item = .init(name: result.topic, number: result.partition.rawValue)
      switch result.outcome {
      case .refused: return []
      case .elected: return [item]
      case .needsLogEnds(let question): return [Self.item(item, offlineIn: question.leaderEpoch), item]
      }
    }
  }

  /// Says which outage the operator has accepted a loss for.
  private static func item(_ item: RequestReceipt.Item, offlineIn epoch: LeaderEpoch) -> RequestReceipt.Item {
    .init(name: item.name, number: item.number, topicID: KafkaUUID(high: 1, low: UInt64(truncatingIfNeeded: epoch.rawValue)))
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[PartitionResult]> {
    let earlier = Set(applied)
    guard let type = ElectionType(rawValue: self.electionType) else {
      throw ApiError(.invalidRequest, "Unknown election type \(self.electionType): 0 is preferred, 1 is unclean.")
    }
    var planner = PartitionPlanner(state)
    var records: [MetadataChange] = []
    var results: [PartitionResult] = []
    var elected: Set<TopicIDPartition> = []
    let topics = self.topics ?? state.image.topicsByName.map { topic in
      Topic(topic.name, topic.partitions.indices.map { PartitionID(Int32($0)) })
    }
    for topic in topics {
      for partition in topic.partitions {
        var outcome: PartitionResult.Outcome
        do throws(ApiError) {
          outcome = try self.elect(topic.name, partition, type, state, &planner, &records, &elected)
          let item: RequestReceipt.Item = .init(name: topic.name, number: partition.rawValue)
          if case .needsLogEnds(let question) = outcome, earlier.contains(item),
            !earlier.contains(Self.item(item, offlineIn: question.leaderEpoch))
          {
            throw ApiError(.eligibleLeadersNotAvailable, "The partition has changed since the election was requested. Request it again.")
          }
        } catch {
          let wasElected = error.code == .electionNotNeeded && earlier.contains(.init(name: topic.name, number: partition.rawValue))
          if self.topics == nil && error.code == .electionNotNeeded && !wasElected { continue }
          outcome = wasElected ? .elected : .refused(error)
        }
        results.append(PartitionResult(topic: topic.name, partition: partition, outcome: outcome))
      }
    }
    return Decision(records, results, isDivisible: true)
  }

  private func elect(
    _ topic: String, _ number: PartitionID, _ type: ElectionType, _ state: ControllerMachine, _ planner: inout PartitionPlanner,
    _ records: inout [MetadataChange], _ elected: inout Set<TopicIDPartition>
  ) throws(ApiError) -> PartitionResult.Outcome {
    guard let topicID = state.image.topicID(topic) else { throw ApiError(.unknownTopicOrPartition, "Topic '\(topic)' does not exist.") }
    let id = TopicIDPartition(topicID, number)
    guard let partition = state.image.partition(id) else {
      throw ApiError(.unknownTopicOrPartition, "Partition \(topic)-\(number) does not exist.")
    }
    if elected.contains(id) { throw ApiError(.electionNotNeeded, "Duplicate partition in the request: a leader was already elected.") }
    switch type {
    case .preferred:
      var plan = planner.plan(id, .preferredElection)
      let preferred: NodeID = plan?.leaderOrder.first ?? .none
      if partition.leader == preferred { throw ApiError(.electionNotNeeded) }
      if partition.hasLeader, state.image.restrictions[preferred].isInMaintenance {
        throw ApiError(.preferredLeaderNotAvailable, "Broker \(preferred) is in maintenance.")
      }
      if state.image.restrictions.wouldLoseReachability(from: partition.leader, to: [preferred]) {
        throw ApiError(.preferredLeaderNotAvailable, "Other brokers cannot connect to broker \(preferred).")
      }
      plan?.election = .preferred
      guard let change = plan?.change() else { throw ApiError(.preferredLeaderNotAvailable) }
      records.append(.partitionChange(id, change))
    case .unclean:
      if partition.hasLeader { throw ApiError(.electionNotNeeded) }
      let plan = planner.plan(id, .election)
      guard let change = plan?.change(), let leader = change.leader, leader != .none else {
        guard let question = UncleanElections.Question(id, partition, on: state) else {
          throw ApiError(.eligibleLeadersNotAvailable)
        }
        return .needsLogEnds(question)
      }
      records.append(.partitionChange(id, change))
    }
    elected.insert(id)
    return .elected
  }
}

/// Elects leaders where nobody leads and somebody may, without loss: what a change that was cut off has left. For a controller that
/// has just become active.
public struct ElectOfflineLeaders: ControllerRequest {
  public init() {}
  public typealias Response = Void

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    Decision(.electing(.election, on: state), (), on: state)
  }
}

/// Lets preferred leaders take over, some at a time, and only such as are ready: in sync, heard of for a while, and with nothing left to
/// catch up on. A broker that has just returned is busy enough.
public struct BalanceLeaders: ControllerRequest {
  /// As Kafka bounds one round.
  public static let countMax = 1_000

  public var count: Int
  /// For how long a broker must have been heard of.
  public var warmUp: Duration
  /// After this time a broker counts as warm even if some of its replicas are not in sync: they may never be.
  public var warmUpMax: Duration
  /// Leaves the leaders that `LoadBalancer` chose where they are.
  public var keepsLoadPlacement: Bool = false
  /// What `LeaderReturn` found. Nil: the index knows them.
  var partitions: [TopicIDPartition]?
  public init(count: Int = Self.countMax, warmUp: Duration = .seconds(10), warmUpMax: Duration = .seconds(20)) {
    (self.count, self.warmUp, self.warmUpMax) = (count, warmUp, warmUpMax)
  }

  public struct Answer: Sendable, Hashable {
    public var moved: Int
    /// Whether another round has something to do at once.
    public var hasMore: Bool
  }
  public typealias Response = Answer

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Answer> {
    var planner = PartitionPlanner(state)
    var records: [MetadataChange] = []
    for id in self.partitions ?? self.candidates(state) {
      guard var plan = planner.plan(id, .preferredElection),
        let target = self.claimants(id, plan, state).first(where: { self.isReady($0, plan, state) })
      else { continue }
      plan.election = .chosen(target)
      guard let change = plan.change(), change.leader == target else { continue }
      if records.count == min(max(self.count, 0), Self.countMax) {
        return Decision(records, Answer(moved: records.count, hasMore: true), isDivisible: true)
      }
      records.append(.partitionChange(id, change))
    }
    return Decision(records, Answer(moved: records.count, hasMore: false), isDivisible: true)
  }

  /// The unrestricted members of the ISR that should lead instead, best first: the preferred leader, and those in a better rack.
  func claimants(_ id: TopicIDPartition, _ plan: PartitionPlan, _ state: ControllerMachine) -> [NodeID] {
    let (order, leader): ([NodeID], NodeID) = (plan.leaderOrder, plan.partition.leader)
    guard leader != .none, leader != order.first else { return [] }
    let isPlaced: Bool = self.keepsLoadPlacement && state.placedByLoad.contains(id)
    return order.filter { node in
      (plan.racks.rank(of: node) < plan.racks.rank(of: leader) || node == order.first && !isPlaced) && plan.inSyncReplicas.contains(node)
        && plan.penalty(node) == 0
    }
  }

  func isReady(_ node: NodeID, _ plan: PartitionPlan, _ state: ControllerMachine) -> Bool {
    state.image.broker(node).map { self.isWarm($0, state) } == true && state.hasRoom(plan.partition, on: node)
  }

  /// Goes broker by broker and stops once a round is full, so the cost does not grow with the cluster.
  private func candidates(_ state: ControllerMachine) -> [TopicIDPartition] {
    var found: [TopicIDPartition] = []
    for broker in state.image.brokers where found.count <= Self.countMax && self.isWarm(broker, state) {
      let restriction = state.image.restrictions[broker.nodeID]
      if restriction.isUnreachable { continue }
      if restriction.isInMaintenance || (restriction.demotion != nil && restriction.slowDirectories.isEmpty) { continue }
      for id in state.index.reclaimable(broker.nodeID) {
        if found.count > Self.countMax { break }
        guard !self.keepsLoadPlacement || !state.placedByLoad.contains(id), let partition = state.image.partition(id),
          !restriction.demotes(partition), state.hasRoom(partition, on: broker.nodeID)
        else { continue }
        found.append(id)
      }
    }
    return found.sorted()
  }

  private func isWarm(_ broker: BrokerRegistration, _ state: ControllerMachine) -> Bool {
    guard broker.isActive, let alive = state.sessions.aliveFor(broker.nodeID, broker.epoch), alive >= self.warmUp else { return false }
    return alive >= self.warmUpMax || state.index.inSyncCount(broker.nodeID) == state.index.assignedCount(broker.nodeID)
  }
}
