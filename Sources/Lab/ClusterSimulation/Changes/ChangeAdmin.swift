import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization
import VirtualWorld
import Wire

/// Sends the requests of `ChangeOperator`. Each is sent once, and may be rejected.
final class ChangeAdmin: Sendable {
  private struct State: Sendable {
    /// The configs that were changed for others than the operator's topic, with the values that they had before.
    var originals: [(resource: ConfigResource, name: String, value: String?)] = []
    var openCount: Int = 0
  }

  private let cluster: SimCluster
  private let client: SimClient
  private let state: Mutex<State> = Mutex(State())

  init(_ cluster: SimCluster) {
    self.cluster = cluster
    self.client = cluster.client("change-operator", topic: ChangeCheck.partition.topic)
  }

  private var image: MetadataImage? { self.cluster.metadataCheck.newest }

  /// A nil value deletes the config.
  func alter(_ resource: ConfigResource, _ configs: [(name: String, value: String?)]) {
    self.keepOriginals(resource, configs.map(\.name))
    let broker: NodeID? = resource.kind == .broker ? Int32(resource.name).map { NodeID($0) } : nil
    let request: IncrementalAlterConfigsRequest = .init(resources: [Self.entry(resource, configs)])
    self.send(request, to: broker, counting: .settingChanged) { $0.responses.first?.errorCode }
  }

  /// The same with AlterConfigs, which repeats the resource's other configs as they were last seen.
  func replace(_ resource: ConfigResource, _ configs: [(name: String, value: String?)]) {
    guard var values = self.image?.configs(of: resource) else { return }
    self.keepOriginals(resource, configs.map(\.name))
    for (name, value) in configs { values[name] = value }
    let all: [AlterConfigsRequest.AlterableConfig] = values.pairs.map { .init(name: $0.name, value: $0.value) }
    let request: AlterConfigsRequest = .init(resources: [
      .init(resourceType: resource.kind.rawValue, resourceName: resource.name, configs: all)
    ])
    self.send(request, counting: .settingsReplaced) { $0.responses.first?.errorCode }
  }

  /// Sets a cluster default, and deletes its override from the operator's topic.
  func inherit(_ name: String, from brokerName: String, _ value: String?) {
    self.keepOriginals(.defaultBroker, [brokerName])
    let request: IncrementalAlterConfigsRequest = .init(resources: [
      Self.entry(.defaultBroker, [(brokerName, value)]), Self.entry(.topic(ChangeCheck.partition.topic), [(name, nil)]),
    ])
    self.send(request, counting: .defaultInherited) { $0.responses.map(\.errorCode).first { $0 != .none } ?? ErrorCode.none }
  }

  /// Sends what `TopicPins` still needs. True once nothing is.
  func pinTopics() -> Bool {
    guard let image = self.image, self.state.withLock({ $0.openCount == 0 }) else { return false }
    for (topic, pins) in TopicPins.missing(in: image, self.cluster.plan) {
      guard image.topic(topic) != nil else {
        // It creates the offsets topic.
        self.send(FindCoordinatorRequest(coordinatorKeys: [topic])) { _ in nil }
        continue
      }
      self.send(IncrementalAlterConfigsRequest(resources: [Self.entry(.topic(topic), pins.map { ($0.name, $0.value) })])) { _ in nil }
    }
    return self.state.withLock { $0.openCount == 0 }
  }

  private static func entry(
    _ resource: ConfigResource, _ configs: [(name: String, value: String?)]
  ) -> IncrementalAlterConfigsRequest.AlterConfigsResource {
    .init(
      resourceType: resource.kind.rawValue, resourceName: resource.name,
      configs: configs.map { .init(name: $0.name, configOperation: $0.value == nil ? 1 : 0, value: $0.value) })
  }

