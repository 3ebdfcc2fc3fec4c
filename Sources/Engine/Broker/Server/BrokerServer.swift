import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Raft
import Replication
import Storage
import Synchronization
import Takeover

/// The broker role: assembles its parts, joins the cluster and leaves it.
final class BrokerServer: Sendable {
  let apis: BrokerApis
  let services: BrokerServices
  let publisher: BrokerMetadataPublisher
  let replicas: ReplicaManager
  let replicator: Replicator
  let coordinators: CoordinatorManager
  let tiering: TieredStorage
  private let node: NodeContext
  private let controller: ControllerDriver
  private let logs: LogManager
  private let lease: ServingLease
  private let membership: BrokerLifecycleManager
  private let directoryAssignments: DirectoryAssignments
  private let loader: PartitionLoader
  private let loadReporter: LoadReporter
  private let controlledShutdown: ControlledShutdown

  init(
    shared: SharedServer, channel: QuorumChannel, lease: ServingLease, endpoints: [Listener], addressHost: (any AddressHost)?, seed: UInt64
  ) {
    let (node, cache, logs) = (shared.node, shared.cache, shared.logs)
    let membership = Self.membership(node, logs.directories, logs.unsyncedTopics.atStartup, channel, lease, endpoints)
    let directoryAssignments = DirectoryAssignments(node: node.config.nodeID, environment: node.environment, channel: channel) {
      membership.epoch
    }
    let doubts = LeaderDoubts(environment: node.environment, deadlines: node.deadlines, session: node.config.cluster.session)
    let replicator = Replicator(node: node, cache: cache, metadata: shared.metadata, scrubber: logs.scrubber, lease: lease, doubts: doubts)
    let coordinators = CoordinatorManager(node: node, cache: cache)
    let topicSettings = TopicSettings(node: node)
    self.tiering = TieredStorage(
      node: node, lease: lease,
      cluster: ClusterBackup(node: node, cache: cache, lease: lease, groups: coordinators.groups, shares: coordinators.shares),
      background: logs.background, remover: logs.remover)
    let factory = PartitionFactory(
      node: node, directories: logs.directories, directoryAssignments: directoryAssignments, strays: logs.strays,
      topicSettings: topicSettings, replicator: replicator, tiering: self.tiering, unsyncedTopics: logs.unsyncedTopics)
    let missing = MissingReplicas(node: node, directories: logs.directories, assignments: directoryAssignments)
    let replicas = ReplicaManager(
      node: node, cache: cache, directories: logs.directories, background: logs.background, fetchers: replicator.fetchers,
      strays: logs.strays, remover: logs.remover, topicSettings: topicSettings, factory: factory, missing: missing,
      followerSessions: replicator.followerSessions, doubts: doubts, partitionReplaced: { coordinators.partitionsChanged(of: [$0]) })

    (self.node, self.controller, self.logs, self.lease) = (node, shared.controller, logs, lease)
    (self.membership, self.directoryAssignments) = (membership, directoryAssignments)
    (self.replicas, self.replicator, self.coordinators) = (replicas, replicator, coordinators)
    self.loader = PartitionLoader(
      node: node, directories: logs.directories, strays: logs.strays, remover: logs.remover, topicSettings: topicSettings, factory: factory,
      missing: missing)
    let services: BrokerServices = BrokerServices(
      shared: shared, channel: channel, logWork: replicas.logWork, coordinators: coordinators, addressHost: addressHost, seed: seed)
    self.services = services
    self.apis = BrokerApis(
      shared: shared, services: services, replicas: replicas, replicator: replicator, coordinators: coordinators, doubts: doubts,
      tiering: self.tiering)
    self.publisher = BrokerMetadataPublisher(
      nodeID: node.config.nodeID, cache: cache, logs: logs, replicas: replicas, replicator: replicator, coordinators: coordinators,
      doubts: doubts, relay: services.relay, prompts: services.prompts, shares: services.sharePartitions, tiering: self.tiering,
      mirrors: services.mirrors)
    self.loadReporter = LoadReporter(
      node: node, cache: cache, directories: logs.directories, traffic: services.traffic, slot: membership.loadReports)
    self.controlledShutdown = ControlledShutdown(node: node, controller: shared.controller, membership: membership, relay: services.relay)

    replicator.connect(to: channel)
    for directory in logs.directories.all {
      directory.health.onFailure(
        { [weak self] in self?.directoryFailed(directory, $0) }, withdraw: { [weak replicas] in replicas?.withdraw($0, canPass: $1) })
    }
  }

