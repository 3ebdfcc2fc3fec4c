import Base
import NIOCore
import Wire

/// One connection without its socket: cuts bytes into requests, numbers them, puts answers in order, and says when to read, when to
/// stop, and when to close. The handler that owns it does what it says.
///
/// A request is served only while the connection is within its limits, so a client that sends without reading, or sends faster than it
/// is answered, fills its own socket and nothing else.
public struct ConnectionMachine {
  public enum Step {
    /// Serve this request; its answer belongs to `slot`.
    case request(slot: UInt64, frame: ByteBuffer)
    /// Nothing to serve now.
    case pause
  }

  /// Why the connection ends.
  public enum CloseReason: Hashable, Sendable, CustomStringConvertible {
    case framing(FramingError)
    /// The broker refused a request in a way that leaves no answer.
    case refused(String)
    /// The client did nothing wrong, and must get every response that is due.
    case graceful(String)
    /// The peer closed its side, and everything it asked for has been answered.
    case peerClosed
    case idle
    /// The peer did not take its last answers in time.
    case closingTooSlow
    /// The connection stalled or exceeded a memory budget. The text names the limit.
    case limit(String)
    /// The node stops.
    case shutdown

    public var description: String {
      switch self {
      case .framing(let error): Self.describe(error)
      case .refused(let reason), .graceful(let reason), .limit(let reason): reason
      case .peerClosed: "closed by the client"
      case .idle: "idle for longer than connections.max.idle.ms"
      case .closingTooSlow: "timed out waiting for the client to read its last responses"
      case .shutdown: "the node is shutting down"
      }
    }

    /// What the client did, in the words of the broker's configuration.
    private static func describe(_ error: FramingError) -> String {
      switch error {
      case .tooLong(let length, let max): "a request of \(length) bytes, more than socket.request.max.bytes=\(max)"
      case .otherProtocol(.tls):
        "a TLS ClientHello on a PLAINTEXT listener: the client uses security.protocol=SSL, this listener does not"
      case .otherProtocol(.http): "an HTTP request: this port speaks the Kafka protocol"
      case .otherProtocol(.ssh): "an SSH client: this port speaks the Kafka protocol"
      case .nonPositiveLength(let length): "invalid request size of \(length) bytes: not the Kafka protocol, or a framing error"
      case .lostRead: error.description
      }
    }
  }

  public let limits: ServerLimits
  public var splitter: FrameSplitter
  private var answers = AnswerQueue()
  /// Answers that may leave, in order. The handler takes them all with `takeReady`.
  private var ready: [Answer] = []
  private var readyByteCount = 0
  /// The socket takes more: what was written before is below the limit.
  private var isWritable = true
  private(set) var inputIsClosed = false
  /// Set when the end is decided: answers of slots before it still leave, the others are dropped.
  private var closing: (reason: CloseReason, before: UInt64, since: Instant)?
  private var lastActivity: Instant
  /// Back-pressure from the node's memory budgets: no request is served or read.
  var isPaused = false
  /// A SASL request is being verified or has failed: no further request is served or read.
  var isHeld: Bool = false
  /// The client is throttled: no request is served or read until `unmute`.
  private(set) var mutedUntil: Instant?
  /// The largest request before login; nil afterwards.
  var loginByteCountMax: Int?

  public init(limits: ServerLimits, now: Instant) {
    self.limits = limits
    self.splitter = FrameSplitter(frameByteCountMax: limits.frameByteCountMax)
    self.lastActivity = now
  }

  /// Requests that were given out and whose answers have not left.
  public var inFlightCount: Int { self.answers.count }
  /// Bytes of requests that were given out and have no answer yet.
  public var inFlightByteCount: Int { self.answers.waitingByteCount }
  /// Bytes of answers held here, not yet handed to the socket.
  public var outboundByteCount: Int { self.readyByteCount + self.answers.parkedByteCount }

  var retainedByteCount: Int { self.answers.retainedByteCount }
  var nextSlot: UInt64 { self.answers.nextSlot }

  /// A further request may be served.
  private var mayServe: Bool {
    self.closing == nil && !self.isPaused && self.isWritable && self.answers.count < self.limits.inFlightRequestsMax
      && self.outboundByteCount < self.limits.outboundByteCountMax && self.answers.waitingByteCount < self.limits.inFlightByteCountMax
      && !self.isHeld && self.mutedUntil == nil
  }

  /// A request is here, whole, and may be served now.
  public var canServe: Bool { self.mayServe && self.splitter.hasFrame }

  /// The socket should be read. False while requests that are already here must wait.
  public var wantsRead: Bool { self.mayServe && !self.inputIsClosed && !self.splitter.hasFrame }

  // MARK: Inputs

