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
  /// The log directories in the broker's `cordoned.log.dirs`; nil if it does not know them yet.
  public var cordonedDirectories: [KafkaUUID]? = []
  /// For `LeaderPolicy`.
  public var report: LoadReport?
  /// For `PlaceAddresses`.
  public var addressOrders: [AddressOrder] = []
  /// For `BrokerMinimums`.
  public var staticMinInSyncReplicas: Int?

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
    var change = Decision([], (), isDivisible: true)
    var answer = Answer(catchUpOffset: isCaughtUp ? nil : catchUpOffset, isFenced: broker.isFenced, shouldShutDown: false)
    if broker.isFenced {
      if self.wantsShutdown {
        answer.shouldShutDown = true
        // The partitions of which it has the only replica were left to it when it registered.
        change = Decision(.removing([self.nodeID], .controlledShutdown, on: state), (), on: state)
      } else if !failed.isEmpty && !hasNone {
        // Before it is unfenced: elected for what lies there, it would take the others' places in the ELR away.
        change = self.offline(broker, failed, on: state)
      } else if !self.wantsFence && !hasNone && isCaughtUp && !state.sessions.hasEnded(self.nodeID, self.epoch),
        self.hasAddress(broker, state.mutant)
      {
        change = unfencing(broker, on: state)
        answer.isFenced = false
      }
    } else if hasNone {
      // It holds nothing any more that could be read or written. Kafka's brokers end without a word then.
      change = fencing(broker, .logDirectoryFailed, .directoriesFailed, on: state)
      answer.isFenced = true
      answer.shouldShutDown = self.wantsShutdown
    } else if self.wantsFence {
      change = fencing(broker, .brokerFenced, isCaughtUp ? .ownWish : .lateMetadata, on: state)
      answer.isFenced = true
      answer.shouldShutDown = self.wantsShutdown
    } else if self.wantsShutdown || broker.isInControlledShutdown {
      change = self.shutdown(broker, on: state, &answer)
    }
    // A broker whose partitions move just now reports a failed directory again with its next heartbeat.
    if !answer.isFenced, change.isEmpty, !failed.isEmpty { change = self.offline(broker, failed, on: state) }
    if !answer.isFenced, change.isEmpty, state.sessions.isReliefDue(self.nodeID) { change = self.relieve(on: state) }
    change.records.insert(contentsOf: self.cordonChange(broker, on: state), at: 0)
    return change.responding(answer)
  }

  /// A broker that asks to be fenced or to stop may not have read its dynamic configs yet, so its last report stays.
  func cordonChange(_ broker: BrokerRegistration, on state: ControllerMachine) -> [MetadataChange] {
    guard let cordoned = self.cordonedDirectories, !self.wantsFence, !self.wantsShutdown else { return [] }
    let reported = broker.logDirectories.filter { cordoned.contains($0) }
    var records: [MetadataChange] = []
    // The restriction outlasts a restart. Kafka reads only the registration.
    var restriction = state.image.restrictions[self.nodeID]
    if reported != restriction.cordonedDirectories {
      restriction.cordonedDirectories = reported
      records.append(.leaderRestriction(restriction))
    }
    if state.image.metadataVersion >= MetadataVersion.cordonedDirectories, reported != broker.cordonedDirectories ?? [] {
      var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
      change.cordonedDirectories = reported
      records.append(.brokerRegistrationChange(change))
    }
    return records
  }

  /// The leaders go first. Only once nothing is led, and everybody has read of it, may the broker go: until then clients and followers
  /// still turn to it.
  private func shutdown(_ broker: BrokerRegistration, on state: ControllerMachine, _ answer: inout Answer) -> Decision<Void> {
    let led = state.index.ledCount(self.nodeID)
    let mayGo = !broker.isInControlledShutdown || self.everyoneHasRead(state)
    if (led == 0 && mayGo) || mutates(state.mutant, .shutdownWhileLeading) {
      answer.isFenced = true
      answer.shouldShutDown = true
      return fencing(broker, .controlledShutdown, .controlledShutdown, on: state)
    }
    var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
    change.beginsControlledShutdown = true
    // In a shutdown that is under way, only what a change that was cut off has left.
    let closing: [MetadataChange] = broker.isInControlledShutdown ? [] : [.brokerRegistrationChange(change)]
    return Decision(.removing([self.nodeID], .controlledShutdown, closing: closing, on: state), (), on: state)
  }

  private func everyoneHasRead(_ state: ControllerMachine) -> Bool {
    guard let needed = state.shutdownOffset(of: self.nodeID) else { return true }
    return state.image.brokers.allSatisfy { other in
      other.nodeID == self.nodeID || !other.isActive || state.sessions.metadataOffset(other.nodeID, other.epoch) >= needed
    }
  }

  private func offline(_ broker: BrokerRegistration, _ failed: [KafkaUUID], on state: ControllerMachine) -> Decision<Void> {
    var change = BrokerRegistrationChange(self.nodeID, epoch: self.epoch)
    change.logDirectories = broker.logDirectories.filter { !failed.contains($0) }
    let sweep = PartitionSweep.removing([self.nodeID], .logDirectoryFailed, closing: [.brokerRegistrationChange(change)], on: state) {
      id, state, _ in state.image.partition(id).map { failed.contains($0.directory(of: self.nodeID)) } ?? false
    }
    return Decision(sweep, (), on: state)
  }

  /// What is on a full disk takes no records. Others lead it, and do not wait for this replica, where enough of them are in sync and have
  /// room: `min.insync.replicas`, and half of the replicas, so that disks that fill up one after the other do not leave all to the last.
  /// Where they are not, it stays as it is, and can be read.
  private func relieve(on state: ControllerMachine) -> Decision<Void> {
    let sweep = PartitionSweep.removing([self.nodeID], .diskFull, on: state) { id, state, planner in
      guard let partition = state.image.partition(id), !state.hasRoom(partition, on: self.nodeID) else { return false }
      let others = partition.inSyncReplicas.filter { other in
        other != self.nodeID && state.image.isActive(other) && state.hasRoom(partition, on: other)
      }
      if state.image.restrictions.wouldLoseReachability(from: partition.leader, to: others) { return false }
      if planner.rules(id.topicID)?.racks.isMet(by: others) == false { return false }
      return others.count >= max(planner.rules(id.topicID)?.minInSyncReplicas ?? 1, (partition.assignedReplicas.count + 1) / 2)
    }
    return Decision(sweep, (), on: state)
  }
}

