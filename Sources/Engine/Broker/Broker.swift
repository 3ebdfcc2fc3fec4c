import AccessControl
import Base
import ConfigCore
import Controller
import Environment
import Groups
import LogCore
import Metadata
import Model
import NIOCore
import Raft
import RemoteLog
import Replication
import Storage
import Synchronization
import Takeover
import Telemetry
import Tiering
import Wire

/// One node: it assembles the roles of `process.roles`, starts and stops them, and passes each request to the role of its listener.
///
/// `open` reads what is on disk, `start` joins the quorum and the cluster, `handle` serves, and `shutDown` ends it. Requests are served on
/// the thread that brings them, and a request that waits holds no thread.
public final class Broker: RequestHandler {
  let shared: SharedServer
  /// Nil on a dedicated controller.
  let brokerServer: BrokerServer?
  /// Nil on a dedicated broker.
  let controllerServer: ControllerServer?
  /// Until when this broker may act as a leader. A broker gives it up when it joins, before it has anything to lead.
  public let lease = ServingLease(.unlimited)
  /// The way to the active controller.
  private let channel: QuorumChannel
  private let isShutdownRequested = Atomic(false)

  private var node: NodeContext { self.shared.node }
  public var environment: any Environment { self.node.environment }
  public var config: BrokerConfig { self.node.config }
  public var dynamicConfig: DynamicConfigPublisher { self.node.dynamicConfig }
  public var audit: (any AuditRecorder)? { self.node.audit }
  public var clusterID: String { self.node.clusterID }
  public var controller: ControllerDriver { self.shared.controller }

  // MARK: - Assembly

  /// Takes the log directory and opens the metadata log. Blocks.
  ///
  /// - Parameters:
  ///   - endpoints: where clients reach this broker, with the ports that were really bound; `config.advertisedListeners` otherwise.
  ///   - controllerEndpoints: the same of the controller's listeners, for other nodes.
  ///   - clusterID: the cluster this node must belong to; nil takes what the log directory says. A new directory without one gets that of
  ///     its static quorum, or one of its own where the cluster begins with this node.
  ///   - isFirst: a new directory begins a cluster of which this node is the only controller so far (`--standalone`).
  ///   - logLevels: what clients may see and change of the process's log.
  ///   - openFilesMax: how many files of logs and indexes each log directory keeps open.
  ///   - securityAdmin: the first users, and the cryptography for SCRAM credentials and delegation tokens.
  ///   - nodePrincipals: the principals that this node has on controller listeners.
  public static func open(
    environment: any Environment, staticConfig: StaticConfig, endpoints: [Listener]? = nil, controllerEndpoints: [Listener]? = nil,
    clusterID: String? = nil, isFirst: Bool = false, leadership: Leadership = .votes, events: any BrokerEvents,
    logLevels: (any LogLevels)? = nil, openFilesMax: OpenFileLimit = OpenFileLimit(),
    securityAdmin: SecurityAdminSetup = SecurityAdminSetup(), nodePrincipals: [Principal] = [], addressHost: (any AddressHost)? = nil,
    audit: (any AuditRecorder)? = nil
  ) throws(BrokerStartError) -> Broker {
    let config: BrokerConfig
    do { config = try BrokerConfig(BrokerConfigLayers(staticConfig: staticConfig)) } catch { throw .config(error) }
    let cluster = config.cluster
    var generator = SeededGenerator(seed: environment.entropy())
    let isFirst = isFirst || cluster.isItsOwnBootstrap
    let opener = try LogDirectoryOpener(environment, config, isFirst: isFirst, openFilesMax)
    let directories = try opener.open(clusterID: clusterID, events, &generator)
    let directory = directories.metadata.store
    for former in directories.replaced { events.record(.logDirectoryReplaced(path: former.path, isOldCopy: false)) }
    for served in directories.all { for notice in served.store.notices { events.record(.storageNotice(notice)) } }
    let metadata = MetadataSubscription(
      events: events, loops: environment.loops, isBackwards: environment.makes(.actsOnMetadataBackwards)
    ) { environment.submit(to: .partitions, $0) }
    let properties = directory.metaProperties
    var setup = ControllerSetup(
      config, staticConfig: staticConfig, directoryID: properties.directoryID, clusterID: properties.clusterID,
      endpoints: controllerEndpoints ?? cluster.advertisedControllerListeners, isFirst: isFirst,
      leadership: leadership)
    setup.raft.mayBootstrap = opener.plan.mayBootstrap
    if !opener.plan.mayBootstrap, cluster.isController { events.record(.awaitingExistingCluster(path: directory.path)) }
    setup.settings.initialUsers = securityAdmin.initialUsers
    setup.settings.scramDecoyKey = securityAdmin.decoyKey
    let controller: ControllerDriver
    do throws(ControllerLoadError) {
      let report: RecoveryReport?
      (controller, report) = try ControllerDriver.open(
        setup, environment: environment, store: directory, seed: generator.next(), listener: metadata)
      if let report, report.isWorthTelling { events.record(.logRecovered(report)) }
    } catch {
      for served in directories.all { served.store.unlock() }
      throw .controller(error)
    }
    if config.security.isEnabled || !config.security.initialUsers.isEmpty {
      do throws(DiskError) { try environment.disk.removeAccessForOthers(directory.directory(of: RaftDriver.topicPartition)) } catch {
        events.record(.configWarning("other users of this machine may be able to read credentials in the metadata log: \(error)"))
      }
    }
    let incarnationID = KafkaUUID.random(using: &generator)
    if cluster.isBroker { controller.accompany(config.nodeID, incarnationID) }
    let authorization = NodeAuthorization(
      config: config.security, nodePrincipals: nodePrincipals, metadata: metadata,
      denials: DenialLog(events: events) { _ = environment.schedule(after: $0, $1) })
    let node = NodeContext(
      environment: environment, config: config, staticConfig: staticConfig, clusterID: properties.clusterID, incarnationID: incarnationID,
      events: events, authorization: authorization, audit: audit)
    return Broker(
      SharedServer(
        node: node, controller: controller, metadata: metadata, directories: directories, logLevels: logLevels,
        tokenSigner: securityAdmin.tokenSigner),
      endpoints: endpoints ?? config.advertisedListeners, controllerEndpoints: controllerEndpoints ?? cluster.advertisedControllerListeners,
      controllerListener: setup.raft.listener, security: securityAdmin, addressHost: addressHost, seed: environment.entropy())
  }

