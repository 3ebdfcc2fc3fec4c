import Model

/// Completes the reassignments that have nothing left to wait for.
///
/// The change that brings the last replica into the ISR normally does that. This covers the cases without such a change: a lowered
/// `min.insync.replicas`, and an election by Kafka or an older Apus.
public struct CompleteReassignments: ControllerRequest {
  public typealias Response = Void
  public init() {}

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    Decision(Self.records(on: state), (), isDivisible: true)
  }

  static func records(on state: ControllerMachine) -> [MetadataChange] {
    var planner = PartitionPlanner(state)
    return state.index.reassigning.compactMap { id in
      guard let plan = planner.plan(id, .unspecified), plan.mayLead(plan.partition.leader), let change = plan.change(),
        change.reason == .reassignmentCompleted, change.leader != NodeID.none
      else { return nil }
      return .partitionChange(id, change)
    }
  }
}
