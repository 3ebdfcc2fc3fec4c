import NIOSSL

/// The certificates of a truststore. A root or intermediate CA vouches for what it issued, any other certificate only for itself.
struct TrustAnchors: Sendable {
  let certificates: [CertificateInfo]
  let roots: [NIOSSLCertificate]
  /// Set if BoringSSL cannot verify against these anchors.
  let pinning: PinningVerifier?

  init(_ store: KeyStore) throws {
    guard let trusted = store.trusted else {
      throw TLSError("a keystore with legacy encryption cannot be a truststore: convert it with keytool -importkeystore of JDK 17")
    }
    var seen: Set<[UInt8]> = []
    self.certificates = trusted.filter { seen.insert($0.der).inserted }
    guard let first = trusted.first else { throw TLSError("it has no trusted certificate") }
    // BoringSSL picks an issuer by name alone, so an expired copy of a renewed CA would hide the new one.
    let unexpired = self.certificates.filter { $0.notAfter >= CertificateInfo.now }
    if unexpired.isEmpty, let problem = first.validityProblem() { throw problem }
    // BoringSSL ends a chain at an intermediate CA only if it carries OpenSSL's trust attributes, here for servers and clients.
    let attributes = try derElement(0x30, derElement(0x30, derOID("1.3.6.1.5.5.7.3.1"), derOID("1.3.6.1.5.5.7.3.2")))
    // BoringSSL lets any anchor issue certificates, so a peer's own certificate must not be one: its owner could become any user.
    let authorities = unexpired.filter { $0.isCA }
    self.roots = try authorities.flatMap { try NIOSSLCertificate.fromPEMBytes(PEM.encode("TRUSTED CERTIFICATE", $0.der + attributes)) }
    let needsPinning = unexpired.contains { pinned in
      !pinned.isCA && (pinned.isSelfIssued || !authorities.contains { $0.subject == pinned.issuer })
    }
    self.pinning = needsPinning ? PinningVerifier(unexpired) : nil
  }

  /// The next expiry or, if all have expired, the last one.
  var expiry: Int64? {
    let (times, now) = (self.certificates.map { $0.notAfter }, CertificateInfo.now)
    return times.filter { $0 >= now }.min() ?? times.max()
  }

  /// Whether a server lists the anchors in its certificate request. Java clients choose their key by that list, and limit its size.
  var areListed: Bool { self.pinning == nil && self.certificates.reduce(0) { $0 + $1.subject.utf8.count } < 4_096 }
}
