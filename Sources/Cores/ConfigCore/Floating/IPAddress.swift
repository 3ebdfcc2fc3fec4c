import AccessControl

/// An IPv4 or IPv6 address.
public struct IPAddress: Hashable, Sendable, CustomStringConvertible {
  /// An IPv4 address is mapped: `::ffff:a.b.c.d`.
  public let high: UInt64
  public let low: UInt64

  public init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }

  public init?(_ text: String) {
    guard let canonical = QuotaAddress.canonical(text) else { return nil }
    let isIPv6: Bool = canonical.contains(":")
    var bits: UInt128 = isIPv6 ? 0 : 0xFFFF
    for part in canonical.split(separator: isIPv6 ? ":" : ".") {
      bits = bits << (isIPv6 ? 16 : 8) | UInt128(UInt16(part, radix: isIPv6 ? 16 : 10) ?? 0)
    }
    self.init(high: UInt64(bits >> 64), low: UInt64(truncatingIfNeeded: bits))
  }

  public var isIPv6: Bool { self.bits >> 32 != 0xFFFF }
  var bits: UInt128 { UInt128(self.high) << 64 | UInt128(self.low) }
  var bitCount: Int { self.isIPv6 ? 128 : 32 }

  /// As RFC 5952 spells it.
  public var description: String {
    guard self.isIPv6 else { return [24, 16, 8, 0].map { (shift: Int) in String(self.low >> shift & 0xFF) }.joined(separator: ".") }
    let groups: [String] = (0..<8).map { (index: Int) in String(UInt16(truncatingIfNeeded: self.bits >> (112 - 16 * index)), radix: 16) }
    let runs: [Range<Int>] = groups.indices.map { start in groups[start...].prefix { $0 == "0" }.indices }
    guard let zeros = runs.max(by: { $0.count < $1.count }), zeros.count > 1 else { return groups.joined(separator: ":") }
    return groups[..<zeros.lowerBound].joined(separator: ":") + "::" + groups[zeros.upperBound...].joined(separator: ":")
  }
}

/// `IP/PREFIX`: an address that can move between the hosts of its subnet.
public struct FloatingAddress: Hashable, Sendable, CustomStringConvertible {
  public let ip: IPAddress
  public let prefixLength: Int

  public init?(_ text: String) {
    let parts: [Substring] = text.split(separator: "/", omittingEmptySubsequences: false)
    guard parts.count == 2, let ip = IPAddress(String(parts[0])), let length = Int(parts[1]), (1..<ip.bitCount - 1).contains(length)
    else { return nil }
    (self.ip, self.prefixLength) = (ip, length)
  }

  public var description: String { "\(self.ip)/\(self.prefixLength)" }
  private var hostMask: UInt128 { 1 << (self.ip.bitCount - self.prefixLength) - 1 }

  public func isOnSubnet(of other: FloatingAddress) -> Bool { self.ip.bits | other.hostMask == other.ip.bits | other.hostMask }

  /// False for a subnet's first and last address, and for loopback, link-local and multicast addresses.
  var isAssignable: Bool {
    if [0, self.hostMask].contains(self.ip.bits & self.hostMask) { return false }
    if self.ip.isIPv6 { return (1..<0xFE80).contains(self.ip.high >> 48) }
    let start: UInt64 = self.ip.low >> 16 & 0xFFFF
    return (0x100..<0xE000).contains(start) && start >> 8 != 127 && start != 0xA9FE
  }
}
