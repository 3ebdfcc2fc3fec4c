import Base
import ConfigCore
import Metadata
import Model
import Synchronization
import VirtualWorld

/// Sets the values of `ChangeTable` at random: when a scene asks for it, and in two runs of three also all through the faults.
final class SettingVarier: Sendable {
  private typealias Rows = [(name: String, row: ChangeTable.Row)]
  /// A nil value deletes the config.
  private typealias Choice = (name: String, value: String?)

  private struct State: Sendable {
    var generator: SeededGenerator
    var isStopped: Bool = false
  }

  private let cluster: SimCluster
  private let admin: ChangeAdmin
  private let state: Mutex<State>

  init(_ cluster: SimCluster, admin: ChangeAdmin) {
    self.cluster = cluster
    self.admin = admin
    self.state = Mutex(State(generator: SeededGenerator(seed: cluster.seed ^ 0x5E7_7165)))
  }

  func start() { if self.any([false, true, true]) { self.run() } }

  func stop() { self.state.withLock { $0.isStopped = true } }

  /// Changes one key of the operator's topic, and one cluster default.
  func varyKeys() {
    self.vary(.topic(ChangeCheck.partition.topic), ChangeTable.topicKeys)
    self.vary(.defaultBroker, ChangeTable.brokerKeys)
  }

  private func any<Value>(_ values: [Value]) -> Value {
    values[self.state.withLock { Int.random(in: values.indices, using: &$0.generator) }]
  }

  private func run() {
    if self.state.withLock({ $0.isStopped }) { return }
    self.cluster.world.after(.milliseconds(self.any([100, 250, 600]))) { self.run() }
    switch self.any(Array(0..<8)) {
    case 0..<3: self.varyKeys()
    case 3: self.varyFeature()
    case 4 where self.cluster.plan.tiering != nil: self.discardLiveTopics()
    default: self.varyTarget()
    }
  }

  private func vary(_ resource: ConfigResource, _ rows: Rows) {
    let choices: [Choice] = rows.flatMap { name, row -> [Choice] in
      guard case .values(let values) = row else { return [] }
      return values.map { (name, $0) } + [(name, nil)]
    }
    if self.any(Array(0..<8)) == 0 { return self.admin.replace(resource, [self.any(choices)]) }
    self.admin.alter(resource, [self.any(choices)])
  }

  private func varyFeature() {
    let choices: [(name: String, level: Int16)] = ChangeTable.features.flatMap { name, row -> [(name: String, level: Int16)] in
      guard case .values(let values) = row else { return [] }
      return values.compactMap { Int16($0) }.map { (name, $0) }
    }
    let choice: (name: String, level: Int16) = self.any(choices)
    self.admin.setFeature(choice.name, to: choice.level)
  }

  private func varyTarget() {
    var choices: [(resource: ConfigResource, name: String, values: [String?])] = []
    for (name, row) in ChangeTable.topicKeys + ChangeTable.brokerKeys + ChangeTable.otherKeys {
      guard case .valuesOn(let target, let values) = row else { continue }
      let resources: [ConfigResource] = self.resources(of: target)
      if !resources.isEmpty { choices.append((self.any(resources), name, values)) }
    }
    if choices.isEmpty { return }
    let (resource, name, values): (ConfigResource, String, [String?]) = self.any(choices)
    let value: String? = self.any(values)
    if name == Keys.group.shareDeliveryCountLimit.name, let limit = value.flatMap({ Int16($0) }) {
      self.cluster.queue?.check.withLock { $0.noteDeliveryLimit(limit) }
    }
    self.admin.alter(resource, [(name, value)])
  }

  /// Empty if the run has no such target.
  private func resources(of target: ChangeTable.Target) -> [ConfigResource] {
    let plan: SimulationPlan = self.cluster.plan
    let group: ConfigResource = ConfigResource(.group, QueueWorkload.group)
    switch target {
    case .tieredTopic: return plan.topics.filter { $0.tiering != nil }.map { .topic($0.name) }
    case .deadLetterTopic: return self.cluster.queue == nil ? [] : [.topic(QueueWorkload.deadLetterTopic)]
    case .shareGroup: return self.cluster.queue?.check.withLock { $0.hasStartOffsets } == true ? [group] : []
    case .defaultsWithoutTransactions: return plan.writerCount == 0 ? [.defaultBroker] : []
    case .defaultsWithoutIdempotence:
      return plan.writerCount == 0 && !plan.producers.contains(where: \.isIdempotent) ? [.defaultBroker] : []
    }
  }

  /// `apus cluster bucket discard` with the wrong topics. `RemoteLogCheck` requires that their objects stay.
  private func discardLiveTopics() {
    let ids: [String] = self.cluster.plan.clientTopics.compactMap { self.cluster.metadataCheck.newest?.topicID($0.name)?.description }
    self.admin.alter(.defaultBroker, [(Keys.tiering.discardedTopics.name, self.any([ids.joined(separator: ","), nil]))])
  }
}
