import Base
import DequeModule
import Model
import NIOCore
import NIOPosix
import TLS
import Wire

/// One connection to one broker: requests go out as they come, answers come back in the same order (Kafka's rule), each within
/// its time. Everything happens on `eventLoop`; when the connection breaks, every request still waiting fails with `.connection`.
public final class BrokerConnection: ChannelInboundHandler, @unchecked Sendable {
  public typealias InboundIn = ByteBuffer
  public typealias Completion = @Sendable (Result<ByteBuffer, KafkaError>) -> Void

  private struct PendingRequest {
    var correlationID: Int32
    /// Only a partition's leader can answer it.
    var isForLeader: Bool
    /// How long a healthy broker may hold the response back.
    var expectedWait: TimeAmount
    /// When it was sent, plus any time for which the broker throttles the connection.
    var sentAt: NIODeadline
    var isLongWait: Bool
    var deadline: NIODeadline
    var complete: Completion
  }

  /// A request that has not been written yet. Its timeout starts when it is.
  private struct OutgoingRequest {
    var frame: [ByteBuffer]
    var correlationID: Int32
    var timeout: Duration?
    var expectsAnswer: Bool = true
    var isForLeader: Bool = false
    var complete: Completion
  }

  private enum Stage { case negotiating, negotiated, serving }

  public let address: BrokerAddress
  public let eventLoop: any EventLoop
  /// What the broker speaks; empty until `connect` is done.
  public private(set) var versions = VersionTable()
  /// Runs once, on the loop, after every waiting request was failed, with the reason and whether there were any.
  public var onClose: ((KafkaError, _ wasBusy: Bool) -> Void)?

  private let configuration: ClientConfiguration
  private var channel: (any Channel)?
  private var frames: FrameSplitter
  private var pending: Deque<PendingRequest> = []
  private var nextCorrelationID: Int32 = 0
  private var timer: Scheduled<Void>?
  private var timerDeadline = NIODeadline.distantFuture
  private var failure: KafkaError?
  private var stage: Stage = .negotiating
  private var gate: SendGate = SendGate()
  /// Requests that wait for `gate`. The callers' in-flight limits bound it, as they bound `pending`.
  private var held: Deque<OutgoingRequest> = []
  private var gateTimer: Scheduled<Void>?
  private var isLoggingIn: Bool = false
  /// The broker closed the connection at the first request after ApiVersions, as a SASL listener does without a login.
  private(set) var mayRequireSASL: Bool = false

  /// See `BrokerIdentity`.
  var confirmedIdentity: BrokerIdentity?

  /// Completes `open`.
  private var opening: EventLoopPromise<BrokerConnection>?
  /// When bytes last arrived, or else when the connection was asked for.
  private(set) var lastHeard: NIODeadline = .now()
  /// Somebody who can use no other broker waits for it to open.
  var isRequired: Bool = false
  /// Runs with `overdueAt` when the connection begins to wait for a response.
  var onWait: ((NIODeadline) -> Void)?
  /// The correlation id of the last request of `sendLongWait`.
  private var longWaitID: Int32?

  init(_ address: BrokerAddress, _ configuration: ClientConfiguration, on eventLoop: any EventLoop) {
    (self.address, self.configuration, self.eventLoop) = (address, configuration, eventLoop)
    self.frames = FrameSplitter(frameByteCountMax: configuration.responseByteCountMax)
  }

  /// Connects, asks for the broker's versions and logs in. Fails with `.connection`, `.timeout`, `.malformed`, `.unsupportedVersion` or an
  /// authentication failure.
  public static func connect(
    to address: BrokerAddress, _ configuration: ClientConfiguration, on eventLoop: any EventLoop
  ) -> EventLoopFuture<BrokerConnection> {
    eventLoop.flatSubmit { BrokerConnection(address, configuration, on: eventLoop).open(notBefore: .distantPast, checksForSASL: false) }
  }

  /// See `connect`. The future never completes before this call returns.
  func open(notBefore: NIODeadline, checksForSASL: Bool) -> EventLoopFuture<BrokerConnection> {
    let promise = self.eventLoop.makePromise(of: BrokerConnection.self)
    self.opening = promise
    self.eventLoop.scheduleTask(deadline: max(notBefore, .now())) {
      guard self.failure == nil else { return }
      self.establish(checksForSASL: checksForSASL).whenComplete { self.opening.take()?.completeWith($0) }
    }
    return promise.futureResult
  }

