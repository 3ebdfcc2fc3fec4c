import Base
import Broker
import Environment
import Metadata
import Model
import RemoteLog
import Tiering
import VirtualWorld
import Wire

/// The phases of a run with tiered storage: the store's faults, an outage that must stop no producer, and the final audit.
struct TieringWorkload {
  private let simulation: Simulation
  private let plan: TieringPlan
  private let check: RemoteLogCheck
  private let replayers: [SimReplayer]
  private let scratch: ScratchTopics

  private var cluster: SimCluster { self.simulation.cluster }

  init?(simulation: Simulation) {
    let cluster: SimCluster = simulation.cluster
    guard let plan = cluster.plan.tiering, let check = cluster.remoteCheck else { return nil }
    (self.simulation, self.plan, self.check) = (simulation, plan, check)
    self.replayers = check.topics.flatMap { $0.partitions }.enumerated().map { number, partition in
      SimReplayer(
        partition, cluster.client("replayer-\(number)", topic: partition.topic, number: number), cluster.ledger, check.history,
        brokers: cluster.brokers)
    }
    self.scratch = ScratchTopics(
      cluster.client("scratch", topic: TieringPlan.trimmedTopic, number: 99), cluster.metadataCheck, check,
      hasChanges: cluster.plan.hasChanges)
  }

  func beginFaults() {
    for replayer in self.replayers { replayer.start() }
    self.scratch.run()
    let (bucket, board, brokers): (VirtualBucket, Board, [SimNode]) = (self.check.bucket, self.cluster.board, self.cluster.brokers)
    bucket.faults = self.plan.faulty
    for outage in self.plan.outages {
      let node: SimNode? = outage.choice.map { brokers[$0 % brokers.count] }
      for (time, kind) in [(outage.time.lowerBound, outage.kind), (outage.time.upperBound, nil)] as [(Duration, ObjectStoreError.Kind?)] {
        self.cluster.world.after(time) {
          board.record(.fault("the store is \(kind?.rawValue ?? "back")"), node?.subject ?? .plan)
          bucket.setOutage(kind, for: node?.machine)
        }
      }
    }
  }

  func endFaults() {
    self.check.bucket.faults = self.plan.healthy
    self.scratch.stop()
  }

  /// In a healed cluster: a broker restarts without the store, the ISRs fill again, and every partition accepts writes.
  func checkOutage() {
    // A partition that is still empty after an unclean election needs the store to resume.
    self.cluster.probe.connect()
    guard self.settle({ self.unreadable() }), self.simulation.probeWrites("after the faults") else { return }
    // The probes do not write to the transactions' topic.
    for name in self.cluster.transactions.partitions where self.registration(of: name)?.uncleanLeaderEpoch ?? .unknown != .unknown {
      guard self.cluster.brokers.allSatisfy({ $0.logs.read(name, durable: false).endOffset == .zero }) else { continue }
      for replayer in self.replayers { replayer.stop() }
      return
    }
    self.cluster.board.record(.fault("the store is unavailable"), .plan)
    self.check.bucket.setOutage(.unavailable)
    defer { self.check.bucket.setOutage(nil) }
    let node: SimNode = self.cluster.brokers[Int(self.cluster.seed % UInt64(self.cluster.brokers.count))]
    node.stop { node.world.after(.milliseconds(200)) { node.begin() } }
    if self.simulation.advance(by: .seconds(1)), self.simulation.waitForRecovery(), self.simulation.probeWrites("without the store") {
      self.cluster.board.count(.wroteWithoutStore)
    }
    for replayer in self.replayers { replayer.stop() }
  }

  /// After all writes: uploads catch up, retention holds on disks and in the store, no orphan stays, and all history can be read.
  func audit() {
    for replayer in self.replayers where replayer.partition.topic == TieringPlan.trimmedTopic {
      guard self.settle({ self.repeatDeletion(by: replayer) }) else { return }
    }
    guard self.settle({ self.check.topics.flatMap { topic in topic.partitions.flatMap { self.overdue($0, of: topic) } } }) else { return }
    for replayer in self.replayers { replayer.finish() }
    guard self.settle({ self.replayers.filter { !$0.isFinished }.map { "\($0.partition) was not replayed" } }) else { return }
    for partition in self.cluster.transactions.partitions { self.check.history.auditAborts(in: partition) }
    let lastArrival: Duration = self.cluster.plan.calm + self.cluster.plan.trouble + .milliseconds(StoreFaults.delayMax)
    self.simulation.advance(by: max(.zero, lastArrival - (self.cluster.world.now - .origin)))
    self.cluster.admin.finishDeletions()
    _ = self.settle { (self.scratch.names + self.check.orphans).map { "\($0) was not deleted" } }
  }

