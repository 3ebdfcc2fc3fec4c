import Base
import Environment
import Model
import NIOCore
import Synchronization
import Wire

/// Requests to one other node: one connection, made when it is needed, on which answers come in the order of the requests.
///
/// Nothing is tried again here: a machine that wants an answer asks anew, with its own patience, and the next request makes the next
/// connection. When a connection ends, every request that waits fails with the reason, and `onDisconnect` hears of it once; so a
/// failure detector learns of a death as early as the system tells.
///
/// Every call may come from any thread. Completions run with no lock held, on the network's thread, the timer's, or the caller's.
public final class Peer: Sendable {
  /// A request that was not sent yet, because nobody knows the other node's versions.
  private struct Draft: Sendable {
    var deadline: Instant
    var timeout: Duration
    /// The frame in the best common version and what takes its answer, or nil where there is no common version.
    var encode: @Sendable (VersionTable, _ correlationID: Int32) -> (frame: ByteBuffer, complete: Completion)?
    var fail: @Sendable (PeerError) -> Void
    var apiKey: ApiKey
  }
  private struct Waiting: Sendable {
    var correlationID: Int32
    var deadline: Instant
    var complete: Completion
  }
  private struct State: Sendable {
    var link: (any NetworkLink)?
    /// Counts connections, so that a late event of an earlier one is told apart.
    var generation: UInt64 = 0
    var versions: VersionTable?
    var drafts: [Draft] = []
    /// In the order of sending.
    var waiting: [Waiting] = []
    var nextCorrelationID: Int32 = 0
    var timer: (any TimerHandle)?
    var timerDeadline = Instant.distantFuture
    var isClosed = false
    var usesFallback = false
    var isKafka: Bool = false
  }
  private typealias Completion = @Sendable (Result<ByteBuffer, PeerError>) -> Void
  /// What is to run once the lock is released.
  private typealias Effects = [@Sendable () -> Void]

  public let address: NodeAddress
  public let fallback: NodeAddress?
  private let environment: any Environment
  private let traffic: Traffic
  private let clientID: String
  private let onDisconnect: @Sendable (LinkFailure) -> Void
  private let state = Mutex(State())

  /// - Parameters:
  ///   - fallback: a second address of the node. After a failed attempt to connect, the next attempt uses the other address.
  ///   - clientID: how this node names itself in its requests.
  ///   - onDisconnect: a connection ended that this side did not close, or could not be made.
  public init(
    _ address: NodeAddress, fallback: NodeAddress? = nil, for traffic: Traffic, clientID: String, environment: any Environment,
    onDisconnect: @escaping @Sendable (LinkFailure) -> Void = { _ in }
  ) {
    self.address = address
    self.fallback = fallback
    self.traffic = traffic
    self.clientID = clientID
    self.environment = environment
    self.onDisconnect = onDisconnect
  }

  /// Whether a connection stands and the other node's versions are known.
  public var isConnected: Bool { self.state.withLock { $0.versions != nil } }

  /// Whether Apache Kafka responded on the latest connection.
  public var isKafka: Bool { self.state.withLock { $0.isKafka } }

  /// The address of the open connection, or of the next attempt.
  public var currentAddress: NodeAddress { self.state.withLock { self.target($0) } }

  private func target(_ state: State) -> NodeAddress { state.usesFallback ? self.fallback ?? self.address : self.address }

  private func step(_ body: (inout State, inout Effects) -> Void) {
    let effects = self.state.withLock { state in
      var effects: Effects = []
      body(&state, &effects)
      return effects
    }
    for effect in effects { effect() }
  }

  // MARK: - Asking

