import AccessControl
import Base
import Model
import NIOCore
import NIOPosix
import Wire

/// The cluster as one client sees it: a connection per broker, made when needed, and the metadata that says who leads what.
///
/// Belongs to one event loop; every method is called on it, unless it is `async`.
public final class ClusterClient: @unchecked Sendable {
  /// Where a request goes.
  public enum Target: Hashable, Sendable {
    /// Whichever broker answers.
    case any
    case controller
    case node(Int32)
    /// That broker, or whichever answers if it is not there.
    case preferably(Int32)
  }

  public let configuration: ClientConfiguration
  public let eventLoop: any EventLoop
  public private(set) var metadata = ClusterMetadata()
  /// Whether asking for a topic may create it.
  public var allowsTopicCreation = false
  /// Runs on the loop after metadata changed.
  public var onMetadata: (() -> Void)?
  /// Runs on the loop after a broker was lost, or found to be unreachable, or came back.
  public var onConnectivity: ((ConnectivityChange) -> Void)?

  /// If set, every request goes to this address and is tried once. Set it before the first request.
  var pinnedAddress: BrokerAddress?

  let pool: ConnectionPool
  /// Extra connections for metadata during a failover, while every connection of `pool` has a request that others would wait behind.
  private let sidePool: ConnectionPool
  private var sideCleanup: Scheduled<Void>?
  private(set) lazy var failover: FailoverWatch = FailoverWatch(self)
  var roster: BrokerRoster = BrokerRoster()
  private var generator: SeededGenerator
  private(set) var topicsOfInterest: Set<String> = []
  private var refreshing: (future: EventLoopFuture<Void>, topics: Set<String>?)?
  private var refreshedAt: NIODeadline?
  private var isClosed = false
  private var watch = ConnectivityWatch()
  /// Who was asked for metadata last.
  private var lastAsked: BrokerAddress?
  private var needsBootstrap: Bool = false
  private var activeController: BrokerAddress?

  public init(_ configuration: ClientConfiguration, on eventLoop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()) {
    (self.configuration, self.eventLoop) = (configuration, eventLoop)
    var system = SystemRandomNumberGenerator()
    self.generator = SeededGenerator(seed: system.next())
    self.pool = ConnectionPool(configuration, on: eventLoop)
    self.sidePool = ConnectionPool(configuration, on: eventLoop)
    self.pool.onEvent = { [weak self] in self?.handle($1, at: $0) }
    for pool in [self.pool, self.sidePool] { pool.onWait = { [weak self] in self?.failover.check(at: $0) } }
  }

  /// A wait with this client's own jitter.
  public func delay(_ backoff: inout Backoff) -> TimeAmount {
    .nanoseconds(backoff.next(using: &self.generator).wholeNanoseconds)
  }

  // MARK: Connections

  /// Since when no broker can be reached, though one could before; nil while one can.
  public var unreachableSince: Instant? { self.watch.unreachableSince }

  package var hasConnected: Bool { self.watch.hasConnected }

  private func tell(_ change: ConnectivityChange?) {
    if let change, !self.isClosed { self.onConnectivity?(change) }
  }

  /// Whether a broker has this address. Until the cluster has named its brokers, the addresses of the bootstrap list are taken for theirs.
  private func isNamed(_ address: BrokerAddress) -> Bool {
    let brokers = self.metadata.brokers
    return brokers.isEmpty || brokers.values.contains { $0.address == address }
  }

  /// The connection to a broker of the cluster. Fails with `.connection` if the broker is unknown or does not answer.
  public func connection(to node: Int32) -> EventLoopFuture<BrokerConnection> {
    guard let broker = self.metadata.brokers[node] else {
      return self.eventLoop.makeFailedFuture(KafkaError(.connection, "broker \(node) is not in the cluster metadata"))
    }
    let connection = self.pool.connection(to: broker.address, isRequired: true)
    guard let identity = BrokerIdentity(clusterID: self.metadata.clusterID, nodeID: node) else { return connection }
    return connection.flatMap { [pause = self.configuration.reconnectBackoff] in identity.check(on: $0, pause: pause) }
  }

