import AccessControl
import Environment
import FoundationEssentials

/// An access key, with a token and an expiry if it is temporary.
struct AWSCredentials: Sendable {
  let keyID: String
  let secret: Secret
  let token: Secret?
  let expiry: Date?

  /// - Parameter source: where the values come from, for the error.
  init(from source: String, keyID: String?, secret: String?, token: String? = nil, expiry: String? = nil) throws(ObjectStoreError) {
    guard let keyID, let secret else {
      throw ObjectStoreError(.denied, "\(source) has no \(keyID == nil ? "access key ID" : "secret access key")")
    }
    guard (keyID + (token ?? "")).utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
      throw ObjectStoreError(.denied, "\(source) has a space or an invalid character in the access key ID or the session token")
    }
    (self.keyID, self.secret, self.token) = (keyID, Secret(secret), token.map { Secret($0) })
    self.expiry = expiry.flatMap { try? Date.ISO8601FormatStyle().parse($0) }
  }

  var secrets: [Secret] { [self.secret, self.token ?? Secret("")] }
}
