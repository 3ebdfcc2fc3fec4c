import Model

/// Completes the reassignments that have nothing left to wait for.
///
/// The change that brings the last replica into the ISR normally does that. This covers the cases without such a change: a lowered
/// `min.insync.replicas`, and an election by Kafka or an older Apus.
public struct CompleteReassignments: ControllerRequest {
  public typealias Response = Void
  public init() {}

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    Decision(PartitionSweep([state.index.reassigning]) { Self.records(for: $0, on: $1) }, (), on: state)
  }

  static func records(for partitions: [TopicIDPartition], on state: ControllerMachine) -> [MetadataChange] {
    var planner = PartitionPlanner(state)
    return partitions.compactMap { id in
      guard let plan = planner.plan(id, .unspecified), plan.mayLead(plan.partition.leader), let change = plan.change(),
        change.reason == .reassignmentCompleted, change.leader != NodeID.none
      else { return nil }
      return .partitionChange(id, change)
    }
  }
}
