import Broker
import CommandSupport
import Dispatch
import Logging
import Metadata
import NIOServer
import Synchronization
import TLS

/// Applies dynamic configs to a node's connection limits, key stores and listeners. Reads files and resolves names on its own queue.
final class ListenerReconfigurer: ListenerReconfiguring {
  private struct Applied {
    var layers: BrokerConfigLayers?
    /// The open broker listeners, as configured and as bound.
    var listeners: [(configured: Listener, bound: ListenerAddress)]
  }

  private static let waitingValidationsMax: Int = 64

  private let started: NodeConfig
  private let server: KafkaServer
  private let security: NodeSecurity
  private let log: Logger
  private let queue: DispatchQueue = DispatchQueue(label: "apus.listeners")
  private let waitingValidations: Atomic<Int> = Atomic(0)
  /// Only the latest change waits for the queue.
  private let pending: Mutex<BrokerConfigLayers?> = Mutex(nil)
  private let applied: Mutex<Applied>

  init(_ started: NodeConfig, bound: [ListenerAddress], server: KafkaServer, security: NodeSecurity, log: Logger) {
    (self.started, self.server, self.security, self.log) = (started, server, security, log)
    self.applied = Mutex(Applied(listeners: zip(started.broker.listeners, bound).map { ($0, $1) }))
  }

  func validate(_ layers: BrokerConfigLayers, done: @escaping @Sendable (ConfigError?) -> Void) {
    guard self.waitingValidations.add(1, ordering: .relaxed).newValue <= Self.waitingValidationsMax else {
      self.waitingValidations.subtract(1, ordering: .relaxed)
      return done(ConfigError("listeners", "Too many listener changes are waiting for validation; retry later."))
    }
    self.queue.async {
      defer { self.waitingValidations.subtract(1, ordering: .relaxed) }
      do { try self.check(layers) } catch { return done(ConfigError("listeners", self.message(error))) }
      done(nil)
    }
  }

  func apply(_ layers: BrokerConfigLayers, waits: Bool) {
    if self.pending.withLock({ exchange(&$0, with: layers) }) == nil {
      self.queue.async { if let layers = self.pending.withLock({ $0.take() }) { self.applied.withLock { self.apply(layers, &$0) } } }
    }
    if waits { self.queue.sync {} }
  }

  func reloadStores() { self.queue.async { self.security.certificates.reload() } }

  // MARK: - Validation

  private func check(_ layers: BrokerConfigLayers) throws {
    let applied = self.applied.withLock { $0 }
    let config = try self.config(layers, [.store, .setup])
    try config.checkKeepsListeners(of: self.started.broker)
    let old = try? self.config(applied.layers ?? layers, [.setup])
    try config.checkTransition(from: old ?? self.config(layers, []))
    var loader = self.loader(config)
    for listener in config.broker.listeners {
      guard let security = config.broker.security.listener(named: listener.name) else { continue }
      let isNew = !applied.listeners.contains { $0.configured.name == listener.name }
      if isNew || config.changesSetup(of: security) { _ = try loader.credentials(of: security) }
      guard isNew else { continue }
      // It accepts nothing before `accept(on:)`.
      _ = try self.server.bind(Self.address(listener))
      self.server.unbind(listener.name)
    }
    let closing = applied.listeners.filter { !config.broker.listeners.contains($0.configured) }.map { $0.configured.name }
    for (name, contexts) in self.security.certificates.listeners where !closing.contains(name) {
      try StoreReplacement(listener: name, contexts, config).check()
    }
  }

  // MARK: - Application

