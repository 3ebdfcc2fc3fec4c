import AccessControl
import Crypto
import FoundationEssentials
import SwiftASN1
import X509

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// A new self-signed CA that issues node certificates. All keys are ECDSA P-256.
package struct CertificateAuthority {
  private let key: P256.Signing.PrivateKey
  private let certificate: Certificate

  package init(name: String, days: Int) throws {
    let key = P256.Signing.PrivateKey()
    let extensions = try Certificate.Extensions([
      .init(BasicConstraints.isCertificateAuthority(maxPathLength: 0), critical: true),
      .init(KeyUsage(keyCertSign: true, cRLSign: true), critical: true),
    ])
    self.key = key
    self.certificate = try Self.sign(name, key, days: days, extensions: extensions, issuer: nil)
  }

  package var keyPEM: Secret { Secret(self.key.pemRepresentation + "\n") }
  package func certificatePEM() throws -> String { try self.certificate.serializeAsPEM().pemString + "\n" }

  func der() throws -> (key: [UInt8], certificate: [UInt8]) {
    (Array(self.key.derRepresentation), try self.certificate.serializeAsPEM().derBytes)
  }

  /// Returns a PEM keystore with the subject `CN=name`, valid as a server and as a client.
  package func issue(name: String, hosts: [String], days: Int) throws -> Secret {
    let key = P256.Signing.PrivateKey()
    let names: [GeneralName] = hosts.map { host in
      var bytes = [UInt8](repeating: 0, count: 16)
      let size = inet_pton(AF_INET, host, &bytes) == 1 ? 4 : inet_pton(AF_INET6, host, &bytes) == 1 ? 16 : 0
      return size > 0 ? .ipAddress(ASN1OctetString(contentBytes: bytes[..<size])) : .dnsName(host)
    }
    let extensions = try Certificate.Extensions([
      .init(BasicConstraints.notCertificateAuthority, critical: true),
      .init(KeyUsage(digitalSignature: true), critical: true),
      .init(ExtendedKeyUsage([.serverAuth, .clientAuth]), critical: false),
      .init(SubjectAlternativeNames(names), critical: false),
      .init(AuthorityKeyIdentifier(keyIdentifier: SubjectKeyIdentifier(hash: self.certificate.publicKey).keyIdentifier), critical: false),
    ])
    let certificate = try Self.sign(name, key, days: days, extensions: extensions, issuer: self)
    return Secret("\(key.pemRepresentation)\n\(try certificate.serializeAsPEM().pemString)\n")
  }

  private static func sign(
    _ name: String, _ key: P256.Signing.PrivateKey, days: Int, extensions: Certificate.Extensions, issuer: CertificateAuthority?
  ) throws -> Certificate {
    let (subject, publicKey) = (try DistinguishedName { CommonName(name) }, Certificate.PublicKey(key.publicKey))
    var extensions = extensions
    try extensions.append(.init(SubjectKeyIdentifier(hash: publicKey), critical: false))
    // Valid since yesterday, for machines whose clock is behind.
    return try Certificate(
      version: .v3, serialNumber: .init(), publicKey: publicKey, notValidBefore: Date(timeIntervalSinceNow: -86_400),
      notValidAfter: Date(timeIntervalSinceNow: Double(days) * 86_400), issuer: issuer?.certificate.subject ?? subject, subject: subject,
      signatureAlgorithm: .ecdsaWithSHA256, extensions: extensions, issuerPrivateKey: .init(issuer?.key ?? key))
  }
}