  /// The open connection to a broker, if there is one now.
  public func openConnection(to node: Int32) -> BrokerConnection? {
    guard let connection = self.metadata.brokers[node].flatMap({ self.pool.openConnection(to: $0.address) }) else { return nil }
    if connection.confirmedIdentity?.nodeID == node { return connection }
    return BrokerIdentity(clusterID: self.metadata.clusterID, nodeID: node)?.needsCheck(on: connection) == true ? nil : connection
  }

  private func handle(_ event: ConnectionPool.Event, at address: BrokerAddress) {
    let (isNamed, now) = (self.isNamed(address), MonotonicClock.now())
    switch event {
    case .connected: self.tell(self.watch.connected(to: address))
    case .failed(let error): self.tell(self.watch.failed(address, error, isNamed: isNamed, now: now))
    case .closed(let reason, let wasBusy): self.tell(self.watch.closed(address, reason, wasBusy: wasBusy, isNamed: isNamed, now: now))
    }
  }

  var watchedConnections: [BrokerConnection] { self.pool.watched + self.sidePool.watched }

  /// Whether there can be another broker to ask about one that does not respond.
  var knowsSeveralAddresses: Bool { self.pinnedAddress == nil && max(self.roster.addressCount, self.configuration.bootstrap.count) > 1 }

  /// The brokers in the metadata, in order, without those that are known to have been fenced since.
  var liveNodes: [Int32] {
    self.metadata.brokers.values.filter { !self.roster.isFenced($0.address, now: .now()) }.map { $0.nodeID }.sorted()
  }

  /// An open connection with little to do, or else the first address that answers: known brokers, then the bootstrap list. The broker at
  /// `last` comes after the others, and brokers that are silent or fenced come last.
  public func anyConnection(last: BrokerAddress? = nil) -> EventLoopFuture<BrokerConnection> {
    if let pinnedAddress { return self.pool.connection(to: pinnedAddress) }
    let open = self.pool.open.filter { !self.roster.isUnlisted($0.address) && self.rank($0.address, last: last, in: self.pool) == 0 }
    if let connection = open.min(by: { $0.pendingCount < $1.pendingCount }) { return self.eventLoop.makeSucceededFuture(connection) }
    return self.race(in: self.pool, last: last, headStart: .milliseconds(250))
  }

  /// A connection on which a request waits behind no other. Opens an extra one if necessary.
  func idleConnection(last: BrokerAddress?) -> EventLoopFuture<BrokerConnection> {
    self.sideCleanup?.cancel()
    self.sideCleanup = self.eventLoop.scheduleTask(in: .seconds(10)) { [weak self] in
      for connection in self?.sidePool.open ?? [] { connection.close(KafkaError(.connection, "the connection is no longer needed")) }
    }
    // An address that the cluster does not name could be another name of the silent broker.
    let main = self.pool.open.filter { self.isNamed($0.address) && self.rank($0.address, last: last, in: self.pool) == 0 }
    let side = self.sidePool.open.filter { $0.address != last && !self.roster.isFenced($0.address, now: .now()) }
    if let idle = (side + main).first(where: { $0.pendingCount == 0 }) { return self.eventLoop.makeSucceededFuture(idle) }
    return self.race(in: self.sidePool, last: last, headStart: .milliseconds(100))
  }

  /// Orders addresses by how likely they are to respond with current metadata. 0 is best.
  private func rank(_ address: BrokerAddress, last: BrokerAddress?, in pool: ConnectionPool) -> Int {
    if pool.isStalled(address) || self.roster.isFenced(address, now: .now()) { return 3 }
    return self.pool.isStalled(address) ? 2 : address == last ? 1 : 0
  }

  private func race(
    in pool: ConnectionPool, last: BrokerAddress?, headStart: TimeAmount, prefersBootstrap: Bool = false
  ) -> EventLoopFuture<BrokerConnection> {
    let (brokers, bootstrap) = (self.metadata.brokers.values.map(\.address).shuffled(using: &self.generator), self.configuration.bootstrap)
    var seen: Set<BrokerAddress> = []
    let addresses = (prefersBootstrap ? bootstrap + brokers : brokers + bootstrap).filter { seen.insert($0).inserted }
    let ranked = addresses.map { (address: $0, rank: self.rank($0, last: last, in: pool)) }.sorted { $0.rank < $1.rank }
    return ConnectionRace(ranked.map { $0.address }, headStart: headStart, on: self.eventLoop) { pool.connection(to: $0) }.run()
  }

