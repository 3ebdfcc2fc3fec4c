import NIOCore

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// `max.connections.per.ip.overrides` with its hosts resolved to addresses.
public struct AddressOverrides {
  /// By address, in the form of `canonical`.
  public private(set) var limits: [String: Int] = [:]
  /// The hosts that have no address.
  public private(set) var unresolved: [String] = []

  /// Blocks on name resolution. A name applies to each of its addresses, unless that address has an entry of its own.
  public init(_ overrides: [String: Int], resolve: (String) -> [String] = Self.addresses(of:)) {
    for (entry, limit) in overrides.sorted(by: { $0.key < $1.key }) {
      let host = entry.hasPrefix("[") && entry.hasSuffix("]") ? String(entry.dropFirst().dropLast()) : entry
      if let literal = try? SocketAddress(ipAddress: host, port: 0).ipAddress {
        self.limits[Self.canonical(literal)] = limit
        continue
      }
      let addresses = resolve(host).map(Self.canonical)
      if addresses.isEmpty { self.unresolved.append(host) }
      for address in addresses where self.limits[address] == nil { self.limits[address] = limit }
    }
  }

  /// A listener on all interfaces sees the IPv4 client 10.0.0.1 as ::ffff:10.0.0.1.
  static func canonical(_ address: String) -> String {
    let prefix = "::ffff:"
    return address.hasPrefix(prefix) && address.contains(".") ? String(address.dropFirst(prefix.count)) : address
  }

  /// Asks the system's resolver. An address can occur more than once.
  public static func addresses(of host: String) -> [String] {
    var hints = addrinfo()
    var list: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(host, nil, &hints, &list) == 0, let first = list else { return [] }
    defer { freeaddrinfo(first) }
    return sequence(first: first, next: { $0.pointee.ai_next }).compactMap { entry -> String? in
      guard let address = UnsafeRawPointer(entry.pointee.ai_addr) else { return nil }
      switch entry.pointee.ai_family {
      case AF_INET: return SocketAddress(address.load(as: sockaddr_in.self), host: host).ipAddress
      case AF_INET6: return SocketAddress(address.load(as: sockaddr_in6.self), host: host).ipAddress
      default: return nil
      }
    }
  }
}
