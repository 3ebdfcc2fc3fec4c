import Base
import Metadata
import Model
import Synchronization
import VirtualWorld

/// Runs a whole cluster, its clients and its troubles in one thread and virtual time, from one seed.
///
/// A run has four parts: the cluster comes up and topics are made; trouble, while clients work; all is made well and must heal within a
/// bounded time, still with work; the work ends, what is left is delivered and read, and everything is audited.
public struct Simulation {
  let cluster: SimCluster
  private let options: SimulationOptions

  private init(seed: UInt64, options: SimulationOptions) {
    self.cluster = SimCluster(seed: seed, options: options)
    self.options = options
  }

  public static func run(seed: UInt64, options: SimulationOptions) -> SimulationReport {
    if options.load == .recovery { return RecoveryDrill.run(seed: seed, options: options) }
    let simulation = Simulation(seed: seed, options: options)
    defer { simulation.cluster.end() }
    simulation.run()
    var report = simulation.report
    // The digest is of what came before: what this waits for, which is mostly nothing, makes no other run of it.
    if report.isGood, !simulation.checkLeaders() {
      let end = simulation.report
      (report.violations, report.trace) = (end.violations, end.trace)
    }
    return report
  }

  private var world: World { self.cluster.world }
  private var board: Board { self.cluster.board }

  private var report: SimulationReport { self.board.report(seed: self.cluster.seed, world: self.cluster.plan.summary, self.options) }

  private func run() {
    self.cluster.plan.adoption?.format(self.cluster.nodes)
    for node in self.cluster.nodes { node.begin() }
    self.cluster.admin.start()
    guard self.wait(self.cluster.plan.healing, "the topics were not created", until: { self.cluster.admin.isReady }) else { return }
    if self.cluster.plan.delays.isSlow || self.cluster.plan.directories.hasSeveral {
      self.cluster.probe.connect()
      guard self.waitForRecovery(), self.probeWrites("in the new cluster") else { return }
      LogDirectoryCheck(simulation: self).checkBalance()
    }
    UncleanSwaps(simulation: self).run()
    let formed = self.board.coverage
    for producer in self.cluster.producers { producer.start() }
    for consumer in self.cluster.consumers { consumer.start() }
    for member in self.cluster.members { member.start() }
    for writer in self.cluster.writers { writer.start() }
    self.cluster.ledgerReader?.start()
    self.cluster.security?.start()
    self.cluster.tokens?.start()
    self.cluster.pusher?.start()
    self.cluster.adoption?.start()
    self.cluster.queue?.start(in: self)
    if self.cluster.plan.clocks.contains(where: { $0.driftPartsPerMillion != 0 }) { self.board.count(.clockError) }
    if self.cluster.plan.topics.contains(where: \.isUnclean) { self.board.count(.uncleanTopic) }
    let changes: ChangeOperator? = ChangeOperator(self.cluster)
    changes?.start(in: self)
    self.advance(by: max(.zero, self.cluster.plan.calm - (self.world.now - .origin)))

    let mirror: MirrorWorkload? = MirrorWorkload(self.cluster, self.options)
    defer { mirror?.end() }
    mirror?.beginFaults()
    let injector = FaultInjector(cluster: self.cluster)
    injector.begin()
    changes?.beginFaults()
    let tiering = TieringWorkload(simulation: self)
    tiering?.beginFaults()
    LeaderPolicyCheck(simulation: self).beginTrouble()
    self.advance(by: self.cluster.plan.trouble)
    ProgressCheck(simulation: self).checkStability(since: formed)
    injector.makeAllWell()
    tiering?.endFaults()
    mirror?.endFaults()
    changes?.endFaults(in: self)
    self.heal()
    changes?.audit(in: self)
    tiering?.checkOutage()
    LeaderPolicyCheck(simulation: self).run()
    var addresses = NewAddressCheck(simulation: self)
    addresses.run()
    SilentHostCheck(simulation: self).run()
    TakeoverDrill(simulation: self)?.run()
    RackDrill(simulation: self)?.run()
    var person = MistakenOperator(simulation: self)
    person.run()
    self.finish()
    tiering?.audit()
    mirror?.audit()
  }

  /// Lets time pass. False once a promise is broken.
  @discardableResult
  func advance(by span: Duration) -> Bool {
    let end = self.world.now + span
    while self.world.now < end, !self.board.hasViolations {
      self.world.run(until: min(end, self.world.now + Self.step))
      self.look()
    }
    return !self.board.hasViolations
  }

