import NIOCore
import NIOSSL
import SwiftASN1
import X509

/// Verifies peers against a truststore that holds a peer's certificate without its CA. Java accepts such a peer, and NIOSSL has no option
/// for it. A custom callback replaces all of BoringSSL's verification, so swift-certificates verifies the other chains.
struct PinningVerifier: Sendable {
  private static let chainLengthMax: Int = 6

  private let pinned: [CertificateInfo]
  private let authorities: CertificateStore

  init(_ anchors: [CertificateInfo]) {
    self.pinned = anchors
    self.authorities = CertificateStore(anchors.filter { $0.isCA }.compactMap { try? Certificate(derEncoded: $0.der) })
  }

  func callback(for role: TLSContext.Role) -> NIOSSLCustomVerificationCallback {
    { chain, promise in
      let encoded = (try? chain.prefix(Self.chainLengthMax).map { try $0.toDERBytes() }) ?? []
      if let match = self.pinned.first(where: { $0.der == encoded.first }) {
        return promise.succeed(match.validityProblem() == nil ? .certificateVerified : .failed)
      }
      promise.completeWithTask {
        guard let chain = try? encoded.map({ try Certificate(derEncoded: $0) }), let leaf = chain.first else { return .failed }
        var verifier = Verifier(rootCertificates: self.authorities) {
          RFC5280Policy()
          UsagePolicy(usage: role == .server ? .clientAuth : .serverAuth)
        }
        let result = await verifier.validate(leaf: leaf, intermediates: CertificateStore(chain.dropFirst()))
        if case .validCertificate = result { return .certificateVerified } else { return .failed }
      }
    }
  }

  private struct UsagePolicy: VerifierPolicy {
    let usage: ExtendedKeyUsage.Usage
    let verifyingCriticalExtensions: [ASN1ObjectIdentifier] = [.X509ExtensionID.extendedKeyUsage, .X509ExtensionID.subjectAlternativeName]

    func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) -> PolicyEvaluationResult {
      let allowsUsage = try? chain.allSatisfy { try $0.extensions.extendedKeyUsage?.contains(self.usage) ?? true }
      // RFC5280Policy lets a version 1 certificate sign others. Only an anchor may.
      let issuersMaySign = try? chain.dropFirst().dropLast().allSatisfy {
        try $0.version == .v3 && $0.extensions.keyUsage?.keyCertSign != false
      }
      return allowsUsage == true && issuersMaySign == true ? .meetsPolicy : .failsToMeetPolicy(reason: "wrong key usage")
    }
  }
}