  /// Sends `request` in the highest common version that is not above `limit`. `complete` runs exactly once.
  public func call<Request: ApiRequest>(
    _ request: Request, notAbove limit: Int16 = .max, timeout: Duration,
    _ complete: @escaping @Sendable (Result<Request.Response, PeerError>) -> Void
  ) {
    let (clientID, deadline) = (self.clientID, self.environment.now() + timeout)
    // On an open connection the request needs no draft, which would cost two closures.
    let isSent = self.state.withLock { state in
      guard let versions = state.versions, let link = state.link,
        let (frame, completion) = Self.encode(request, limit, versions, state.nextCorrelationID, clientID, complete)
      else { return false }
      self.arm(&state, for: deadline)
      state.waiting.append(Waiting(correlationID: Self.takeCorrelationID(&state), deadline: deadline, complete: completion))
      link.send(frame)
      return true
    }
    if isSent { return }
    let draft = Draft(
      deadline: deadline, timeout: timeout, encode: { Self.encode(request, limit, $0, $1, clientID, complete) },
      fail: { complete(.failure($0)) }, apiKey: Request.apiKey)
    self.step { state, effects in
      if state.isClosed { return effects.append { draft.fail(.disconnected(.closedHere)) } }
      self.arm(&state, for: draft.deadline)
      if let versions = state.versions { return self.send(draft, versions, &state, &effects) }
      state.drafts.append(draft)
      if state.link == nil { self.connect(&state) }
    }
  }

  private static func encode<Request: ApiRequest>(
    _ request: Request, _ limit: Int16, _ versions: VersionTable, _ correlationID: Int32, _ clientID: String,
    _ complete: @escaping @Sendable (Result<Request.Response, PeerError>) -> Void
  ) -> (frame: ByteBuffer, complete: Completion)? {
    guard let version = versions.commonVersion(of: Request.self, notAbove: limit) else { return nil }
    let frame = Frame.request(request, version: version, correlationId: correlationID, clientId: clientID).buffer
    return (frame, { complete(Self.decode(Request.self, version, $0)) })
  }

  private static func decode<Request: ApiRequest>(
    _: Request.Type, _ version: Int16, _ body: Result<ByteBuffer, PeerError>
  ) -> Result<Request.Response, PeerError> {
    body.flatMap { bytes in
      do throws(WireError) { return .success(try RequestFrame.decodeAnswer(to: Request.self, version: version, from: bytes)) } catch {
        return .failure(.malformed(error))
      }
    }
  }

  private func send(_ draft: Draft, _ versions: VersionTable, _ state: inout State, _ effects: inout Effects) {
    let correlationID = Self.takeCorrelationID(&state)
    guard let link = state.link, let (frame, complete) = draft.encode(versions, correlationID) else {
      return effects.append { draft.fail(.unsupported(draft.apiKey)) }
    }
    state.waiting.append(Waiting(correlationID: correlationID, deadline: draft.deadline, complete: complete))
    link.send(frame)
  }

  private static func takeCorrelationID(_ state: inout State) -> Int32 {
    defer { state.nextCorrelationID = state.nextCorrelationID == .max ? 0 : state.nextCorrelationID + 1 }
    return state.nextCorrelationID
  }

  /// Ends the connection; requests that wait fail, and so does every later one.
  public func close() {
    self.step { state, effects in
      state.isClosed = true
      self.drop(&state, .disconnected(.closedHere), &effects)
    }
  }

  // MARK: - The connection

  private func connect(_ state: inout State) {
    state.generation += 1
    let generation = state.generation
    let address = self.target(state)
    state.link = self.environment.network.connect(to: address, for: self.traffic) { [weak self] in self?.receive($0, generation) }
  }

  private func receive(_ event: LinkEvent, _ generation: UInt64) {
    if case .received(let body) = event, let request = self.takeRequest(answeredBy: body, generation) {
      return request.complete(.success(body))
    }
    self.step { state, effects in
      guard generation == state.generation, state.link != nil else { return }
      switch event {
      case .opened:
        if state.link?.hasBegunAuthentication == true {
          // The handshake and the login do not count against the requests that waited for them.
          let now = self.environment.now()
          for index in state.drafts.indices { state.drafts[index].deadline = now + state.drafts[index].timeout }
        }
        self.askForVersions(RequestFrame.firstApiVersionsVersion, &state)
      case .received: self.lose(.malformed(reason: "unexpected correlation ID"), &state, &effects)
      case .closed(let failure): self.lose(failure, &state, &effects)
      }
    }
  }

  private func takeRequest(answeredBy body: ByteBuffer, _ generation: UInt64) -> Waiting? {
    self.state.withLock { state in
      guard generation == state.generation, let due = state.waiting.first?.correlationID else { return nil }
      return body.getInteger(at: body.readerIndex, as: Int32.self) == due ? state.waiting.removeFirst() : nil
    }
  }

