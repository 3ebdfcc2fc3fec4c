import Broker
import CommandSupport
import ConfigCore
import Dispatch
import Logging
import NIOServer
import Synchronization
import TLS

/// Applies dynamic configs to a node's connection limits, key stores and listeners. Reads files and resolves names on its own queue.
final class ListenerReconfigurer: ListenerReconfiguring {
  private struct Applied {
    var layers: BrokerConfigLayers?
    /// The open broker listeners.
    var listeners: [Listener]
    /// The stored values that were last applied, by listener name.
    var values: [String: ConfigValues] = [:]
    /// The listeners that are closed because their stored values failed.
    var failed: Set<String> = []
  }

  private static let waitingValidationsMax: Int = 64

  private let started: NodeConfig
  /// The addresses of the static listeners, those of the broker first.
  private let bound: [ListenerAddress]
  private let closeHTTP: @Sendable () -> Void
  private let server: KafkaServer
  private let security: NodeSecurity
  private let log: Logger
  private let queue: DispatchQueue = DispatchQueue(label: "apus.listeners")
  private let waitingValidations: Atomic<Int> = Atomic(0)
  /// Only the latest change waits for the queue.
  private let pending: Mutex<BrokerConfigLayers?> = Mutex(nil)
  private let applied: Mutex<Applied>
  /// Apart from `applied`, which is locked while files are read.
  private let firstFailed: Mutex<String?> = Mutex(nil)

  init(
    _ started: NodeConfig, bound: [ListenerAddress], server: KafkaServer, security: NodeSecurity, log: Logger,
    closeHTTP: @escaping @Sendable () -> Void
  ) {
    (self.started, self.server, self.security, self.log) = (started, server, security, log)
    (self.bound, self.closeHTTP) = (bound, closeHTTP)
    self.applied = Mutex(Applied(listeners: started.broker.listeners))
  }

  var failedListener: String? { self.firstFailed.withLock { $0 } }

  func validate(_ layers: BrokerConfigLayers, done: @escaping @Sendable (ConfigError?) -> Void) {
    guard self.waitingValidations.add(1, ordering: .relaxed).newValue <= Self.waitingValidationsMax else {
      self.waitingValidations.subtract(1, ordering: .relaxed)
      return done(ConfigError(Keys.network.listeners.name, "Too many listener changes are waiting for validation; retry later."))
    }
    self.queue.async {
      defer { self.waitingValidations.subtract(1, ordering: .relaxed) }
      do { try self.check(layers) } catch { return done(ConfigError(Keys.network.listeners.name, self.message(error))) }
      done(nil)
    }
  }

  func apply(_ layers: BrokerConfigLayers, waits: Bool) {
    if self.pending.withLock({ exchange(&$0, with: layers) }) == nil {
      self.queue.async { if let layers = self.pending.withLock({ $0.take() }) { self.applied.withLock { self.apply(layers, &$0) } } }
    }
    if waits { self.queue.sync {} }
  }

  func reloadStores() {
    self.queue.async {
      self.security.certificates.reload()
      self.applied.withLock { if let layers = $0.layers, !$0.failed.isEmpty { self.applyListeners(layers, isStarting: false, &$0) } }
    }
  }

  // MARK: - Validation

  private func check(_ layers: BrokerConfigLayers) throws {
    let applied = self.applied.withLock { $0 }
    let config = try self.config(layers, [.store, .setup])
    try config.checkKeepsListeners(of: self.started.broker)
    let old = try? self.config(applied.layers ?? layers, [.setup])
    try config.checkTransition(from: old ?? self.config(layers, []), closed: applied.failed)
    var loader = self.loader(config)
    // A listener that has failed must not block changes that are only for other listeners.
    let changed = Self.changedKeys(from: applied.layers ?? layers, to: layers)
    let untouched = applied.failed.filter { name in
      changed.allSatisfy { $0.hasPrefix("listener.name.") && !$0.hasPrefix("listener.name.\(name.lowercased()).") }
    }
    for listener in config.broker.listeners where !untouched.contains(listener.name) {
      guard let security = config.broker.security.listener(named: listener.name) else { continue }
      let isNew = !applied.listeners.contains { $0.name == listener.name }
      if isNew || config.changesSetup(of: security) { _ = try loader.credentials(of: security) }
      guard isNew else { continue }
      // It accepts nothing before `accept(on:)`.
      _ = try self.server.bind(Self.address(listener), isFloating: self.isFloating(listener.name))
      self.server.unbind(listener.name)
    }
    let closing = applied.listeners.filter { !config.broker.listeners.contains($0) }.map { $0.name }
    for (name, contexts) in self.security.certificates.listeners where !closing.contains(name) && !untouched.contains(name) {
      try StoreReplacement(listener: name, contexts, config).check()
    }
  }

  // MARK: - Application

