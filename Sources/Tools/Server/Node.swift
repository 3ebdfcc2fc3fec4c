import AccessControl
import Base
import Broker
import CommandSupport
import ConfigCore
import Controller
import Environment
import HostAddresses
import Logging
import Model
import NIOCore
import NIONetwork
import NIOPosix
import NIOServer
import ObjectStores
import Observability
import PosixDisk
import Replication
import Storage
import Takeover

/// One node: its listeners, its broker, and the threads of both.
struct Node {
  private let server: KafkaServer
  private let broker: Broker
  private let lanes: WorkLanes
  private let console: NodeConsole?
  private let audit: AuditLog?
  /// The addresses that are bound, in the order of `listeners`, those of the controller last.
  let bound: [ListenerAddress]

  /// What a node is told of its cluster besides its configuration.
  struct Identity {
    /// Nil: what the data directory says.
    var clusterID: String?
    /// `--standalone`
    var isFirst = false
  }

  var clusterID: String { self.broker.clusterID }
  var condition: @Sendable () -> BrokerCondition { { [broker] in broker.condition } }

  /// Takes the ports and the data directory, and begins to take part in its cluster: `status` tells what comes of it.
  ///
  /// - Parameter descriptorsMax: how many the process may have.
  init(
    _ config: NodeConfig, identity: Identity, descriptorsMax: Int, log: Logger, logLevels: ProcessLogLevels, status: NodeStatus,
    console backend: any ConsoleBackend.Type, security: NodeSecurity
  ) throws(StartError) {
    let metrics = EventMetrics(listeners: config.broker.security.listeners)
    let flight = NodeFlight(directory: config.broker.metadataLogDirectory, node: config.broker.nodeID)
    CrashRecorder.install { flight.writeCrash("crashed with signal \($0)") }
    let audit: AuditLog? = AuditLog(config.broker, log: log)
    self.audit = audit
    let events = NodeEvents(
      log: NamedEventLogs(logLevels), metrics: metrics, flight: flight, status: status, failureLog: security.failureLog, audit: audit)
    var limits = ServerLimits(config.broker, log: log)
    // The rest is for what must not wait for a client to leave: votes, checkpoints, connections to other nodes, the console.
    limits.descriptorsMax = descriptorsMax - descriptorsMax / 16
    let threads = ThreadCounts(networkThreads: config.broker.networkThreads)
    let server = KafkaServer(
      loopCount: threads.clientLoops, replicationLoopCount: config.broker.cluster.isBroker ? threads.replicationLoops : 0, limits: limits,
      openFileCount: { PosixFile.openCount }, isSecured: config.broker.security.isEnabled
    ) { events.record($0) }
    let lanes = WorkLanes()
    var startedAudit: AuditLog?
    do throws(StartError) {
      // Before a directory is touched, as the other ports.
      try NodeConsole.checkPort(config.broker)
      let listeners: [Listener]
      (self.bound, listeners, self.broker) = try Self.open(
        config, identity, security, server, lanes, events, log, logLevels, descriptorsMax)
      try audit?.start()
      if audit == nil { AuditLog.noteUnauditedStart(config.broker, log: log) }
      startedAudit = audit
      self.console = try NodeConsole.open(
        config.broker, self.broker, NodeMetrics(self.broker, server, metrics, security.certificates), flight, listeners: listeners,
        log: log, backend: backend, security: security)
    } catch {
      startedAudit?.stop()
      lanes.stop()
      server.stop(grace: .zero)
      throw error
    }
    self.server = server
    self.lanes = lanes
    let broker = self.broker
    security.users.follow(broker)
    broker.dynamicConfig.attach(
      ListenerReconfigurer(config, bound: self.bound, server: server, security: security, log: log) { [console] in console?.stop() })
    server.followQuotas { broker.quotaTable }
    broker.start { result in
      switch result {
      case .success:
        broker.environment.submit(to: .partitions) {
          StartupCheck.blockKafka(broker.config, unlessAdopted: broker.controller.image, log: log)
          status.noteReady()
        }
      case .failure(let error): status.noteFailure(StartError(error))
      }
    }
    // Other nodes are answered before this one is ready: without that there is no quorum, and nobody could tell that it lives.
    server.serve(broker)
  }