  public func connection(to target: Target) -> EventLoopFuture<BrokerConnection> {
    switch self.pinnedAddress == nil ? target : .any {
    case .any: self.anyConnection()
    case .node(let node): self.connection(to: node)
    case .preferably(let node):
      // Before the cluster has named its brokers, none of them is known to be missing.
      (self.metadata.brokers[node] == nil ? self.refreshMetadata() : self.eventLoop.makeSucceededVoidFuture())
        .flatMap { self.connection(to: node) }.flatMapError { _ in self.anyConnection() }
    case .controller:
      if self.metadata.controllerID >= 0 {
        self.connection(to: self.metadata.controllerID)
      } else {
        self.refreshMetadata().flatMap {
          // A KRaft cluster may name no controller to clients: any broker forwards.
          self.metadata.controllerID >= 0 ? self.connection(to: self.metadata.controllerID) : self.anyConnection()
        }
      }
    }
  }

  /// Closes every connection; what waits fails with `.closed`.
  public func close() {
    guard !self.isClosed else { return }
    self.isClosed = true
    self.failover.stop()
    self.sideCleanup?.cancel()
    self.pool.close()
    self.sidePool.close()
  }

  // MARK: Metadata

  /// True if nothing is known yet, or what is known is older than `metadataMaxAge`.
  public var metadataIsStale: Bool {
    guard let refreshedAt = self.refreshedAt else { return true }
    return .now() - refreshedAt > .nanoseconds(self.configuration.metadataMaxAge.wholeNanoseconds)
  }

  /// Keeps `topic` in every later refresh.
  public func follow(_ topic: String) { self.topicsOfInterest.insert(topic) }
  public func unfollow(_ topic: String) { self.topicsOfInterest.remove(topic) }

  /// Asks for the topics that are followed. Calls that come while one is under way share its answer, unless topics were added since.
  ///
  /// - Parameter elsewhere: another broker than the last time is asked, if there is one. What the last one told has proved wrong, and one
  ///   that is cut off from the controllers goes on to tell what it knew.
  public func refreshMetadata(elsewhere: Bool = false) -> EventLoopFuture<Void> {
    self.refreshMetadata(topics: self.topicsOfInterest, elsewhere: elsewhere)
  }

  /// Asks for `topics`; nil is every topic of the cluster.
  public func refreshMetadata(topics: Set<String>?, elsewhere: Bool = false) -> EventLoopFuture<Void> {
    self.refreshMetadata(topics: topics, elsewhere: elsewhere, replacing: false)
  }

  /// - Parameter replacing: the response replaces what is known of `topics`, even with an error. Until it arrives, others who share
  ///   this client still find them.
  func refreshMetadata(topics: Set<String>?, elsewhere: Bool, replacing: Bool) -> EventLoopFuture<Void> {
    self.eventLoop.preconditionInEventLoop()
    if let refreshing = self.refreshing {
      let covered = refreshing.topics.map { known in topics.map { known.isSuperset(of: $0) } ?? false } ?? true
      if covered, !replacing { return refreshing.future }
      let over = refreshing.future.flatMapError { _ in self.eventLoop.makeSucceededVoidFuture() }
      return over.flatMap { self.refreshMetadata(topics: topics, elsewhere: elsewhere, replacing: replacing) }
    }
    let future = self.metadataConnection(elsewhere: elsewhere).flatMap {
      self.lastAsked = $0.address
      return self.askForMetadata(topics, on: $0, replacing: replacing)
    }
    self.refreshing = (future, topics)
    future.whenComplete { result in
      self.refreshing = nil
      if case .success = result {
        self.refreshedAt = .now()
        self.onMetadata?()
      }
    }
    return future
  }

