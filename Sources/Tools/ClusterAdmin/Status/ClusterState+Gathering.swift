import ConfigCore
import KafkaClient
import Wire

extension ClusterState {
  /// Probes the cluster, then reads the metadata of one broker that responded. Throws if none does, or if the quorum may not be
  /// described: there is no verdict without it.
  ///
  /// - Parameter inspectsBrokers: also asks each broker for its clock, log directories and configuration.
  package static func gather(
    _ configuration: ClientConfiguration, probeTimeout: Duration = LivenessProber.defaultTimeout, inspectsBrokers: Bool = true
  ) async throws(KafkaError) -> ClusterState {
    let timeout = min(probeTimeout, configuration.operationTimeout)
    let liveness = await LivenessProber.run(configuration, timeout: timeout)
    if case .failure(let error) = liveness.confirmedQuorum, error.isAuthorizationFailure { throw error }
    let failures = liveness.probes.compactMap(\.failure)
    var failure = failures.first { $0.isAuthenticationFailure } ?? failures.first
    for source in liveness.sources {
      do throws(KafkaError) {
        return try await Self.read(from: source.address, liveness, configuration, timeout, inspectsBrokers)
      } catch { failure = error }
    }
    let addresses = configuration.bootstrap.map { "\($0)" }.joined(separator: ", ")
    throw failure ?? KafkaError(.timeout, "no broker at \(addresses) responded within \(timeout)")
  }

  private static func read(
    from address: BrokerAddress, _ liveness: ClusterLiveness, _ configuration: ClientConfiguration, _ probeTimeout: Duration,
    _ inspectsBrokers: Bool
  ) async throws(KafkaError) -> ClusterState {
    var configuration = configuration
    (configuration.connectTimeout, configuration.requestTimeout) = (probeTimeout, probeTimeout)
    let admin = KafkaAdmin(configuration, pinnedTo: address)
    let cluster = try await admin.describeCluster(includingFenced: true)
    let topics = try await admin.describePartitions().compactMap { try? $0.get() }
    var state = ClusterState(cluster: cluster, quorum: liveness.confirmedQuorum, topics: topics, now: WallClock.milliseconds())
    state.source = address
    state.add(liveness)
    // The rest is optional: a broker may deny these requests.
    if inspectsBrokers { state.inspections = await BrokerInspection.take(cluster.brokers, topics: topics, liveness, configuration) }
    let keys: [String] = DurabilitySettings.dynamicKeys + [RackLayout.minimumKey, RackLayout.leadersKey]
    if let configs = try? await admin.topicConfigs(topics.map(\.name), names: keys) {
      state.topicConfigs = configs
      state.minInSyncReplicas = configs.compactMapValues { $0[Keys.topic.minInSyncReplicas.name].flatMap { Int($0) } }
    }
    let broker = cluster.brokers.first { $0.address == address } ?? cluster.brokers.first { state.latencies[$0.id] != nil }
    if let broker, topics.contains(where: \.isInternal) {
      let own = broker.address == address ? admin : KafkaAdmin(configuration, pinnedTo: broker.address)
      state.internalTopics = await InternalTopicCheck(own, broker: broker.id)
    }
    // A timeout here does not mean that the quorum is lost: the controller responds only after its pending commits.
    if case .success = state.quorum, let reassignments = try? await admin.listReassignments() {
      state.reassignments = reassignments
      if let report = try? await admin.controllerReport() { state.add(report) }
    }
    return state
  }

  private mutating func add(_ report: ListPartitionReassignmentsResponse) {
    for load in report.brokerLoads { self.loads[load.brokerId] = BrokerLoadStatus(report: load) }
    for config in report.controllerConfigs { self.controllerConfigs.updateValue(config.value, forKey: config.name) }
    let voters: [Int32] = (try? self.quorum.get())?.voters.map(\.id) ?? []
    for listener in report.controllerListeners where voters.contains(listener.nodeId) {
      self.controllerRacks[listener.nodeId] = listener.rack
    }
    self.selfRepair = RepairStatus(report)
    self.controllerEndpoints = report.controllerListeners.map {
      QuorumEndpoint(node: $0.nodeId, listener: $0.name, address: BrokerAddress(host: $0.host, port: Int($0.port)))
    }
  }

  mutating func add(_ liveness: ClusterLiveness) {
    let live = liveness.liveNodes
    self.liveNodes = live
    for broker in self.cluster.brokers {
      let probe = liveness.probe(of: broker)
      if let description = probe?.description {
        self.latencies[broker.id] = probe?.latency
        // Brokers that advertise the same address share one probe.
        self.replicationFailures += description.replicationFailures.filter { $0.follower == broker.id }
        // A broker that reaches none of several others may be at fault itself. The controller decides that.
        let (unverified, others) = (description.unverifiedBrokers, description.brokers.count { $0.isFenced != true } - 1)
        if broker.isFenced != true, unverified.count < max(2, others) { self.unverifiedBrokers.formUnion(unverified) }
      } else {
        self.probeFailures[broker.id] = probe?.failure?.description ?? "no response"
        if broker.isFenced != true, !live.contains(broker.id) { self.unreachableBrokers.append(broker.id) }
      }
    }
  }
}
