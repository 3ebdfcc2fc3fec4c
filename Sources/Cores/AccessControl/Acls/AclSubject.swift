/// The client that an authorization is about.
public struct AclSubject: Sendable, Hashable {
  public let principal: Principal
  public let host: String

  /// `host` is the client's IP address, without a port.
  public init(_ principal: Principal, host: String) { (self.principal, self.host) = (principal, Self.normalized(host)) }

  /// Writes an IPv6 address in Java's form, which ACLs from Kafka use: `::1` is `0:0:0:0:0:0:0:1`, and an IPv4-mapped address is the IPv4
  /// address. The zone is dropped. Any other text is returned unchanged.
  static func normalized(_ host: String) -> String {
    host.utf8.contains(UInt8(ascii: ":")) ? QuotaAddress.canonical(host) ?? host : host
  }
}
