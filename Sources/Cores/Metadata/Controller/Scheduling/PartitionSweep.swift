import Model

/// A change to many partitions that is planned a slice at a time, each slice on the state that the earlier ones left.
struct PartitionSweep: Sendable {
  typealias Plan = @Sendable (_ partitions: [TopicIDPartition], _ state: ControllerMachine) -> [MetadataChange]

  private var scan: PartitionScan
  private let plan: Plan
  /// The records that complete the change. They come last, so a controller that finds only a prefix still has the change to do.
  var closing: [MetadataChange]
  /// Records that follow the last leader change, unless the same slice finishes the sweep.
  var afterLeaders: [MetadataChange] = []
  /// How many of the sets have leader changes.
  private var leaderSetCount: Int = 0
  /// The size of the first slice, if it is to be smaller than the others.
  private var urgentCount: Int?

  init(_ sets: [PartitionSet], closing: [MetadataChange] = [], plan: @escaping Plan) {
    (self.scan, self.closing, self.plan) = (PartitionScan(sets), closing, plan)
  }

  var isFinished: Bool { self.scan.isFinished }
  var beginsWithUrgentSlice: Bool { self.urgentCount != nil }

  mutating func planSlice(on state: ControllerMachine) -> [MetadataChange] {
    let partitions = self.scan.next(self.urgentCount.take() ?? state.settings.sliceSize)
    let records = partitions.isEmpty ? [] : self.plan(partitions, state)
    if self.isFinished || self.scan.finishedSetCount < self.leaderSetCount { return records }
    return records + exchange(&self.afterLeaders, with: [])
  }
}

extension PartitionSweep {
  /// The brokers leave the ISR of their partitions, or of those that `isAffected` selects. The partitions that they lead come first.
  static func removing(
    _ brokers: [NodeID], _ reason: PartitionChangeReason, closing: [MetadataChange] = [], on state: ControllerMachine,
    where isAffected: (@Sendable (TopicIDPartition, ControllerMachine, inout PartitionPlanner) -> Bool)? = nil
  ) -> PartitionSweep {
    let urgent = Self.urgentPartitions(of: brokers, on: state)
    var sweep = PartitionSweep([urgent] + state.index.leadersFirst(brokers), closing: closing) { partitions, state in
      var planner = PartitionPlanner(state)
      let affected = isAffected.map { isAffected in partitions.filter { isAffected($0, state, &planner) } } ?? partitions
      return planner.remove(brokers, from: affected, reason)
    }
    (sweep.leaderSetCount, sweep.urgentCount) = (1 + brokers.count, urgent.isEmpty ? nil : urgent.count)
    return sweep
  }

  /// The brokers' partitions in the coordinators' topics and in busy topics, at most a slice. None if one slice covers everything.
  ///
  /// Whole topics, because a client's Metadata response waits until no partition of its topics has a failed leader. Followed partitions
  /// too, because a produce request that waits for the failed follower holds up every later response on its connection.
  private static func urgentPartitions(of brokers: [NodeID], on state: ControllerMachine) -> PartitionSet {
    var urgent: PartitionSet = []
    guard brokers.reduce(0, { $0 + state.index.inSyncCount($1) }) > state.settings.sliceSize else { return urgent }
    let topics: [KafkaUUID] = Self.urgentTopics(of: brokers, on: state)
    for partitions in state.index.leadersFirst(brokers) {
      for topic in topics {
        for id in partitions.suffix(after: TopicIDPartition(topic, PartitionID(-1))) {
          if urgent.count == state.settings.sliceSize { return urgent }
          if id.topicID != topic { break }
          urgent.insert(id)
        }
      }
    }
    return urgent
  }

  /// The coordinators' topics, then those that the brokers reported as busy, then those that other leaders replicate to the brokers.
  private static func urgentTopics(of brokers: [NodeID], on state: ControllerMachine) -> [KafkaUUID] {
    var topics: [KafkaUUID] = InternalTopic.allCases.compactMap { state.image.topicID($0.rawValue) }
    var seen: Set<KafkaUUID> = Set(topics)
    for leader in brokers + state.image.brokers.map(\.nodeID).filter({ !brokers.contains($0) }) {
      for busy in state.sessions.busiestPartitions[leader] ?? [] where !seen.contains(busy.id.topicID) {
        if topics.count >= state.settings.sliceSize { return topics }
        guard state.image.partition(busy.id)?.inSyncReplicas.contains(where: brokers.contains) == true else { continue }
        seen.insert(busy.id.topicID)
        topics.append(busy.id.topicID)
      }
    }
    return topics
  }

  /// Each leaderless partition gets a leader if it can have one without loss.
  ///
  /// - Parameter newcomer: a broker that may lead, although the image does not say so yet.
  static func electing(_ reason: PartitionChangeReason, newcomer: NodeID? = nil, on state: ControllerMachine) -> PartitionSweep {
    // After a restart of the whole cluster, one broker has far fewer replicas than there are leaderless partitions.
    let own = newcomer.map { state.index.assigned($0) }.flatMap { $0.count < state.index.leaderlessCount ? $0 : nil }
    return PartitionSweep([own ?? state.index.leaderless]) { partitions, state in
      var planner = PartitionPlanner(state)
      // Elected from the ELR, one broker of an unfinished joint fencing could displace the others there.
      let (isThere, doubted) = (planner.mayLead, state.sessions.partlyFenced)
      planner.mayLead = { $0 == newcomer || isThere($0) && !doubted.contains($0) }
      return partitions.compactMap { id in
        // Without a new leader nothing is changed: who is in the ISR and the ELR was settled when the last one went.
        guard state.index.leaderless.contains(id), let change = planner.plan(id, reason)?.change(), let leader = change.leader,
          leader != .none
        else { return nil }
        return .partitionChange(id, change)
      }
    }
  }
}
