import AccessControl
import Base
import Broker
import ConfigCore
import Environment
import NIOCore
import NIONetwork
import NIOPosix
import Synchronization
import TLS

/// The listeners of a node and the event loops behind them.
///
/// `init` makes the threads, `bind` takes the ports, `serve` begins to accept: between the last two the node can open its log while
/// clients queue in the kernel. `stop` ends it all and blocks.
public final class KafkaServer: Sendable {
  /// What the connections of one listener share.
  private struct Acceptor: Sendable {
    var name: String
    var role: ListenerRole
    var credentials: ListenerCredentials
    /// Nil on a plaintext listener.
    var unauthenticated: UnauthenticatedConnections?
  }

  /// A closure that is stored in a `Mutex` directly gets wrapped once more at every `withLock`.
  private struct Service: Sendable {
    var makeFront: FrontMaker?
  }

  /// Threads that read records outside the page cache for TLS connections. They start on first use.
  private static let readerCount: UInt64 = UInt64(WorkLane.readerCount(processorCount: ThreadCounts.processorCount))

  private let readers: WorkLanes = WorkLanes()
  /// Runs the control connections that use TLS or SASL, to keep their handshakes off the control thread.
  public let secureControlGroup: MultiThreadedEventLoopGroup?
  private let acceptGroup: MultiThreadedEventLoopGroup
  private let ownGroup: MultiThreadedEventLoopGroup
  public let dataGroup: MultiThreadedEventLoopGroup
  /// Runs the connections of followers, in both directions. Nil if `dataGroup` does.
  public let replicationGroup: MultiThreadedEventLoopGroup?
  /// The loops of clients and of replication.
  public let eventLoops: EventLoops
  /// One for each loop that has connections: those of clients, those of replication, and last those of control.
  private let loops: [DataLoop]
  private let clientLoopCount: Int
  private let limits: ServerLimits
  /// The limits on the number and rate of connections, which can change at run time.
  private let admission: Mutex<ServerLimits>
  private let quota = ConnectionQuota()
  private let requests: RequestBudget
  private let responses: ResponseBudget
  private let openFileCount: @Sendable () -> Int
  /// How many connection IDs were given out for each of `eventLoops`.
  private let connectionCounts: Mutex<[UInt64]>
  private let report: @Sendable (ServerEvent) -> Void
  private let service: Mutex<Service> = Mutex(Service())
  private let channels = Mutex<[(listener: String, channel: any Channel)]>([])
  private let isStopped = Atomic<Bool>(false)

  /// `loopCount` loops for clients; `readByteCount` is the size of their read buffers. `openFileCount` says how much of
  /// `limits.descriptorsMax` files have taken just now.
  public init(
    loopCount: Int, replicationLoopCount: Int = 0, limits: ServerLimits, readByteCount: Int = 1 << 20,
    openFileCount: @escaping @Sendable () -> Int = { 0 }, isSecured: Bool = false, report: @escaping @Sendable (ServerEvent) -> Void
  ) {
    self.secureControlGroup = isSecured ? MultiThreadedEventLoopGroup(numberOfThreads: 1) : nil
    self.acceptGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    self.ownGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    self.dataGroup = MultiThreadedEventLoopGroup(numberOfThreads: loopCount)
    self.replicationGroup = replicationLoopCount > 0 ? MultiThreadedEventLoopGroup(numberOfThreads: replicationLoopCount) : nil
    let dataLoopCount = loopCount + replicationLoopCount
    var loops: [DataLoop] = []
    for case let group? in [self.dataGroup, self.replicationGroup, self.ownGroup, self.secureControlGroup] {
      for eventLoop in group.makeIterator() {
        let index = loops.count
        let isControl = index >= dataLoopCount
        // What is said of control is short, snapshots aside.
        loops.append(DataLoop(eventLoop: eventLoop, index: index, readByteCount: isControl ? min(readByteCount, 1 << 16) : readByteCount))
        if !isControl { eventLoop.execute { CLibrary.loopIndex = index } }
      }
    }
    (self.loops, self.clientLoopCount) = (loops, loopCount)
    self.eventLoops = EventLoops(count: dataLoopCount) { CLibrary.loopIndex }
    self.connectionCounts = Mutex([UInt64](repeating: 0, count: dataLoopCount))
    self.limits = limits
    self.admission = Mutex(limits)
    self.requests = RequestBudget(byteCountMax: limits.requestBudgetByteCount, loopCount: loops.count)
    self.responses = ResponseBudget(byteCountMax: limits.responseBudgetByteCount)
    self.openFileCount = openFileCount
    self.report = report
  }

  /// The loop for work that must not wait for data, nor for clients that come in a herd: the controller's listeners and its connections
  /// to others, heartbeats, the node's timers.
  public var controlLoop: any EventLoop { self.ownGroup.any() }
  public var controlGroup: any EventLoopGroup { self.ownGroup }