  /// The other side is gone, or makes no sense.
  private func lose(_ failure: LinkFailure, _ state: inout State, _ effects: inout Effects) {
    let onDisconnect = self.onDisconnect
    // The detector hears of it before the requests do: their failures may bring new ones.
    effects.append { onDisconnect(failure) }
    self.drop(&state, .disconnected(failure), &effects)
  }

  private func drop(_ state: inout State, _ error: PeerError, _ effects: inout Effects) {
    if state.link != nil, state.versions == nil { state.usesFallback.toggle() }
    let (link, timer, waiting, drafts) = (state.link, state.timer, state.waiting, state.drafts)
    (state.link, state.versions, state.timer, state.waiting, state.drafts) = (nil, nil, nil, [], [])
    timer?.cancel()
    effects.append {
      link?.close()
      for request in waiting { request.complete(.failure(error)) }
      for draft in drafts { draft.fail(error) }
    }
  }

  // MARK: - Versions

  /// A node that does not know the version answers in the oldest, with the range that it knows (KIP-511).
  private func askForVersions(_ version: Int16, _ state: inout State) {
    let correlationID = Self.takeCorrelationID(&state)
    let request = ApiVersionsRequest(clientSoftwareName: "apus", clientSoftwareVersion: "0")
    let frame = Frame.request(request, version: version, correlationId: correlationID, clientId: self.clientID).buffer
    // The first draft's patience covers the question too: the timer is set for it.
    let generation = state.generation
    let answer = Waiting(correlationID: correlationID, deadline: .distantFuture) { [weak self] body in
      if case .success(let bytes) = body { self?.noteVersions(bytes, asked: version, generation) }
    }
    state.waiting.append(answer)
    state.link?.send(frame)
  }

  private func noteVersions(_ body: ByteBuffer, asked version: Int16, _ generation: UInt64) {
    self.step { state, effects in
      guard generation == state.generation, state.link != nil else { return }
      do throws(WireError) {
        let response = try RequestFrame.decodeApiVersions(body, asked: version)
        if response.errorCode == .unsupportedVersion, version > 0 {
          let known = VersionTable(response).range(of: ApiKey.apiVersions.rawValue)?.upperBound ?? version - 1
          return self.askForVersions(max(0, min(version - 1, known)), &state)
        }
        guard response.errorCode == .none else { return self.drop(&state, .refusedVersions(response.errorCode), &effects) }
        let versions = VersionTable(response)
        state.versions = versions
        // Every KRaft node lists this feature, and only Apus adds its incarnation ID.
        state.isKafka = response.brokerIncarnationId == .zero && response.supportedFeatures.contains { $0.name == "metadata.version" }
        let drafts = state.drafts
        state.drafts = []
        for draft in drafts { self.send(draft, versions, &state, &effects) }
      } catch {
        self.lose(.malformed(reason: "\(error)"), &state, &effects)
      }
    }
  }

  // MARK: - Time

  /// One timer for all, set for the least patient request.
  private func arm(_ state: inout State, for deadline: Instant) {
    if state.timer != nil, state.timerDeadline <= deadline { return }
    state.timer?.cancel()
    state.timerDeadline = deadline
    let delay = max(.zero, deadline - self.environment.now())
    let fire: @Sendable () -> Void = { [weak self] in self?.timerFired() }
    state.timer =
      self.traffic == .control ? self.environment.scheduleControl(after: delay, fire) : self.environment.schedule(after: delay, fire)
  }

  private func timerFired() {
    let now = self.environment.now()
    self.step { state, effects in
      state.timer = nil
      state.timerDeadline = .distantFuture
      var earliest = Instant.distantFuture
      for call in state.waiting { earliest = min(earliest, call.deadline) }
      for draft in state.drafts { earliest = min(earliest, draft.deadline) }
      if earliest == .distantFuture { return }
      if earliest > now { return self.arm(&state, for: earliest) }
      let onDisconnect = self.onDisconnect
      effects.append { onDisconnect(.unreachable(reason: "request timed out")) }
      guard state.versions == nil, state.waiting.isEmpty, state.link?.hasBegunAuthentication == true else {
        return self.drop(&state, .timedOut, &effects)
      }
      // Nothing was sent yet. The link stays, or a login that takes longer than a request's timeout would never finish.
      let drafts = state.drafts
      state.drafts = []
      effects.append { for draft in drafts { draft.fail(.timedOut) } }
    }
  }
}