  /// A replica that missed a DeleteRecords request brings the records back when it leads, and the manual says to repeat the request.
  /// `DeletionCheck` has seen to the replicas without that excuse.
  private func repeatDeletion(by replayer: SimReplayer) -> [String] {
    let (name, requested): (TopicPartition, Offset) = (replayer.partition, self.cluster.ledger.logStart(of: replayer.partition))
    let leader: SimNode? = self.registration(of: name).flatMap { self.cluster.node($0.leader) }
    if leader?.servingBroker?.partitionMeasures.first(where: { $0.name == name })?.logStartOffset ?? .zero >= requested { return [] }
    replayer.deleteRecords(before: requested)
    return ["\(name) was not deleted before offset \(requested)"]
  }

  /// Waits until nothing is left. The pause between two sweeps can be as long as the run so far, and clocks differ by up to 40 s.
  private func settle(_ problems: () -> [String]) -> Bool {
    let world: World = self.cluster.world
    let timeout: Duration = self.cluster.plan.healing + max(world.now - .origin, .seconds(40))
    let deadline: Instant = world.now + timeout
    while let problem = problems().first, self.simulation.advance(by: .milliseconds(500)) {
      if world.now > deadline { self.cluster.board.violate(.healing, "\(problem) within \(timeout)") }
    }
    return !self.cluster.board.hasViolations
  }

  private func registration(of name: TopicPartition) -> PartitionImage? {
    self.cluster.metadataCheck.newest?.topic(name.topic)?[name.partition]
  }

  /// The partitions whose leader lacks remote records. Where unclean elections explain that, an operator deletes them.
  private func unreadable() -> [String] {
    self.replayers.compactMap { replayer in
      let name: TopicPartition = replayer.partition
      let leader: SimNode? = self.registration(of: name).flatMap { self.cluster.node($0.leader) }
      guard let status = leader?.servingBroker?.tieringMeasures?.partitions.last(where: { $0.name == name })?.status, status.isLeader else {
        return "\(name) had no leader"
      }
      let log: StoredLog = self.check.log(of: name)
      let isClaimed: Bool = log.keys.isEmpty || log.manifest.leaderEpoch == self.registration(of: name)?.leaderEpoch.rawValue
      if isClaimed, status.uploadedEnd ?? .unknown >= status.localStartOffset { return nil }
      let isExplained: Bool = log.hasDiverged && self.cluster.ledger.isUnclean(name)
      if isExplained, status.fault?.kind == .missing, status.uploadedEnd ?? .max < status.localStartOffset {
        self.cluster.board.count(.remoteRangeGivenUp)
        replayer.deleteRecords(before: status.localStartOffset)
      }
      return "the leader of \(name) (\(status)) did not take over its remote log"
    }
  }

  private func overdue(_ name: TopicPartition, of topic: SimulationPlan.Topic) -> [String] {
    guard let tiering = topic.tiering, let registration = self.registration(of: name) else { return ["\(name) was not found"] }
    let remote: StoredLog = self.check.log(of: name)
    return registration.assignedReplicas.compactMap { self.cluster.node($0) }.compactMap { node in
      let local: DiskLog = node.logs.read(name, durable: false)
      let start: Offset = node.servingBroker?.partitionMeasures.first { $0.name == name }?.logStartOffset ?? .zero
      let replica: String = "\(name) on node \(node.id) (from \(start), \(local.startOffset..<local.endOffset) on disk)"
      if remote.start < start, !remote.batches.isEmpty { return "the deleted records of \(replica) did not leave the store" }
      let shared: Offset = max(local.startOffset, remote.start)
      if !local.batches.drop(while: { $0.baseOffset < shared }).starts(with: remote.batches.drop { $0.baseOffset < shared }) {
        return "the store did not agree with \(replica)"
      }
      let pending: Int = local.batches.reduce(0) { $0 + ($1.baseOffset >= max(start, remote.end) ? $1.byteCount : 0) }
      if pending > (tiering.uploadMilliseconds == nil ? topic.segmentBytes : 0) {
        return "\(replica) was not uploaded from \(remote.end) on"
      }
      let limit: Int = tiering.localMilliseconds == nil ? max(tiering.localBytes ?? 0, pending) + topic.segmentBytes : 0
      return local.byteCount > limit ? "local retention did not trim \(replica)" : nil
    }
  }
}
