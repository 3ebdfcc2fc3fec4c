import Base
import Broker
import Controller
import Metadata
import Model
import RemoteLog
import Replication
import Storage
import Tiering
import VirtualWorld

/// What one process of a node reports: kept for the trace, counted, and held against what may be the cause of it.
struct NodeEvents: BrokerEvents {
  let node: SimNode
  let life: Int

  func record(_ event: BrokerEvent) {
    // What is left of an earlier process has nothing to say.
    guard self.node.isAlive(self.life) else { return }
    self.node.board.record(.broker(event), self.node.subject)
    self.count(event)
    self.node.recoveryCheck.record(event)
    self.node.deletionCheck.record(event)
    if let complaint = self.complaint(about: event) {
      self.node.board.violate(complaint.property, "node \(self.node.id): \(complaint.text)")
    }
    if Self.needsRestart(event) { self.askForRestart() }
  }

  private func count(_ event: BrokerEvent) {
    switch event {
    case .logRecovered(let report):
      self.node.board.count(.recovery)
      if report.removedByteCount > 0 { self.node.board.count(.tornTail) }
    case .registered(let epoch):
      guard let life = self.node.life, let broker = life.broker else { return }
      self.node.leaseCheck.registered(self.node.id, epoch, broker.lease, life.environment)
    case .partitionCreated(let partition, let topicID): self.node.ledger.holds(partition, of: topicID, self.node.id)
    case .partitionDeleted(let partition, _): self.node.ledger.holds(partition, of: nil, self.node.id)
    case .becameLeader(let partition, let epoch, _, _):
      self.node.board.count(.partitionLeader)
      let image = self.node.life?.broker?.controller.image
      self.node.ledger.leads(partition, of: image?.topicID(partition.topic), in: epoch, self.node.id, now: self.node.world.now)
      // The ISR that it begins with: the controller that decided it may have ended before it told, and all may end before the next look.
      if let image, let topic = image.topic(partition.topic), let known = topic[partition.partition] {
        self.node.ledger.isInSync(TopicIDPartition(topic.id, partition.partition), in: known.partitionEpoch, known.inSyncReplicas)
        if known.leaderEpoch == epoch, Self.relievesTheLiving(known.reason) {
          // The reason may be that of a later change. Who was fenced has nothing but its lease to go by.
          let unexcused = known.inSyncReplicas + image.brokers.filter { $0.isFenced }.map { $0.nodeID }
          self.node.ledger.relievesLeader(before: epoch, of: partition, unlessAmong: unexcused, now: self.node.world.now)
        }
      }
    case .partitionOffline: self.node.board.count(.offlinePartition)
    case .controller(let event): self.count(event)
    case .replica(let partition, .inSyncReplicasChanged(let replicas, let epoch)):
      let applied: KafkaUUID? = self.node.life?.broker?.appliedImage.topicID(partition.topic)
      guard let topicID = self.node.ledger.topicID(of: partition, on: self.node.id) ?? applied else { return }
      self.node.ledger.isInSync(TopicIDPartition(topicID, partition.partition), in: epoch, replicas)
    case .topicConfigChanged(ChangeCheck.partition.topic): self.node.settings.changeCheck?.noteConfigChange()
    case .replicaGivenUp: self.node.board.count(.replicaGivenUp)
    case .logDirectoryFailed: self.node.board.count(.directoryFailed)
    case .replicaHeld: self.node.board.count(.heldReplica)
    case .logDirectoryReplaced(_, isOldCopy: true, _): self.node.board.count(.oldCopyFound)
    case .replicaMoved: self.node.board.count(.replicaMoved)
    case .recordsDeleted(let partition, let start, _): self.node.retentionCheck.look(at: self.node, deleted: partition, below: start)
    case .replica(let partition, .restarted(let offset, _)):
      let isSkip = self.node.remoteCheck?.log(of: partition).batches.isEmpty == false && offset > self.node.ledger.logStart(of: partition)
      self.node.board.count(isSkip ? .remoteLogSkipped : .followerReset)
    case .tiering(.diverged): self.node.board.count(.remoteLogDiverged)
    case .tiering(.resumed): self.node.board.count(.remoteLogResumed)
    case .tiering(.topicPurged): self.node.board.count(.topicPurged)
    case .compacted: self.node.board.count(.logCompacted)
    case .sealed(_, let report): if report.storedByteCount != nil { self.node.board.count(.segmentSealed) }
    case .damageFound: self.node.board.count(.damageFound)
    case .damageRepaired: self.node.board.count(.damageRepaired)
    case .damageRemains(ChangeCheck.partition, _, let reason) where reason.contains("do not match this log"):
      self.node.settings.changeCheck?.noteUnmatchedDamage(on: self.node.id)
    case .replica(let partition, .following(let leader, _, _)):
      self.node.ledger.follows(partition, in: leader.epoch, self.node.id, now: self.node.world.now)
    case .replica(_, .truncated): self.node.board.count(.truncation)
    case .replica(_, .missedTombstones): self.node.board.count(.copiedAgain)
    case .replica(_, .leaseEnded): self.node.board.count(.leaseEnded)
    case .replica(_, .underMinInSync): self.node.board.count(.underMinInSync)
    case .replica(_, .underMinInSyncRacks): self.node.board.count(.underMinRacks)
    default: break
    }
  }