  /// Connections that are open now.
  public var connectionCount: Int { self.quota.total }
  public var connectionCountsByListener: [String: Int] { self.quota.perListener }
  /// The bytes in use of `queued.max.request.bytes` and of `queued.max.response.bytes`.
  public var queuedRequestByteCount: Int { self.requests.byteCount }
  public var queuedResponseByteCount: Int { self.responses.byteCount }
  /// Connections whose next request does not fit into `queued.max.request.bytes`.
  public var waitingConnectionCount: Int { self.requests.waitingCount }
  /// Connections delayed or rejected by a limit on the connection rate.
  public var connectionThrottles: ThrottleTotals { self.quota.throttles }

  /// Sets the source of the cluster's `connection_creation_rate` quotas.
  public func followQuotas(_ table: @escaping @Sendable () -> QuotaTable) { self.quota.follow(table) }

  /// What all loops have counted since the start.
  public func requestMeter() async throws -> RequestMeter {
    var sum = RequestMeter()
    for loop in self.loops { sum += try await loop.eventLoop.submit { loop.meter }.get() }
    return sum
  }

  // MARK: Life

  /// Takes the port. Returns the address with the port that the system chose if it was 0. Blocks on name resolution.
  ///
  /// - Parameter sharesPort: another listener has this port on an IPv6 address, so 0.0.0.0 must stand for IPv4 alone.
  public func bind(
    _ address: ListenerAddress, backlog: Int = 4096, credentials: ListenerCredentials = ListenerCredentials(), sharesPort: Bool = false,
    isFloating: Bool = false
  ) throws(BindError) -> ListenerAddress {
    let isSecured = credentials.securityProtocol != .plaintext
    let acceptor = Acceptor(
      name: address.name, role: address.role, credentials: credentials,
      unauthenticated: isSecured ? UnauthenticatedConnections(limit: self.limits.unauthenticatedConnectionsMax) : nil)
    let controlGroup = isSecured ? self.secureControlGroup ?? self.ownGroup : self.ownGroup
    // A TLS session cannot move to another loop, so only its listener can tell that it is a follower's.
    let isForReplication = credentials.tls != nil && address.name == self.limits.exemptListener
    let brokerGroup = isForReplication ? self.replicationGroup ?? self.dataGroup : self.dataGroup
    let bootstrap = ServerBootstrap(group: self.acceptGroup, childGroup: address.role == .controller ? controlGroup : brokerGroup)
      .serverChannelOption(.backlog, value: CInt(clamping: backlog))
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .serverChannelOption(.autoRead, value: false)
      .serverChannelInitializer { [report] channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(AcceptErrorReporter(listener: address.name, report: report))
        }
      }
      .childChannelInitializer { self.prepare($0, acceptor) }
    // IP_FREEBIND, which IPv6 sockets have too: the address is added later.
    if isFloating { _ = bootstrap.serverChannelOption(.ipOption(.init(rawValue: 15)), value: 1) }
    do {
      var bound = address
      let channel: any Channel
      if address.host.isEmpty || address.host == "0.0.0.0" && !sharesPort {
        // Every interface of both families, where there are two. Java binds 0.0.0.0 like that.
        do { channel = try bootstrap.bind(host: "::", port: address.port).wait() } catch {
          channel = try bootstrap.bind(host: "0.0.0.0", port: address.port).wait()
        }
        if address.host.isEmpty { bound.host = channel.localAddress?.ipAddress ?? "0.0.0.0" }
      } else {
        channel = try bootstrap.bind(host: address.host, port: address.port).wait()
      }
      self.channels.withLock { $0.append((address.name, channel)) }
      bound.port = channel.localAddress?.port ?? address.port
      return bound
    } catch {
      throw BindError(address: address, reason: SocketErrorText.reason(error))
    }
  }

  /// Begins to accept connections on every listener and to give their requests to `handler`.
  public func serve(_ handler: any RequestHandler) { self.serve { HandlerFront(handler, $0) } }

  /// Begins to accept connections on every listener and to give their requests to fronts that `makeFront` makes.
  public func serve(_ makeFront: @escaping FrontMaker) {
    self.service.withLock { $0.makeFront = makeFront }
    let interval = max(.milliseconds(1), min(.seconds(1), self.limits.idleMax / 4, self.limits.stallMax / 12))
    for loop in self.loops { loop.eventLoop.execute { loop.startSweeping(every: interval) } }
    for (listener, _) in self.channels.withLock({ $0 }) { self.accept(on: listener) }
  }

  /// Starts to accept connections on a listener that was bound after `serve`.
  public func accept(on listener: String) {
    for (name, channel) in self.channels.withLock({ $0 }) where name == listener {
      channel.setOption(.autoRead, value: true).whenSuccess { channel.read() }
    }
  }

  /// Closes a listener and its connections. Blocks.
  public func unbind(_ listener: String) {
    let removed = self.channels.withLock { all in all.firstIndex { $0.listener == listener }.map { all.remove(at: $0) } }
    guard let removed else { return }
    try? removed.channel.close().wait()
    self.abortConnections(of: listener)
  }

  /// Blocks.
  public func abortConnections(of listener: String) {
    for loop in self.loops { try? loop.eventLoop.submit { loop.abortConnections(of: listener) }.wait() }
  }

  /// Applies the limits on the number and rate of connections to new connections.
  public func limitConnections(_ limits: ServerLimits) {
    var limits = limits
    limits.descriptorsMax = self.limits.descriptorsMax
    self.admission.withLock { $0 = limits }
  }

  /// Gives the ports back. Connections stay. Blocks.
  public func stopAccepting() {
    let channels = self.channels.withLock { channels in
      defer { channels = [] }
      return channels
    }
    for (_, channel) in channels { try? channel.close().wait() }
  }

  /// Lets requests that are being served finish for up to `grace`, and closes every connection. Blocks.
  public func closeConnections(grace: Duration) {
    for loop in self.loops { loop.eventLoop.execute { loop.closeConnections() } }
    let clock = ContinuousClock()
    let deadline = clock.now + grace
    while self.quota.total > 0, clock.now < deadline { CLibrary.pause(milliseconds: 2) }
    for loop in self.loops { loop.eventLoop.execute { loop.abortConnections() } }
  }

  /// All of this, and ends the threads. Blocks; not on one of the server's own threads. Does nothing the second time.
  public func stop(grace: Duration = .seconds(2)) {
    if self.isStopped.exchange(true, ordering: .sequentiallyConsistent) { return }
    self.stopAccepting()
    self.closeConnections(grace: grace)
    self.readers.stop()
    try? self.dataGroup.syncShutdownGracefully()
    try? self.replicationGroup?.syncShutdownGracefully()
    try? self.secureControlGroup?.syncShutdownGracefully()
    try? self.ownGroup.syncShutdownGracefully()
    try? self.acceptGroup.syncShutdownGracefully()
    self.service.withLock { $0.makeFront = nil }
  }

  // MARK: Connections

  /// Continues a follower's connection on a replication loop.
  private func adopt(_ descriptor: CInt, firstRead: ByteBuffer, _ acceptor: Acceptor) {
    guard let group = self.replicationGroup, self.isListening(acceptor.name) else { return CLibrary.closeDescriptor(descriptor) }
    // The channel closes the descriptor, also if it cannot be set up.
    _ = ClientBootstrap(group: group).channelInitializer { self.prepare($0, acceptor, handedOver: firstRead) }
      .withConnectedSocket(descriptor)
  }

  private func isListening(_ listener: String) -> Bool { self.channels.withLock { $0.contains { $0.listener == listener } } }

  /// See `EventLoops`. The control loops' connections count as the first loops'.
  private func makeConnectionID(for loop: DataLoop) -> UInt64 {
    self.connectionCounts.withLock { counts in
      let index = loop.index % counts.count
      counts[index] += 1
      return counts[index] * UInt64(counts.count) + UInt64(index)
    }
  }

  /// Runs on the connection's own loop, before it is active.
  private func prepare(_ channel: any Channel, _ acceptor: Acceptor, handedOver: ByteBuffer? = nil) -> EventLoopFuture<Void> {
    let service = self.service.withLock { $0 }
    guard let makeFront = service.makeFront, let loop = self.loops.first(where: { $0.eventLoop === channel.eventLoop }) else {
      return channel.eventLoop.makeFailedFuture(ChannelError.alreadyClosed)
    }
    let (listener, role) = (acceptor.name, acceptor.role)
    let address = AddressOverrides.canonical(channel.remoteAddress?.ipAddress ?? "unknown")
    let limits = self.admission.withLock { $0 }
    let isClient = role == .broker && listener != limits.exemptListener
    let reject: @Sendable (String) -> EventLoopFuture<Void> = { reason in
      self.report(.refused(host: address, listener: listener, reason: reason))
      return channel.eventLoop.makeFailedFuture(ChannelError.alreadyClosed)
    }
    if let reason = self.quota.admit(
      address, limits, role, isClient: isClient, openFileCount: self.openFileCount(), listener: listener)
    {
      return reject(reason)
    }
    channel.closeFuture.whenComplete { [quota] _ in quota.release(address, isClient: isClient, listener: listener) }
    // A connection that was handed over has been charged to the connection rates.
    let verdict = handedOver == nil ? self.quota.throttle(address, listener: listener, limits, isClient: isClient, now: loop.now) : nil
    let proceed: @Sendable () -> EventLoopFuture<Void> = {
      if let reason = verdict?.rejection { return reject(reason) }
      guard channel.parent?.isActive ?? self.isListening(listener) else { return reject("the listener is closed") }
      guard acceptor.unauthenticated?.admit(address) != false else {
        return reject("max.unauthenticated.connections=\(self.limits.unauthenticatedConnectionsMax) reached")
      }
      let authenticator = acceptor.unauthenticated.map { pending in
        ConnectionAuthenticator(acceptor.credentials, loop: loop, report: self.report) { pending.release(address) }
      }
      // The channel may close without ever becoming active.
      if let authenticator { channel.closeFuture.whenComplete { _ in authenticator.finish() } }
      do { try self.setUp(channel, on: loop, host: address, acceptor, authenticator, makeFront, handedOver: handedOver) } catch {
        return reject("the connection cannot be set up: \(SocketErrorText.reason(error))")
      }
      return channel.eventLoop.makeSucceededVoidFuture()
    }
    guard let delay = verdict?.delay, delay > .zero else { return proceed() }
    return channel.eventLoop.flatScheduleTask(in: TimeAmount(delay), proceed).futureResult
  }

  private func setUp(
    _ channel: any Channel, on loop: DataLoop, host: String, _ acceptor: Acceptor, _ authenticator: ConnectionAuthenticator?,
    _ makeFront: @escaping FrontMaker, handedOver: ByteBuffer?
  ) throws {
    let client = ClientContext(
      connectionID: self.makeConnectionID(for: loop), listener: acceptor.name, host: host,
      port: channel.remoteAddress?.port ?? 0, role: acceptor.role, securityProtocol: acceptor.credentials.securityProtocol)
    let source = ReadBufferSource(
      machine: ConnectionMachine(limits: self.limits, now: loop.now), buffers: loop.buffers, budget: self.requests)
    let options = channel.syncOptions
    try options?.setOption(.tcpOption(.tcp_nodelay), value: 1)
    if let size = self.limits.receiveBufferByteCount { try options?.setOption(.socketOption(.so_rcvbuf), value: .init(size)) }
    if let size = self.limits.sendBufferByteCount { try options?.setOption(.socketOption(.so_sndbuf), value: .init(size)) }
    try options?.setOption(.autoRead, value: false)
    try options?.setOption(.maxMessagesPerRead, value: 1)
    try options?.setOption(.allowRemoteHalfClosure, value: true)
    let high = self.limits.outboundByteCountMax
    try options?.setOption(.writeBufferWaterMark, value: .init(low: max(1, high / 2), high: max(2, high)))
    var tls: (gate: HandshakeGate, writer: ChunkedWriter)?
    if let context = acceptor.credentials.tls {
      try options?.setOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 2048, initial: 4096, maximum: 128 << 10))
      let gate = HandshakeGate(scheduler: loop.handshakeScheduler(for: acceptor.name))
      let lane = WorkLane.reading(worker: Int(client.connectionID % Self.readerCount))
      tls = (gate, ChunkedWriter(loop: loop, highWatermark: high) { [readers] in readers.submit(to: lane, $0) })
      try channel.pipeline.syncOperations.addHandlers([gate, context.makeServerHandler()])
    } else {
      try options?.setOption(.recvAllocator, value: source)
    }
    let connection = Connection(
      client: client, loop: loop, makeFront: makeFront, source: source, requests: self.requests, responses: self.responses,
      authenticator: authenticator, tls: tls, report: self.report)
    connection.handedOver = handedOver
    if self.replicationGroup != nil, tls == nil, loop.index < self.clientLoopCount {
      connection.handover = FollowerHandover { self.adopt($0, firstRead: $1, acceptor) }
    }
    try channel.pipeline.syncOperations.addHandler(connection)
  }
}

/// Reports what the system would not accept, and pauses for a second: the client stays in the queue, and would wake the loop at once.
private final class AcceptErrorReporter: ChannelInboundHandler, Sendable {
  typealias InboundIn = any Channel
  private let listener: String
  private let report: @Sendable (ServerEvent) -> Void

  init(listener: String, report: @escaping @Sendable (ServerEvent) -> Void) { (self.listener, self.report) = (listener, report) }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    self.report(.acceptFailed(listener: self.listener, reason: SocketErrorText.reason(error)))
    // NIO's `AcceptBackoffHandler` only delays the next read, and after a failed accept the last one is still pending.
    let channel = context.channel
    try? channel.syncOptions?.setOption(.autoRead, value: false)
    context.eventLoop.scheduleTask(in: .seconds(1)) { try channel.syncOptions?.setOption(.autoRead, value: true) }
    context.fireErrorCaught(error)
  }
}