  /// Looks into the nodes and at their disks, from outside.
  private func look() {
    self.cluster.metadataCheck.look()
    self.cluster.queue?.look(at: self.cluster.metadataCheck.newest)
    if let image = self.cluster.metadataCheck.newest { self.cluster.nodes.first?.settings.changeCheck?.look(at: image) }
    AdoptionCheck(cluster: self.cluster)?.look()
    TakeoverDrill(simulation: self)?.look()
    RackDrill(simulation: self)?.look()
    // Reads whole logs.
    guard (self.world.now - .origin).wholeMilliseconds % Self.diskInterval.wholeMilliseconds < Self.step.wholeMilliseconds else { return }
    self.cluster.quorumCheck.look(at: self.cluster.nodes)
    for node in self.cluster.nodes { node.lookAtPartitions() }
    ReplicaCheck(cluster: self.cluster).checkAssignments()
    guard let image = self.cluster.metadataCheck.newest else { return }
    for node in self.cluster.nodes { node.recoveryCheck.look(at: image) }
    ReplicaCheck(cluster: self.cluster).checkInSync(image)
    LeaderPolicyCheck(simulation: self).checkInvariants(image)
    // The operator waits until all replicas can be asked for their logs.
    let isTroubleOver =
      self.world.now - .origin > self.cluster.plan.calm + self.cluster.plan.trouble
      && !self.world.net.dropsAnyConnections(at: self.world.now)
    if !self.cluster.plan.mistakes.isEmpty {
      for node in self.cluster.brokers where !node.isMistaken { self.cluster.admin.giveUpUnusedReplicas(of: node, in: image) }
    }
    if isTroubleOver, self.board.coverage[.newDisk] > 0 || self.cluster.plan.hasChanges, self.idleNodes.isEmpty {
      let coverage: Coverage = self.board.coverage
      // An operator who lowers a minimum, turns the ELR off or unregisters a broker can leave any partition to one replica.
      let isAnyExpected: Bool = self.cluster.plan.hasChanges && coverage[.newDisk] + coverage[.unregistrationAsked] > 0
      let forked: [TopicPartition] = [ChangeCheck.partition].filter { PartitionCheck.isForked($0, in: image, of: self.cluster) }
      self.cluster.admin.electForOrphans(in: image, isAnyExpected: isAnyExpected, forked: forked) {
        self.cluster.node($0)?.path(ofDirectory: $1) == nil
      }
    }
  }

  private static var diskInterval: Duration { .milliseconds(500) }

  private static var step: Duration { .milliseconds(100) }

  /// Lets time pass until `condition` holds, which it must within `patience`.
  func wait(
    _ patience: Duration, _ complaint: @autoclosure () -> String, until condition: () -> Bool
  ) -> Bool {
    let end = self.world.now + patience
    while !condition() {
      if !self.advance(by: Self.step) { return false }
      if self.world.now >= end {
        self.board.violate(.healing, "\(complaint()) within \(patience)")
        return false
      }
    }
    return true
  }

  /// All is well: every producer must get an acknowledgement for something that it sends from now on.
  private func heal() {
    let began = self.world.now
    guard
      self.wait(self.cluster.plan.healing, "nodes \(self.idleNodes) were not ready", until: { self.idleNodes.isEmpty }),
      self.wait(
        self.cluster.plan.healing, "producers \(self.silentProducers(since: began)) got no acknowledgement",
        until: { self.silentProducers(since: began).isEmpty })
    else { return }
    guard
      self.wait(
        self.cluster.plan.healing, "partitions \(self.unhealedPartitions) did not recover", until: { self.unhealedPartitions.isEmpty })
    else { return }
    guard
      self.wait(
        self.cluster.plan.healing, "the partitions of \(self.unsettledGroups) were not all assigned",
        until: { self.unsettledGroups.isEmpty })
    else { return }
    // Work goes on for a while.
    self.advance(by: .seconds(1))
  }

  /// Waits until every node serves and every partition has a leader and a full ISR.
  func waitForRecovery() -> Bool {
    self.wait(
      self.cluster.plan.healing, "nodes \(self.idleNodes) and partitions \(self.unhealedPartitions) were not ready",
      until: { self.idleNodes.isEmpty && self.unhealedPartitions.isEmpty })
  }

  /// Writes to every partition of the probe with `acks=all`, and waits for the acknowledgements.
  func probeWrites(_ when: String) -> Bool {
    let probe = self.cluster.probe
    probe.writeToEveryPartition()
    return self.wait(self.cluster.plan.healing, "\(probe.openCount) partitions accepted no write \(when)", until: { probe.openCount == 0 })
  }

  /// Without a leader, or without some of their replicas in sync.
  private var unhealedPartitions: [String] {
    guard let image = self.cluster.metadataCheck.newest else { return ["the metadata"] }
    let topics = self.cluster.plan.clientTopics.map(\.name) + InternalTopic.allCases.map(\.rawValue).filter { image.topic($0) != nil }
    return topics.flatMap { topic -> [String] in
      guard let registered = image.topic(topic) else { return [topic] }
      return registered.partitions.enumerated().compactMap { index, partition in
        let isMoving = !partition.addingReplicas.isEmpty || !partition.removingReplicas.isEmpty
        if partition.leader != .none, partition.inSyncReplicas.count == partition.assignedReplicas.count, !isMoving { return nil }
        let ends = partition.assignedReplicas.compactMap { self.cluster.node($0) }.map { node in
          let log = node.logs.read(TopicPartition(topic, PartitionID(Int32(index))), durable: false)
          return "\(log.endOffset) of epoch \(log.batches.map(\.epoch).max() ?? .unknown)"
        }
        return "\(topic)-\(index) (leader \(partition.leader) in epoch \(partition.leaderEpoch), ISR "
          + "\(partition.inSyncReplicas), ELR \(partition.eligibleLeaderReplicas), unconfirmed \(partition.unconfirmedReplicas), suspect "
          + "\(partition.suspectReplicas), last known \(partition.lastKnownEligibleLeaderReplicas), replicas "
          + "\(partition.assignedReplicas) in \(partition.directories), log end offsets \(ends))"
      }
    }
  }