  private static func membership(
    _ node: NodeContext, _ directories: ServedDirectories, _ unsyncedTopics: [KafkaUUID]?, _ channel: QuorumChannel,
    _ lease: ServingLease, _ endpoints: [Listener]
  ) -> BrokerLifecycleManager {
    let (config, cluster) = (node.config, node.config.cluster)
    var lifecycle = BrokerLifecycleSettings(
      session: cluster.session, heartbeatInterval: cluster.heartbeatInterval, registrationTimeout: cluster.registrationTimeout)
    let kafka = KafkaTimeouts(cluster, staticConfig: node.staticConfig)
    (lifecycle.kafkaSession, lifecycle.kafkaHeartbeatInterval) = (kafka.session, kafka.heartbeatInterval)
    // A heartbeat can wait two sessions for its response. If the next ones stopped meanwhile, the session would expire.
    lifecycle.beatsInFlightMax = min(max(lifecycle.beatsInFlightMax, Int(cluster.session * 2 / cluster.heartbeatInterval) + 2), 64)
    return BrokerLifecycleManager(
      lifecycle,
      identity: .init(
        clusterID: node.clusterID, nodeID: config.nodeID, incarnationID: node.incarnationID,
        endpoints: Self.interBrokerFirst(endpoints, config),
        rack: config.rack, logDirectories: { directories.generations },
        previousEpoch: directories.previousEpoch, syncedEpoch: unsyncedTopics == nil ? .unknown : directories.syncedEpoch,
        unsyncedTopics: unsyncedTopics ?? [], floatingAddress: config.floating?.address),
      environment: node.environment, channel: channel, lease: lease)
  }

  /// A dedicated controller that does not know the inter-broker listener's name connects to the first endpoint.
  private static func interBrokerFirst(_ endpoints: [Listener], _ config: BrokerConfig) -> [Listener] {
    endpoints.filter { $0.name == config.interBrokerListenerName } + endpoints.filter { $0.name != config.interBrokerListenerName }
  }

  var isLoaded: Bool { self.loader.condition == nil }

  var condition: BrokerCondition {
    if let loading = self.loader.condition { return loading }
    if !self.node.hasServed { return .catchingUp }
    return self.lease.current.isLive(at: self.node.environment.now()) ? .serving : .fenced
  }

  // MARK: - Startup

  /// Registers with the controller, loads the partitions and waits to be unfenced. `loaded` receives the image they were loaded from.
  func join(
    loaded: @escaping @Sendable (MetadataImage) -> Void, unfenced: @escaping @Sendable () -> Void,
    failed: @escaping @Sendable (BrokerStartError) -> Void
  ) {
    let node = self.node
    self.membership.start(
      .init(
        registered: { epoch in
          self.noteRegistration(epoch)
          node.events.record(.registered(epoch))
          node.environment.submit(to: .background) { self.logs.noteSynced(since: epoch) }
        },
        // Off the control line: what comes now blocks.
        load: { node.environment.submit(to: .loading(worker: 0)) { self.load(loaded, failed) } },
        serving: unfenced,
        leaseRenewed: { self.replicator.leaseRenewed() },
        event: { self.membershipChanged($0) },
        left: { self.controlledShutdown.hasLeft($0) },
        failed: { failure in
          self.services.addresses?.explainRejection(self.controller.image)
          failed(.membership(failure))
          node.events.record(.failed(.membership(failure)))
          // There is nobody left to let this broker go.
          self.controlledShutdown.goOnLeaving()
        },
        cordonedDirectories: { self.logs.directories.forPartitions.filter { $0.isCordoned.load(ordering: .relaxed) }.map { $0.id } },
        unreachableBrokers: { self.replicator.reachability.unreachable },
        heartbeatSucceeded: { self.replicator.reachability.heartbeatSucceeded() }, addresses: self.services.addresses,
        staticMinInSyncReplicas: node.config.topicDefaults.minInSyncReplicas))
    self.services.addresses?.start()
  }

  /// Every incarnation of this broker's has an epoch of its own, which leaders and the controller tell it by.
  func noteRegistration(_ epoch: BrokerEpoch) {
    self.node.noteRegistration(epoch)
    self.replicator.registered(epoch)
  }