  /// Bytes arrived, in the buffer from `splitter.bufferForRead`.
  public mutating func receive(_ buffer: ByteBuffer, now: Instant) {
    self.lastActivity = now
    self.splitter.receive(buffer)
  }

  /// The next request, if one is complete and may be served. Bytes that are no requests begin the end of the connection.
  public mutating func next(now: Instant) -> Step {
    guard self.mayServe else { return .pause }
    if let limit = self.loginByteCountMax, let total = self.splitter.nextFrameByteCount, total - Frame.prefixByteCount > limit {
      var reason = CloseReason.limit("a request of \(total - Frame.prefixByteCount) bytes before login, more than the \(limit) allowed")
      if case .broken(.otherProtocol(let other)) = self.splitter.next() {
        reason = other == .tls ? .limit("a TLS ClientHello on a SASL_PLAINTEXT listener") : .framing(.otherProtocol(other))
      }
      self.close(reason, now: now)
      return .pause
    }
    switch self.splitter.next() {
    case .frame(let frame):
      let apiKey = frame.getInteger(at: frame.readerIndex, as: Int16.self) ?? -1
      let request = OpenRequest(
        byteCount: frame.readableBytes, apiKey: apiKey, since: now, isRetained: OpenRequest.isRetained(frame, apiKey: apiKey))
      return .request(slot: self.answers.open(request), frame: frame)
    case .incomplete: return .pause
    case .broken(let error):
      self.close(.framing(error), before: self.answers.nextSlot, now: now)
      return .pause
    }
  }

  /// The answer of `slot`; nil: none is due. Returns the request, unless the connection ends before its turn.
  @discardableResult
  mutating func answer(_ slot: UInt64, _ answer: Answer?) -> OpenRequest? {
    if let closing = self.closing, slot >= closing.before { return nil }
    var index = self.ready.count
    let request = self.answers.answer(slot, answer, into: &self.ready)
    invariant(request != nil, "slot \(slot) was answered twice, or never asked")
    while index < self.ready.count {
      self.readyByteCount += self.ready[index].byteCount
      index += 1
    }
    return request
  }

  /// The socket became full or has room again.
  public mutating func writabilityChanged(_ isWritable: Bool, now: Instant) {
    self.isWritable = isWritable
    self.lastActivity = now
  }

  /// An earlier end does not shorten a running throttle.
  mutating func mute(until end: Instant) { self.mutedUntil = max(self.mutedUntil ?? end, end) }

  /// Does nothing before the end of the throttle.
  mutating func unmute(now: Instant) {
    guard let end = self.mutedUntil, end <= now else { return }
    (self.mutedUntil, self.lastActivity) = (nil, now)
  }

  /// The peer will send no more.
  public mutating func inputClosed(now: Instant) {
    self.inputIsClosed = true
    self.lastActivity = now
  }

  /// Ends the connection after the answers of the slots before `before` have left (nil: of all slots given out so far).
  /// The first reason stays.
  public mutating func close(_ reason: CloseReason, before: UInt64? = nil, now: Instant) {
    if self.closing == nil { self.closing = (reason, before ?? self.answers.nextSlot, now) }
  }

  // MARK: Outputs

  public var hasReady: Bool { !self.ready.isEmpty }

  /// What is to be written now, in order. `answers` is replaced; its storage is reused.
  public mutating func takeReady(_ answers: inout [Answer], now: Instant) {
    if !answers.isEmpty { answers.removeAll(keepingCapacity: true) }
    swap(&answers, &self.ready)
    self.readyByteCount = 0
    if !answers.isEmpty { self.lastActivity = now }
  }

  /// Non-nil once the connection should be closed: everything it still owed has been taken for writing.
  public var shouldClose: CloseReason? {
    guard self.ready.isEmpty else { return nil }
    if let closing = self.closing { return self.answers.firstUnsent >= closing.before ? closing.reason : nil }
    return self.inputIsClosed && self.answers.count == 0 && !self.splitter.hasFrame ? .peerClosed : nil
  }

  /// Called now and then: non-nil if the connection is to be closed at once, whatever it still owes.
  public func overdue(now: Instant) -> CloseReason? {
    if let closing = self.closing { return now - closing.since > self.limits.closingMax ? .closingTooSlow : nil }
    if self.mutedUntil != nil, !self.inputIsClosed { return nil }
    if self.inputIsClosed { return now - self.lastActivity > self.limits.closingMax ? .peerClosed : nil }
    // A request that waits on purpose (a fetch) keeps its connection; a client that takes nothing does not.
    let isWaiting = self.isWritable && self.answers.count > 0
    return !isWaiting && now - self.lastActivity > self.limits.idleMax ? .idle : nil
  }
}