  private init(
    _ shared: SharedServer, endpoints: [Listener], controllerEndpoints: [Listener], controllerListener: String,
    security: SecurityAdminSetup, addressHost: (any AddressHost)?, seed: UInt64
  ) {
    let (node, controller, roles) = (shared.node, shared.controller, shared.node.config.cluster)
    let controllerApis =
      roles.isController
      ? ControllerApis(
        node: node, cache: shared.cache, controller: controller, metadata: shared.metadata, common: shared.apis, security: security)
      : nil
    let channel = QuorumChannel(
      node: node.config.nodeID, environment: node.environment,
      address: { Self.address(of: $0, in: controller.quorum.machine, listener: controllerListener) },
      serve: { frame, reply in
        guard let controllerApis else { return reply.sink.close(reason: "this node is not a controller") }
        controllerApis.handle(frame, from: .thisProcess(listener: controllerListener), reply: reply)
      })
    (self.shared, self.channel) = (shared, channel)
    self.controllerServer = controllerApis.map { ControllerServer(node: node, apis: $0, channel: channel, endpoints: controllerEndpoints) }
    self.brokerServer =
      roles.isBroker
      ? BrokerServer(shared: shared, channel: channel, lease: self.lease, endpoints: endpoints, addressHost: addressHost, seed: seed) : nil
  }

  private static func address(of node: NodeID, in machine: RaftMachine, listener: String) -> NodeAddress? {
    let known = machine.log.voters[node]?.address(at: listener) ?? machine.address(ofFollowed: node)
    return known.map { NodeAddress(host: $0.host, port: $0.port) }
  }

  /// A controller that has metadata of a static quorum, and no longer a list of its voters, can never elect a leader by itself.
  private var missingVotersHint: String? {
    let log = self.controller.quorum.machine.log
    guard self.config.cluster.isController, log.voters.isEmpty, log.endIndex > .zero else { return nil }
    return "neither the metadata log nor controller.quorum.voters names a voter. If this node was the only controller so far, "
      + "start it once with --standalone; otherwise restore controller.quorum.voters"
  }

  // MARK: - Startup

