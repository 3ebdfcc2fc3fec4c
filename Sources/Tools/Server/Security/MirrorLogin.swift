import AccessControl
import CommandSupport
import ConfigCore
import Environment
import Model
import NIONetwork
import ObjectStores
import SASL
import TLS

/// Turns a mirror's credentials into the security of its connections.
struct MirrorLogin: Sendable {
  /// The mirror reports its failures itself.
  private struct NoLog: LinkFailureLog {
    func linkFailed(to address: NodeAddress, reason: String) {}
    func linkClosed(by address: NodeAddress, during step: String) {}
  }

  private let secrets: MirrorSecrets
  private let allowsAWS: Bool

  init(_ config: StaticConfig) {
    (self.secrets, self.allowsAWS) = (MirrorSecrets(config), trimmed(config[Keys.access.mirrorAWSLoginEnable] ?? "").lowercased() == "true")
  }

  private func resolved(_ stored: [String: [UInt8]]) throws(ApiError) -> [String: [UInt8]] {
    var properties: [String: [UInt8]] = stored
    for (key, bytes) in stored {
      let text: String = String(decoding: bytes, as: UTF8.self)
      guard MirrorSecrets.hasReference(text) else { continue }
      do { properties[key] = Array(try self.secrets.resolve(text, environment: Process.environment, files: NodeConfig.Files()).utf8) } catch
      {
        throw ApiError(.invalidConfig, "\(key): \(error.reason)")
      }
    }
    return properties
  }

  /// Nil for plaintext. Blocks.
  func security(_ stored: [String: [UInt8]]) throws(ApiError) -> LinkSecurity? {
    let properties: [String: [UInt8]] = try self.resolved(stored)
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
      let environment: [String: String] = Dictionary(Process.environment.map { ($0.name, $0.value) }) { $1 }
      if name.hasPrefix("SASL"), let login = try MSKLogin.settings(lookup: text, environment: environment) {
        guard self.allowsAWS else { throw SASLError("MSK's IAM login needs \(Keys.access.mirrorAWSLoginEnable.name)=true on every broker") }
        security.sasl = SASLClient(settings: login)
      } else if name.hasPrefix("SASL") {
        security.sasl = SASLClient(settings: try SASLClientSettings(lookup: { $0.hasSuffix(".location") ? nil : text($0) }).checked())
      }
    } catch { throw ApiError(.invalidConfig, "\(error)") }
    // It could send any of the broker's files to another host.
    if case .tokenFile? = security.sasl?.settings.credentials { throw ApiError(.invalidConfig, "a mirror cannot use a file: token URL") }
    return security
  }
}
