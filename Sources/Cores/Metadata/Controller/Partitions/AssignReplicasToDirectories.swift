import Model

/// A broker with several log directories says in which of them it keeps replicas (KIP-858). What it keeps in a directory that is not among
/// its registration's has failed, and leaves the ISR.
public struct AssignReplicasToDirectories: ControllerRequest {
  public struct Assignment: Sendable, Hashable {
    public var partition: TopicIDPartition
    public var directory: KafkaUUID
    /// The directory from which the whole log was moved. It may have failed since. The lost directory for a log that was found again.
    public var movedFrom: KafkaUUID?
    /// The log replaces a missing one, and another holder has synced every committed record.
    public var isRefill: Bool = false
    public init(_ partition: TopicIDPartition, _ directory: KafkaUUID, movedFrom: KafkaUUID? = nil) {
      (self.partition, self.directory, self.movedFrom) = (partition, directory, movedFrom)
    }
  }
  public struct PartitionResult: Sendable, Hashable {
    public var partition: TopicIDPartition
    public var directory: KafkaUUID
    public var error: ErrorCode
  }

  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public var assignments: [Assignment]
  public var directoryGenerations: [DirectoryGeneration] = []
  /// How many earlier requests of this incarnation got no response. A late one could report a refilled replica as lost again.
  public var lostCopies: Int32 = 0
  public init(nodeID: NodeID, epoch: BrokerEpoch, _ assignments: [Assignment]) {
    (self.nodeID, self.epoch, self.assignments) = (nodeID, epoch, assignments)
  }

  /// In the order of the request.
  public typealias Response = [PartitionResult]

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<[PartitionResult]> {
    let broker = try checkedBroker(self.nodeID, self.epoch, in: state.image)
    var planner = PartitionPlanner(state)
    let copies: SupersedeCopies = SupersedeCopies(of: broker.incarnationID, before: self.lostCopies)
    let receipt: [MetadataChange] = try copies.decide(on: state, nextOffset: nextOffset).records
    var records: [MetadataChange] = self.lostCopies > 0 ? receipt : []
    var results: [PartitionResult] = []
    var changed: Set<TopicIDPartition> = []
    for assignment in self.assignments {
      var error = ErrorCode.none
      if state.image.topic(assignment.partition.topicID) == nil {
        error = .unknownTopicId
      } else if let partition = state.image.partition(assignment.partition) {
        if !partition.isReplica(self.nodeID) {
          error = .notLeaderOrFollower
        } else if !changed.insert(assignment.partition).inserted {
          error = .invalidRequest
        } else if let change = self.change(assignment, broker, &planner) {
          records.append(.partitionChange(assignment.partition, change))
        }
      } else {
        error = .unknownTopicOrPartition
      }
      results.append(PartitionResult(partition: assignment.partition, directory: assignment.directory, error: error))
    }
    return Decision(records + self.generationRecords(broker), results, isDivisible: true)
  }

  private func generationRecords(_ broker: BrokerRegistration) -> [MetadataChange] {
    let reported = self.directoryGenerations.filter { broker.logDirectories.contains($0.directory) }
    let merged = DirectoryGeneration.merging(reported, into: broker.directoryGenerations, keeping: broker.logDirectories.count)
    if merged == broker.directoryGenerations { return [] }
    var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
    change.directoryGenerations = merged
    return [.brokerRegistrationChange(change)]
  }

  private func change(_ assignment: Assignment, _ broker: BrokerRegistration, _ planner: inout PartitionPlanner) -> PartitionChange? {
    let isOffline = !broker.logDirectories.contains(assignment.directory)
    let isThere = planner.mayLead
    if isOffline { planner.mayLead = { $0 != self.nodeID && isThere($0) } }
    defer { planner.mayLead = isThere }
    let (reason, move) = (isOffline ? PartitionChangeReason.logDirectoryFailed : .directoryAssigned, (self.nodeID, assignment.directory))
    guard var plan = planner.plan(assignment.partition, reason, move: move) else { return nil }
    plan.directories = [move]
    if isOffline { plan.inSyncReplicas.removeAll { $0 == self.nodeID } }
    // Where it was is no more, and it is in no ISR whose leader vouches for it: a disk was replaced, and the replica begins with nothing.
    // Of a partition that is nowhere else that is all there is.
    let former = plan.partition.directory(of: self.nodeID)
    let isReplaced = former != assignment.directory && former != assignment.movedFrom && !planner.hasOnline(former, self.nodeID)
    let isVouchedFor = plan.partition.hasLeader && plan.partition.inSyncReplicas.contains(self.nodeID)
    let isPutBack: Bool = former == .lostDirectory && assignment.movedFrom == former
    if plan.partition.assignedReplicas == [self.nodeID] {
      // It leads with whatever it has. A former replica that is added again has to know that records may have been given up.
      if former == .lostDirectory || isReplaced, !isOffline, !isVouchedFor { plan.leaderRecoveryState = .recovering }
    } else if isReplaced, !isVouchedFor {
      (plan.emptiedReplica, plan.isRefill) = (self.nodeID, assignment.isRefill)
      plan.inSyncReplicas.removeAll { $0 == self.nodeID }
    } else if isPutBack, !isVouchedFor {
      // A missing log was put back. It may be an old copy.
      plan.uncleanReplica = self.nodeID
      plan.inSyncReplicas.removeAll { $0 == self.nodeID }
    }
    return plan.change()
  }
}
