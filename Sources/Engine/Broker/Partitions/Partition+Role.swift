import Base
import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage
import Synchronization

// Who leads, and what a leader is told of the cluster.
extension Partition {
  /// What the partition is told when it begins or its registration changes. Images come in their order.
  ///
  /// - Parameter standings: of the brokers that hold replicas; asked for only when this broker leads.
  func apply(_ image: PartitionImage, standings: () -> [BrokerStanding]) {
    var registration = PartitionRegistration(image)
    func change(_ state: inout State, _ effects: inout Effects) -> BrokerEvent? {
      // A new replica may be in a consumer's rack.
      state.watchers.invalidate()
      state.repairTargets = image.repairReason == nil ? [] : image.addingReplicas
      state.replica.noteReplicas(areAllInSync: image.assignedReplicas.allSatisfy { image.inSyncReplicas.contains($0) })
      // A log whose disk failed neither leads nor follows, but knows who leads instead.
      if state.hasFailed {
        self.handle(Machine.Input.registrationChanged(registration), &state, &effects)
        return nil
      }
      if state.replica.isClosing, image.leader == self.node { return nil }
      PartitionTiering(self).attachIfNeeded(&state)
      if MirrorTruncation(self).defers(&registration, standings, &state) || PartitionTiering(self).defers(registration, standings, &state) {
        var leaderless = registration
        leaderless.leader = .none
        return self.follow(leaderless, &state, &effects)
      }
      return image.leader == self.node
        ? self.lead(registration, standings, &state, &effects) : self.follow(registration, &state, &effects)
    }
    // In a new epoch the log end offset is reported or built upon, so a truncation has to finish first. An ISR change need not wait.
    let keepsLeader = image.leader != self.node && self.state.withLock { $0.replica.follower?.epoch == image.leaderEpoch }
    let event = keepsLeader ? self.step(change) : self.stepWithAttachedLog(change)
    if let event { self.events.record(event) }
  }

  func lead(
    _ registration: PartitionRegistration, _ standings: () -> [BrokerStanding], _ state: inout State, _ effects: inout Effects
  ) -> BrokerEvent? {
    let isNew = state.role == .follower || registration.leaderEpoch > state.replica.leader.epoch
    if isNew { state.log.beginLeaderEpoch(registration.leaderEpoch) }
    switch state.role {
    case .follower:
      let highWatermark = state.highWatermark
      self.handle(.stopped(.notLeaderOrFollower), &state, &effects)
      // What was written since that election stays: the log may have begun anew, after its disk was given up.
      let since: LeaderEpoch =
        registration.electedLogStartEpoch == .unknown ? registration.uncleanLeaderEpoch : registration.electedLogStartEpoch
      let written: Offset? = state.log.leaderEpochs.entries.first { $0.epoch >= since }?.startOffset
      let start: Offset = min(registration.electedLogStart, written ?? state.log.logEndOffset)
      // This fails only for a log that is offline, which serves nothing.
      if start > state.log.checkpointedLogStart { try? LogStartRecorder(self).advance(to: start, &state) }
      var leader = Machine(
        node: self.node, registration: registration, settings: state.settings.leader, log: state.positions(highWatermark: highWatermark),
        standings: standings(), now: self.environment.now())
      Self.injectMutant(into: &leader, self.environment)
      if start > state.logStart.stored {
        leader.unstoredLogStart = start
        LogStartRecorder(self).storeIfNeeded(&state)
      }
      if let ending = state.replica.predecessor, ending.partitionEpoch == registration.partitionEpoch {
        leader.inheritProposal(adding: ending.proposedReplicas, now: self.environment.now())
      }
      state.replica.becomeLeader(leader)
    case .leader:
      self.handle(Machine.Input.registrationChanged(registration), &state, &effects)
      // Of replicas that are new here the machine knows nothing yet.
      for standing in standings() { self.handle(Machine.Input.standingChanged(standing), &state, &effects) }
    }
    if isNew {
      let inherited: PartitionTransactions.State? = state.replica.predecessor?.transactions.flatMap {
        $0.leaderEpoch == state.replica.leader.epoch ? $0.state : nil
      }
      state.transactions = inherited ?? PartitionTransactions.State()
      // Else it is read when somebody asks: there may be thousands of partitions.
      if state.log.knowsProducers { self.noteTransactions(&state, &effects) }
    }
    self.handle(Machine.Input.began, &state, &effects)
    let leader = state.replica.leader
    return isNew
      ? .becameLeader(
        self.topicPartition, leader.epoch, logEndOffset: leader.logEndOffset, highWatermark: leader.highWatermark) : nil
  }