  /// Joins the quorum and, as a broker, the cluster: registers with the controller, loads the partitions once the metadata knows of it, is
  /// unfenced and serves. `done` is called once, from any thread; a node that finds no quorum waits for one.
  public func start(_ done: @escaping @Sendable (Result<Void, BrokerStartError>) -> Void) {
    let (began, cache, metadata) = (self.environment.now(), self.shared.cache, self.shared.metadata)
    metadata.listen(
      observe: { image in
        self.node.quotas.apply(image, now: self.environment.now())
        self.metadataApplied(image)
      },
      leaderChanged: { leader in
        // Whoever leads no more may be dead, with the connections that its own heartbeats would have come by.
        if let former = self.channel.leaderChanged(leader) { self.controller.brokerConnectionLost(former) }
        self.controllerChanged()
      },
      becameActive: { self.controllerChanged() }, failed: { self.brokerServer?.metadataLogFailed() })
    let outcome = DelayedOperation<Result<Void, BrokerStartError>>(done)
    let finish: @Sendable (MetadataImage) -> Void = { image in
      self.finishStart(image, began)
      outcome.complete(.success(()))
    }
    // The start waits for as long as it takes; whoever looks should know for what.
    let patience = self.environment.schedule(after: .seconds(5)) {
      if let hint = self.missingVotersHint { self.node.events.record(.configWarning(hint)) }
      let isNewcomer = self.controller.quorum.machine.hardState.isNewcomer && self.controller.quorum.machine.config.isController
      self.node.events.record(.waitingForQuorum(node: self.config.nodeID, isNewcomer: isNewcomer))
      if let cause = self.controller.quorum.movedVotersExplanation { self.node.events.record(.configWarning(cause)) }
    }
    self.controller.start { loaded in
      patience.cancel()
      switch (loaded, self.brokerServer) {
      case (.failure(let error), _): outcome.complete(.failure(.controller(error)))
      case (.success(let image), nil):
        cache.publish(Catalog(image: image))
        self.followMetadata(after: .unknown) { image, _ in cache.publish(Catalog(image: image)) }
        finish(image)
      case (.success, let broker?):
        broker.join(
          loaded: { image in self.followMetadata(after: image.offset) { broker.publisher.publish($0, $1) } },
          // The change that unfenced this broker may still be queued.
          unfenced: { metadata.afterChanges { finish(cache.catalog.image) } },
          failed: { outcome.complete(.failure($0)) })
      }
    }
  }

  /// The roles hear of a change after `publish`, so a heartbeat never reports an offset that the partitions have not applied.
  private func followMetadata(after offset: Offset, _ publish: @escaping MetadataSubscription.Apply) {
    self.node.beginServing()
    self.shared.metadata.attach(after: offset) { image, delta in
      // First, so that a produce request that is handed over to a new leader is not charged twice.
      self.node.quotas.apply(image, now: self.environment.now())
      self.node.dynamicConfig.publish(image)
      self.shared.logs.format.apply(image)
      publish(image, delta)
      self.metadataApplied(image)
    }
  }

  private func metadataApplied(_ image: MetadataImage) {
    self.shared.tokenKeyCheck.check(image.delegationTokens)
    self.brokerServer?.metadataApplied(image)
    self.controllerServer?.metadataApplied(image)
  }

  private func controllerChanged() {
    self.brokerServer?.controllerChanged()
    self.controllerServer?.controllerChanged()
  }

  private func finishStart(_ image: MetadataImage, _ began: Instant) {
    self.node.noteServing()
    for warning in IgnoredSettings.warnings(for: self.node.staticConfig, isController: self.config.cluster.isController, in: image) {
      self.node.events.record(.configWarning(warning))
    }
    if let broker = self.brokerServer {
      broker.startBackgroundWork()
    } else {
      self.shared.logs.background.soon { _ = self.shared.logs.rosters.advance() }
      self.shared.logs.startCleanup(onFull: { _ in })
      self.shared.logs.startCheckpoints()
    }
    self.node.events.record(
      .started(
        node: self.config.nodeID, clusterID: self.clusterID, partitionCount: image.partitionCount,
        took: self.environment.now() - began))
  }

  // MARK: - Requests

  public func connected(_ client: ClientContext) { self.brokerServer?.services.addresses?.connections.connected(client) }

