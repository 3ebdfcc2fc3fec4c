/// The client that an authorization is about.
public struct AclSubject: Sendable, Hashable {
  public let principal: Principal
  public let host: String

  /// `host` is the client's IP address, without a port.
  public init(_ principal: Principal, host: String) { (self.principal, self.host) = (principal, Self.normalized(host)) }

  /// Writes an IPv6 address in Java's form, which ACLs from Kafka use: `::1` is `0:0:0:0:0:0:0:1`, and an IPv4-mapped address is the IPv4
  /// address. The zone is dropped. Any other text is returned unchanged.
  static func normalized(_ host: String) -> String {
    guard host.utf8.contains(UInt8(ascii: ":")) else { return host }
    let bare = host.first == "[" && host.last == "]" ? host.dropFirst().dropLast() : host[...]
    guard let groups = Self.groups(of: bare.prefix { $0 != "%" }) else { return host }
    if groups.starts(with: [0, 0, 0, 0, 0, 0xFFFF]) { return groups[6...].map { "\($0 >> 8).\($0 & 0xFF)" }.joined(separator: ".") }
    return groups.map { String($0, radix: 16) }.joined(separator: ":")
  }

  /// The eight groups of an IPv6 address.
  private static func groups(of address: Substring) -> [UInt16]? {
    var parts = address.split(separator: ":", omittingEmptySubsequences: false)
    if address.hasPrefix("::") { parts.removeFirst() }
    if address.hasSuffix("::") { parts.removeLast() }
    var groups: [UInt16] = []
    var gap: Int?
    for (index, part) in parts.enumerated() {
      if part.isEmpty {
        let isLoneColon = index == 0 && !address.hasPrefix("::") || index == parts.count - 1 && !address.hasSuffix("::")
        guard gap == nil, !isLoneColon else { return nil }
        gap = groups.count
      } else if let group = UInt16(part, radix: 16), part.allSatisfy({ $0.isHexDigit }) {
        groups.append(group)
      } else {
        let fields = part.split(separator: ".", omittingEmptySubsequences: false)
        let bytes = fields.compactMap { UInt8($0) }.map { UInt16($0) }
        guard index == parts.count - 1, fields.count == 4, bytes.count == 4 else { return nil }
        groups += [bytes[0] << 8 | bytes[1], bytes[2] << 8 | bytes[3]]
      }
    }
    guard let gap else { return groups.count == 8 ? groups : nil }
    guard groups.count < 8 else { return nil }
    groups.insert(contentsOf: repeatElement(0, count: 8 - groups.count), at: gap)
    return groups
  }
}
