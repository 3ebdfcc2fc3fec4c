import AccessControl
import Environment
import Model
import NIONetwork
import SASL
import TLS

/// Turns a mirror's credentials into the security of its connections.
enum MirrorLogin {
  /// The mirror reports its failures itself.
  private struct NoLog: LinkFailureLog {
    func linkFailed(to address: NodeAddress, reason: String) {}
    func linkClosed(by address: NodeAddress, during step: String) {}
  }

  /// Nil for plaintext. Blocks.
  static func security(_ properties: [String: [UInt8]]) throws(ApiError) -> LinkSecurity? {
    // A store's location holds the store. Its key stands in for a path until the settings are read.
    func text(_ key: String) -> String? { properties[key].map { key.hasSuffix(".location") ? key : String(decoding: $0, as: UTF8.self) } }
    func inline(_ source: TLSSettings.Source?) -> TLSSettings.Source? {
      if case .file(let key)? = source { .inline(Secret(bytes: properties[key] ?? [])) } else { source }
    }
    let name: String = text("security.protocol")?.uppercased() ?? "PLAINTEXT"
    if name == "PLAINTEXT" { return nil }
    guard ["SSL", "SASL_SSL", "SASL_PLAINTEXT"].contains(name) else { throw ApiError(.invalidConfig, "security.protocol is invalid") }
    var security: LinkSecurity = LinkSecurity(tls: nil, sasl: nil, log: NoLog())
    do {
      if name.hasSuffix("SSL") {
        var tls: TLSSettings = try TLSSettings(lookup: text)
        (tls.keystore, tls.certificateChain, tls.truststore) = (inline(tls.keystore), inline(tls.certificateChain), inline(tls.truststore))
        security.tls = try TLSContext(tls, role: .client)
      }
      if name.hasPrefix("SASL") {
        security.sasl = SASLClient(settings: try SASLClientSettings(lookup: { $0.hasSuffix(".location") ? nil : text($0) }).checked())
      }
    } catch { throw ApiError(.invalidConfig, "\(error)") }
    // It could send any of the broker's files to another host.
    if case .tokenFile? = security.sasl?.settings.credentials { throw ApiError(.invalidConfig, "a mirror cannot use a file: token URL") }
    return security
  }
}
