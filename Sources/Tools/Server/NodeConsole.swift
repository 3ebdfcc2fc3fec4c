import AccessControl
import Broker
import BuildInfo
import ConfigCore
import Console
import Controller
import Dispatch
import JSON
import Logging
import Metadata
import Model
import NIOCore
import NIONetwork
import NIOPosix
import NIOServer
import Observability
import SchemaRegistry
import Synchronization

/// What a node answers over HTTP: metrics, health, the console's pages and the schema registry.
struct NodeConsole {
  private typealias Address = (host: String, port: Int)

  /// Nil if nobody asked for the port and it is somebody else's. The other nodes' consoles still need the samples.
  private var server: ConsoleServer?
  private var registry: HTTPListener?
  private var tasks: [Task<Void, Never>] = []
  private let backends: [any ConsoleBackend]
  private let schemas: NodeRegistry

  /// Nil if it is off. Blocks.
  ///
  /// - Parameter listeners: where clients reach this node.
  static func open(
    _ config: BrokerConfig, _ broker: Broker, _ metrics: NodeMetrics, _ flight: NodeFlight, listeners: [Listener], log: Logger,
    backend: any ConsoleBackend.Type, security: NodeSecurity
  ) throws(StartError) -> NodeConsole? {
    let registryAddress: Address? = config.cluster.isBroker ? config.console.registryAddress : nil
    let own: NodeRegistry = NodeRegistry(broker, listeners: listeners, security: security, log: log)
    if config.console.address == nil, registryAddress == nil { return nil }
    let clients = ConsoleClients(config, broker, listeners: listeners, backend: backend, security: security)
    let answers = clients.client(nil)
    let registry: NodeRegistry? = registryAddress.map { _ in own }
    let remote: RegistryClient? = try Self.remoteRegistry(config)
    let schemas: @Sendable (AclSubject) -> RegistryClient? = {
      remote == nil && registry == nil ? nil : own.client(for: $0, remote: remote)
    }
    let control = ConsoleAccessControl(broker, clients: clients, anonymous: answers, security: security, log: log, schemas: schemas)
    var console = NodeConsole(backends: [answers, clients.node], schemas: own)
    if let registry, let address = registryAddress {
      let (service, key) = (registry.service(control.registryAuthentication), Keys.console.registryListener.name)
      let listener = Self.listener(address, key, receivesSecrets: config.console.access.mode == .sasl, security, log)
      do { console.registry = try Blocking.wait { try await service.listen(listener, name: key, log: log) } } catch {
        throw Self.refusal(address, key, error)
      }
      log.info("schema registry", metadata: ["url": "\(Self.url(listener, port: console.registry?.port ?? 0))"])
      registry.start()
    }
    guard let address = config.console.address else { return console }
    let answer: ConsoleSource.Answer = { (question) throws(ConsoleRefusal) in
      try await answers.answer(question, registry: schemas(AclSubject(.anonymous, host: "")))
    }
    let page = MetricsPage(metrics, registry: registry, lag: LocalLagSource(broker: broker).metrics(through: clients.node))
    let interval = config.cluster.isBroker && config.console.hasPages ? config.monitoring.historyInterval : nil
    let sampler = interval.map { ActivitySampler(metrics, backend: clients.node, interval: $0) }
    var routes = ConsoleSource(
      metrics: { detail in (PrometheusText.contentType, await page.text(by: detail)) },
      health: { Self.health(of: broker) },
      flight: { flight.text(because: "requested over HTTP") }, answer: config.console.hasPages ? answer : nil)
    routes.fencing = { Self.check(NodeID($0), on: broker) }
    let source: ConsoleSource = routes
    var settings = ConsoleServer.Settings(
      host: address.host, port: address.port, allowsWrites: config.console.allowsWrites, hosts: config.console.hosts,
      about: [("version", .string(BuildInfo.version)), ("node", .integer(Int64(config.nodeID.rawValue)))])
    (settings.metricsToken, settings.authentication) = (config.console.metricsToken, control.authentication)
    let receivesSecrets = config.console.hasPages && config.console.access.mode == .sasl || settings.metricsToken != nil
    let key: String = Keys.console.httpListener.name
    settings.listener = Self.listener(address, key, receivesSecrets: receivesSecrets, security, log)
    do {
      console.server = try Blocking.wait { [settings] in try await ConsoleServer(settings, source, log: log) }
      log.info("console", metadata: ["url": "\(Self.url(settings.listener, port: console.server?.port ?? 0))"])
    } catch {
      if config.console.isRequired { throw Self.refusal(address, key, error) }
      log.warning("console and metrics disabled: \(Self.reason(address, key, error)); set http.listener to another address")
    }
    console.tasks += sampler?.start() ?? []
    return console
  }

