import Broker
import BuildInfo
import ConfigCore
import Console
import Dispatch
import JSON
import Logging
import Model
import NIOCore
import NIONetwork
import NIOPosix
import NIOServer
import Observability
import Synchronization

/// What a node answers over HTTP: metrics, health, and the console's pages.
struct NodeConsole {
  /// Nil if nobody asked for the port and it is somebody else's. The other nodes' consoles still need the samples.
  private let server: ConsoleServer?
  private let samplers: [Task<Void, Never>]
  private let backends: [any ConsoleBackend]

  /// Nil if it is off. Blocks.
  ///
  /// - Parameter listeners: where clients reach this node.
  static func open(
    _ config: BrokerConfig, _ broker: Node.NodeBroker, _ metrics: NodeMetrics, _ flight: NodeFlight, listeners: [Listener], log: Logger,
    backend: any ConsoleBackend.Type, security: NodeSecurity
  ) throws(StartError) -> NodeConsole? {
    guard let address = config.console.address else { return nil }
    let clients = ConsoleClients(config, broker, listeners: listeners, backend: backend, security: security)
    let answers = clients.client(nil)
    let answer: ConsoleSource.Answer = { (question) throws(ConsoleRefusal) in try await answers.answer(question) }
    let page = MetricsPage(metrics, lag: LocalLagSource(broker: broker).metrics(through: clients.node))
    let interval = config.cluster.isBroker && config.console.hasPages ? config.monitoring.historyInterval : nil
    let sampler = interval.map { ActivitySampler(metrics, backend: clients.node, interval: $0) }
    let source = ConsoleSource(
      metrics: { detail in (PrometheusText.contentType, await page.text(by: detail)) },
      health: { Self.health(of: broker) },
      flight: { flight.text(because: "requested over HTTP") }, answer: config.console.hasPages ? answer : nil)
    var settings = ConsoleServer.Settings(
      host: address.host, port: address.port, allowsWrites: config.console.allowsWrites, hosts: config.console.hosts,
      about: [("version", .string(BuildInfo.version)), ("node", .integer(Int64(config.nodeID.rawValue)))])
    (settings.tls, settings.metricsToken) = (security.httpTLS, config.console.metricsToken)
    settings.reportTLSFailure = { host, reason in
      guard security.failureLog.admits(host: host, reason: reason) else { return }
      log.warning("TLS handshake failed", metadata: ["listener": "HTTP", "peer": "\(host)", "reason": "\(reason)"])
    }
    let control = ConsoleAccessControl(broker, clients: clients, anonymous: answers, security: security, log: log)
    settings.authentication = control.authentication
    let receivesSecrets = config.console.hasPages && config.console.access.mode == .sasl || settings.metricsToken != nil
    if receivesSecrets, settings.tls == nil, !["127.0.0.1", "::1", "localhost"].contains(address.host) {
      log.warning("http.listener receives credentials without encryption; set http.ssl.enable=true")
    }
    do {
      let server = try Blocking.wait { [settings] in try await ConsoleServer(settings, source, log: log) }
      let host = address.host.contains(":") ? "[\(address.host)]" : address.host
      log.info("console", metadata: ["url": "\(settings.tls == nil ? "http" : "https")://\(host):\(server.port)/"])
      return NodeConsole(server: server, samplers: sampler?.start() ?? [], backends: [answers, clients.node])
    } catch {
      if config.console.isRequired { throw Self.refusal(address, error) }
      log.warning("console and metrics disabled: \(Self.reason(address, error)); set http.listener to another address")
      return NodeConsole(server: nil, samplers: sampler?.start() ?? [], backends: [clients.node])
    }
  }

  /// Throws if the port was asked for and cannot be had. Blocks.
  static func checkPort(_ config: BrokerConfig) throws(StartError) {
    guard let address = config.console.address, config.console.isRequired else { return }
    do {
      try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
        .bind(host: address.host, port: address.port).flatMap { $0.close() }.wait()
    } catch {
      throw Self.refusal(address, error)
    }
  }

  private static func reason(_ address: (host: String, port: Int), _ error: any Error) -> String {
    "http.listener \(address.host):\(address.port) cannot be opened: \(SocketErrorText.reason(error))"
  }

  private static func refusal(_ address: (host: String, port: Int), _ error: any Error) -> StartError {
    let advice = "choose another address with --set http.listener=HOST:PORT, or disable it with --set http.listener="
    return StartError(.address, "\(Self.reason(address, error)); \(advice)")
  }

  func stop() {
    Blocking.wait {
      for sampler in self.samplers { sampler.cancel() }
      await self.server?.stop()
      for backend in self.backends { await backend.close() }
    }
  }

  private static func health(of broker: Node.NodeBroker) -> (isReady: Bool, report: JSONValue) {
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
