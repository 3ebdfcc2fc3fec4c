import Base

/// Limits the rate at which prompts make clients reconnect. It allows a burst of a tenth of a second.
public struct ReconnectBudget: Sendable {
  /// A TLS handshake costs the broker about as much as this many plaintext connections.
  public static let tlsWeight: Int = 4
  private static let burst: Duration = .milliseconds(100)

  private let interval: Duration
  /// When the reconnects so far will have been paid for.
  private var paidAt: Instant?

  public init(perSecond rate: Int) { self.interval = .seconds(1) / rate }

  /// False if the reconnects have to wait.
  public mutating func take(_ count: Int, now: Instant) -> Bool {
    let start: Instant = max(self.paidAt ?? now, now)
    guard start - now < Self.burst else { return false }
    self.paidAt = start + self.interval * count
    return true
  }
}
