import Model

/// A change to many partitions that is planned a slice at a time, each slice on the state that the earlier ones left.
struct PartitionSweep: Sendable {
  typealias Plan = @Sendable (_ partitions: [TopicIDPartition], _ state: ControllerMachine) -> [MetadataChange]

  private var scan: PartitionScan
  private let plan: Plan
  /// The records that complete the change. They come last, so a controller that finds only a prefix still has the change to do.
  var closing: [MetadataChange]
  /// Records that follow the first `setCount` sets, unless the same slice finishes the sweep.
  var milestone: (setCount: Int, records: [MetadataChange])?

  init(_ sets: [PartitionSet], closing: [MetadataChange] = [], plan: @escaping Plan) {
    (self.scan, self.closing, self.plan) = (PartitionScan(sets), closing, plan)
  }

  var isFinished: Bool { self.scan.isFinished }

  mutating func planSlice(on state: ControllerMachine) -> [MetadataChange] {
    let partitions = self.scan.next(state.settings.sliceSize)
    let records = partitions.isEmpty ? [] : self.plan(partitions, state)
    guard let milestone, !self.isFinished, self.scan.finishedSetCount >= milestone.setCount else { return records }
    self.milestone = nil
    return records + milestone.records
  }
}

extension PartitionSweep {
  /// The brokers leave the ISR of their partitions, or of those that `isAffected` selects. The partitions that they lead come first.
  static func removing(
    _ brokers: [NodeID], _ reason: PartitionChangeReason, closing: [MetadataChange] = [], on state: ControllerMachine,
    where isAffected: (@Sendable (TopicIDPartition, ControllerMachine, inout PartitionPlanner) -> Bool)? = nil
  ) -> PartitionSweep {
    PartitionSweep(state.index.leadersFirst(brokers), closing: closing) { partitions, state in
      var planner = PartitionPlanner(state)
      let affected = isAffected.map { isAffected in partitions.filter { isAffected($0, state, &planner) } } ?? partitions
      return planner.remove(brokers, from: affected, reason)
    }
  }

  /// Each leaderless partition gets a leader if it can have one without loss.
  ///
  /// - Parameter newcomer: a broker that may lead, although the image does not say so yet.
  static func electing(_ reason: PartitionChangeReason, newcomer: NodeID? = nil, on state: ControllerMachine) -> PartitionSweep {
    // After a restart of the whole cluster, one broker has far fewer replicas than there are leaderless partitions.
    let own = newcomer.map { state.index.assigned($0) }.flatMap { $0.count < state.index.leaderlessCount ? $0 : nil }
    return PartitionSweep([own ?? state.index.leaderless]) { partitions, state in
      var planner = PartitionPlanner(state)
      let isThere = planner.mayLead
      planner.mayLead = { $0 == newcomer || isThere($0) }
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