  private var unsettledGroups: [String] { self.cluster.groups.filter { !$0.isSettled }.map(\.summary) }

  private var idleNodes: [NodeID] { self.cluster.nodes.filter { $0.servingBroker == nil || $0.awaitsRestart }.map(\.id) }

  private func silentProducers(since time: Instant) -> [UInt32] {
    self.cluster.producers.filter { !$0.plan.partitions.isEmpty && $0.lastAcknowledged <= time }.map(\.plan.number)
  }

  /// The work ends: what was sent is delivered, what was delivered is read, and all of it is looked at.
  private func finish() {
    if self.board.hasViolations { return }
    for producer in self.cluster.producers { producer.stop() }
    for member in self.cluster.members { member.stop() }
    for writer in self.cluster.writers { writer.stop() }
    self.cluster.security?.stop()
    self.cluster.tokens?.stop()
    self.cluster.pusher?.stop()
    self.cluster.adoption?.stop()
    let patience = self.cluster.plan.healing
    guard
      self.wait(patience, "\(self.openCount) batches were not acknowledged", until: { self.openCount == 0 }), self.auditSecurity(),
      self.cluster.queue?.audit(in: self) != false,
      self.auditTokens(), ProgressCheck(simulation: self).checkFailover(), LogDirectoryCheck(simulation: self).checkFailure(),
      self.wait(patience, "consumers did not reach the log end", until: { self.cluster.consumers.allSatisfy(\.isAtEnd) })
    else { return }
    for consumer in self.cluster.consumers { consumer.stop() }
    let auditor = self.cluster.auditor()
    auditor.start()
    guard self.wait(patience, "the verifying consumer did not reach the log end", until: { auditor.isAtEnd }) else { return }
    auditor.stop()
    if let image = self.cluster.metadataCheck.newest { ReplicaCheck(cluster: self.cluster).compare(image) }
    guard self.auditTransactions() else { return }
    Audit(cluster: self.cluster).check(self.cluster.plan.topics.flatMap(\.partitions).map { ($0, auditor.records(of: $0)) })
    var overdue: [String] { self.cluster.retentionCheck.overdue(in: self.cluster) }
    _ = self.wait(patience + self.cluster.retentionCheck.expiry, "retention did not trim \(overdue)", until: { overdue.isEmpty })
  }

  private func auditSecurity() -> Bool {
    var differences: [String] { self.cluster.security?.check.differences(on: self.cluster.nodes) ?? [] }
    return self.wait(self.cluster.plan.healing, "security metadata \(differences) did not converge", until: { differences.isEmpty })
  }

  private func auditTokens() -> Bool {
    var differences: [String] { self.cluster.tokens?.check.differences(on: self.cluster.nodes) ?? [] }
    let timeout = self.cluster.plan.healing + TokenCheck.expiryDelayMax
    return self.wait(timeout, "delegation tokens \(differences.prefix(5)) did not converge", until: { differences.isEmpty })
  }

  /// False if a partition stays without a leader that could have one.
  private func checkLeaders() -> Bool {
    var leaderless: [String] { self.cluster.metadataCheck.newest.map { PartitionCheck.leaderless(in: $0) } ?? ["the metadata"] }
    return self.wait(
      self.cluster.plan.healing, "no leader was elected for \(leaderless.joined(separator: "; "))", until: { leaderless.isEmpty })
  }

  /// Every transaction ends, if need be by its time, and is there whole or not at all.
  private func auditTransactions() -> Bool {
    guard let reader = self.cluster.ledgerReader else { return true }
    let patience = self.cluster.plan.healing
    guard
      self.wait(
        patience, "transactions (\(self.cluster.writers.map(\.summary).filter { !$0.isEmpty }.joined(separator: "; "))) did not complete",
        until: { self.cluster.writers.allSatisfy(\.isIdle) })
    else { return false }
    reader.lookAgain()
    guard self.wait(patience, "transactions (\(reader.summary)) were not committed or aborted", until: { reader.isAtEnd })
    else { return false }
    reader.stop()
    let offsets = Mutex<[UInt32: Int64]>([:])
    for writer in self.cluster.writers { writer.askOffset { offset in offsets.withLock { $0[writer.number] = offset } } }
    let count = self.cluster.writers.count
    guard self.wait(patience, "transactional offsets were not returned", until: { offsets.withLock { $0.count } == count })
    else { return false }
    self.cluster.transactions.audit(offsets.withLock { $0 })
    return !self.board.hasViolations
  }

  private var openCount: Int { self.cluster.producers.reduce(0) { $0 + $1.openCount } }
}
