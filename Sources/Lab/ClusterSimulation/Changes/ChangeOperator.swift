import Base
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization
import VirtualWorld
import Wire

/// Plays one `ChangeScene` after the other during the faults, around a topic of its own. Afterwards it restores the cluster's settings,
/// waits for that topic to recover, and deletes it.
final class ChangeOperator: Sendable {
  private struct State: Sendable {
    var generator: SeededGenerator
    var routeGenerator: SeededGenerator
    var route: ConfigRoute = .incrementalAlterConfigs
    /// What the scene has set so far, which AlterConfigs has to repeat.
    var sceneConfigs: [(name: String, value: String?)] = []
    var steps: ArraySlice<ChangeStep> = []
    /// The brokers by their numbers in the scene.
    var cast: [SimNode] = []
    var sceneCount: Int = 0
    var isPlaying: Bool = false
    var wantsTopic: Bool = true
  }

  private static let topic: String = ChangeCheck.partition.topic
  /// What each scene begins with.
  private static let topicConfigs: [(name: String, value: String)] = [
    (Keys.topic.minInSyncReplicas.name, "2"), (Keys.topic.flushPolicy.name, "fsync"), (Keys.topic.cleanupPolicy.name, "delete"),
    (Keys.topic.retentionMs.name, "-1"), (Keys.topic.retentionBytes.name, "-1"), (Keys.topic.minInSyncRacks.name, "1"),
    (Keys.topic.uncleanLeaderElectionEnable.name, "false"), (Keys.topic.messageTimestampAfterMaxMs.name, "\(Int64.max)"),
  ]
  /// The keys that `ConfigRoute.inheritance` applies to, with the names of their defaults.
  private static let inheritedKeys: [(name: String, brokerName: String)] = {
    func names<Value>(_ key: TopicKey<Value>) -> (name: String, brokerName: String) { (key.name, key.brokerName) }
    let topic: TopicKeys = Keys.topic
    return [
      names(topic.cleanupPolicy), names(topic.retentionMs), names(topic.retentionBytes), names(topic.deleteRetentionMs),
      names(topic.minCompactionLagMs), names(topic.uncleanLeaderElectionEnable), names(topic.minInSyncRacks),
      names(topic.messageTimestampType),
    ]
  }()

  private let cluster: SimCluster
  private let check: ChangeCheck
  private let admin: ChangeAdmin
  private let writer: ChangeWriter
  private let varier: SettingVarier
  private let offsets: OffsetChanger
  private let transactions: HangingTransactions?
  private let state: Mutex<State>

  init?(_ cluster: SimCluster) {
    guard let check = cluster.nodes.first?.settings.changeCheck else { return nil }
    self.cluster = cluster
    self.check = check
    self.admin = ChangeAdmin(cluster)
    self.writer = ChangeWriter(cluster, check: check)
    self.varier = SettingVarier(cluster, admin: self.admin)
    self.offsets = OffsetChanger(cluster)
    self.transactions = HangingTransactions(cluster)
    self.state = Mutex(
      State(generator: SeededGenerator(seed: cluster.seed ^ 0xC4A_46E5), routeGenerator: SeededGenerator(seed: cluster.seed ^ 0x2_007E)))
  }

  private var world: World { self.cluster.world }
  private var registration: PartitionImage? { self.cluster.metadataCheck.newest.flatMap(ChangeCheck.registration) }

  func start(in simulation: Simulation) {
    // While it is compacted, the topic has a backup. That has gaps, and goes with the topic.
    self.cluster.remoteCheck?.allowDeletion(of: Self.topic)
    // A repair moves a replica only to a disk of known size.
    for node in self.cluster.brokers { Self.fillDisk(of: node, percent: 10) }
    self.keepTopic()
    self.writer.start()
    self.transactions?.start()
    guard simulation.wait(self.cluster.plan.healing, "the topics' configs were not pinned", until: self.admin.pinTopics) else { return }
    self.offsets.start()
  }

  func beginFaults() {
    self.state.withLock { $0.isPlaying = true }
    self.varier.start()
    self.next()
  }

  func endFaults(in simulation: Simulation) {
    self.state.withLock { $0.isPlaying = false }
    self.varier.stop()
    for node in self.cluster.brokers { Self.fillDisk(of: node, percent: 10) }
    self.resetTopic()
    _ = simulation.wait(self.cluster.plan.healing, "the cluster's settings were not restored", until: self.admin.restoreSettings)
  }

