import NIOCore

/// Connections to other nodes, as the engine sees them: whole frames, in order, until the connection ends.
///
/// Production is NIO's sockets; the simulator delays, cuts and delivers as its seed says. What is sent and not yet received when a
/// connection ends may have arrived or not.
public protocol NetworkPort: Sendable {
  associatedtype Link: NetworkLink

  /// Opens a connection. `handler` gets the link's events one after another, on any thread, but never from within this call or one
  /// of the link's own; `.closed` comes exactly once and is the last.
  func connect(to address: NodeAddress, for traffic: Traffic, _ handler: @escaping @Sendable (LinkEvent) -> Void) -> Link
}

/// One connection to another node, from `connect` until its `.closed` event.
public protocol NetworkLink: AnyObject, Sendable {
  /// Sends a frame, its 4-byte length included, behind those sent before. What is sent before `.opened` waits for it; after
  /// `.closed` it is dropped.
  func send(_ frame: ByteBuffer)
  /// Ends the connection; `.closed(.closedHere)` follows. Does nothing the second time.
  func close()
  /// Whether the link has connected and needs a TLS handshake or a SASL login for `.opened`. The link applies its own timeout to them.
  var hasBegunAuthentication: Bool { get }
}

extension NetworkLink {
  public var hasBegunAuthentication: Bool { false }
}

/// What a connection is for. Each kind has threads of its own, so that a heartbeat or a vote never waits behind records.
public enum Traffic: Hashable, Sendable {
  case control
  case data
}

/// What happened to a connection.
public enum LinkEvent: Sendable {
  case opened
  /// One frame, without its length.
  case received(ByteBuffer)
  case closed(LinkFailure)
}

/// Why a connection ended, or never began.
public enum LinkFailure: Hashable, Sendable, CustomStringConvertible {
  /// The host answered that nobody listens there: the process is not running. The strongest hint there is.
  case refused
  /// The other side closed it, or its system did because the process died.
  case closedByPeer
  /// Nothing was heard in time, the host cannot be reached, or the TLS handshake or SASL login failed.
  case unreachable(reason: String)
  /// What arrived were no frames, or one larger than allowed.
  case malformed(reason: String)
  case closedHere

  public var description: String {
    switch self {
    case .refused: "connection refused"
    case .closedByPeer: "connection closed by the peer"
    case .unreachable(let reason): "not reachable: \(reason)"
    case .malformed(let reason): "invalid Kafka response: \(reason)"
    case .closedHere: "connection closed by this node"
    }
  }
}

/// The listener that a link connects to. It selects the link's TLS and SASL settings.
public enum TargetListener: Hashable, Sendable {
  /// The first of `controller.listener.names`.
  case controller
  /// `securityProtocol` is the code in the broker's registration.
  case broker(name: String, securityProtocol: Int16)
  /// A broker of another cluster.
  case remote(RemoteLogin)
}

/// The TLS and SASL settings for another cluster, in a form that only the environment's network knows. Only copies are equal.
public final class RemoteLogin: Hashable, Sendable {
  /// Nil for plaintext.
  public let security: (any Sendable)?

  public init(_ security: (any Sendable)?) { self.security = security }

  public static func == (left: RemoteLogin, right: RemoteLogin) -> Bool { left === right }
  public func hash(into hasher: inout Hasher) { hasher.combine(self.security == nil) }
}

/// Where a node listens: a name or an address (IPv6 without brackets), and a port.
public struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
  public var host: String
  public var port: UInt16
  /// Not compared: a host and port have one listener.
  public var listener: TargetListener

  public init(host: String, port: UInt16, listener: TargetListener = .controller) {
    (self.host, self.port, self.listener) = (host, port, listener)
  }

  public static func == (left: NodeAddress, right: NodeAddress) -> Bool { left.port == right.port && left.host == right.host }

  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.host)
    hasher.combine(self.port)
  }

  public var description: String { self.host.contains(":") ? "[\(self.host)]:\(self.port)" : "\(self.host):\(self.port)" }
}