  private func count(_ event: ControllerEvent) {
    switch event {
    case .failed: self.node.board.count(.quorumFailed)
    case .becameActive:
      self.node.board.count(.quorumLeader)
      self.node.leaseCheck.decides(self.node.id)
    case .quorumLeaderChanged(let leader):
      if let id = leader.node { self.node.quorumCheck.leads(id, in: leader.epoch.rawValue) }
    case .brokerFenced(let id, let epoch, cause: .sessionEnded), .brokerFenced(let id, let epoch, cause: .processDead):
      self.node.board.count(.fenced)
      self.node.settings.subnet?.noteFenced(id)
      // A refusal passes for a death. `SimConsumer` and `Audit` check that such a leader stops within its lease.
      if case .brokerFenced(_, _, cause: .processDead) = event, self.node.settings.disturbances.wasRefused(id, at: self.node.world.now) {
        return self.node.board.count(.fencedAlive)
      }
      self.node.leaseCheck.fenced(id, epoch, by: self.node.id)
    case .brokerFenced(_, _, cause: .lateMetadata): self.node.board.count(.fencedForLateMetadata)
    case .brokerDemoted: self.node.board.count(.demoted)
    case .handingOver: self.node.board.count(.controllerHandover)
    case .snapshotLoaded: self.node.board.count(.snapshotLoaded)
    case .partitionChanged(let partition, let change):
      self.node.ledger.isInSync(change.partition, in: change.after.partitionEpoch, change.after.inSyncReplicas)
      guard let before = change.before else { return }
      self.node.settings.plan.racks?.check(change, of: partition, on: self.node)
      PartitionChangeCheck(change, of: partition, on: self.node)?.run()
      self.node.settings.changeCheck?.record(change, of: partition, on: self.node)
      if !Set(before.inSyncReplicas).isSubset(of: change.after.inSyncReplicas) { self.node.board.count(.inSyncShrank) }
      if !Set(change.after.inSyncReplicas).isSubset(of: before.inSyncReplicas) { self.node.board.count(.inSyncGrew) }
      if Self.relievesTheLiving(change.reason) {
        for node in before.inSyncReplicas where !change.after.inSyncReplicas.contains(node) {
          self.node.ledger.relieves(node, of: partition, now: self.node.world.now)
        }
      }
      if change.reason == .unreachableLeader { self.node.board.count(.unreachableLeaderMove) }
      if change.reason == .reassignmentCompleted, before.repairReason == .fullDiskRepair { self.node.board.count(.fullDiskRepair) }
      if change.reason == .loadBalance { self.node.board.count(.loadMove) }
      if change.reason == .slowBroker {
        self.node.board.count(.slowBrokerMove)
        if change.inSyncReplicasChanged, change.after.inSyncReplicas.count * 2 <= change.after.assignedReplicas.count {
          self.node.board.violate(.durability, "a demotion left \(partition) with ISR \(change.after.inSyncReplicas)")
        }
      }
      if change.reason == .preferredElection { self.node.board.count(.preferredElection) }
      if change.reason == .reassignmentReplanned { self.node.board.count(.replanned) }
      if change.reason == .uncleanElection { self.node.board.count(.uncleanLeader) }
    default: break
    }
  }

  /// Whether a broker that leaves the ISR for this reason may live, and take itself for the leader. One that stays in the ISR has to hear
  /// of its successor before anything more is committed.
  private static func relievesTheLiving(_ reason: PartitionChangeReason) -> Bool {
    switch reason {
    case .controlledShutdown, .reassignmentCompleted, .reassignmentCancelled, .diskFull, .slowBroker: true
    default: false
    }
  }