  func audit(in simulation: Simulation) {
    let (began, timeout): (Instant, Duration) = (self.world.now, self.cluster.plan.healing)
    var isHealthy: Bool {
      guard let partition = self.registration, self.check.lastAcknowledged > began else { return false }
      if !partition.isReassigning, partition.inSyncReplicas.count == partition.assignedReplicas.count { return true }
      self.replaceDamagedLeader(of: partition)
      return false
    }
    guard simulation.wait(timeout, "the configs of \(Self.topic) were not reset", until: { self.admin.ensure(Self.topicConfigs) }) else {
      return
    }
    guard simulation.wait(timeout, "\(ChangeCheck.partition) did not recover: \(self.registration as Any)", until: { isHealthy }) else {
      return
    }
    self.writer.stop()
    guard self.offsets.audit(in: simulation) else { return }
    self.transactions?.audit(in: simulation)
    self.state.withLock { $0.wantsTopic = false }
    _ = simulation.wait(timeout, "the cluster's settings were not restored, or \(Self.topic) was not deleted") {
      if self.registration != nil { self.admin.deleteTopic(Self.topic) }
      return self.admin.restoreSettings() && self.registration == nil
    }
  }

  /// Creates the topic whenever it is missing.
  private func keepTopic() {
    guard self.state.withLock({ $0.wantsTopic }) else { return }
    if self.registration == nil { self.admin.createTopic(Self.topic, configs: Self.topicConfigs + [(Keys.topic.segmentBytes.name, "512")]) }
    self.world.after(.milliseconds(300)) { self.keepTopic() }
  }

  private func resetTopic() { self.admin.alter(.topic(Self.topic), Self.topicConfigs.map { ($0.name, $0.value) }) }

  // MARK: - Scenes

  private func next() {
    guard self.state.withLock({ $0.isPlaying }) else { return }
    guard let step = self.state.withLock({ $0.steps.popFirst() }) else { return self.beginScene() }
    switch step {
    case .wait(let milliseconds): self.world.after(.milliseconds(milliseconds)) { self.next() }
    case .awaitInSync(let count): self.awaitInSync(count, until: self.world.now + .seconds(3))
    default:
      self.cluster.board.record(.fault("\(step), with brokers \(self.state.withLock { $0.cast.map(\.id) })"), .plan)
      self.perform(step)
      self.world.after(.milliseconds(self.world.draw(1...40))) { self.next() }
    }
  }

  private func awaitInSync(_ count: Int, until end: Instant) {
    if self.world.now >= end || self.registration?.inSyncReplicas.count == count { return self.next() }
    self.world.after(.milliseconds(50)) { self.awaitInSync(count, until: end) }
  }

  private func beginScene() {
    let replicas: [NodeID] = self.registration.map { [$0.leader] + $0.assignedReplicas } ?? []
    let order: [SimNode] = replicas.compactMap(self.cluster.node) + self.cluster.brokers
    self.state.withLock { state in
      state.cast = order.indices.filter { index in !order[..<index].contains { $0 === order[index] } }.map { order[$0] }
      // Consecutive seeds begin with each scene in turn.
      let count: Int = ChangeScene.drawCount
      let number: Int = state.sceneCount == 0 ? Int(self.cluster.seed % UInt64(count)) : Int.random(in: 0..<count, using: &state.generator)
      state.sceneCount += 1
      let ending: [ChangeStep] = state.cast.indices.flatMap {
        [ChangeStep.start($0), .setCut($0, false), .setMaintenance($0, false), .setDecommission($0, false), .setDiskFilled($0, false)]
      }
      let reset: [ChangeStep] =
        [.setRoute(.incrementalAlterConfigs)] + Self.topicConfigs.map { .set($0.name, $0.value) }
        + [.reassign([0, 1, 2]), .awaitInSync(3)]
      let routes: [ConfigRoute] = [.incrementalAlterConfigs, .incrementalAlterConfigs, .alterConfigs, .inheritance, .inheritance]
      let route: ConfigRoute = routes[Int.random(in: routes.indices, using: &state.routeGenerator)]
      state.steps = ArraySlice([.setRoute(route)] + ChangeScene.draw(number, using: &state.generator) + ending + reset)
    }
    self.next()
  }

  private func broker(_ number: Int) -> SimNode { self.state.withLock { $0.cast[number % $0.cast.count] } }

  private func perform(_ step: ChangeStep) {
    switch step {
    case .kill(let number): self.broker(number).kill()
    case .cutPower(let number): self.broker(number).cutPower()
    case .stop(let number):
      let node: SimNode = self.broker(number)
      node.stop { if !self.state.withLock({ $0.isPlaying }) { self.world.after(.milliseconds(50)) { node.begin() } } }
    case .start(let number): self.broker(number).begin()
    case .pause(let number, let milliseconds):
      let node: SimNode = self.broker(number)
      node.pause()
      self.world.after(.milliseconds(milliseconds)) { node.resume() }
    case .slowDisk(let number, let milliseconds):
      let node: SimNode = self.broker(number)
      node.setDiskLatency(.slow)
      self.world.after(.milliseconds(milliseconds)) { node.setDiskLatency(nil) }
    case .delayMetadata(let number, let milliseconds):
      self.broker(number).settings.disturbances.delayMetadata(of: self.broker(number), for: .milliseconds(milliseconds))
    case .jumpClock(let number, let milliseconds): self.jumpClock(of: self.broker(number), hours: 5, for: milliseconds)
    case .setClockBack(let number, let milliseconds): self.jumpClock(of: self.broker(number), hours: -5, for: milliseconds)
    case .setDiskFilled(let number, let isFilled): Self.fillDisk(of: self.broker(number), percent: isFilled ? 90 : 10)
    case .loseLog(let number): self.loseLog(on: self.broker(number))
    case .setCut(let number, let isCut):
      let (one, other): (Int, Int) = (self.broker(0).machine, self.broker(number).machine)
      for (from, to) in [(one, other), (other, one)] where from != to {
        if isCut { self.world.net.cut(from: from, to: to) } else { self.world.net.mend(from: from, to: to, in: self.world) }
      }
    default: self.request(step)
    }
  }

