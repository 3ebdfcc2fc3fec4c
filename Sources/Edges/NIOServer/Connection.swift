import AccessControl
import Base
import Broker
import NIOCore
import NIONetwork
import NIOTLS
import TLS
import Wire

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Makes the front of a connection, on the connection's loop.
public typealias FrontMaker = @Sendable (Connection) -> any ConnectionFront

/// One connection: does what its `ConnectionMachine` says. The last handler of its channel.
///
/// Confined to its event loop, but for `deliver`, `mute` and `close`, which hand over to it.
public final class Connection: ChannelInboundHandler, @unchecked Sendable {
  public typealias InboundIn = ByteBuffer
  public typealias OutboundOut = IOData

  /// Its principal changes at login, so read it only on the loop.
  public private(set) var client: ClientContext
  private let loop: DataLoop
  private let makeFront: FrontMaker
  private var front: (any ConnectionFront)?
  private let source: ReadBufferSource
  private let report: @Sendable (ServerEvent) -> Void
  private var context: ChannelHandlerContext?
  /// The first read's buffer, kept so that NIO's own pool of one finds its buffer in use and asks `ReadBufferSource` for every read.
  private var pin: ByteBuffer?
  private var isServing = false
  private var isInUnflushed = false
  private var isClosing = false
  private var slotBeingServed: UInt64?
  private var outgoing: [Answer] = []
  private let watch: RegionWatch = RegionWatch()
  private let responses: ResponseBudget.Account
  private let memory: ConnectionMemory
  private var unmuteTimer: Scheduled<Void>?
  /// Nil on a plaintext listener.
  private let authenticator: ConnectionAuthenticator?
  private let tls: (gate: HandshakeGate, writer: ChunkedWriter)?
  /// Set until the first read, if the connection may belong on a replication loop.
  var handover: FollowerHandover?
  /// What another loop read before it handed the connection over.
  var handedOver: ByteBuffer?

  init(
    client: ClientContext, loop: DataLoop, makeFront: @escaping FrontMaker, source: ReadBufferSource,
    requests: RequestBudget, responses: ResponseBudget, authenticator: ConnectionAuthenticator? = nil,
    tls: (gate: HandshakeGate, writer: ChunkedWriter)? = nil, report: @escaping @Sendable (ServerEvent) -> Void
  ) {
    self.authenticator = authenticator
    self.tls = tls
    self.client = client
    self.loop = loop
    self.makeFront = makeFront
    self.source = source
    self.report = report
    self.responses = ResponseBudget.Account(responses)
    self.memory = ConnectionMemory(requests: requests, loop: loop.index, responses: self.responses)
  }

  // MARK: Channel events

  public func handlerAdded(context: ChannelHandlerContext) { self.context = context }
  public func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  public func channelActive(context: ChannelHandlerContext) {
    self.loop.add(self)
    let front = self.makeFront(self)
    self.front = self.authenticator ?? front
    self.authenticator?.start(self, front: front, timeout: self.source.machine.limits.authenticationTimeout)
    self.tls?.writer.start(context, self)
    self.report(.opened(self.client))
    guard let bytes = self.handedOver.take() else { return context.read() }
    self.receive(bytes)
    if self.context != nil, self.wantsRead { context.read() }
  }

  public func channelInactive(context: ChannelHandlerContext) {
    self.loop.remove(self)
    self.context = nil
    self.pin = nil
    self.unmuteTimer.take()?.cancel()
    self.tls?.writer.stop()
    // A request that is still open keeps this object alive, but must not keep its buffers.
    self.source.machine = ConnectionMachine(limits: self.source.machine.limits, now: self.loop.now)
    self.memory.release(self)
    self.front?.disconnected()
    self.front = nil
    if !self.isClosing { self.report(.closed(self.client, reason: "closed by the client", isError: false)) }
  }

