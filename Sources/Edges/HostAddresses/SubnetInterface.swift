import Base
import CAddresses
import ConfigCore
import Takeover

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// Why a floating address cannot be used.
public struct AddressError: Error, CustomStringConvertible {
  public let description: String

  init(_ description: String) { self.description = description }

  static func check(_ number: Int32, _ action: String) throws(AddressError) {
    if number != 0 { throw AddressError("cannot \(action): \(String(cString: strerror(number)))") }
  }
}

/// One floating address on the interface of its subnet. All calls block.
public struct SubnetInterface: Sendable {
  let name: String
  private let index: Int32
  private let address: IPAddress
  private var ip: apus_ip { apus_ip(high: self.address.high, low: self.address.low) }

  public init(of address: FloatingAddress) throws(AddressError) {
    if let missing = apus_missing_capability() {
      throw AddressError("this process lacks \(String(cString: missing)); it needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW")
    }
    var subnet: apus_subnet = apus_subnet()
    let ip: apus_ip = apus_ip(high: address.ip.high, low: address.ip.low)
    try AddressError.check(apus_find_subnet(ip, Int32(address.prefixLength), &subnet), "list this host's addresses")
    if subnet.is_fixed { throw AddressError("it is in use as a fixed address of this host; choose a free one, which Apus adds itself") }
    if subnet.interface == 0 { throw AddressError("no interface of this host has a fixed address in that subnet") }
    (self.index, self.address) = (subnet.interface, address.ip)
    self.name = withUnsafeBytes(of: subnet.name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
  }

  /// Whether one of this host's addresses is there only while a broker renews it.
  public static func isFloating(local ip: IPAddress) -> Bool {
    var subnet: apus_subnet = apus_subnet()
    return apus_find_subnet(apus_ip(high: ip.high, low: ip.low), 0, &subnet) == 0 && !subnet.is_fixed
  }

  /// Whether another host has the address.
  public func isInUse() throws(AddressError) -> Bool {
    let result: Int32 = apus_probe(self.index, self.ip)
    if result != EADDRINUSE { try AddressError.check(result, "send Ethernet broadcasts on \(self.name)") }
    return result == EADDRINUSE
  }

  func add() throws(AddressError) {
    try AddressError.check(apus_set_address(self.index, self.ip, UInt32(AddressKeeper.lifetime.components.seconds)), "add it")
  }

  func remove() throws(AddressError) { try AddressError.check(apus_set_address(self.index, self.ip, 0), "remove it") }

  func announce() throws(AddressError) { try AddressError.check(apus_announce(self.index, self.ip), "announce it") }

  func reset(_ connections: [AcceptedConnection]) throws(AddressError) {
    let targets: [apus_connection] = connections.map {
      apus_connection(client: apus_ip(high: $0.client.high, low: $0.client.low), client_port: $0.clientPort, listener_port: $0.listenerPort)
    }
    try AddressError.check(apus_tickle(self.ip, targets, targets.count), "reset all its connections")
  }

  func run(_ command: String, timeout: Duration) throws(AddressError) {
    var (status, output): (Int32, [CChar]) = (0, [CChar](repeating: 0, count: 1024))
    let result: Int32 = apus_run(command, "\(self.address)", self.name, timeout.wholeMilliseconds, &status, &output, output.count)
    let text: String = String(decoding: output.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    let detail: String = text.isEmpty ? "" : ": " + text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    if result == ETIMEDOUT { throw AddressError("\(command) was killed after \(timeout.wholeMilliseconds) ms\(detail)") }
    try AddressError.check(result, "run \(command) or the interpreter in its first line")
    if status != 0 { throw AddressError("\(command) exited with \(status)\(detail)") }
  }

  public static func check(command: String) throws(AddressError) {
    try AddressError.check(access(command, X_OK) != 0 ? errno : access(command + "/", F_OK) == 0 ? EISDIR : 0, "run \(command)")
  }
}