  /// The limits and each listener fail separately.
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
    self.applyListeners(layers, isStarting: isStarting, &applied)
  }

  private func applyListeners(_ layers: BrokerConfigLayers, isStarting: Bool, _ applied: inout Applied) {
    let inFile = self.started.broker.listeners
    let whole = Result {
      let config = try self.config(layers, [.store, .setup])
      try config.checkKeepsListeners(of: self.started.broker)
      return config
    }
    var wanted = applied.listeners + inFile.filter { listener in !applied.listeners.contains { $0.name == listener.name } }
    self.attempt("listeners that they do not secure") {
      let config = try whole.get()
      for key in config.ignoredKeys { self.log.warning("dynamic config \(key) has no effect: only the static value is used") }
      wanted = config.broker.listeners
    }
    for listener in applied.listeners where !wanted.contains(listener) {
      self.close(listener.name, &applied)
      self.log.info("listener closed", metadata: ["listener": "\(listener.name)"])
    }
    for listener in wanted {
      let (name, stored) = (listener.name, StoredListenerConfig(listener, layers, started: self.started.broker))
      let isOpen = applied.listeners.contains(listener)
      do {
        if let conflict = stored.conflict { throw conflict }
        let config = try inFile.contains(listener) ? (try? whole.get()) ?? self.config(stored.layers, [.store, .setup]) : whole.get()
        // At startup the listeners open before the metadata is read. They serve nothing yet, but their logins must not survive.
        if !isOpen || isStarting && !stored.values.isEmpty { try self.open(listener, config, &applied) }
        try self.replaceStores(of: name, config)
        applied.values[name] = stored.values
        applied.failed.remove(name)
      } catch {
        if self.mustClose(name, stored, isOpen: isOpen, after: error, &applied) { self.close(name, &applied) }
      }
    }
    let others = self.security.certificates.listeners.map { $0.name }.filter { name in !wanted.contains { $0.name == name } }
    for name in others { self.applyStores(of: name, layers, &applied) }
    applied.failed.formIntersection(wanted.map { $0.name } + others)
    let failed = self.bound.first { applied.failed.contains($0.name) }?.name
    self.firstFailed.withLock { $0 = failed }
  }

  /// For controller listeners, the HTTP listener, and listeners that this node only connects to.
  private func applyStores(of name: String, _ layers: BrokerConfigLayers, _ applied: inout Applied) {
    let stored = StoredListenerConfig(storesOf: name, layers)
    func replace() throws { try self.replaceStores(of: name, self.config(stored.layers, [.store])) }
    let address = self.bound.first { $0.name == name && $0.role == .controller }
    guard address != nil || name == self.started.broker.security.http?.name else { return self.attempt("certificates", replace) }
    let isOpen = !applied.failed.contains(name)
    do {
      try replace()
      if !isOpen, let address, let credentials = self.security.credentials(of: name) { try self.listen(address, credentials) }
      applied.values[name] = stored.values
      applied.failed.remove(name)
    } catch {
      guard self.mustClose(name, stored, isOpen: isOpen, after: error, &applied) else { return }
      if address == nil { self.closeHTTP() } else { self.server.unbind(name) }
    }
  }

  /// Logs and records the failure.
  private func mustClose(
    _ name: String, _ stored: StoredListenerConfig, isOpen: Bool, after error: any Error, _ applied: inout Applied
  ) -> Bool {
    let mustClose = !isOpen || !stored.isSatisfied(by: applied.values[name] ?? [:])
    if mustClose { applied.failed.insert(name) }
    let result = mustClose ? "listener \(name) is closed" : "keeping the previous state of listener \(name)"
    self.log.error("cannot apply dynamic configs, \(result)", metadata: ["reason": "\(self.message(error))"])
    return mustClose
  }

  private func replaceStores(of name: String, _ config: DynamicListenerConfig) throws {
    guard let contexts = self.security.certificates.listeners.first(where: { $0.name == name })?.contexts,
      try StoreReplacement(listener: name, contexts, config).apply()
    else { return }
    self.log.info("TLS certificates reloaded", metadata: ["listener": "\(name)"])
  }

  private func open(_ listener: Listener, _ config: DynamicListenerConfig, _ applied: inout Applied) throws {
    guard let security = config.broker.security.listener(named: listener.name) else {
      throw ConfigError(Keys.network.listeners.name, "listener \(listener.name) has no security protocol")
    }
    var loader = self.loader(config)
    let credentials = try loader.credentials(of: security)
    self.close(listener.name, &applied)
    let bound = zip(self.started.broker.listeners, self.bound).first { $0.0 == listener }?.1
    try self.listen(bound ?? Self.address(listener), credentials)
    self.security.certificates.setServerContext(credentials.tls, of: listener.name)
    applied.listeners.append(listener)
  }

  private func listen(_ address: ListenerAddress, _ credentials: ListenerCredentials) throws {
    let bound = try self.server.bind(address, credentials: credentials, isFloating: self.isFloating(address.name))
    self.server.accept(on: address.name)
    self.log.info("listener opened", metadata: ["listener": "\(bound)"])
  }

  private func isFloating(_ name: String) -> Bool { self.started.broker.floating?.listeners.contains { $0.name == name } == true }

  private func close(_ name: String, _ applied: inout Applied) {
    self.server.unbind(name)
    self.security.certificates.setServerContext(nil, of: name)
    applied.listeners.removeAll { $0.name == name }
    applied.values[name] = nil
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
