import Broker
import ConfigCore
import Controller
import KafkaClient
import Logging
import Metadata
import NIOServer
import TLS

/// Creates the Kafka clients behind the console.
struct ConsoleClients: Sendable {
  /// Has the node's own credentials.
  let node: any ConsoleBackend
  private let backend: any ConsoleBackend.Type
  private let bootstrap: @Sendable () -> [BrokerAddress]
  private let tls: ClientTLS?
  /// Runs for as long as it is retained.
  private let reloader: CertificateReloader

  /// - Parameter listeners: where clients reach this node.
  init(
    _ config: BrokerConfig, _ broker: Broker, listeners: [Listener], backend: any ConsoleBackend.Type, security: NodeSecurity
  ) {
    let (listener, interBroker) = (config.console.access.listener, config.interBrokerListenerName)
    let ownNames = [interBroker, config.interBrokerFallbackName].compactMap { $0 }
    let names = listener.name == interBroker ? ownNames : [listener.name]
    self.backend = backend
    self.node = backend.init(secure: { security.secure(&$0, listener: interBroker) }, { Self.brokers(broker, listeners, on: ownNames) })
    self.bootstrap = { Self.brokers(broker, listeners, on: names) }
    let context = security.credentials(of: listener.name)?.tls.map { server in
      var settings = server.settings
      // Without SASL, the node's certificate would make every console user the node.
      if !listener.securityProtocol.usesSASL || settings.clientAuth != .required {
        (settings.keystore, settings.certificateChain) = (nil, nil)
      }
      return Result { try TLSContext(settings, role: .client) }
    }
    self.tls = context.map { context in ClientTLS(makeHandler: { try context.get().makeClientHandler(host: $0) }) }
    // The listener's own reloader watches the same files and logs the results.
    let quiet = Logger(label: "apus") { _ in SwiftLogNoOpLogHandler() }
    let entries = (try? context?.get()).map { [CertificateReloader.Entry(listener: listener.name, context: $0)] } ?? []
    self.reloader = CertificateReloader(entries, interval: config.security.reloadInterval, settings: StaticConfig(), log: quiet)
  }

  /// With the node's own credentials.
  static func configuration(_ clientID: String, _ broker: Broker, _ listeners: [Listener], _ security: NodeSecurity) -> ClientConfiguration
  {
    let names: [String] = [broker.config.interBrokerListenerName, broker.config.interBrokerFallbackName].compactMap { $0 }
    var configuration: ClientConfiguration = .init(bootstrap: Self.brokers(broker, listeners, on: names), clientID: clientID)
    security.secure(&configuration, listener: broker.config.interBrokerListenerName)
    return configuration
  }

  /// A client with connections and caches of its own. It is anonymous if `sasl` is nil.
  func client(_ sasl: ClientSASL?) -> any ConsoleBackend {
    self.backend.init(secure: { ($0.tls, $0.sasl) = (self.tls, sasl) }, self.bootstrap)
  }

  /// This node itself, if it is a broker, and the brokers in the metadata.
  private static func brokers(_ broker: Broker, _ listeners: [Listener], on names: [String]) -> [BrokerAddress] {
    names.flatMap { name -> [BrokerAddress] in
      let own = listeners.filter { $0.name == name }.map { BrokerAddress(host: $0.host, port: Int($0.port)) }
      let others = broker.controller.image.brokers.filter { !$0.isFenced }.compactMap { $0.endpoint(name) }
      return own + others.map { BrokerAddress(host: $0.host, port: Int($0.port)) }
    }
  }
}
