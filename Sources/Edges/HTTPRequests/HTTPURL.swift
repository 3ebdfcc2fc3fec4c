import FoundationEssentials

/// An absolute `http:` or `https:` URL without a user name.
package struct HTTPURL: Sendable, Hashable, CustomStringConvertible {
  package let usesTLS: Bool
  /// In lower case. An IPv6 address has no brackets.
  package let host: String
  let port: Int
  /// The path and the query, percent-encoded.
  package let target: String

  package init?(_ text: String, defaultPort: Int? = nil) {
    guard text.utf8.allSatisfy({ (0x21...0x7E).contains($0) }), let url = URLComponents(string: text), url.user == nil, url.password == nil,
      let scheme = url.scheme?.lowercased(), scheme == "http" || scheme == "https", url.port != nil || url.rangeOfPort == nil
    else { return nil }
    self.usesTLS = scheme == "https"
    self.host = (url.encodedHost ?? "").lowercased().filter { $0 != "[" && $0 != "]" }
    self.port = url.port ?? defaultPort ?? (scheme == "https" ? 443 : 80)
    self.target = (url.percentEncodedPath.isEmpty ? "/" : url.percentEncodedPath) + (url.percentEncodedQuery.map { "?" + $0 } ?? "")
    guard (1...255).contains(self.host.utf8.count), self.host.allSatisfy({ $0.isLetter || $0.isNumber || "-._:".contains($0) }),
      (1...65_535).contains(self.port)
    else { return nil }
  }

  private var bracketedHost: String { self.host.contains(":") ? "[\(self.host)]" : self.host }
  var hostAndPort: String { "\(self.bracketedHost):\(self.port)" }
  /// The value of the `Host` header.
  package var authority: String { self.port == (self.usesTLS ? 443 : 80) ? self.bracketedHost : self.hostAndPort }
  package var origin: String { (self.usesTLS ? "https://" : "http://") + self.authority }

  /// Without the query, which may hold a secret.
  package var description: String { self.origin + self.target.prefix { $0 != "?" }.prefix(200) }

  /// Resolves the value of a `Location` header.
  func resolving(_ location: String) -> HTTPURL? {
    URL(string: location, relativeTo: URL(string: self.origin + self.target)).flatMap { HTTPURL($0.absoluteString) }
  }
}
