import AccessControl
import ConfigCore
import Environment
import NIOCore

/// Whom a listener is for, and so which requests it takes.
public enum ListenerRole: Sendable, Hashable {
  /// Clients and other brokers.
  case broker
  /// Brokers and other controllers, to this node as a controller.
  case controller
}

/// Who is at the other end of a connection, as the listener saw it.
public struct ClientContext: Hashable, Sendable {
  /// Unique among the connections of this process, from 1; 0 is this process itself.
  public var connectionID: UInt64
  /// The name of the listener that accepted it (`PLAINTEXT`, or as `listeners` names it).
  public var listener: String
  /// The peer's address, without the port: `127.0.0.1`, `::1`.
  public var host: String
  public var port: Int
  public var role: ListenerRole
  /// The identity that the connection authenticated as. In a forwarded request, this and `host` are the original client's.
  public var principal: Principal
  public var securityProtocol: SecurityProtocol
  public var saslMechanism: SASLMechanism?
  /// This node sent the request to itself, on its own behalf.
  private(set) var isOwnRequest: Bool = false

  public init(
    connectionID: UInt64, listener: String, host: String, port: Int, role: ListenerRole = .broker, principal: Principal = .anonymous,
    securityProtocol: SecurityProtocol = .plaintext
  ) {
    (self.connectionID, self.listener, self.host, self.port) = (connectionID, listener, host, port)
    (self.role, self.principal, self.securityProtocol) = (role, principal, securityProtocol)
  }

  var isThisProcess: Bool { self.connectionID == 0 }
}

/// Takes requests from the edge: the broker in a real node, a fake in the edge's own tests.
///
/// Calls for one connection come from one thread, in order: `connected`, any number of `handle`, `disconnected`. Calls for
/// different connections come from several threads at once.
public protocol RequestHandler: AnyObject, Sendable {
  /// A connection was accepted.
  func connected(_ client: ClientContext)
  /// One request: the bytes after the length prefix. `frame` is a slice of the read buffer; who keeps it past the answer, or keeps it
  /// while the answer waits for long, keeps the whole read buffer alive and should copy what it needs.
  ///
  /// `reply` must be used exactly once, now or later, from any thread; also after `disconnected`, where it does nothing.
  func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply)
  /// The connection is gone: what waits on its behalf may be dropped.
  func disconnected(_ client: ClientContext)
}

extension ClientContext {
  static func thisProcess(listener: String) -> ClientContext {
    var client = ClientContext(connectionID: 0, listener: listener, host: "127.0.0.1", port: 0, role: .controller)
    client.isOwnRequest = true
    return client
  }

  /// The client of a request that arrived on this connection in an envelope.
  func forwarding(for principal: Principal, host: String) -> ClientContext {
    var principal = principal
    // A client with a delegation token must not shed its restrictions by wrapping its own request.
    if self.principal.isTokenAuthenticated { principal.isTokenAuthenticated = true }
    return ClientContext(
      connectionID: self.connectionID, listener: self.listener, host: host, port: 0, role: self.role, principal: principal,
      securityProtocol: self.securityProtocol)
  }
}
