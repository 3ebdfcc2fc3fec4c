import NIOCore

/// Decides when a connection may send: not while it is throttled (KIP-219), and not late in a SASL session (KIP-368).
struct SendGate {
  enum Decision: Equatable {
    case send
    /// Send only if no request is in flight. A pipelined request could wait out a throttle at the broker, past the session's end.
    case sendAlone
    case wait(until: NIODeadline)
    case reauthenticate
  }

  /// Bounds what a broken broker can ask for.
  private static let throttleMax: TimeAmount = .hours(1)
  private static let lifetimeMax: Duration = .seconds(365 * 86_400)

  private var throttledUntil: NIODeadline?
  private var pipelinesFrom: NIODeadline = .distantPast
  private var session: (start: NIODeadline, renewal: NIODeadline)?

  /// If true, `decide` returns `.send` at any time.
  var isUnrestricted: Bool { self.throttledUntil == nil && self.session == nil }

  /// Returns how much longer the connection is throttled than before.
  mutating func throttle(milliseconds: Int32, now: NIODeadline) -> TimeAmount {
    let before = max(self.throttledUntil ?? now, now)
    let after = max(before, now + min(.milliseconds(Int64(milliseconds)), Self.throttleMax))
    self.throttledUntil = after
    self.pipelinesFrom = after + .minutes(1)
    return after - before
  }

  mutating func loggedIn(lifetime: Duration?, now: NIODeadline) {
    self.session = lifetime.map { (now, now + TimeAmount(min($0, Self.lifetimeMax) * 85 / 100)) }
  }

  mutating func decide(now: NIODeadline) -> Decision {
    if let throttledUntil, now < throttledUntil { return .wait(until: throttledUntil) }
    self.throttledUntil = nil
    guard let session else { return .send }
    if now < session.renewal { return now < self.pipelinesFrom ? .sendAlone : .send }
    // Brokers reject more than one re-authentication per second.
    let earliest = session.start + .seconds(1)
    return now < earliest ? .wait(until: earliest) : .reauthenticate
  }
}