  public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let buffer = self.unwrapInboundIn(data)
    if self.tls != nil { return self.receiveDecrypted(buffer) }
    if self.pin == nil {
      self.pin = buffer
      if !self.isClosing, self.handover.take()?.begin(context.channel, firstRead: buffer) == true {
        self.end("moved to a replication thread", isError: false)
        return context.close(promise: nil)
      }
    }
    self.receive(buffer)
  }

  private func receiveDecrypted(_ buffer: ByteBuffer) {
    var rest = buffer
    // A partial request is completed first. Its buffer has no space for more, and would be copied.
    let missing = (self.source.machine.splitter.nextFrameByteCount ?? 0) - self.source.machine.splitter.pendingByteCount
    if missing > 0, !self.isClosing, let end = rest.readSlice(length: missing) { self.receive(end) }
    if rest.readableBytes > 0, !self.isClosing, self.context != nil { self.receive(rest) }
  }

  private func receive(_ buffer: ByteBuffer) {
    self.memory.noteRead(byteCount: buffer.readableBytes)
    self.source.machine.receive(buffer, now: self.loop.now)
    self.serve()
  }

  public func channelReadComplete(context: ChannelHandlerContext) {
    if self.wantsRead { context.read() }
  }

  public func channelWritabilityChanged(context: ChannelHandlerContext) {
    if self.tls == nil { self.writabilityChanged(context.channel.isWritable) }
  }

  func writabilityChanged(_ isWritable: Bool) {
    self.source.machine.writabilityChanged(isWritable, now: self.loop.now)
    self.resume()
  }

  public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if let tls = self.tls, case TLSUserEvent.handshakeCompleted = event {
      tls.gate.isOpen = true
      self.authenticator?.handshakeCompleted(on: context.channel)
    }
    guard case ChannelEvent.inputClosed = event else { return }
    self.source.machine.inputClosed(now: self.loop.now)
    self.front?.inputClosed()
    self.serve()
  }

  public func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let failure = error as? IOError, self.authenticator != nil || [ECONNRESET, EPIPE].contains(failure.errnoCode) {
      // Neither a fault nor a failed login: load balancers reset connections, and so does a client that exits with bytes unread.
      self.end(SocketErrorText.reason(error), isError: false)
    } else if self.tls == nil {
      self.end(SocketErrorText.reason(error), isError: true)
    } else if TLSFailure.isDisconnect(error) {
      // Many clients close without close_notify. `inputClosed` or `channelInactive` follows.
      return
    } else {
      self.end((error as? HandshakeGate.Rejection)?.reason ?? TLSFailure.cause(of: error) ?? "\(error)", isError: true)
    }
    if let tls = self.tls { tls.gate.closeSocket() } else { context.close(promise: nil) }
  }

  // MARK: Authentication and throttling

  func authenticated(as principal: Principal, mechanism: SASLMechanism?) {
    (self.client.principal, self.client.saslMechanism) = (principal, mechanism)
    self.source.machine.loginByteCountMax = nil
  }

  func allowEmptyFrames(_ isAllowed: Bool) { self.source.machine.splitter.allowsEmptyFrames = isAllowed }

  func limitRequests(to byteCount: Int) { self.source.machine.loginByteCountMax = byteCount }

  /// After a hold, serving resumes with the next response.
  func holdRequests(_ isHeld: Bool) { self.source.machine.isHeld = isHeld }

  /// Serves and reads no request for `duration`. Responses are still sent. From any thread.
  public func mute(for duration: Duration) {
    guard self.loop.eventLoop.inEventLoop else { return self.loop.eventLoop.execute { self.mute(for: duration) } }
    guard self.context != nil, duration > .zero else { return }
    self.source.machine.mute(until: self.loop.now + duration)
    if self.unmuteTimer == nil { self.scheduleUnmute() }
  }

  private func scheduleUnmute() {
    self.unmuteTimer = nil
    guard let end = self.source.machine.mutedUntil else { return self.resume() }
    self.unmuteTimer = self.loop.eventLoop.scheduleTask(in: TimeAmount(end - self.loop.now)) {
      self.source.machine.unmute(now: self.loop.now)
      self.scheduleUnmute()
    }
  }

  // MARK: Serving

  /// Serves what is complete and allowed, and writes what is ready, until neither is left.
  private func serve() {
    // Writing can make the socket writable again, which asks to serve: the loop below sees to it.
    if self.isServing || self.context == nil { return }
    self.isServing = true
    self.loop.beginServing()
    let now = self.loop.now
    self.applyBackPressure()
    repeat {
      while let front = self.front, case .request(let slot, let frame) = self.source.machine.next(now: now) {
        self.slotBeingServed = slot
        front.handle(frame, slot: slot)
        self.applyBackPressure()
      }
      self.slotBeingServed = nil
      self.writeReady()
      self.applyBackPressure()
      // What was written may have made room for a request that had to wait; nobody else would come back for it.
    } while self.context != nil && (self.source.machine.hasReady || self.front != nil && self.source.machine.canServe)
    self.source.machine.splitter.settle(to: self.loop.buffers)
    if self.context != nil { self.memory.settle(self.source, of: self) }
    self.isServing = false
    self.closeIfDone()
    self.loop.endServing()
  }

  /// Serves what had to wait, and reads again if there is room.
  private func resume() {
    guard !self.isServing, let context = self.context else { return }
    self.serve()
    if self.context != nil, self.wantsRead { context.read() }
  }

  /// Memory has become available. From any thread.
  func wake() { self.loop.eventLoop.execute { self.resume() } }

  private var wantsRead: Bool { !self.memory.isWaiting && self.source.machine.wantsRead }

  private func applyBackPressure() {
    self.source.machine.isPaused = self.memory.mustPause(retainedByteCount: self.source.machine.retainedByteCount)
  }

  private func closeIfDone() {
    guard !self.isClosing, let context = self.context, let reason = self.source.machine.shouldClose else { return }
    self.end(reason.description, isError: reason.isError)
    self.markWrites(context).whenComplete { _ in
      if case .graceful = reason { self.closeOutput() } else { self.closeChannel() }
    }
    self.flush(context)
  }

  /// Closing a socket with unread requests resets it, and the client could lose the last responses. So the client closes first, or
  /// `closeIfOverdue` does.
  private func closeOutput() {
    guard let context = self.context else { return }
    if self.source.machine.inputIsClosed { self.closeChannel() } else { context.close(mode: .output, promise: nil) }
  }

  /// Completes after everything written before it, or fails when the connection closes.
  private func markWrites(_ context: ChannelHandlerContext) -> EventLoopFuture<Void> {
    self.tls?.writer.mark() ?? context.write(self.wrapOutboundOut(.byteBuffer(ByteBuffer())))
  }

  private func flush(_ context: ChannelHandlerContext) {
    if let tls = self.tls { tls.writer.flush() } else { context.flush() }
  }

  private func closeChannel() {
    guard let context = self.context else { return }
    guard let gate = self.tls?.gate else { return context.close(promise: nil) }
    // Sends close_notify.
    if gate.isOpen { context.close(mode: .output, promise: nil) }
    gate.closeSocket()
  }

  private func end(_ reason: String, isError: Bool) {
    guard !self.isClosing else { return }
    self.isClosing = true
    let isReported = isError && self.authenticator?.reportFailure(reason) == true
    self.report(.closed(self.client, reason: reason, isError: isError && !isReported))
  }

  /// Called now and then by the loop.
  func closeIfOverdue(now: Instant) {
    if let reason = self.source.machine.overdue(now: now) { return self.abort(reason) }
    let stall = self.memory.stall(self.source.machine, now: now) {
      self.tls?.writer.unsentByteCount ?? (try? self.context?.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
    }
    if let stall { return self.abort(.limit(stall)) }
    // Other connections may have freed memory.
    if self.source.machine.isPaused { self.resume() }
  }

  func beginShutdown() {
    self.source.machine.close(.shutdown, now: self.loop.now)
    self.closeIfDone()
  }

  func abort(_ reason: ConnectionMachine.CloseReason) {
    self.end(reason.description, isError: reason.isError)
    self.closeChannel()
  }

  // MARK: Answers

  /// Completes `slot`, from any thread, exactly once. Nil: no answer is due.
  public func deliver(_ answer: Answer?, slot: UInt64) {
    self.responses.add(answer?.memoryByteCount ?? 0)
    self.loop.deliver(answer, slot: slot, to: self)
  }

  /// See `ResponseSink.recordMemoryAllowance`. From any thread.
  public var recordMemoryAllowance: Int { self.responses.recordAllowance }

  /// Closes the connection once the answers before the request that is being served have been written. From any thread.
  public func close(reason: String) { self.close(.refused(reason)) }

  /// See `ResponseSink.closeGracefully`. From any thread.
  public func closeGracefully(reason: String) { self.close(.graceful(reason)) }

  private func close(_ reason: ConnectionMachine.CloseReason) {
    guard self.loop.eventLoop.inEventLoop else { return self.loop.eventLoop.execute { self.close(reason) } }
    self.source.machine.close(reason, before: self.slotBeingServed, now: self.loop.now)
    if !self.isServing { self.closeIfDone() }
  }

  /// On the loop. True if the connection must be flushed by somebody: it is not serving, and not yet in line.
  func accept(_ answer: Answer?, slot: UInt64) -> Bool {
    self.memory.noteAccepted(memoryByteCount: answer?.memoryByteCount ?? 0)
    guard self.context != nil else {
      self.memory.release(self)
      return false
    }
    if let request = self.source.machine.answer(slot, answer) {
      let now = self.loop.now
      self.loop.meter.note(request, answerByteCount: answer?.byteCount ?? 0, now: now)
      if now - request.since > OpenRequest.slowMin, !request.mayWait {
        self.report(.slow(self.client, apiKey: request.apiKey, took: now - request.since))
      }
    }
    if self.isServing || self.isInUnflushed { return false }
    self.isInUnflushed = true
    return true
  }

  func flushAnswers() {
    self.isInUnflushed = false
    // Writing can make the socket writable again, which must not close the connection before all of it is written.
    self.isServing = true
    self.writeReady()
    self.isServing = false
    self.resume()
    self.closeIfDone()
  }

  private func writeReady() {
    guard let context = self.context, self.source.machine.hasReady else { return }
    self.source.machine.takeReady(&self.outgoing, now: self.loop.now)
    if let tls = self.tls { tls.writer.write(self.outgoing) } else { FrameWriter(context: context, watch: self.watch).write(self.outgoing) }
    if self.context != nil, let byteCount = self.memory.noteWritten(self.outgoing) {
      self.markWrites(context).whenComplete { result in
        self.responses.add(-byteCount)
        if case .success = result, !self.isServing, self.source.machine.isPaused { self.wake() }
      }
    }
    self.outgoing.removeAll(keepingCapacity: self.outgoing.count <= 64)
    self.flush(context)
    if self.responses.isOverdrawn, self.client.role == .broker {
      let limit = self.source.machine.limits.responseBudgetByteCount
      self.abort(.limit("the node's unsent responses exceed twice queued.max.response.bytes=\(limit)"))
    }
  }
}

extension ConnectionMachine.CloseReason {
  /// Worth a warning: the peer did something wrong. What the broker refused it has reported itself, and it knows more about it.
  var isError: Bool {
    switch self {
    case .framing, .closingTooSlow, .limit: true
    case .refused, .graceful, .peerClosed, .idle, .shutdown: false
    }
  }
}
