import Base
import Model

/// A broker says that it is alive, how far it has read the metadata, and what it wants: to be fenced, to be unfenced, to go.
///
/// ```
/// fenced --knows of its registration and fencing--> unfenced --wants to go--> in shutdown --leads nothing, all have read it--> may go
/// ```
///
/// `ControllerMachine.heard(_:now:into:)` notes the sign of life; this decides what follows from it.
public struct BrokerHeartbeat: ControllerRequest {
  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  /// The last metadata record it has applied.
  public var metadataOffset: Offset
  public var wantsFence: Bool
  public var wantsShutdown: Bool
  /// Log directories that failed since the broker registered.
  public var offlineDirectories: [KafkaUUID]
  /// Log directories that have no room for more records now.
  public var fullDirectories: [KafkaUUID]
  /// The log directories in the broker's `cordoned.log.dirs`.
  public var cordonedDirectories: [KafkaUUID] = []
  /// For `LeaderPolicy`.
  public var report: LoadReport?

  public init(
    nodeID: NodeID, epoch: BrokerEpoch, metadataOffset: Offset, wantsFence: Bool = false, wantsShutdown: Bool = false,
    offlineDirectories: [KafkaUUID] = [], fullDirectories: [KafkaUUID] = []
  ) {
    self.nodeID = nodeID
    self.epoch = epoch
    self.metadataOffset = metadataOffset
    self.wantsFence = wantsFence
    self.wantsShutdown = wantsShutdown
    self.offlineDirectories = offlineDirectories
    self.fullDirectories = fullDirectories
  }

  public struct Answer: Sendable, Hashable {
    /// What it has yet to read before it may lead (`ControllerMachine.catchUpOffset(of:)`); nil: it has.
    public var catchUpOffset: Offset?
    public var isFenced: Bool
    /// It may stop now.
    public var shouldShutDown: Bool

    public var isCaughtUp: Bool { self.catchUpOffset == nil }
  }
  public typealias Response = Answer

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Answer> {
    let broker = try checkedBroker(self.nodeID, self.epoch, in: state.image)
    let catchUpOffset = state.catchUpOffset(of: self.nodeID)
    let isCaughtUp = self.metadataOffset >= catchUpOffset || mutates(state.mutant, .unfencedWithoutMetadata)
    let failed = broker.logDirectories.filter { self.offlineDirectories.contains($0) }
    let hasNone = !failed.isEmpty && failed.count == broker.logDirectories.count
    var records: [MetadataChange] = []
    var answer = Answer(catchUpOffset: isCaughtUp ? nil : catchUpOffset, isFenced: broker.isFenced, shouldShutDown: false)
    if broker.isFenced {
      if self.wantsShutdown {
        answer.shouldShutDown = true
        // The partitions of which it has the only replica were left to it when it registered.
        var planner = PartitionPlanner(state)
        records = planner.remove(self.nodeID, from: state.index.inSyncOrLed(self.nodeID), .controlledShutdown)
      } else if !failed.isEmpty && !hasNone {
        // Before it is unfenced: elected for what lies there, it would take the others' places in the ELR away.
        records = self.offline(broker, failed, on: state, without: [])
      } else if !self.wantsFence && !hasNone && isCaughtUp {
        records = unfencing(broker, on: state)
        answer.isFenced = false
      }
    } else if hasNone {
      // It holds nothing any more that could be read or written. Kafka's brokers end without a word then.
      records = fencing(broker, .logDirectoryFailed, .directoriesFailed, on: state)
      answer.isFenced = true
      answer.shouldShutDown = self.wantsShutdown
    } else if self.wantsFence {
      records = fencing(broker, .brokerFenced, .ownWish, on: state)
      answer.isFenced = true
      answer.shouldShutDown = self.wantsShutdown
    } else if self.wantsShutdown || broker.isInControlledShutdown {
      records = self.shutdown(broker, on: state, &answer)
    }
    if !answer.isFenced { records += self.offline(broker, failed, on: state, without: records) }
    if !answer.isFenced, records.isEmpty { records = self.relieve(broker, on: state) }
    return Decision(self.cordonChange(broker, on: state) + records, answer, isDivisible: true)
  }

  /// A broker that asks to be fenced or to stop may not have read its dynamic configs yet, so its last report stays.
  func cordonChange(_ broker: BrokerRegistration, on state: ControllerMachine) -> [MetadataChange] {
    var restriction = state.image.restrictions[self.nodeID]
    let reported = broker.logDirectories.filter { self.cordonedDirectories.contains($0) }
    if self.wantsFence || self.wantsShutdown || reported == restriction.cordonedDirectories { return [] }
    restriction.cordonedDirectories = reported
    return [.leaderRestriction(restriction)]
  }

  /// The leaders go first. Only once nothing is led, and everybody has read of it, may the broker go: until then clients and followers
  /// still turn to it.
  private func shutdown(_ broker: BrokerRegistration, on state: ControllerMachine, _ answer: inout Answer) -> [MetadataChange] {
    let led = state.index.ledCount(self.nodeID)
    let mayGo = !broker.isInControlledShutdown || self.everyoneHasRead(state)
    if (led == 0 && mayGo) || mutates(state.mutant, .shutdownWhileLeading) {
      answer.isFenced = true
      answer.shouldShutDown = true
      return fencing(broker, .controlledShutdown, .controlledShutdown, on: state)
    }
    // In a shutdown that is under way, what a change that was cut off has left.
    var planner = PartitionPlanner(state)
    let moves = planner.remove(self.nodeID, from: state.index.inSyncOrLed(self.nodeID), .controlledShutdown)
    if broker.isInControlledShutdown { return moves }
    var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
    change.beginsControlledShutdown = true
    return moves + [.brokerRegistrationChange(change)]
  }