  private func keepOriginals(_ resource: ConfigResource, _ names: [String]) {
    self.state.withLock { state in
      for name in names where resource != .topic(ChangeCheck.partition.topic) {
        if state.originals.contains(where: { $0.resource == resource && $0.name == name }) { continue }
        state.originals.append((resource, name, self.image?.configs(of: resource)[name]))
      }
    }
  }

  /// Sets these configs of the operator's topic again, unless it has them. True once it does.
  func ensure(_ configs: [(name: String, value: String)]) -> Bool {
    let topic: ConfigResource = .topic(ChangeCheck.partition.topic)
    guard let image = self.image, self.state.withLock({ $0.openCount == 0 }) else { return false }
    if configs.allSatisfy({ image.configs(of: topic)[$0.name] == $0.value }) { return true }
    self.alter(topic, configs.map { ($0.name, $0.value) })
    return false
  }

  /// Sends what is needed to undo the changes of the cluster. True once nothing is.
  func restoreSettings() -> Bool {
    guard let image = self.image, self.state.withLock({ $0.openCount == 0 }) else { return false }
    for original in self.state.withLock({ $0.originals }) where image.configs(of: original.resource)[original.name] != original.value {
      self.alter(original.resource, [(original.name, original.value)])
    }
    for broker in image.brokers {
      self.setMaintenance(of: broker.nodeID, false)
      self.setDecommission(of: broker.nodeID, false)
    }
    if image.featureLevel(EligibleLeaderReplicasVersion.feature) ?? 0 == 0 { self.setEligible(true) }
    return self.state.withLock { $0.openCount == 0 }
  }

  /// The downgrade is an unsafe one, because the controller rejects a safe one in the moments that matter.
  func setEligible(_ isOn: Bool) {
    let request: UpdateFeaturesRequest = .init(
      timeoutMs: 1_000,
      featureUpdates: [.init(feature: EligibleLeaderReplicasVersion.feature, maxVersionLevel: isOn ? 1 : 0, upgradeType: isOn ? 1 : 3)])
    self.send(request, counting: .eligibleSwitched) { $0.errorCode }
  }

  func setFeature(_ name: String, to level: Int16) {
    let current: Int16 = self.image?.effectiveFeatures.first { $0.name == name }?.level ?? 0
    guard level != current else { return }
    let request: UpdateFeaturesRequest = .init(
      timeoutMs: 1_000, featureUpdates: [.init(feature: name, maxVersionLevel: level, upgradeType: level > current ? 1 : 2)])
    self.send(request, counting: .featureChanged) { $0.errorCode }
  }

  func setDecommission(of broker: NodeID, _ isOn: Bool) {
    guard self.image?.restrictions[broker].isDecommissioning != isOn else { return }
    let request: AlterPartitionReassignmentsRequest = .init(timeoutMs: 1_000, decommissionBrokerId: broker.rawValue, decommissioning: isOn)
    self.send(request, counting: isOn ? .decommissionBegun : nil) { $0.errorCode }
  }

  /// Replaces the broker in every partition for which there is another.
  func drain(_ broker: NodeID) {
    for topic in self.image?.topicsByName ?? [] {
      for (index, partition) in topic.partitions.enumerated() where partition.isReplica(broker) && !partition.isReassigning {
        guard let other = self.cluster.brokers.first(where: { !partition.isReplica($0.id) })?.id else { continue }
        let replicas: [NodeID] = partition.assignedReplicas.map { $0 == broker ? other : $0 }
        self.reassign(TopicPartition(topic.name, PartitionID(Int32(index))), to: replicas)
      }
    }
  }

  func giveUp(_ name: TopicPartition, on broker: NodeID) {
    let request: AlterReplicaLogDirsRequest = .init(
      dirs: [.init(topics: [.init(name: name.topic, partitions: [name.partition.rawValue])])], giveUp: true)
    self.send(request, to: broker) { $0.results.first?.partitions.first?.errorCode }
  }

