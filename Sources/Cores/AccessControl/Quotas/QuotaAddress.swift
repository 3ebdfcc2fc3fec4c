/// Gives each IP address one spelling, so that a quota matches however the operator and the socket write the address.
package enum QuotaAddress {
  /// Dotted decimal for IPv4 and IPv4-mapped addresses, eight hexadecimal groups for IPv6. Nil if `text` is not an address.
  package static func canonical(_ text: String) -> String? {
    guard text.contains(":") else { return Self.ipv4(text[...]).map(Self.dotted) }
    let bare = text.first == "[" && text.last == "]" ? text.dropFirst().dropLast() : text[...]
    let halves = bare.prefix { $0 != "%" }.split(separator: "::", omittingEmptySubsequences: false)
    let parsed = halves.compactMap(Self.groups)
    let count = parsed.reduce(0) { $0 + $1.count }
    guard parsed.count == halves.count, parsed.count == 1 && count == 8 || parsed.count == 2 && count < 8 else { return nil }
    let groups = parsed[0] + [UInt16](repeating: 0, count: 8 - count) + parsed.dropFirst().joined()
    if groups.starts(with: [0, 0, 0, 0, 0, 0xFFFF]) { return Self.dotted(Array(groups[6...])) }
    return groups.map { String($0, radix: 16) }.joined(separator: ":")
  }

  private static func groups(_ text: Substring) -> [UInt16]? {
    if text.isEmpty { return [] }
    var parts = text.split(separator: ":", omittingEmptySubsequences: false)
    let tail = parts.last.flatMap(Self.ipv4) ?? []
    if !tail.isEmpty { parts.removeLast() }
    let groups = parts.compactMap { $0.first?.isHexDigit == true ? UInt16($0, radix: 16) : nil }
    return groups.count == parts.count ? groups + tail : nil
  }

  private static func ipv4(_ text: Substring) -> [UInt16]? {
    let parts = text.split(separator: ".", omittingEmptySubsequences: false)
    let bytes = parts.compactMap { $0.first?.isNumber == true ? UInt8($0) : nil }.map { UInt16($0) }
    return parts.count == 4 && bytes.count == 4 ? [bytes[0] << 8 | bytes[1], bytes[2] << 8 | bytes[3]] : nil
  }

  private static func dotted(_ groups: [UInt16]) -> String { groups.map { "\($0 >> 8).\($0 & 0xFF)" }.joined(separator: ".") }
}