  private static func listener(
    _ address: Address, _ key: String, receivesSecrets: Bool, _ security: NodeSecurity, _ log: Logger
  ) -> HTTPListener.Settings {
    var settings = HTTPListener.Settings(host: address.host, port: address.port)
    settings.tls = security.httpTLS
    settings.reportTLSFailure = { host, reason in
      guard security.failureLog.admits(host: host, reason: reason) else { return }
      log.warning("TLS handshake failed", metadata: ["listener": "HTTP", "peer": "\(host)", "reason": "\(reason)"])
    }
    if receivesSecrets, settings.tls == nil, !["127.0.0.1", "::1", "localhost"].contains(address.host) {
      log.warning("\(key) receives credentials without encryption; set http.ssl.enable=true")
    }
    return settings
  }

  private static func url(_ listener: HTTPListener.Settings, port: Int) -> String {
    "\(listener.tls == nil ? "http" : "https")://\(listener.host.contains(":") ? "[\(listener.host)]" : listener.host):\(port)/"
  }

  private static func remoteRegistry(_ config: BrokerConfig) throws(StartError) -> RegistryClient? {
    do { return try config.console.registryURL.map { try RemoteRegistry(urls: $0.revealedText).client } } catch {
      throw StartError(.configuration, "\(Keys.console.registryURL.name): \(error)")
    }
  }

  /// Throws if a port was asked for and cannot be had. Blocks.
  static func checkPort(_ config: BrokerConfig) throws(StartError) {
    _ = try Self.remoteRegistry(config)
    let ports: [(String, Address?)] = [
      (Keys.console.httpListener.name, config.console.isRequired ? config.console.address : nil),
      (Keys.console.registryListener.name, config.cluster.isBroker ? config.console.registryAddress : nil),
    ]
    for case (let key, let address?) in ports {
      do {
        try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
          .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
          .bind(host: address.host, port: address.port).flatMap { $0.close() }.wait()
      } catch {
        throw Self.refusal(address, key, error)
      }
    }
  }

  private static func reason(_ address: Address, _ key: String, _ error: any Error) -> String {
    "\(key) \(address.host):\(address.port) cannot be opened: \(SocketErrorText.reason(error))"
  }

  private static func refusal(_ address: Address, _ key: String, _ error: any Error) -> StartError {
    let advice = "choose another address with --set \(key)=HOST:PORT, or disable it with --set \(key)="
    return StartError(.address, "\(Self.reason(address, key, error)); \(advice)")
  }

  func stop() {
    Blocking.wait {
      for task in self.tasks { task.cancel() }
      await self.registry?.stop()
      await self.schemas.stop()
      await self.server?.stop()
      for backend in self.backends { await backend.close() }
    }
  }

  /// A broker with a lease has recent metadata. A dedicated controller has none, and must know the quorum's leader instead.
  private static func check(_ id: NodeID, on node: Broker) -> BrokerCheck {
    guard node.condition.isReady, node.controller.quorumLeader.node != nil, let image = node.securityImage else { return .unknown }
    return image.broker(id).map { $0.isFenced ? .fenced : .unfenced } ?? .unregistered
  }

  private static func health(of broker: Broker) -> (isReady: Bool, report: JSONValue) {
    let condition = broker.condition
    return (
      condition.isReady,
      .object([
        ("ready", .bool(condition.isReady)), ("state", .string(Self.state(of: condition))), ("message", .string("\(condition)")),
        ("node", .integer(Int64(broker.config.nodeID.rawValue))), ("cluster", .string(broker.clusterID)),
      ])
    )
  }

  /// Programs match on these values, so they must not change. `message` has the text for people.
  private static func state(of condition: BrokerCondition) -> String {
    switch condition {
    case .waitingForQuorum: "waits for a majority of the controllers"
    case .registering: "waits to be registered by the active controller"
    case .loadingPartitions(let done, let count): "opens its partitions: \(done) of \(count)"
    case .catchingUp: "waits to be unfenced"
    case .serving: "serves"
    case .fenced: "has lost the controller, and others may lead: waits for its next heartbeat to be answered"
    case .listenerClosed: "listener closed"
    case .shuttingDown: "shuts down"
    }
  }
}

/// For the main thread of a command that is not async.
enum Blocking {
  static func wait<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) throws -> Value {
    let (done, result) = (DispatchSemaphore(value: 0), Box<Value>())
    Task {
      do { result.set(.success(try await body())) } catch { result.set(.failure(error)) }
      done.signal()
    }
    done.wait()
    return try result.value!.get()
  }

  static func wait(_ body: @escaping @Sendable () async -> Void) {
    let done = DispatchSemaphore(value: 0)
    Task {
      await body()
      done.signal()
    }
    done.wait()
  }

  private final class Box<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, any Error>?>(nil)
    func set(_ value: Result<Value, any Error>) { self.result.withLock { $0 = value } }
    var value: Result<Value, any Error>? { self.result.withLock { $0 } }
  }
}
