import NIOCore

/// Why and how a connection to a SASL listener ends.
public struct SASLFailure: Sendable {
  public enum Kind: Sendable, Hashable {
    case authentication, reauthentication, sessionExpired, protocolViolation
    /// The node cannot verify the credential now. The client gets no error, which it would treat as fatal.
    case unavailable
  }

  public var kind: Kind
  /// For the log. Text from the client is escaped.
  public var reason: String
  /// A whole frame, to send after `delay` and before closing.
  public var response: ByteBuffer?
  public var delay: Duration
  /// The existing user whose password was wrong.
  public var claimedUser: String?
}