  /// The three parts fail separately, and each keeps its previous state if it does.
  private func apply(_ layers: BrokerConfigLayers, _ applied: inout Applied) {
    let isStarting = applied.layers == nil
    let changed = Self.changedKeys(from: applied.layers ?? BrokerConfigLayers(staticConfig: layers.staticConfig), to: layers)
    applied.layers = layers
    if !changed.isEmpty { self.log.info("dynamic configs changed", metadata: ["keys": "\(changed.joined(separator: ","))"]) }
    guard changed.contains(where: { DynamicBrokerConfig.listenerKind(of: $0) != nil }) else { return }
    self.attempt("connection limits") {
      let config = try (try? self.config(layers, [.limit, .setup])) ?? self.config(layers, [.limit])
      self.server.limitConnections(ServerLimits(config.broker, log: self.log))
    }
    self.attempt("listeners") { try self.applyListeners(self.config(layers, [.store, .setup]), isStarting: isStarting, &applied) }
    for (name, contexts) in self.security.certificates.listeners {
      self.attempt("certificates") {
        let config = try (try? self.config(layers, [.store, .setup])) ?? self.config(layers, [.store])
        guard try StoreReplacement(listener: name, contexts, config).apply() else { return }
        self.log.info("TLS certificates reloaded", metadata: ["listener": "\(name)"])
      }
    }
  }

  private func applyListeners(_ config: DynamicListenerConfig, isStarting: Bool, _ applied: inout Applied) throws {
    try config.checkKeepsListeners(of: self.started.broker)
    for key in config.ignoredKeys { self.log.warning("dynamic config \(key) has no effect: only the static value is used") }
    for (listener, _) in applied.listeners where !config.broker.listeners.contains(listener) {
      self.close(listener.name, &applied)
      self.log.info("listener closed", metadata: ["listener": "\(listener.name)"])
    }
    for listener in config.broker.listeners {
      guard let security = config.broker.security.listener(named: listener.name) else { continue }
      let bound = applied.listeners.first { $0.configured == listener }?.bound
      // At startup the listeners open before the metadata is read, but serve nothing yet.
      guard bound == nil || isStarting && config.changesSetup(of: security) else { continue }
      self.attempt("state of listener \(listener.name)") {
        var loader = self.loader(config)
        let credentials = try loader.credentials(of: security)
        self.close(listener.name, &applied)
        let address = try self.server.bind(bound ?? Self.address(listener), credentials: credentials)
        self.security.certificates.setServerContext(credentials.tls, of: listener.name)
        self.server.accept(on: listener.name)
        applied.listeners.append((listener, address))
        self.log.info("listener opened", metadata: ["listener": "\(address)"])
      }
    }
  }

  private func close(_ name: String, _ applied: inout Applied) {
    self.server.unbind(name)
    self.security.certificates.setServerContext(nil, of: name)
    applied.listeners.removeAll { $0.configured.name == name }
  }

  private func attempt(_ part: String, _ body: () throws -> Void) {
    do { try body() } catch {
      self.log.error("cannot apply dynamic configs, keeping the previous \(part)", metadata: ["reason": "\(self.message(error))"])
    }
  }

  // MARK: - Configuration

  private struct Files: ConfigFiles {
    func text(at path: String) throws(ConfigError) -> String {
      // A pipe or a terminal would block the queue.
      guard Descriptor.isRegularFile(path), path != "-" else { throw ConfigError(path, "\(path) is not a regular file") }
      do { return try TextFile.read(path) } catch { throw ConfigError(path, "\(error)") }
    }
  }

  private func config(_ layers: BrokerConfigLayers, _ kinds: [DynamicBrokerConfig.ListenerKind]) throws -> DynamicListenerConfig {
    let providers = try ConfigProviders(
      layers.staticConfig.settings.mapValues { $0.value }, environment: Process.environment, files: Files())
    return try DynamicListenerConfig(layers, kinds: kinds, providers: providers)
  }

  private func loader(_ config: DynamicListenerConfig) -> SecurityLoader {
    SecurityLoader((config.settings, config.broker), users: self.security.users, log: self.log, failureLog: self.security.failureLog)
  }

  private func message(_ error: any Error) -> String { self.started.settings.redact((error as? StartError)?.message ?? "\(error)") }

  private static func address(_ listener: Listener) -> ListenerAddress {
    ListenerAddress(name: listener.name, host: listener.host, port: Int(listener.port))
  }

  private static func changedKeys(from old: BrokerConfigLayers, to new: BrokerConfigLayers) -> [String] {
    let names = [old.dynamicDefault, old.dynamicBroker, new.dynamicDefault, new.dynamicBroker].flatMap { $0.pairs }.map { $0.name }
    return Set(names).sorted().filter { old.settings(of: $0).first?.value != new.settings(of: $0).first?.value }
  }
}