  public func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply) {
    if client.role == .broker, let broker = self.brokerServer { return broker.apis.handle(frame, from: client, reply: reply) }
    if client.role == .controller, let controller = self.controllerServer { return controller.handle(frame, from: client, reply: reply) }
    reply.sink.close(reason: "process.roles does not include the role of listener \(client.listener)")
  }

  public func disconnected(_ client: ClientContext) {
    switch client.role {
    case .broker: self.brokerServer?.disconnected(client)
    case .controller: self.controllerServer?.disconnected(client)
    }
    self.shared.apis.auditor?.disconnected(client)
    self.node.quotas.disconnected(client.connectionID)
    for fetch in self.shared.connectionWaits.take(connectionID: client.connectionID) { fetch.abandon() }
    self.shared.connectionWaits.implicitSessions.end(connectionID: client.connectionID)
  }

  // MARK: - Authentication

  /// The committed metadata, or nil until the metadata log is loaded.
  public var securityImage: MetadataImage? { self.shared.metadata.image }
  /// A node that is still starting may lack the newest users, and in a new cluster even the initial ones.
  public var isMetadataLoaded: Bool { self.securityImage != nil && !self.node.isLoading }

  public func scramCredential(user: String, mechanism: ScramMechanism) -> ScramCredential? {
    self.securityImage?.scramCredentials[user, mechanism]
  }

  // MARK: - Monitoring

  /// The cluster's quotas, as this node knows them.
  public var quotaTable: QuotaTable { self.node.quotas.table }
  /// The throttling of requests since this node started.
  public var throttleTotals: [QuotaKey: ThrottleTotals] { self.node.quotas.totals }

  public var condition: BrokerCondition {
    if self.node.isShuttingDown { return .shuttingDown }
    if let name = self.dynamicConfig.listeners?.failedListener { return .listenerClosed(name) }
    if self.controller.quorumLeader.node == nil, self.node.isLoading { return .waitingForQuorum }
    // A controller alone has nothing to load, and no lease.
    return self.brokerServer?.condition ?? (self.node.isLoading ? .registering : .serving)
  }

  /// Those of `measures` for which no disk is asked.
  public var partitionMeasures: [BrokerMeasures.Partition] { self.shared.cache.catalog.hostedPartitions.map { .init($0) } }

  /// The hosted partitions that this broker's metadata does not assign to it. The simulator checks that there are none.
  public var unassignedReplicas: [TopicPartition] {
    let catalog = self.shared.cache.catalog
    return catalog.hostedPartitions.filter { catalog.image.partition($0.key)?.isReplica(self.config.nodeID) != true }
      .map { $0.topicPartition }
  }

  /// The metadata that this broker's partitions follow. It can be behind `controller.image`.
  public var appliedImage: MetadataImage { self.shared.cache.catalog.image }

  /// The number of partition leaders that this broker follows but cannot connect to.
  public var unreachableLeaderCount: Int { self.brokerServer?.replicator.fetchers.unreachableLeaders.count ?? 0 }

  /// The groups that this broker coordinates, and the share partitions, in no particular order.
  public var groupCommits: [GroupCommits] {
    self.brokerServer.map { $0.coordinators.groups.commits + $0.coordinators.shares.commits } ?? []
  }

  public var telemetryMeasures: TelemetryMeasures { self.brokerServer?.services.telemetry.measures ?? TelemetryMeasures() }

  /// May include deleted topics.
  public var topicTraffic: [KafkaUUID: TopicTraffic] { self.brokerServer?.services.traffic.topics ?? [:] }

  /// Makes the history available to clients.
  public func publish(_ history: ActivityHistory) { self.brokerServer?.services.activity.history.withLock { $0 = history } }

  /// Nil if tiered storage is off and no partition needs it.
  public var tieringMeasures: TieringMeasures? { self.brokerServer?.tiering.measures }
  /// Reads it from the object store, also without a replica. Empty if there is none, and nil after a failure.
  public func readManifest(of key: TopicIDPartition, timeout: Duration, _ done: @escaping @Sendable (RemoteManifest?) -> Void) {
    guard let tiering = self.brokerServer?.tiering else { return done(nil) }
    tiering.readManifest(of: key, timeout: timeout, done)
  }
  /// For `apus cluster status`. Empty if the schema registry works.
  public func noteRegistry(problem: String, warning: String) { self.node.registryStatus.withLock { $0 = (problem, warning) } }
  public var schemas: KnownSchemas { self.node.schemas }

  /// This broker's share of the mirrors. Nil without any. Blocks.
  public var mirrorMeasures: (status: DescribeMirrorsResponse, copiedBytes: [(name: String, count: UInt64)])? {
    guard let manager = self.brokerServer?.services.mirrors, !manager.context.image.mirrors.links.isEmpty else { return nil }
    return (manager.describe(), manager.copiedByteCounts)
  }

  public var shareMeasures: ShareMeasures { self.brokerServer?.services.sharePartitions.measures ?? ShareMeasures() }

  /// The earliest and the latest offset, as ListOffsets returns them to a consumer. Nil unless this broker leads the partition.
  public func offsetRange(of name: TopicPartition) -> (start: Offset, end: Offset)? {
    guard case .success(let partition) = self.shared.cache.catalog.partition(.name(name.topic), name.partition) else { return nil }
    let reader: PartitionReader = PartitionReader(partition)
    guard case .success(let end) = reader.offset(of: .latest, currentLeaderEpoch: .unknown, seesUncommitted: false),
      case .success(let start) = reader.offset(of: .earliest, currentLeaderEpoch: .unknown, seesUncommitted: false)
    else { return nil }
    return (start.offset, end.offset)
  }

  public var measures: BrokerMeasures {
    BrokerMeasures(
      partitions: self.partitionMeasures, offlineCount: self.shared.cache.catalog.offlinePartitionCount,
      pendingLogCount: self.brokerServer?.replicas.logWork.count ?? 0,
      directories: self.shared.logs.directories.forPartitions.map { $0.measures },
      traffic: self.brokerServer?.services.traffic.measures ?? TrafficMeasures(),
      waitingFetchCount: self.shared.connectionWaits.count)
  }

  // MARK: - Shutdown

  /// Ends the service: others lead what this broker led, while it still serves; another controller leads the quorum; who waits is answered,
  /// everything put on disk and the directory marked as closed cleanly. `done` is called once, from any thread, when the process may end.
  /// Requests that come during it are answered as far as they can be.
  public func shutDown(_ done: @escaping @Sendable () -> Void) {
    if self.isShutdownRequested.exchange(true, ordering: .acquiringAndReleasing) { return done() }
    let began = self.environment.now()
    self.node.events.record(.shutdownBegan)
    self.controllerServer?.stop()
    let close: @Sendable () -> Void = {
      self.node.beginShutdown()
      if let broker = self.brokerServer { broker.afterLoading { self.close(began, done) } } else { self.close(began, done) }
    }
    if let broker = self.brokerServer { broker.leaveCluster { self.leaveQuorum(close) } } else { self.leaveQuorum(close) }
  }

  /// Hands the quorum over, in so far as there are other voters.
  private func leaveQuorum(_ next: @escaping @Sendable () -> Void) {
    let once = DelayedOperation<Void>(timeoutResult: (), next)
    once.expire(after: self.config.cluster.requestTimeout * 2, timerOf: self.environment)
    self.controller.handOver { once.complete(()) }
  }

  private func close(_ began: Instant, _ done: @escaping @Sendable () -> Void) {
    self.channel.close()
    self.shared.logs.stop()
    self.brokerServer?.closeConnections()
    let closeLogs: @Sendable () -> Void = { self.shared.logs.whenIdle { self.closeLogs(began, done) } }
    self.shared.metadata.afterChanges {
      // A log that is not deleted now would be a stray at the next start.
      if let broker = self.brokerServer { broker.replicas.logWork.afterJobs(closeLogs) } else { closeLogs() }
    }
  }

  private func closeLogs(_ began: Instant, _ done: @escaping @Sendable () -> Void) {
    let areClosed = self.shared.logs.closePartitions(isLoaded: self.brokerServer?.isLoaded ?? true)
    // A log that awaits its deletion was not closed.
    let isClean = areClosed && self.brokerServer?.replicas.logWork.hasDeletions != true
    self.brokerServer?.coordinators.resign()
    self.controller.close { error in
      if let error { self.node.events.record(.metadataCloseFailed(error)) }
      self.shared.logs.closeDirectories(isClean: isClean && error == nil)
      self.node.events.record(.shutdownEnded(took: self.environment.now() - began))
      done()
    }
  }
}
