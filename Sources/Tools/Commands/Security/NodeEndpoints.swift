import ArgumentParser
import NIOCore

/// The addresses that `apus security init` gives one node.
struct NodeEndpoints {
  let id: Int
  let host: String
  /// For clients. The controller and inter-broker listeners use the next two.
  let port: Int
  let httpPort: Int

  private var isLoopback: Bool { ["localhost", "::1"].contains(self.host) || (self.host.hasPrefix("127.") && Self.isAddress(self.host)) }
  private var machine: String { self.host == "localhost" ? "127.0.0.1" : self.host }

  func advertised(_ port: Int) -> String { self.host.contains(":") ? "[\(self.host)]:\(port)" : "\(self.host):\(port)" }
  func bound(_ port: Int) -> String { self.isLoopback ? self.advertised(port) : self.host.contains(":") ? "[::]:\(port)" : ":\(port)" }
  /// On loopback, because `/metrics` needs no login.
  var httpListener: String { self.isLoopback ? self.advertised(self.httpPort) : "127.0.0.1:\(self.httpPort)" }

  static func parse(_ addresses: [String]) throws -> [NodeEndpoints] {
    var nodes: [NodeEndpoints] = []
    for address in addresses.flatMap({ $0.split { $0 == "," || $0.isWhitespace } }) {
      var (name, port): (Substring, Int?) = (address, nil)
      if !Self.isAddress(String(address)), !address.hasSuffix("]"), let colon = address.lastIndex(of: ":") {
        (name, port) = (address[..<colon], Int(address[colon...].dropFirst()) ?? 0)
      }
      let host = try Self.host(String(name.hasPrefix("[") && name.hasSuffix("]") ? name.dropFirst().dropLast() : name))
      let neighbours = nodes.filter { $0.machine == (host == "localhost" ? "127.0.0.1" : host) }
      let node = NodeEndpoints(
        id: nodes.count + 1, host: host, port: port ?? 9092 + 100 * neighbours.count, httpPort: 9644 + neighbours.count)
      guard (1...65_533).contains(node.port) else { throw ValidationError("The port of node \(node.id) must be between 1 and 65533.") }
      let ports = (neighbours + [node]).flatMap { [$0.port, $0.port + 1, $0.port + 2, $0.httpPort] }
      guard Set(ports).count == ports.count else {
        throw ValidationError(
          "The ports of node \(node.id) overlap with others: it needs \(node.port) to \(node.port + 2) and \(node.httpPort).")
      }
      nodes.append(node)
    }
    guard !nodes.isEmpty else { throw ValidationError("--node needs an address.") }
    return nodes
  }

  /// Validates a host name or IP address and returns it in lower case.
  static func host(_ text: String) throws -> String {
    let isName = text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
      (1...63).contains(label.count) && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }
    }
    guard isName || Self.isAddress(text), text.count <= 253, text != "0.0.0.0", text != "::" else {
      throw ValidationError("\(text.debugDescription) is not a host name or IP address that clients can connect to.")
    }
    return text.lowercased()
  }

  private static func isAddress(_ text: String) -> Bool { !text.contains("%") && (try? SocketAddress(ipAddress: text, port: 0)) != nil }
}
