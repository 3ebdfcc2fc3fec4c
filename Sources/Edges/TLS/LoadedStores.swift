import AccessControl
import NIOCore
import NIOSSL

/// One version of a context's key and trust, ready for handshakes.
final class LoadedStores: Sendable {
  let settings: TLSSettings
  let contents: StoreContents
  let identity: Identity?
  let trust: TrustAnchors?
  let context: NIOSSLContext

  init(_ settings: TLSSettings, role: TLSContext.Role, contents: StoreContents) throws(TLSError) {
    let identity = try Identity.load(settings, contents)
    guard identity != nil || role == .client else {
      throw TLSError("TLS needs a private key and a certificate: set ssl.keystore.location")
    }
    var trust: TrustAnchors?
    if let source = settings.truststore, let bytes = contents.truststore {
      trust = try TLSError.naming(source.name("truststore")) {
        try TrustAnchors(KeyStore.parse(bytes.revealedBytes, password: settings.truststorePassword, passwordKey: "ssl.truststore.password"))
      }
    }

    var configuration = TLSConfiguration.makeClientConfiguration()
    settings.protocols.apply(to: &configuration)
    configuration.privateKey = identity.map { .privateKey($0.key) }
    configuration.certificateChain = try TLSError.naming("certificate chain") {
      try identity?.chain.map { .certificate(try NIOSSLCertificate(bytes: $0.der, format: .der)) } ?? []
    }
    configuration.trustRoots = trust.map { .certificates($0.roots) } ?? .default
    configuration.sendCANameList = role == .server && trust?.areListed == true
    // `HandshakeHandler` verifies host names.
    configuration.certificateVerification =
      switch role == .server ? settings.clientAuth : settings.verifiesServer ? .required : .none {
      case .none: .none
      case .requested: .optionalVerification
      case .required: .noHostnameVerification
      }
    // A close waits this long for the peer's close_notify, which a crashed peer never sends.
    configuration.shutdownTimeout = .milliseconds(100)
    do { self.context = try NIOSSLContext(configuration: configuration) } catch {
      throw TLSError(trust == nil ? "cannot load the system's CA certificates: set ssl.truststore.location" : "cannot set up TLS: \(error)")
    }
    (self.settings, self.contents, self.identity, self.trust) = (settings, contents, identity, trust)
  }
}