  private static func open(
    _ config: NodeConfig, _ identity: Identity, _ security: NodeSecurity, _ server: KafkaServer, _ lanes: WorkLanes, _ events: NodeEvents,
    _ log: Logger, _ logLevels: any LogLevels, _ descriptorsMax: Int
  ) throws(StartError) -> ([ListenerAddress], advertised: [Listener], Broker) {
    // The ports first: a second broker started by mistake should not touch a directory.
    var bound: [ListenerAddress] = []
    let cluster = config.broker.cluster
    let all = config.broker.listeners.map { ($0, ListenerRole.broker) } + cluster.controllerListeners.map { ($0, ListenerRole.controller) }
    for (listener, role) in all {
      let address = ListenerAddress(name: listener.name, host: listener.host, port: Int(listener.port), role: role)
      guard let credentials = security.credentials(of: listener.name) else {
        throw StartError(.configuration, "listener \(listener.name) has no security protocol")
      }
      let sharesPort = listener.port != 0 && all.count { $0.0.port == listener.port } > 1
      do throws(BindError) {
        let backlog = max(config.broker.listenBacklog, Self.backlogMin)
        let isFloating: Bool = config.broker.floating?.listeners.contains(listener) == true
        bound.append(try server.bind(address, backlog: backlog, credentials: credentials, sharesPort: sharesPort, isFloating: isFloating))
      } catch {
        throw StartError(.address, "\(error); choose another address with --listen, or stop the process that uses this one")
      }
    }
    let endpoints = AdvertisedListeners(config.broker, bound: bound, hostName: { Process.resolvableHostName })
    for warning in endpoints.warnings { log.warning("\(warning)") }
    // An answer that is refused is asked for again and again: there is room for any batch, a full fetch, and what stands around them.
    let answerBytesMax = max(config.broker.requestBytesMax, config.broker.replicaFetchResponseBytesMax) + (100 << 20)
    let network = NIONetwork(
      controlGroup: server.controlGroup, dataGroup: server.replicationGroup ?? server.dataGroup, frameByteCountMax: answerBytesMax,
      secureControlGroup: server.secureControlGroup, security: security.link)
    let environment = ServerEnvironment(
      network: network, lanes: lanes, loops: server.eventLoops, timerGroup: server.dataGroup, loop: server.controlLoop,
      secureLoop: server.secureControlGroup?.next(), objectStores: config.broker.tiering.map { ObjectStoreFactory($0.s3) },
      mirrorLogin: MirrorLogin(config.settings))
    // The store's threads inherit the priority of the thread that opens it.
    if let url = config.broker.tiering?.url { _ = environment.objectStore(at: url) }
    // With more busy partitions than open files, each append, flush and fetch opens one and closes another.
    let share = min(descriptorsMax / 3 * 2 / config.broker.logDirectories.count, Self.openFilesPerDirectoryMax)
    // Files stop short of where clients are turned away, so that there is room for some more of these.
    let openFilesMax = OpenFileLimit(share) { server.connectionCount + PosixFile.openCount < descriptorsMax - descriptorsMax / 8 }
    try StartupCheck.run(config.broker, clusterID: identity.clusterID, log: log)
    let addressHost: LinuxAddressHost? = config.broker.floating.map { floating in
      LinuxAddressHost(floating, log: log) { for listener in floating.listeners { server.abortConnections(of: listener.name) } }
    }
    let broker: Broker
    do throws(BrokerStartError) {
      broker = try Broker.open(
        environment: environment, staticConfig: config.settings,
        endpoints: endpoints.listeners, controllerEndpoints: endpoints.controllers, clusterID: identity.clusterID,
        isFirst: identity.isFirst, events: events, logLevels: logLevels, openFilesMax: openFilesMax, securityAdmin: security.admin,
        nodePrincipals: security.nodePrincipals, addressHost: addressHost, audit: events.audit)
    } catch {
      throw StartError(error)
    }
    broker.controller.quorum.protectCommittedLog(logDirectory: config.broker.metadataLogDirectory)
    return (bound, endpoints.listeners, broker)
  }

  /// However many descriptors there are: to close one file for good, the directory searches through all that are open.
  private static let openFilesPerDirectoryMax = 16_384

  /// Kafka's default of 50 is less than a herd of clients that come back after a restart.
  private static let backlogMin = 4096

  /// Leaves the cluster, answers what is being served, closes the logs and ends every thread. Blocks.
  func stop() {
    let isShutDown = self.server.controlLoop.makePromise(of: Void.self)
    // Clients are served, and other nodes answered, until others lead.
    self.broker.shutDown { isShutDown.succeed() }
    try? isShutDown.futureResult.wait()
    self.console?.stop()
    self.server.stopAccepting()
    self.server.closeConnections(grace: .seconds(2))
    self.audit?.stop()
    self.lanes.stop()
    self.server.stop(grace: .zero)
  }
}

extension Node {
  /// Gives the ports back after a start that came to nothing. Blocks.
  func abandon() {
    self.console?.stop()
    self.server.stopAccepting()
    self.server.closeConnections(grace: .zero)
    self.audit?.stop()
  }
}

extension StartError {
  init(_ error: BrokerStartError) {
    let cause: Cause =
      switch error {
      case .config, .identity, .storage(.wrongNode(path: _, found: _, expected: _)),
        .storage(.wrongCluster(path: _, found: _, expected: _)), .storage(.unusableDirectory):
        .configuration
      case .storage, .controller, .membership(.directoriesFailed): .storage
      case .membership(.registrationRefused(.inconsistentClusterId)), .membership(.registrationRefused(.policyViolation)): .configuration
      case .membership: .other
      }
    self.init(cause, error.description)
  }
}

extension ServerLimits {
  /// Also resolves the hosts of `max.connections.per.ip.overrides`, so it blocks.
  init(_ config: BrokerConfig, log: Logger) {
    self.init(config)
    let overrides = AddressOverrides(config.connectionsPerAddressOverrides)
    self.connectionsPerAddressOverrides = overrides.limits
    for host in overrides.unresolved { log.warning("max.connections.per.ip.overrides: cannot resolve \(host); its override is ignored") }
  }

  init(_ config: BrokerConfig) {
    self.init()
    self.frameByteCountMax = config.requestBytesMax
    self.idleMax = config.connectionsIdleMax ?? .nanoseconds(Int64.max)
    self.connectionsMax = config.connectionsMax
    self.connectionsPerAddressMax = config.connectionsPerAddressMax
    // As in Kafka: a broker's only listener is not exempt, or the limit would never apply.
    self.exemptListener = config.listeners.count > 1 ? config.interBrokerListenerName : nil
    self.requestBudgetByteCount = config.queuedRequestBytesMax ?? .max
    self.responseBudgetByteCount = config.queuedResponseBytesMax ?? .max
    self.stallMax = config.connectionsStallMax
    self.receiveBufferByteCount = config.receiveBufferBytes
    self.sendBufferByteCount = config.sendBufferBytes
    self.authenticationTimeout = config.security.loginTimeout
    self.unauthenticatedConnectionsMax = config.security.unauthenticatedConnectionsMax
    self.connectionQuotas = config.security.quotas.connections
  }
}