  private func jumpClock(of node: SimNode, hours: Int, for milliseconds: Int64) {
    node.settings.disturbances.jumpClock(of: node, by: .seconds(hours * 3_600), for: .milliseconds(milliseconds), in: self.cluster)
  }

  private static func fillDisk(of node: SimNode, percent: Int64) {
    node.disk.setReportedSpace(DiskSpace(totalByteCount: 100 << 30, usableByteCount: (100 - percent) << 30))
  }

  /// Only while a running leader has the records too.
  private func loseLog(on node: SimNode) {
    guard let partition = self.registration, !partition.inSyncReplicas.contains(node.id),
      self.cluster.node(partition.leader)?.servingBroker != nil, node.loseLog(of: ChangeCheck.partition)
    else { return }
    self.check.losesLog(node.id)
  }

  /// The runbook's steps for corruption that blocks a follower, and that the other replica's batches cannot repair.
  private func replaceDamagedLeader(of partition: PartitionImage) {
    guard partition.inSyncReplicas.count > 1, self.check.takeUnmatchedDamage() == partition.leader,
      let node: SimNode = self.cluster.node(partition.leader)
    else { return }
    node.stop {
      self.world.after(.seconds(1)) {
        self.loseLog(on: node)
        node.begin()
      }
    }
  }

  private func set(_ key: String, to value: String?) {
    let (route, configs): (ConfigRoute, [(name: String, value: String?)]) = self.state.withLock { state in
      state.sceneConfigs.append((key, value))
      return (state.route, state.sceneConfigs)
    }
    if route == .alterConfigs { return self.admin.replace(.topic(Self.topic), configs) }
    if route == .inheritance, let brokerName = Self.inheritedKeys.first(where: { $0.name == key })?.brokerName {
      return self.admin.inherit(key, from: brokerName, value)
    }
    self.admin.alter(.topic(Self.topic), [(key, value)])
  }

  private func request(_ step: ChangeStep) {
    switch step {
    case .set(let key, let value): self.set(key, to: value)
    case .setRoute(let route): self.state.withLock { ($0.route, $0.sceneConfigs) = (route, []) }
    case .setDefault(let key, let value): self.admin.alter(.defaultBroker, [(key, value)])
    case .setOnBroker(let number, let key, let value): self.admin.alter(.broker(self.broker(number).id), [(key, value)])
    case .setOthersMinimum(let value):
      for topic in self.cluster.plan.clientTopics where !topic.isUnclean {
        self.admin.alter(.topic(topic.name), [(Keys.topic.minInSyncReplicas.name, "\(value)")])
      }
    case .vary: self.varier.varyKeys()
    case .setEligible(let isOn): self.admin.setEligible(isOn)
    case .setMaintenance(let number, let isOn): self.admin.setMaintenance(of: self.broker(number).id, isOn)
    case .setDecommission(let number, let isOn): self.admin.setDecommission(of: self.broker(number).id, isOn)
    case .drain(let number): self.admin.drain(self.broker(number).id)
    case .giveUp(let number): self.admin.giveUp(ChangeCheck.partition, on: self.broker(number).id)
    case .reassign(let numbers):
      let count: Int = self.state.withLock { $0.cast.count }
      self.admin.reassign(ChangeCheck.partition, to: numbers.filter { $0 < count }.map { self.broker($0).id })
    case .cancelReassignment: self.admin.reassign(ChangeCheck.partition, to: nil)
    case .electPreferred: self.cluster.admin.electPreferred()
    case .unregister(let number): self.admin.unregister(self.broker(number).id)
    case .deleteRecords(let victim):
      guard let leader = self.registration?.leader, leader != .none else { return }
      let (end, acknowledged): (Offset, @Sendable () -> Void) = self.check.deletes()
      self.admin.deleteRecords(of: ChangeCheck.partition, before: end, on: leader) {
        acknowledged()
        if let victim, self.state.withLock({ $0.isPlaying }) { self.broker(victim).cutPower() }
      }
    case .recreateTopic: self.admin.deleteTopic(Self.topic)
    default: break
    }
  }
}