extension ControllerMachine {
  /// Notes a heartbeat, before it is decided on. One that names another epoch than the present one is no sign of life.
  public mutating func heard(_ heartbeat: BrokerHeartbeat, now: Instant, into effects: inout [BrokerSessions.Effect]) {
    guard let broker = self.image.broker(heartbeat.nodeID), broker.epoch == heartbeat.epoch else { return }
    self.sessions.partlyFenced.removeAll { $0 == heartbeat.nodeID }
    if let busiest = heartbeat.report?.partitions, busiest.count <= LoadReport.partitionsMax {
      self.sessions.busiestPartitions[heartbeat.nodeID] = busiest
    }
    self.sessions.minimums.note(heartbeat.staticMinInSyncReplicas, of: heartbeat.nodeID)
    if heartbeat.wantsShutdown { self.sessions.shutdownEpochs[heartbeat.nodeID] = heartbeat.epoch }
    // Nobody has read what is not written yet.
    let offset = min(heartbeat.metadataOffset, self.image.offset)
    self.sessions.handle(
      .heartbeat(heartbeat.nodeID, heartbeat.epoch, metadataOffset: offset, fullDirectories: heartbeat.fullDirectories), now: now,
      into: &effects)
    self.watchMetadataLag(of: broker, at: offset, now: now)
  }

  /// Whether the replica on this broker can take records. One whose directory is not known yet counts as able to.
  func hasRoom(_ partition: PartitionImage, on node: NodeID) -> Bool {
    !self.sessions.isFull(partition.directory(of: node), of: node)
  }
}
