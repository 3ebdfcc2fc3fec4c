import Broker
import CommandSupport
import ConfigCore
import Logging
import Metadata
import NIOServer
import ObjectStores
import Observability
import PosixDisk

/// Runs one node with the arguments of `apus start`.
package struct NodeRunner {
  private let config: String?
  private let overrides: [String]
  private let data: String?
  private let listen: String?
  private let clusterID: String?
  private let standalone: Bool

  package init(config: String?, overrides: [String], data: String?, listen: String?, clusterID: String?, standalone: Bool) {
    self.config = config
    self.overrides = overrides
    self.data = data
    self.listen = listen
    self.clusterID = clusterID
    self.standalone = standalone
  }

  /// Blocks until a signal stops the node or the node fails.
  package func serve(until signals: StopSignals, console: any ConsoleBackend.Type) throws(StartError) {
    let variables = Process.environment
    let threshold = LogThreshold(try Self.logLevel(variables))
    let log = Logger(label: "apus") { _ in StderrLog(threshold: threshold) }
    let config = try self.readConfig(variables)
    let health = HealthSocket(log: log)
    let claim = try ZooKeeperClaim(config.zooKeeper)
    defer { withExtendedLifetime(claim) {} }
    let (givenID, standalone) = (self.clusterID ?? config.container.clusterID?.value, self.standalone || config.container.isStandalone)
    for note in config.settings.notes { log.warning("\(note)") }
    for note in config.broker.tiering.map(ObjectStoreFactory.ignoredSettings) ?? [] { log.warning("\(note)") }
    if let fallback = config.broker.interBrokerFallbackName, !config.broker.cluster.isAlone {
      let name = config.broker.interBrokerListenerName
      log.notice("inter.broker.listener.name is not set: replicating over listener \(name), or over \(fallback) if that is unreachable")
    }
    let descriptorsMax = Process.raiseDescriptorLimit()
    if descriptorsMax < 10_000 {
      log.warning("the open file limit is low: raise the hard limit of ulimit -n", metadata: ["max": "\(descriptorsMax)"])
    }
    let security = try NodeSecurity(config, log: log)
    try StartupCheck.checkClusterID(config.broker, security: security)
    try FloatingAddressCheck.run(config.broker, security: security)
    let status = NodeStatus()
    let existing = standalone ? ExistingQuorum.clusterID(toJoinInsteadOf: givenID, config.broker, security, log) : nil
    let discovery = standalone && !config.broker.cluster.isStatic ? nil : ClusterIDDiscovery(config.broker, security: security)
    let clusterID = try discovery?.resolve(explicitID: givenID, log) ?? givenID
    let node = try Node(
      config, identity: .init(clusterID: existing ?? clusterID, isFirst: standalone && existing == nil),
      descriptorsMax: descriptorsMax, log: log, logLevels: ProcessLogLevels(root: threshold), status: status, console: console,
      security: security)
    health?.follow(node.condition)
    FreeMemory.startReturning()
    // A node on its own has no election or session to lose.
    if !config.broker.cluster.isAlone { ResidentPages.keep(metadataLog: "\(config.broker.metadataLogDirectory)/__cluster_metadata-0") }
    let watch = Task { [clusterID = node.clusterID] in await discovery?.watch(clusterID: clusterID, status) }
    defer { watch.cancel() }
    while true {
      let name = signals.wait { log.notice("ignoring \($0): SIGTERM stops the node, and only a restart reads its configuration again") }
      if let failure = status.failure {
        // What the disk has is what the next start goes on from; there is nothing to close in good order.
        if !status.hasStarted { node.abandon() }
        throw failure
      }
      if let name {
        log.info("stopping", metadata: ["signal": "\(name)"])
        return node.stop()
      }
      guard status.isNewlyReady() else { continue }
      // A controller alone has nothing for clients.
      let forClients = node.bound.filter { $0.role == .broker }
      let addresses = (forClients.isEmpty ? node.bound : forClients).map(\.hostAndPort).joined(separator: ",")
      Process.write("apus ready node=\(config.broker.nodeID) listen=\(addresses) cluster=\(node.clusterID)\n", to: 1)
      if !forClients.isEmpty { Process.write(config.container.kafkaReadyLines(node: config.broker.nodeID), to: 1) }
    }
  }

  /// Reads and validates what `serve` would start with. Opens no port and writes only to the object store.
  package func check(testsStore: Bool) -> ConfigCheck {
    var check = ConfigCheck()
    do throws(StartError) {
      _ = try Self.logLevel(Process.environment)
      try check.run(self.readConfig(Process.environment), clusterID: self.clusterID, testsStore: testsStore)
    } catch {
      check.errors += error.message.split(separator: "\n").map { String($0) }
    }
    return check
  }

  private func readConfig(_ variables: [(name: String, value: String)]) throws(StartError) -> NodeConfig {
    try NodeConfig(
      file: self.config, overrides: self.overrides, data: self.data, listen: self.listen, environment: variables, disk: PosixDisk())
  }

  private static func logLevel(_ variables: [(name: String, value: String)]) throws(StartError) -> Logger.Level {
    let text = variables.first { $0.name == NodeConfig.logLevelVariable }?.value ?? "info"
    guard let level = Logger.Level(rawValue: text.lowercased()) else {
      let known = Logger.Level.allCases.map(\.rawValue).joined(separator: ", ")
      throw StartError(.configuration, "\(NodeConfig.logLevelVariable)=\(text): expected one of \(known)")
    }
    return level
  }
}
