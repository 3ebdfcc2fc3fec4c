import ArgumentParser

/// An address to listen on: `HOST:PORT`, `[v6]:PORT`, or `:PORT` for all interfaces. Port 0 is one that the system chooses.
struct ListenArgument: ExpressibleByArgument, Hashable, CustomStringConvertible {
  var host: String
  var port: Int

  init(host: String, port: Int) { (self.host, self.port) = (host, port) }

  init?(argument: String) {
    guard let colon = argument.lastIndex(of: ":"), let port = UInt16(argument[argument.index(after: colon)...]) else { return nil }
    var host = argument[..<colon]
    if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
    (self.host, self.port) = (host.isEmpty ? "0.0.0.0" : String(host), Int(port))
  }

  var description: String { self.host.contains(":") ? "[\(self.host)]:\(self.port)" : "\(self.host):\(self.port)" }
  var defaultValueDescription: String { self.description }
}