  private func follow(_ registration: PartitionRegistration, _ state: inout State, _ effects: inout Effects) -> BrokerEvent? {
    // Also a machine that has resigned hears of it, since it knows who leads instead.
    self.handle(Machine.Input.registrationChanged(registration), &state, &effects)
    if state.role == .leader {
      if state.replica.leader.resignation == nil { self.handle(Machine.Input.resigned(.notLeaderOrFollower), &state, &effects) }
      self.surroundings.proposals.withdraw(self.key)
      var follower = Follower(
        node: self.node, settings: state.settings.follower, log: state.positions(highWatermark: state.highWatermark),
        lastEpoch: Self.lastEpoch(state.log), storedLogStartOffset: state.logStart.stored)
      Self.injectMutant(into: &follower, self.environment)
      state.replica.becomeFollower(follower)
      LogStartRecorder(self).storeIfNeeded(&state)
    }
    state.replica.follow(registration)
    if registration.uncleanLeaderEpoch > state.replica.follower?.uncleanLeaderEpoch ?? .unknown,
      state.log.isIncompleteCopy || state.log.mayHaveRemoteGaps && registration.uncleanChoiceEpoch > Self.lastEpoch(state.log)
    {
      self.handle(Follower.Input.copyFoundIncomplete, &state, &effects)
    }
    self.handle(Follower.Input.registrationChanged(registration), &state, &effects)
    return nil
  }

  /// The epoch of the last record; `.unknown` if there is none.
  static func lastEpoch(_ log: PartitionLog) -> LeaderEpoch {
    guard log.logEndOffset > log.logStartOffset else { return .unknown }
    return log.leaderEpochs.epoch(at: Offset(log.logEndOffset.rawValue - 1)) ?? .unknown
  }

  /// The time to give the log with a change.
  var timestamp: Timestamp { self.surroundings.lease.timestamp(self.environment) }

  /// Who leads instead of this broker, as far as the partition itself has heard (KIP-951).
  var successor: LeaderHint? { self.state.withLock { $0.replica.successor } }

  var followedLeader: NodeID? { self.state.withLock { $0.replica.follower?.leader } }

  /// The epoch in which this broker leads the partition; nil: it does not, or the disk has failed.
  var ledEpoch: LeaderEpoch? {
    self.state.withLock { $0.role == .leader && $0.isInService ? $0.replica.leader.epoch : nil }
  }

  /// Why nobody may be told what the log says: others may write to it by now.
  func refusalToSpeak() -> ErrorCode? {
    self.state.withLock { $0.replica.leader.refusalToSpeak(now: self.environment.now(), lease: self.surroundings.lease.current) }
  }

  // MARK: - What a leader hears

  /// Of no interest to a follower, or where the broker holds no replica.
  func standingChanged(_ standing: BrokerStanding) {
    self.step { state, effects in
      MirrorTruncation(self).standingChanged(standing, &state)
      guard state.role == .leader else { return PartitionTiering(self).standingChanged(standing, &state) }
      // The broker may have moved to a consumer's rack.
      if state.replica.leader.assignedReplicas.contains(standing.node) { state.watchers.invalidate() }
      self.handle(Machine.Input.standingChanged(standing), &state, &effects)
    }
  }

  func silenceChanged(_ node: NodeID, isSilent: Bool) {
    self.step { state, effects in
      if state.role == .leader { self.handle(Machine.Input.silenceChanged(node, isSilent: isSilent), &state, &effects) }
    }
  }

  func leaseRenewed() {
    self.step { state, effects in
      if state.role == .leader { self.handle(Machine.Input.leaseRenewed, &state, &effects) }
    }
  }

  func proposalAnswered(_ answer: ProposalAnswer) {
    self.step { state, effects in
      if state.role == .leader { self.handle(Machine.Input.proposalAnswered(answer), &state, &effects) }
    }
  }
}

// The leader's timer. A partition whose followers hold everything has none.
extension Partition: Expirable {
  func arm(_ deadline: Instant, _ state: inout State) {
    if state.leaderTimer.arm(for: deadline) { _ = self.surroundings.deadlines.add(self, deadline: deadline) }
  }

  func expire() {
    let now = self.environment.now()
    self.step { state, effects in
      guard state.leaderTimer.fire(now: now), state.role == .leader else { return }
      self.handle(Machine.Input.timerFired, &state, &effects)
    }
  }
}