  func setMaintenance(of broker: NodeID, _ isOn: Bool) {
    guard self.image?.restrictions[broker].isInMaintenance != isOn else { return }
    let request: AlterPartitionReassignmentsRequest = .init(timeoutMs: 1_000, maintenanceBrokerId: broker.rawValue, inMaintenance: isOn)
    self.send(request) { $0.errorCode }
  }

  /// Nil cancels a reassignment.
  func reassign(_ name: TopicPartition, to replicas: [NodeID]?) {
    // A replication factor of 1 would lose unsynced records without an election.
    if let replicas, replicas.count < 2 { return }
    let request: AlterPartitionReassignmentsRequest = .init(
      timeoutMs: 1_000,
      topics: [.init(name: name.topic, partitions: [.init(partitionIndex: name.partition.rawValue, replicas: replicas?.map(\.rawValue))])])
    self.send(request, counting: .reassignment) { $0.responses.first?.partitions.first?.errorCode }
  }

  func unregister(_ broker: NodeID) {
    self.cluster.board.count(.unregistrationAsked)
    self.cluster.node(broker)?.mayLoseRegistration = true
    self.send(UnregisterBrokerRequest(brokerId: broker.rawValue)) { $0.errorCode }
  }

  func createTopic(_ name: String, configs: [(name: String, value: String)]) {
    let topic: CreateTopicsRequest.CreatableTopic = .init(
      name: name, numPartitions: 1, replicationFactor: 3, configs: configs.map { .init(name: $0.name, value: $0.value) })
    self.send(CreateTopicsRequest(topics: [topic], timeoutMs: 250), counting: .topicCreated) { $0.topics.first?.errorCode }
  }

  func deleteTopic(_ name: String) {
    let request: DeleteTopicsRequest = .init(topics: [.init(name: name)], topicNames: [name], timeoutMs: 1_000)
    self.send(request, counting: .topicRecreated) { $0.responses.first?.errorCode }
  }

  func deleteRecords(of name: TopicPartition, before end: Offset, on leader: NodeID, then acknowledged: @escaping @Sendable () -> Void) {
    let request: DeleteRecordsRequest = .init(
      topics: [.init(name: name.topic, partitions: [.init(partitionIndex: name.partition.rawValue, offset: end.rawValue)])],
      timeoutMs: 1_000)
    self.send(request, to: leader) { response in
      let error: ErrorCode? = response.topics.first?.partitions.first?.errorCode
      if error == ErrorCode.none { acknowledged() }
      return error
    }
  }

  /// - Parameter broker: nil chooses one that serves.
  private func send<Request: ApiRequest>(
    _ request: Request, to broker: NodeID? = nil, counting mark: Coverage.Mark? = nil,
    _ outcome: @escaping @Sendable (Request.Response) -> ErrorCode?
  ) {
    let now: Instant = self.cluster.world.now
    let serving: [SimNode] = self.cluster.brokers.filter {
      $0.servingBroker != nil && !$0.settings.disturbances.holdsMetadata(of: $0.id, at: now)
    }
    let chosen: NodeID? = broker ?? (serving.isEmpty ? nil : serving[Int(self.client.random(0...Int64(serving.count - 1)))].id)
    let peer: Peer =
      chosen.map { self.client.peer(at: NodeAddress(host: NodeSettings.host($0), port: NodeSettings.clientPort)) } ?? self.client.anyPeer()
    self.state.withLock { $0.openCount += 1 }
    peer.call(request, timeout: .milliseconds(1_500)) { result in
      self.state.withLock { $0.openCount -= 1 }
      guard let error = (try? result.get()).flatMap(outcome) else { return }
      if error == .none, let mark { self.cluster.board.count(mark) }
      if error == .unknownServerError { self.cluster.board.violate(.process, "\(Request.apiKey.name) failed: \(error)") }
      if error != .none { self.cluster.board.record(.note("\(Request.apiKey.name) was rejected: \(error)"), self.client.subject) }
    }
  }
}
