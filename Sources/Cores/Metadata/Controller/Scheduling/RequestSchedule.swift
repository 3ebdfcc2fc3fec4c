import Model

/// Where and when `DecisionQueue` decides a request.
public struct RequestSchedule: Sendable {
  /// Waiting requests are decided in this order.
  public enum Priority: Int, Sendable, CaseIterable {
    /// Also interrupts the request that is in progress.
    case fencing
    /// Registrations and heartbeats.
    case membership
    /// Changes to partitions that brokers ask for, and elections that end an outage.
    case partitions
    case admin
  }

  /// A config resource or a new topic costs about as much as this many partitions.
  static var resourceWeight: Int { 20 }

  public var priority: Priority = .admin
  /// The broker whose registration the request may change.
  public var broker: NodeID?
  /// The cost of `decide` and of replaying its records, in partitions. A `PartitionSweep` does not count: it is sliced.
  public var size: Int = 0
}

extension FenceBroker {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .fencing, broker: self.nodeID) }
}

extension BrokerHeartbeat {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .membership, broker: self.nodeID) }
}

extension RegisterBroker {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .membership, broker: self.nodeID) }
}

extension UnfenceBroker {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .membership, broker: self.nodeID) }
}

extension UnregisterBroker {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(broker: self.nodeID) }
}

extension ElectOfflineLeaders {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .membership) }
}

extension ElectUncleanLeader {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .partitions) }
}

extension ReportUnreachableBrokers {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .partitions) }
}

extension AllocateProducerIDs {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .partitions) }
}

extension AlterPartition {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(priority: .partitions, size: self.partitions.count)
  }
}

extension AssignReplicasToDirectories {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(priority: .partitions, size: self.assignments.count)
  }
}

extension AlterPartitionReassignments {
  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(size: self.partitions.count) }
}

extension ElectLeaders {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(size: self.topics?.reduce(0) { $0 + $1.partitions.count } ?? state.image.partitionCount)
  }
}

extension CreateTopics {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    let partitions = self.topics.reduce(0) { sum, topic in
      sum + max(topic.assignments.count, Int(topic.numPartitions == -1 ? state.settings.numPartitions : topic.numPartitions))
    }
    return RequestSchedule(size: partitions + self.topics.count * RequestSchedule.resourceWeight)
  }
}

extension CreatePartitions {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(size: self.topics.reduce(0) { $0 + max(1, Int($1.count) - (state.image.topic($1.name)?.partitions.count ?? 0)) })
  }
}

extension DeleteTopics {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    let partitions = self.topics.prefix(state.settings.sliceSize).reduce(0) { sum, topic in
      sum + ((topic.name.flatMap { state.image.topic($0) } ?? state.image.topic(topic.id))?.partitions.count ?? 0)
    }
    return RequestSchedule(size: partitions + self.topics.count)
  }
}

extension AlterConfigs {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    let checked: Int = self.resources.prefix(state.settings.sliceSize).reduce(0) {
      $0 + RackConfigCheck.size(of: $1.resource, in: state.image)
    }
    return RequestSchedule(size: self.resources.count * RequestSchedule.resourceWeight + checked)
  }
}

extension IncrementalAlterConfigs {
  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    var size: Int = self.resources.count * RequestSchedule.resourceWeight
    for each in self.resources.prefix(state.settings.sliceSize) where each.changes.contains(where: { $0.name == RackRules.minimumKey }) {
      size += RackConfigCheck.size(of: each.resource, in: state.image)
    }
    return RequestSchedule(size: size)
  }
}
