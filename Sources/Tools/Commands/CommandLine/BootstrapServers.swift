import KafkaClient

/// Bootstrap servers in the forms that librdkafka and the Java client accept.
struct BootstrapServers {
  let addresses: [BrokerAddress]
  /// An address starts with a protocol such as `SASL_SSL://`.
  let namesTLS: Bool

  init(_ text: String) throws(KafkaError) {
    if text.contains("@") { throw KafkaError(.invalidArgument, "an address cannot hold a login; use host:port and --username") }
    var parts: [String] = []
    var namesTLS: Bool = false
    for var part in text.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
      if let mark = part.firstRange(of: "://") {
        if ["ssl", "sasl_ssl", "tls", "https", "kafka+ssl"].contains(part[..<mark.lowerBound].lowercased()) { namesTLS = true }
        part = part[mark.upperBound...].prefix { $0 != "/" }
      }
      // The resolver would take a lone port for an IPv4 address.
      if part.contains(where: "/;\"'".contains) || part != "0" && part.allSatisfy(\.isNumber) {
        throw KafkaError(.invalidArgument, "'\(text)' is not an address; use host:port, or a comma-separated list")
      }
      parts.append(Self.hostAndPort(part))
    }
    (self.addresses, self.namesTLS) = (try BrokerAddress.list(parts.joined(separator: ",")), namesTLS)
  }

  private static func hostAndPort(_ text: Substring) -> String {
    guard text.first != "[", let colon = text.lastIndex(of: ":") else { return String(text) }
    let (host, port): (Substring, Substring) = (text[..<colon], text[colon...].dropFirst())
    if host.isEmpty { return "localhost:\(port)" }
    // Java takes a port after an IPv6 address without brackets. In other cases, the number may be part of the address.
    let hasPort: Bool = host == "::1" || host.count { $0 == ":" } == 7 || host.contains("::") && Int(port) ?? 0 > 9999
    return hasPort ? "[\(host)]:\(port)" : String(text)
  }
}
