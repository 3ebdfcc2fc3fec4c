import FoundationEssentials
import TLS

/// Where keys or tokens come from: a `file:`, `http:` or `https:` URL of the static configuration.
struct Endpoint: Sendable, Hashable, CustomStringConvertible {
  enum Location: Hashable {
    case file(String)
    /// An IPv6 host has its brackets.
    case http(host: String, port: Int?, target: String, usesTLS: Bool)
  }

  let location: Location
  /// The URL without its query, which may hold a secret.
  let description: String
  var tls: TLSSettings = TLSSettings()
  var connectTimeoutMs: Int = 5_000
  var readTimeoutMs: Int = 5_000

  init(_ text: String, key: String) throws(SASLError) {
    self.description = Text.escaped(Text.split(text, at: "?")[0])
    if let path = Self.filePath(text) {
      self.location = .file(path)
      return
    }
    guard Text.isVisibleASCII(text), let url = URLComponents(string: text), let scheme = url.scheme?.lowercased(),
      scheme == "http" || scheme == "https", let host = url.encodedHost, !host.isEmpty, url.user == nil, url.password == nil,
      (1...65_535).contains(url.port ?? (url.rangeOfPort == nil ? 80 : 0))
    else { throw SASLError("\(key) must be an https:, http: or file: URL without a user name") }
    let target = (url.percentEncodedPath.isEmpty ? "/" : url.percentEncodedPath) + (url.percentEncodedQuery.map { "?" + $0 } ?? "")
    self.location = .http(host: host, port: url.port, target: target, usesTLS: scheme == "https")
  }

  static func filePath(_ url: String) -> String? {
    guard url.lowercased().hasPrefix("file:"), let parts = URLComponents(string: url), ["", "localhost"].contains(parts.host ?? ""),
      !parts.path.isEmpty
    else { return nil }
    return parts.path
  }

  /// Reads the truststore. Nil unless the URL is `https:`.
  func makeTLSContext() throws(SASLError) -> TLSContext? {
    guard case .http(_, _, _, usesTLS: true) = self.location else { return nil }
    do { return try TLSContext(self.tls, role: .client) } catch { throw SASLError("TLS settings for \(self): \(error)") }
  }
}