  private func metadataConnection(elsewhere: Bool) -> EventLoopFuture<BrokerConnection> {
    if self.needsBootstrap, self.pinnedAddress == nil {
      self.needsBootstrap = false
      return self.race(in: self.pool, last: nil, headStart: .milliseconds(100), prefersBootstrap: true)
    }
    guard elsewhere else { return self.anyConnection() }
    let last = self.lastAsked
    let isAfterFailure = !self.metadataIsStale && self.knowsSeveralAddresses
    return self.anyConnection(last: last).flatMap { connection in
      // A fetch that waits for records would delay the response by up to `fetch.max.wait.ms`.
      isAfterFailure && connection.isWaitingAtBroker ? self.idleConnection(last: last) : self.eventLoop.makeSucceededFuture(connection)
    }
  }

  func askForMetadata(_ topics: Set<String>?, on connection: BrokerConnection, replacing: Bool = false) -> EventLoopFuture<Void> {
    if self.configuration.asksControllers { return self.askForControllers(on: connection) }
    let version: Int16
    do throws(KafkaError) {
      version = try connection.versions.version(of: MetadataRequest.self)
    } catch {
      return self.eventLoop.makeFailedFuture(error)
    }
    var request = MetadataRequest()
    request.topics = topics.map { $0.sorted().map { MetadataRequest.MetadataRequestTopic(name: $0) } }
    // In version 0 the empty list meant every topic, and null could not be said.
    if version == 0, topics == nil { request.topics = [] }
    request.allowAutoTopicCreation = self.allowsTopicCreation
    return connection.send(request).flatMapThrowing { response in
      if response.errorCode == .rebootstrapRequired { throw self.rebootstrap(after: connection) }
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "metadata") }
      // A broker that has just started may know nobody yet; an answer without brokers would cut us off.
      if response.brokers.isEmpty { throw KafkaError(.leaderNotAvailable, "the cluster metadata lists no brokers yet; try again") }
      if replacing { for topic in topics ?? [] { self.forget(topic: topic) } }
      self.metadata.merge(response, namesAllTopics: topics == nil)
      self.updateRoster()
    }
  }

  private func updateRoster() {
    self.roster.observe(listed: Dictionary(self.metadata.brokers.values.map { ($0.address, $0.nodeID) }) { $1 }, now: .now())
  }

  /// Makes the next metadata request go to the bootstrap list (KIP-1102). Unlike the Java client this one keeps its connections: closing
  /// them would repeat the requests in flight.
  private func rebootstrap(after connection: BrokerConnection) -> KafkaError {
    self.needsBootstrap = true
    return KafkaError(.connection, "\(connection.address) asked the client to bootstrap again (REBOOTSTRAP_REQUIRED)")
  }

  private func askForControllers(on connection: BrokerConnection) -> EventLoopFuture<Void> {
    guard connection.versions.commonVersion(of: DescribeClusterRequest.self) ?? 0 >= 1 else {
      return self.eventLoop.makeFailedFuture(KafkaError(.unsupportedVersion, "the node is too old to list the cluster's controllers"))
    }
    return connection.send(DescribeClusterRequest(endpointType: DescribeClusterRequest.controllers)).flatMapThrowing { response in
      if response.errorCode != .none {
        throw KafkaError(response.errorCode, response.errorMessage, about: "the controllers", needs: .alter)
      }
      if response.brokers.isEmpty { throw KafkaError(.leaderNotAvailable, "the controller list is not available yet; try again") }
      self.metadata.merge(controllers: response)
      self.updateRoster()
      // Controllers are never fenced. One that has lost the leadership has been replaced all the same.
      guard let active = self.metadata.brokers[response.controllerId]?.address else { return }
      if let former = self.activeController, former != active { self.roster.markFenced(former, now: .now()) }
      self.activeController = active
    }
  }

  /// Takes the leader that a refusal named (KIP-951). True if that was news.
  @discardableResult
  public func observe(leader: Int32, leaderEpoch: Int32, of partition: TopicPartition) -> Bool {
    self.metadata.observe(leader: leader, leaderEpoch: leaderEpoch, of: partition)
  }
  public func observe(node: Int32, host: String, port: Int32, rack: String?) {
    self.metadata.observe(node: node, host: host, port: port, rack: rack)
  }
  public func forget(topic: String) { self.metadata.forget(topic: topic) }

  // MARK: From async code

  /// Runs `body` on the loop and waits for its future.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func onLoop<Value: Sendable>(
    _ body: @escaping @Sendable () -> EventLoopFuture<Value>
  ) async throws(KafkaError) -> Value {
    let future = self.eventLoop.flatSubmit(body)
    let result: Result<Value, KafkaError> = await withUnsafeContinuation { continuation in
      future.whenComplete { continuation.resume(returning: $0.mapError { KafkaError(wrapping: $0) }) }
    }
    return try result.get()
  }

  /// Sends one request and waits for its answer, without trying again.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func send<Request: ApiRequest>(
    _ request: Request, to target: Target, notAbove limit: Int16 = .max, timeout: Duration? = nil
  ) async throws(KafkaError) -> Request.Response {
    try await self.onLoop { self.connection(to: target).flatMap { $0.send(request, notAbove: limit, timeout: timeout) } }
  }

  /// The same, with the version that was spoken: some answers mean less in older ones.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func sendTellingVersion<Request: ApiRequest>(
    _ request: Request, to target: Target
  ) async throws(KafkaError) -> (response: Request.Response, version: Int16) {
    try await self.onLoop {
      self.connection(to: target).flatMap { connection in
        connection.send(request).map { ($0, connection.versions.commonVersion(of: Request.self) ?? 0) }
      }
    }
  }

  /// The version of a request that a node and this client speak; 0 if there is none.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func commonVersion<Request: ApiRequest>(of request: Request.Type, with target: Target) async throws(KafkaError) -> Int16 {
    try await self.onLoop { self.connection(to: target).map { $0.versions.commonVersion(of: request) ?? 0 } }
  }

  /// `retrying` for a request that changes something. After a timeout, nobody knows whether it did.
  func changing<Value: Sendable>(_ operation: String, _ attempt: () async throws(KafkaError) -> Value) async throws(KafkaError) -> Value {
    do throws(KafkaError) {
      return try await self.retrying(operation, attempt)
    } catch {
      guard error.kind == .timeout else { throw error }
      throw KafkaError(.timeout, "\(error). It may still take effect; `apus cluster status` shows whether a controller is active")
    }
  }

  /// Repeats `attempt` after retriable errors, with growing waits, until `operationTimeout` is over.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func retrying<Value: Sendable>(
    _ operation: String, _ attempt: () async throws(KafkaError) -> Value
  ) async throws(KafkaError) -> Value {
    let start = NIODeadline.now()
    let deadline = start + .nanoseconds(self.configuration.operationTimeout.wholeNanoseconds)
    let unreachableTimeout = TimeAmount.nanoseconds(self.configuration.unreachableTimeout.wholeNanoseconds)
    var connectionDeadline = min(deadline, start + unreachableTimeout)
    var backoff = Backoff(base: self.configuration.retryBackoff, maximum: self.configuration.retryBackoffMax)
    var system = SystemRandomNumberGenerator()
    var generator = SeededGenerator(seed: system.next())
    while true {
      do throws(KafkaError) {
        return try await attempt()
      } catch {
        guard error.isRetriable, self.pinnedAddress == nil else { throw error }
        let wait = backoff.next(after: error, now: MonotonicClock.now(), using: &generator)
        // Some broker has just responded, however long the operation has taken so far.
        if error.code != nil || error.isAbandonment { connectionDeadline = min(deadline, .now() + unreachableTimeout) }
        let next = NIODeadline.now() + .nanoseconds(wait.wholeNanoseconds)
        if error.kind == .connection, next > connectionDeadline { throw error }
        if next > deadline {
          throw KafkaError(error.kind, "\(operation) did not succeed within \(self.configuration.operationTimeout): \(error)")
        }
        do { try await Task.sleep(for: wait) } catch { throw KafkaError(.cancelled, "\(operation) was cancelled") }
        // The controller has moved, or the node that was taken for it is gone: ask who it is now.
        // Or a topic was made since, and is named by an id that is not known here.
        if error.code == .notController || error.code == .unknownTopicId || error.kind == .connection || error.kind == .timeout {
          _ = try? await self.onLoop { self.refreshMetadata() }
        }
      }
    }
  }
}
