import JSON

/// An identity provider's signing keys. Keys or addresses inside a token are never used.
package struct JWKS: Sendable {
  /// Bounds the signature checks for a token without a key id.
  private static let candidateCountMax: Int = 16

  let keys: [JWK]

  /// Skips the keys that it cannot use (RFC 7517, section 5).
  package init(parsing text: String) throws(SASLError) {
    let json: JSONValue
    do { json = try JSONParser.parse(Text.trimmed(text)) } catch { throw SASLError("invalid JSON: \(error)") }
    guard case .array(let keys) = json["keys"] else { throw SASLError("the document has no \"keys\" array") }
    self.keys = keys.compactMap { JWK($0) }
  }

  func hasKey(for token: JWT) -> Bool { !self.candidates(for: token).isEmpty }

  package func verify(_ token: JWT) throws(SASLError) {
    guard self.hasKey(for: token) else { throw SASLError("the JWKS has no usable key with the id \(Text.quoted(token.keyID ?? ""))") }
    guard self.candidates(for: token).contains(where: { $0.verifies(token) }) else { throw SASLError("the token's signature is invalid") }
  }

  private func candidates(for token: JWT) -> ArraySlice<JWK> {
    self.keys.filter { token.keyID == nil || $0.id == token.keyID }.prefix(Self.candidateCountMax)
  }
}
