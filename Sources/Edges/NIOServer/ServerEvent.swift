import Broker

/// What happened at a listener and is worth a line in the log or a counter.
public enum ServerEvent: Sendable {
  case opened(ClientContext)
  /// A request took long that had nothing to wait for.
  case slow(ClientContext, apiKey: Int16, took: Duration)
  /// `isError`: the peer, or the network, did something wrong; otherwise the connection ended as connections do.
  case closed(ClientContext, reason: String, isError: Bool)
  /// Closed before any byte was read: a limit on connections, or the system would not have it set up.
  case refused(host: String, listener: String, reason: String)
  /// The system would not accept a connection (too many open files, no memory); accepting pauses for a second.
  case acceptFailed(listener: String, reason: String)
  /// The connection has its principal.
  case authenticated(ClientContext, AuthenticationStage)
  /// After a wrong password, the principal is the one that the client claimed.
  case authenticationFailed(ClientContext, AuthenticationStage, reason: String)
}

/// A step of authentication. The raw value is a metric label.
public enum AuthenticationStage: String, Sendable {
  case handshake = "tls"
  case login = "sasl"
  case reauthentication
}
