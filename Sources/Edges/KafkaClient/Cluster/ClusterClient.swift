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

  private var slots: [BrokerAddress: ConnectionSlot] = [:]
  private var generator: SeededGenerator
  private(set) var topicsOfInterest: Set<String> = []
  private var refreshing: (future: EventLoopFuture<Void>, topics: Set<String>?)?
  private var refreshedAt: NIODeadline?
  private var isClosed = false
  private var watch = ConnectivityWatch()
  var silence = SilenceWatch()
  /// The addresses of all brokers that the cluster ever named.
  private var namedAddresses: Set<BrokerAddress> = []
  /// Who was asked for metadata last.
  private var lastAsked: BrokerAddress?

  /// The connection to one address: there, on its way, or to be tried again after a while.
  private struct ConnectionSlot {
    var connection: BrokerConnection?
    var connecting: EventLoopFuture<BrokerConnection>?
    var backoff: Backoff
    var notBefore: NIODeadline = .uptimeNanoseconds(0)
    /// The next connection finds out whether the last one was closed for lack of a login.
    var checksForSASL: Bool = false
  }

  public init(_ configuration: ClientConfiguration, on eventLoop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()) {
    (self.configuration, self.eventLoop) = (configuration, eventLoop)
    var system = SystemRandomNumberGenerator()
    self.generator = SeededGenerator(seed: system.next())
  }

  /// A wait with this client's own jitter.
  public func delay(_ backoff: inout Backoff) -> TimeAmount {
    .nanoseconds(backoff.next(using: &self.generator).wholeNanoseconds)
  }

  // MARK: Connections

  /// Since when no broker can be reached, though one could before; nil while one can.
  public var unreachableSince: Instant? { self.watch.unreachableSince }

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
    return self.connection(to: broker.address)
  }

  /// The open connection to a broker, if there is one now.
  public func openConnection(to node: Int32) -> BrokerConnection? {
    guard let broker = self.metadata.brokers[node], let connection = self.slots[broker.address]?.connection, connection.isOpen
    else { return nil }
    return connection
  }

  private func connection(to address: BrokerAddress) -> EventLoopFuture<BrokerConnection> {
    self.eventLoop.preconditionInEventLoop()
    if self.isClosed { return self.eventLoop.makeFailedFuture(KafkaError(.closed, "the client is closed")) }
    let fresh = Backoff(base: self.configuration.reconnectBackoff, maximum: self.configuration.reconnectBackoffMax)
    var slot = self.slots[address] ?? ConnectionSlot(backoff: fresh)
    if let connection = slot.connection, connection.isOpen { return self.eventLoop.makeSucceededFuture(connection) }
    if let connecting = slot.connecting { return connecting }
    let checksForSASL = slot.checksForSASL
    let attempt =
      slot.notBefore > .now()
      ? self.eventLoop.scheduleTask(deadline: slot.notBefore) {}.futureResult.flatMap {
        BrokerConnection.connect(to: address, self.configuration, on: self.eventLoop, checksForSASL: checksForSASL)
      }
      : BrokerConnection.connect(to: address, self.configuration, on: self.eventLoop, checksForSASL: checksForSASL)
    slot.connecting = attempt
    slot.connection = nil
    self.slots[address] = slot
    attempt.whenComplete { self.finishedConnecting(to: address, $0) }
    return attempt
  }

  private func finishedConnecting(to address: BrokerAddress, _ result: Result<BrokerConnection, any Error>) {
    self.slots[address]?.connecting = nil
    switch result {
    case .success(let connection):
      if self.isClosed { return connection.close(KafkaError(.closed, "the client is closed")) }
      self.slots[address]?.connection = connection
      self.slots[address]?.backoff.reset()
      if self.pinnedAddress == nil { self.watchForSilence() }
      connection.onClose = { [weak self, weak connection] reason, wasBusy in
        guard let self else { return }
        self.slots[address]?.checksForSASL = connection?.mayRequireSASL == true
        self.wait(beforeReconnectingTo: address)
        self.tell(self.watch.closed(address, reason, wasBusy: wasBusy, isNamed: self.isNamed(address), now: MonotonicClock.now()))
      }
      self.tell(self.watch.connected(to: address))
    case .failure(let error):
      if KafkaError(wrapping: error).isRetriable { self.slots[address]?.checksForSASL = false }
      self.wait(beforeReconnectingTo: address)
      self.tell(self.watch.failed(address, KafkaError(wrapping: error), isNamed: self.isNamed(address), now: MonotonicClock.now()))
    }
  }

  private func wait(beforeReconnectingTo address: BrokerAddress) {
    guard let wait = self.slots[address]?.backoff.next(using: &self.generator) else { return }
    self.slots[address]?.connection = nil
    self.slots[address]?.notBefore = .now() + .nanoseconds(wait.wholeNanoseconds)
  }

  var openConnections: [BrokerConnection] { self.slots.values.compactMap(\.connection).filter(\.isOpen) }

  /// Whether the cluster goes on without the broker that has the oldest request of this connection: it names it no more, though it did, or
  /// the request is for a leader, and it leads nothing that is of interest.
  func isAbandoned(_ connection: BrokerConnection) -> Bool {
    guard let broker = self.metadata.brokers.values.first(where: { $0.address == connection.address }) else {
      return self.namedAddresses.contains(connection.address)
    }
    if !connection.owesLeader { return false }
    return !self.metadata.topics.values.contains { $0.partitions.contains { $0?.leader == broker.nodeID } }
  }

  /// An open connection with little to do, or else the first address that answers: known brokers, then the bootstrap list. Brokers that owe
  /// an answer for long come last, and so does the one at `last`.
  public func anyConnection(last: BrokerAddress? = nil) -> EventLoopFuture<BrokerConnection> {
    if let pinnedAddress { return self.connection(to: pinnedAddress) }
    let avoided = self.openConnections.filter { $0.address == last || $0.isSilent }.map(\.address)
    let open = self.openConnections.filter { !avoided.contains($0.address) }
    if let connection = open.min(by: { $0.pendingCount < $1.pendingCount }) { return self.eventLoop.makeSucceededFuture(connection) }
    var addresses = self.metadata.brokers.values.map(\.address).shuffled(using: &self.generator)
    for address in self.configuration.bootstrap where !addresses.contains(address) { addresses.append(address) }
    addresses = addresses.filter { !avoided.contains($0) } + avoided
    return ConnectionRace(addresses, on: self.eventLoop) { self.connection(to: $0) }.run()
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
    self.stopWatching()
    let slots = self.slots
    self.slots = [:]
    for slot in slots.values { slot.connection?.close(KafkaError(.closed, "the client was closed")) }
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
    self.eventLoop.preconditionInEventLoop()
    if let refreshing = self.refreshing {
      let covered = refreshing.topics.map { known in topics.map { known.isSuperset(of: $0) } ?? false } ?? true
      if covered { return refreshing.future }
      let over = refreshing.future.flatMapError { _ in self.eventLoop.makeSucceededVoidFuture() }
      return over.flatMap { self.refreshMetadata(topics: topics, elsewhere: elsewhere) }
    }
    let future = self.anyConnection(last: elsewhere ? self.lastAsked : nil).flatMap {
      self.lastAsked = $0.address
      return self.configuration.asksControllers ? self.askForControllers(on: $0) : self.askForMetadata(topics, on: $0)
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

  func askForMetadata(_ topics: Set<String>?, on connection: BrokerConnection) -> EventLoopFuture<Void> {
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
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "metadata") }
      // A broker that has just started may know nobody yet; an answer without brokers would cut us off.
      if response.brokers.isEmpty { throw KafkaError(.leaderNotAvailable, "the cluster metadata lists no brokers yet; try again") }
      self.metadata.merge(response, namesAllTopics: topics == nil)
      self.namedAddresses.formUnion(self.metadata.brokers.values.map(\.address))
    }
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
    _ request: Request, to target: Target, timeout: Duration? = nil
  ) async throws(KafkaError) -> Request.Response {
    try await self.onLoop { self.connection(to: target).flatMap { $0.send(request, timeout: timeout) } }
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

  /// Repeats `attempt` after retriable errors, with growing waits, until `operationTimeout` is over.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func retrying<Value: Sendable>(
    _ operation: String, _ attempt: () async throws(KafkaError) -> Value
  ) async throws(KafkaError) -> Value {
    let start = NIODeadline.now()
    let deadline = start + .nanoseconds(self.configuration.operationTimeout.wholeNanoseconds)
    let connectionDeadline = min(deadline, start + .nanoseconds(self.configuration.unreachableTimeout.wholeNanoseconds))
    var backoff = Backoff(base: self.configuration.retryBackoff, maximum: self.configuration.retryBackoffMax)
    var system = SystemRandomNumberGenerator()
    var generator = SeededGenerator(seed: system.next())
    while true {
      do throws(KafkaError) {
        return try await attempt()
      } catch {
        guard error.isRetriable, self.pinnedAddress == nil else { throw error }
        let wait = backoff.next(using: &generator)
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
