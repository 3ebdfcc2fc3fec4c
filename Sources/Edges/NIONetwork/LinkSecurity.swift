import Environment
import SASL
import TLS

/// How this node connects to one listener of other nodes.
public struct LinkSecurity: Sendable {
  public var tls: TLSContext?
  public var sasl: SASLClient?
  /// Why this node cannot use the listener. A link then connects and sends nothing, which still detects a dead process.
  public var unusableReason: String?
  let log: any LinkFailureLog

  public init(tls: TLSContext?, sasl: SASLClient?, log: any LinkFailureLog) { (self.tls, self.sasl, self.log) = (tls, sasl, log) }
}

/// Receives the reasons why outbound links could not authenticate.
public protocol LinkFailureLog: Sendable {
  func linkFailed(to address: NodeAddress, reason: String)
  /// A peer closes early if it uses another security protocol, but also while it starts or stops.
  func linkClosed(by address: NodeAddress, during step: String)
}