  private func complaint(about event: BrokerEvent) -> (property: Violation.Property, text: String)? {
    switch event {
    case .logRecovered(let report):
      for notice in report.notices {
        switch notice {
        case .syncedDataMissing, .segmentsMissing: return (.durability, "\(notice)")
        default: break
        }
      }
      return nil
    case .storageNotice(let notice):
      if case .writeAheadDamaged = notice { return (.durability, "\(notice)") }
      if case .syncedDataMissing = notice { return (.durability, "\(notice)") }
      return nil
    case .strayPartition(_, "this broker is not one of its replicas") where self.node.settings.plan.movesPartitions: return nil
    case .strayPartition(let path, let reason) where self.isOfDeletedTopic(path, reason): return nil
    case .strayPartition(let path, "this broker is not one of its replicas") where self.isOfCancelledGrowth(path): return nil
    // A move between log directories was interrupted.
    case .strayPartition(_, let reason) where LogDirectoryPlan.isDuplicate(strayReason: reason): return nil
    // Of a log that was never synced a loss of power may leave records, and not the file that says whose they are.
    case .strayPartition(_, let reason) where reason.hasSuffix("none of its records was flushed") && self.node.settings.plan.losesPower:
      return nil
    case .topicConfigIgnored, .connectionRefused, .strayPartition: return (.process, "\(event)")
    case .replicaHeld, .logDirectoryReplaced:
      return self.node.hasChangedDisk ? nil : (.process, "no directory was changed: \(event)")
    case .partitionOffline where self.node.isMistaken, .logDirectoryFailed where self.node.isMistaken: return nil
    // The second process with a voter's ID stops.
    case .controller(.failed) where self.node.settings.otherHost != nil, .failed where self.node.settings.otherHost != nil: return nil
    case .readFailed(_, _, cause: .corrupt), .backgroundWorkFailed(_, cause: .corrupt), .damageFound, .damageRemains:
      return self.node.hasRotted || self.node.hadDiskTrouble(self.life) ? nil : (.process, "no disk fault was injected: \(event)")
    case .partitionOffline, .logDirectoryFailed, .checkpointFailed, .backgroundWorkFailed, .flushDeferred, .appendRefused, .readFailed,
      .rewritingFailed, .metadataCloseFailed, .controller(.failed), .controller(.commitDelayed), .controller(.snapshotFailed),
      .controller(.snapshotRefused):
      return self.node.hadDiskTrouble(self.life) ? nil : (.process, "no disk fault was injected: \(event)")
    case .failed(.membership(.registrationTimedOut)): return nil
    case .failed(.membership(.registrationLost)) where self.node.mayLoseRegistration: return nil
    case .failed: return self.node.hadDiskTrouble(self.life) ? nil : (.process, "no disk fault was injected: \(event)")
    case .tiering(.failed(_, let fault)) where fault.kind == .sharedPrefix && !self.node.sharesPrefix || fault.kind == .misconfigured:
      return (.tiering, "\(event)")
    case .replica(_, .refusedTruncation): return (.committedStays, "\(event)")
    default: return nil
    }
  }

  /// Nobody deletes an internal topic, or one that the clients use.
  private func isOfDeletedTopic(_ path: String, _ reason: String) -> Bool {
    let plan: SimulationPlan = self.node.settings.plan
    let kept: [String] = plan.clientTopics.map(\.name) + InternalTopic.allCases.map(\.rawValue)
    return plan.movesPartitions && !kept.contains { path.contains("/\($0)-") }
      && (reason == "the partition is not in the cluster metadata" || reason.hasPrefix("it belongs to another topic"))
  }

  /// A site creates its internal topics amid faults, and the controller cancels their growth to a fenced broker.
  private func isOfCancelledGrowth(_ path: String) -> Bool {
    guard self.node.settings.plan.site != nil, let image = self.node.life?.broker?.controller.image else { return false }
    return InternalTopic.allCases.compactMap { image.topic($0.rawValue) }.contains { topic in
      (0..<Int32(topic.partitions.count)).contains { index in
        path.contains("/\(topic.name)-\(index).") && topic[PartitionID(index)]?.isReplica(self.node.id) == false
      }
    }
  }

  /// What does not come back without an operator.
  private static func needsRestart(_ event: BrokerEvent) -> Bool {
    switch event {
    case .partitionOffline(_, let cause): !cause.canPass
    case .controller(.failed), .failed, .logDirectoryFailed: true
    default: false
    }
  }

  private func askForRestart() {
    let (node, life) = (self.node, self.life)
    node.awaitsRestart = true
    node.world.after(.milliseconds(node.world.draw(500...3_000))) {
      if node.isCurrent(life), node.isUnattended { node.awaitsRestart = false }
      guard node.isCurrent(life), !node.isUnattended else { return }
      node.board.count(.restartedByOperator)
      node.stop { node.world.after(.milliseconds(200)) { node.begin() } }
    }
  }
}