  /// Like `close`, but also fails `open` at once, even during a name lookup.
  func abandon(_ reason: KafkaError) {
    let opening = self.opening.take()
    self.close(reason)
    opening?.fail(reason)
  }

  private func establish(checksForSASL: Bool) -> EventLoopFuture<BrokerConnection> {
    let (connection, address, configuration, eventLoop) = (self, self.address, self.configuration, self.eventLoop)
    return ClientBootstrap(group: eventLoop)
      .connectTimeout(.nanoseconds(configuration.connectTimeout.wholeNanoseconds))
      .channelOption(ChannelOptions.tcpOption(.tcp_nodelay), value: 1)
      .channelOption(ChannelOptions.maxMessagesPerRead, value: 4)
      .channelOption(
        ChannelOptions.recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 1024, initial: 16384, maximum: 1 << 20))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          if let failure = connection.failure { throw failure }
          connection.channel = channel
          // A broker that is busy may let records wait for long before it reads them.
          try channel.endsWhenCut(after: min(configuration.requestTimeout, .seconds(10)))
          if let tls = configuration.tls { try channel.pipeline.syncOperations.addHandler(tls.makeHandler(host: address.host)) }
          try channel.pipeline.syncOperations.addHandler(connection)
        }
      }
      .connect(host: address.host, port: address.port)
      .flatMapErrorThrowing { error in
        throw KafkaError(
          .connection, "cannot connect to \(address): \(Self.reason(error)); check the address, and that a broker runs there")
      }
      .flatMap { _ in connection.negotiate(version: RequestFrame.firstApiVersionsVersion) }
      .flatMap { checksForSASL ? ConnectionLogin.checkNotRequired(on: connection) : connection.logIn() }
      .map { connection }
      .flatMapErrorThrowing { error in
        let error = KafkaError(wrapping: error)
        connection.close(error)
        throw error
      }
  }

  private static func reason(_ error: any Error) -> String {
    switch error {
    case let error as NIOConnectionError:
      if let single = error.connectionErrors.first { return Self.reason(single.error) }
      return "the name '\(error.host)' cannot be resolved"
    case let error as IOError: return String(cString: strerror(error.errnoCode))
    case let error as ChannelError:
      if case .connectTimeout(let amount) = error { return "no response within \(amount.nanoseconds / 1_000_000) ms" }
      return "\(error)"
    default: return TLSFailure.cause(of: error) ?? "\(error)"
    }
  }

  // MARK: Sending

  /// Requests that wait for their answer.
  public var pendingCount: Int { self.pending.count + self.held.count }
  /// Whether the oldest of them has taken suspiciously long. Whoever gives a request more time than `requestTimeout` expects that it may
  /// take so much longer.
  public var isSilent: Bool { self.overdueAt.map { $0 <= .now() } ?? false }
  /// When the broker's silence becomes suspicious. Nil: it owes nothing. A broker that works off a backlog is not silent.
  var overdueAt: NIODeadline? {
    if self.opening != nil { return self.lastHeard + Self.patience }
    return self.pending.first.map { max($0.sentAt, self.lastHeard) + $0.expectedWait + Self.patience }
  }
  /// Whether the broker may be holding a response back, and with it all later ones.
  var isWaitingAtBroker: Bool { self.pending.contains { $0.expectedWait > .zero } }
  /// Whether the oldest request is one of `sendLongWait`.
  var isInLongWait: Bool { self.pending.first?.isLongWait ?? false }
  /// Whether only a partition's leader can answer the oldest of them.
  public var owesLeader: Bool { self.pending.first?.isForLeader ?? false }
  /// Added to the default `fetch.max.wait.ms`, this is Apus's default broker session.
  private static let patience: TimeAmount = .milliseconds(200)
  public var isOpen: Bool { self.failure == nil && self.channel?.isActive == true }

  /// Sends `request` in the highest common version (not above `limit`) and decodes the answer.
  ///
  /// `records` are the bodies that the request's encoding left out (`RecordData.external`), in order; they are written without a copy.
  /// Without `expectsAnswer` (produce with acks=0) the future completes, with an empty answer, once the bytes were handed to the system.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  public func send<Request: ApiRequest>(
    _ request: Request, notAbove limit: Int16 = .max, timeout: Duration? = nil, records: [ByteBuffer] = [], expectsAnswer: Bool = true,
    isForLeader: Bool = false
  ) -> EventLoopFuture<Request.Response> {
    do throws(KafkaError) {
      let version = try self.versions.version(of: Request.self, notAbove: limit)
      return self.send(
        request, version: version, timeout: timeout, records: records, expectsAnswer: expectsAnswer, isForLeader: isForLeader)
    } catch {
      return self.eventLoop.makeFailedFuture(error)
    }
  }

  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  private func send<Request: ApiRequest>(
    _ request: Request, version: Int16, timeout: Duration?, records: [ByteBuffer], expectsAnswer: Bool, isForLeader: Bool
  ) -> EventLoopFuture<Request.Response> {
    let promise = self.eventLoop.makePromise(of: Request.Response.self)
    let correlationID = self.takeCorrelationID()
    let frame = RequestFrame.encode(
      request, version: version, correlationID: correlationID, clientID: self.configuration.clientID, records: records)
    let address = self.address
    self.write(frame, correlationID: correlationID, timeout: timeout, expectsAnswer: expectsAnswer, isForLeader: isForLeader) { result in
      switch result {
      case .failure(let error): promise.fail(error)
      case .success where !expectsAnswer: promise.succeed(Request.Response())
      case .success(let body):
        do throws(WireError) {
          let response = try RequestFrame.decodeAnswer(to: Request.self, version: version, from: body)
          if let throttled = response as? any ThrottledResponse { self.throttle(milliseconds: throttled.throttleTimeMs) }
          promise.succeed(response)
        } catch {
          promise.fail(KafkaError.malformedAnswer(error, from: "\(address)"))
        }
      }
    }
    return promise.futureResult
  }

  /// Sends a request that a healthy broker answers at any time within `timeout`, such as JoinGroup. It is overdue as early as a default
  /// fetch, so that a lost broker is noticed before the timeout.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  func sendLongWait<Request: ApiRequest>(_ request: Request, timeout: Duration) -> EventLoopFuture<Request.Response> {
    self.longWaitID = self.nextCorrelationID
    return self.send(request, timeout: timeout)
  }

  /// The number for the next request; give it to `write` together with the frame that carries it.
  public func takeCorrelationID() -> Int32 {
    defer { self.nextCorrelationID = self.nextCorrelationID == .max ? 0 : self.nextCorrelationID + 1 }
    return self.nextCorrelationID
  }

  /// Writes the pieces of one request. `complete` runs on the loop with the answer from its correlation id on, or with the failure.
  public func write(
    _ frame: [ByteBuffer], correlationID: Int32, timeout: Duration? = nil, expectsAnswer: Bool = true, isForLeader: Bool = false,
    _ complete: @escaping Completion
  ) {
    self.eventLoop.preconditionInEventLoop()
    let request = OutgoingRequest(
      frame: frame, correlationID: correlationID, timeout: timeout, expectsAnswer: expectsAnswer, isForLeader: isForLeader,
      complete: complete)
    if self.failure != nil || (self.gate.isUnrestricted && self.held.isEmpty) { return self.transmit(request) }
    self.held.append(request)
    self.releaseHeld()
  }

  private func transmit(_ request: OutgoingRequest) {
    let (frame, timeout, complete) = (request.frame, request.timeout, request.complete)
    if let failure = self.failure { return complete(.failure(failure)) }
    guard let channel = self.channel else { return complete(.failure(KafkaError(.connection, "\(self.address) is not connected"))) }
    if request.expectsAnswer {
      let now = NIODeadline.now()
      let usual = self.configuration.requestTimeout
      let deadline = now + .nanoseconds((timeout ?? usual).wholeNanoseconds)
      let isLongWait = request.correlationID == self.longWaitID
      let expectedWait = isLongWait ? .milliseconds(500) : max(.zero, (timeout ?? usual) - usual)
      self.pending.append(
        PendingRequest(
          correlationID: request.correlationID, isForLeader: request.isForLeader, expectedWait: .nanoseconds(expectedWait.wholeNanoseconds),
          sentAt: now, isLongWait: isLongWait, deadline: deadline, complete: complete))
      if self.pending.count == 1 { self.reportWait() }
      self.armTimer(for: deadline)
      for piece in frame { channel.write(piece, promise: nil) }
    } else {
      for piece in frame.dropLast() { channel.write(piece, promise: nil) }
      let written = channel.eventLoop.makePromise(of: Void.self)
      let address = self.address
      written.futureResult.whenComplete { result in
        complete(result.map { ByteBuffer() }.mapError { KafkaError(.connection, "\(address) closed the connection: \($0)") })
      }
      channel.write(frame.last ?? ByteBuffer(), promise: written)
    }
    channel.flush()
  }

  private func reportWait() {
    if let onWait = self.onWait, let overdueAt = self.overdueAt { onWait(overdueAt) }
  }

  // MARK: Throttling and login

  /// Honours a response's throttle time. The broker reads nothing meanwhile, so requests in flight get that much more time.
  package func throttle(milliseconds: Int32) {
    guard milliseconds > 0 else { return }
    let delay = self.gate.throttle(milliseconds: milliseconds, now: .now())
    for index in self.pending.indices {
      self.pending[index].deadline = self.pending[index].deadline + delay
      self.pending[index].sentAt = max(self.pending[index].sentAt, self.lastHeard) + delay
    }
  }

  private func releaseHeld() {
    while !self.held.isEmpty, !self.isLoggingIn, self.gateTimer == nil {
      switch self.gate.decide(now: .now()) {
      case .sendAlone where !self.pending.isEmpty: return
      case .send, .sendAlone: self.transmit(self.held.removeFirst())
      case .wait(let deadline):
        self.gateTimer = self.eventLoop.scheduleTask(deadline: deadline) {
          self.gateTimer = nil
          self.releaseHeld()
        }
      case .reauthenticate:
        // Requests in flight may take longer than a login is allowed to. The last response comes back here.
        guard self.pending.isEmpty else { return }
        self.logIn().whenFailure { self.close(KafkaError(wrapping: $0)) }
      }
    }
  }

  private func logIn() -> EventLoopFuture<Void> {
    guard let sasl = self.configuration.sasl else { return self.eventLoop.makeSucceededVoidFuture() }
    self.isLoggingIn = true
    return ConnectionLogin.run(sasl, on: self, clientID: self.configuration.clientID, timeout: self.configuration.requestTimeout).map {
      self.gate.loggedIn(lifetime: $0, now: .now())
      self.isLoggingIn = false
      self.releaseHeld()
    }
  }

  /// Writes a SASL request ahead of the held requests.
  func writeLogin(_ frame: ByteBuffer, _ complete: @escaping Completion) {
    // The length, API key and version come first.
    let correlationID: Int32 = frame.getInteger(at: frame.readerIndex + 8) ?? 0
    self.transmit(OutgoingRequest(frame: [frame], correlationID: correlationID, complete: complete))
  }

  // MARK: Negotiation

  static var versionsRequest: ApiVersionsRequest { ApiVersionsRequest(clientSoftwareName: "apus", clientSoftwareVersion: "0.4.0") }

  /// Asks for the broker's versions. A broker that does not know the form answers in the oldest, with the range it knows (KIP-511).
  private func negotiate(version: Int16) -> EventLoopFuture<Void> {
    let promise = self.eventLoop.makePromise(of: Void.self)
    let request = Self.versionsRequest
    let correlationID = self.takeCorrelationID()
    let frame = RequestFrame.encode(
      request, version: version, correlationID: correlationID, clientID: self.configuration.clientID, records: [])
    self.write(frame, correlationID: correlationID, timeout: self.configuration.connectTimeout) { result in
      switch result {
      case .failure(let error): promise.fail(error)
      case .success(let body): promise.completeWith(self.finishNegotiation(body, asked: version))
      }
    }
    return promise.futureResult
  }

  private func finishNegotiation(_ body: ByteBuffer, asked version: Int16) -> EventLoopFuture<Void> {
    do throws(WireError) {
      let response = try RequestFrame.decodeApiVersions(body, asked: version)
      if response.errorCode == .unsupportedVersion, version > 0 {
        let known = VersionTable(response).range(of: ApiVersionsRequest.apiKey.rawValue)?.upperBound ?? version - 1
        return self.negotiate(version: max(0, min(version - 1, known)))
      }
      guard response.errorCode == .none else {
        return self.eventLoop.makeFailedFuture(KafkaError(response.errorCode, about: "ApiVersions at \(self.address)"))
      }
      self.versions = VersionTable(response)
      self.stage = .negotiated
      return self.eventLoop.makeSucceededVoidFuture()
    } catch {
      return self.eventLoop.makeFailedFuture(KafkaError.malformedAnswer(error, from: "\(self.address)"))
    }
  }

  // MARK: Receiving

  public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    self.lastHeard = .now()
    self.frames.receive(self.unwrapInboundIn(data))
    while self.failure == nil {
      switch self.frames.next() {
      case .incomplete:
        if self.configuration.tls != nil { self.frames.releaseReceivedBuffer() }
        return
      case .broken(let error): self.close(self.failure(of: error))
      case .frame(let body):
        do throws(KafkaError) { try self.receive(body) } catch { self.close(error) }
      }
    }
  }

  private func failure(of error: FramingError) -> KafkaError {
    switch error {
    case .otherProtocol(.tls):
      .tlsFailure("\(self.address) uses TLS, but this client is not configured for TLS", kind: .malformed)
    case .otherProtocol(let other):
      KafkaError(.malformed, "\(self.address) uses \(other.rawValue), not the Kafka protocol; check the address")
    case .nonPositiveLength, .tooLong, .lostRead:
      KafkaError(
        .malformed, "\(self.address) did not send a valid Kafka response (\(error)); check the address, and whether it expects TLS")
    }
  }

  private func receive(_ body: ByteBuffer) throws(KafkaError) {
    guard let correlationID = body.getInteger(at: body.readerIndex, as: Int32.self) else {
      throw KafkaError(.malformed, "\(self.address) sent a truncated response of \(body.readableBytes) bytes")
    }
    // The one that is due stays among those that wait until it is its turn, so that it fails with them.
    guard let request = self.pending.first, request.correlationID == correlationID else {
      throw KafkaError(.malformed, "\(self.address) sent a response with unexpected correlation id \(correlationID)")
    }
    self.pending.removeFirst()
    if request.isLongWait { self.longWaitID = nil }
    self.reportWait()
    if self.stage == .negotiated { self.stage = .serving }
    request.complete(.success(body))
    self.releaseHeld()
  }

  public func channelInactive(context: ChannelHandlerContext) {
    self.lose("\(self.address) closed the connection")
  }

  public func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if self.configuration.tls != nil {
      if TLSFailure.isDisconnect(error) { return self.lose("\(self.address) closed the connection") }
      // With TLS 1.3 the broker rejects a client certificate after the client's side of the handshake is complete.
      if self.stage == .negotiating, let cause = TLSFailure.cause(of: error) {
        return self.close(.tlsFailure("the TLS handshake with \(self.address) failed: \(cause)"))
      }
    }
    self.lose("the connection to \(self.address) failed: \(Self.reason(error))")
  }

  /// A broker that expects another security protocol may just disconnect, so the message gets a hint.
  private func lose(_ message: String) {
    guard self.failure == nil else { return }
    self.mayRequireSASL = self.stage == .negotiated && self.configuration.sasl == nil && !self.pending.isEmpty
    var hint = ""
    if self.stage == .negotiating {
      hint =
        self.configuration.tls == nil
        ? "; check whether the listener requires TLS" : "; check that the listener uses TLS, and whether it requires a client certificate"
    } else if self.isLoggingIn {
      hint = " during the SASL login; its log may have the cause"
    }
    self.close(KafkaError(.connection, message + hint))
  }

  /// Closes the connection; every request that waits fails with `reason`. Later calls do nothing.
  public func close(_ reason: KafkaError) {
    self.eventLoop.preconditionInEventLoop()
    guard self.failure == nil else { return }
    self.failure = reason
    self.timer?.cancel()
    self.timer = nil
    self.channel?.close(promise: nil)
    self.gateTimer?.cancel()
    self.gateTimer = nil
    let waiting = self.pending.map { $0.complete } + self.held.map { $0.complete }
    (self.pending, self.held) = ([], [])
    for complete in waiting { complete(.failure(reason)) }
    self.onClose?(reason, !waiting.isEmpty)
    self.onClose = nil
  }

  // MARK: Time

  /// One timer for all, set for the least patient request.
  private func armTimer(for deadline: NIODeadline) {
    if self.timer != nil, self.timerDeadline <= deadline { return }
    self.timer?.cancel()
    self.timerDeadline = deadline
    self.timer = self.eventLoop.scheduleTask(deadline: deadline) { self.timerFired() }
  }

  private func timerFired() {
    self.timer = nil
    let now = NIODeadline.now()
    guard let earliest = self.pending.lazy.map(\.deadline).min() else { return }
    if earliest > now { return self.armTimer(for: earliest) }
    self.close(KafkaError(.timeout, "\(self.address) did not respond in time"))
  }
}
