import AccessControl
import Crypto
import FoundationEssentials
import NIOCore

/// AWS Signature Version 4. Google Cloud Storage uses it with other names.
struct RequestSignature {
  let time: String
  private let family: String
  private let scope: [String]
  private let credentials: AWSCredentials

  init(family: String = "AWS4", service: String, region: String, by credentials: AWSCredentials, at date: Date) {
    let time: String = date.ISO8601Format().filter { $0 != "-" && $0 != ":" }
    (self.time, self.family, self.credentials) = (time, family, credentials)
    self.scope = [String(time.prefix(8)), region, service, family.lowercased() + "_request"]
  }

  var algorithm: String { self.family + "-HMAC-SHA256" }
  var credential: String { ([self.credentials.keyID] + self.scope).joined(separator: "/") }

  func sign(_ canonicalRequest: String) -> String {
    let hash: String = S3Request.sha256(ByteBuffer(string: canonicalRequest))
    var key: [UInt8] = Array(self.family.utf8) + self.credentials.secret.revealedBytes
    for text in self.scope + ["\(self.algorithm)\n\(self.time)\n\(self.scope.joined(separator: "/"))\n\(hash)"] {
      key = Array(HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: SymmetricKey(data: key)))
    }
    return S3Request.hex(key)
  }
}