  private func everyoneHasRead(_ state: ControllerMachine) -> Bool {
    guard let needed = state.shutdownOffset(of: self.nodeID) else { return true }
    return state.image.brokers.allSatisfy { other in
      other.nodeID == self.nodeID || !other.isActive || state.sessions.metadataOffset(other.nodeID, other.epoch) >= needed
    }
  }

  private func offline(
    _ broker: BrokerRegistration, _ failed: [KafkaUUID], on state: ControllerMachine, without planned: [MetadataChange]
  ) -> [MetadataChange] {
    // A broker whose partitions move just now is asked again at its next heartbeat.
    if failed.isEmpty || !planned.isEmpty { return [] }
    let affected = state.index.inSyncOrLed(self.nodeID).filter { id in
      state.image.partition(id).map { failed.contains($0.directory(of: self.nodeID)) } ?? false
    }
    var planner = PartitionPlanner(state)
    var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
    change.logDirectories = broker.logDirectories.filter { !failed.contains($0) }
    return planner.remove(self.nodeID, from: affected, .logDirectoryFailed) + [.brokerRegistrationChange(change)]
  }

  /// What is on a full disk takes no records. Others lead it, and do not wait for this replica, where enough of them are in sync and have
  /// room: `min.insync.replicas`, and half of the replicas, so that disks that fill up one after the other do not leave all to the last.
  /// Where they are not, it stays as it is, and can be read.
  private func relieve(_ broker: BrokerRegistration, on state: ControllerMachine) -> [MetadataChange] {
    if !state.sessions.isReliefDue(self.nodeID) { return [] }
    var planner = PartitionPlanner(state)
    let relieved = state.index.inSyncOrLed(self.nodeID).filter { id in
      guard let partition = state.image.partition(id), !state.hasRoom(partition, on: self.nodeID) else { return false }
      let others = partition.inSyncReplicas.count { other in
        other != self.nodeID && state.image.isActive(other) && state.hasRoom(partition, on: other)
      }
      return others >= max(planner.rules(id.topicID)?.minInSyncReplicas ?? 1, (partition.assignedReplicas.count + 1) / 2)
    }
    return planner.remove(self.nodeID, from: relieved, .diskFull)
  }
}

extension ControllerMachine {
  /// Notes a heartbeat, before it is decided on. One that names another epoch than the present one is no sign of life.
  public mutating func heard(_ heartbeat: BrokerHeartbeat, now: Instant, into effects: inout [BrokerSessions.Effect]) {
    guard self.image.broker(heartbeat.nodeID)?.epoch == heartbeat.epoch else { return }
    // Nobody has read what is not written yet.
    let offset = min(heartbeat.metadataOffset, self.image.offset)
    self.sessions.handle(
      .heartbeat(heartbeat.nodeID, heartbeat.epoch, metadataOffset: offset, fullDirectories: heartbeat.fullDirectories), now: now,
      into: &effects)
  }

  /// Whether the replica on this broker can take records. One whose directory is not known yet counts as able to.
  func hasRoom(_ partition: PartitionImage, on node: NodeID) -> Bool {
    !self.sessions.isFull(partition.directory(of: node), of: node)
  }
}

func fencing(
  _ broker: BrokerRegistration, _ reason: PartitionChangeReason, _ cause: FencingCause, on state: ControllerMachine
) -> [MetadataChange] {
  fencing([(broker, cause)], reason, on: state)
}

/// The brokers leave every ISR, others lead where they led, and last they are fenced: whoever takes over in between finds them unfenced and
/// does the rest.
func fencing(
  _ brokers: [(broker: BrokerRegistration, cause: FencingCause)], _ reason: PartitionChangeReason, on state: ControllerMachine
) -> [MetadataChange] {
  var planner = PartitionPlanner(state)
  let ids = brokers.map(\.broker.nodeID)
  // The second to go finds nothing to do where the first was as well.
  let partitions = ids.count == 1 ? state.index.inSyncOrLed(ids[0]) : Set(ids.flatMap { state.index.inSyncOrLed($0) }).sorted()
  return planner.remove(ids, from: partitions, reason)
    + brokers.map { broker, cause in
      var change = BrokerRegistrationChange(broker.nodeID, epoch: broker.epoch)
      change.isFenced = true
      change.cause = cause
      return .brokerRegistrationChange(change)
    }
}

/// The broker is unfenced, and then leads what nobody led and it may lead.
func unfencing(_ broker: BrokerRegistration, on state: ControllerMachine) -> [MetadataChange] {
  var change = BrokerRegistrationChange(broker.nodeID, epoch: broker.epoch)
  change.isFenced = false
  var planner = PartitionPlanner(state)
  let isThere = planner.mayLead
  planner.mayLead = { $0 == broker.nodeID && !broker.isInControlledShutdown || isThere($0) }
  if mutates(state.mutant, .unfencingElectsNobody) { return [.brokerRegistrationChange(change)] }
  return [.brokerRegistrationChange(change)] + electing(state.index.leaderless, .brokerUnfenced, &planner, on: state)
}

/// A leader for each of `partitions` that can have one without loss.
func electing(
  _ partitions: [TopicIDPartition], _ reason: PartitionChangeReason, _ planner: inout PartitionPlanner, on state: ControllerMachine
) -> [MetadataChange] {
  partitions.compactMap { id in
    // Without a new leader nothing is changed: who is in the ISR and the ELR was settled when the last one went.
    guard let change = planner.plan(id, reason)?.change(), let leader = change.leader, leader != .none else { return nil }
    return .partitionChange(id, change)
  }
}