  private func load(_ loaded: @escaping @Sendable (MetadataImage) -> Void, _ failed: @escaping @Sendable (BrokerStartError) -> Void) {
    let image = self.controller.image
    self.node.dynamicConfig.publish(image, waits: true)
    self.logs.rosters.recognizeOldCopies(in: image)
    self.loader.load(
      image,
      prepare: {
        self.logs.format.apply(image)
        self.replicator.updateEndpoints(image)
        self.replicator.limitReplication(image)
        self.logs.configure(image)
      },
      attach: { topics in
        self.replicas.attach(topics, image)
        self.coordinators.start(image)
        loaded(image)
      },
      done: { error in
        if let error { return failed(error) }
        // The next checkpoint repeats a write that fails, and reports it.
        for directory in self.logs.directories.forPartitions { try? directory.store.writeLoweredHighWatermarks() }
        self.logs.unsyncedTopics.replaceIfNeeded()
        // Before the broker serves: every earlier copy of a directory is then known to be old, and no lost replica can be elected.
        self.advanceGenerations { self.membership.tell(.partitionsLoaded) }
      })
  }

  /// Blocks.
  private func advanceGenerations(done: (@Sendable () -> Void)? = nil) {
    self.directoryAssignments.report(self.logs.rosters.advance(), done: done)
  }

  func startBackgroundWork() {
    self.replicas.retryOfflinePartitions()
    self.logs.startCleanup { self.membership.tell(.directoriesFull($0)) }
    self.logs.background.every(self.node.config.cluster.directoryGenerationInterval) { self.advanceGenerations() }
    self.replicator.watchFollowers()
    self.loadReporter.start()
    self.logs.startCheckpoints()
    self.tiering.start()
    self.services.mirrors.start()
  }

  // MARK: - Events

  func disconnected(_ client: ClientContext) {
    self.replicator.followerSessions.disconnected(client.connectionID)
    self.services.prompts?.disconnected(client.connectionID)
    self.services.addresses?.connections.disconnected(client)
    self.services.telemetry.disconnected(client.connectionID)
    self.services.sharePartitions.disconnected(client.connectionID)
  }

  private func membershipChanged(_ event: BrokerLifecycleEvent) {
    self.node.events.record(.membership(event))
    if event == .unfenced { self.node.isMetadataStalled = false }
    guard case .metadataStuck = event else { return }
    self.node.isMetadataStalled = true
    self.replicator.failPendingCommits()
  }

  func controllerChanged() {
    self.membership.loadReports.request(level: LoadReport.Level.off.rawValue)
    self.membership.tell(.controllerChanged)
  }

  /// The membership knows how far the partitions follow the metadata.
  func metadataApplied(_ image: MetadataImage) {
    self.node.isMetadataStalled = false
    let voters = self.controller.quorum.machine.log.voters
    let isOnlyController = voters.voters.map { $0.key.node } == [self.node.config.nodeID]
    self.replicator.reachability.apply(image)
    self.services.traffic.forgetDeletedTopics(image)
    self.services.addresses?.apply(image)
    self.membership.applied(image, isOnlyController: isOnlyController)
  }

  /// Others may be made leaders, and this broker would not hear of it: nothing may be said in a leader's name any more.
  func metadataLogFailed() { self.membership.tell(.directoriesFailed([self.logs.directories.metadata.id], isTheEnd: true)) }

  private func directoryFailed(_ directory: ServedDirectory, _ cause: StorageError) {
    self.membership.tell(.directoriesFailed([directory.id], isTheEnd: self.replicas.directoryFailed(directory, cause)))
  }

  // MARK: - Shutdown

  /// Also raises the generations, so that a copy taken during this run is known to be old. That is not worth a long wait.
  func leaveCluster(_ done: @escaping @Sendable () -> Void) {
    guard self.node.hasServed, self.controller.quorumLeader.node != nil else { return self.controlledShutdown.run(done) }
    let remaining = Atomic(2)
    let finish: @Sendable () -> Void = { if remaining.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 { done() } }
    let report = DelayedOperation<Void>(timeoutResult: (), finish)
    report.expire(after: .milliseconds(500), timerOf: self.node.environment)
    self.node.environment.submit(to: .loading(worker: 0)) { self.advanceGenerations { report.complete(()) } }
    self.controlledShutdown.run(finish)
  }

  /// Runs `body` once no partition is being loaded.
  func afterLoading(_ body: @escaping @Sendable () -> Void) { self.loader.whenIdle(body) }

  func closeConnections() {
    self.directoryAssignments.close()
    self.loadReporter.close()
    self.services.addresses?.close()
    self.tiering.stop()
    self.services.mirrors.stop()
    self.replicator.reachability.close()
    self.replicator.fetchers.close()
    self.coordinators.closeConnections()
    self.services.sharePartitions.close()
  }
}
