import Crypto
import CryptoExtras
import FoundationEssentials
import JSON

/// A public key that verifies tokens (RFC 7517).
struct JWK: Sendable {
  private enum Key {
    /// `_RSA` is the public, documented name of swift-crypto's only RSA API.
    case rsa(_RSA.Signing.PublicKey)
    case p256(P256.Signing.PublicKey)
    case p384(P384.Signing.PublicKey)
    case p521(P521.Signing.PublicKey)
    case ed25519(Curve25519.Signing.PublicKey)
  }

  let id: String?
  private let algorithm: String?
  private let key: Key

  /// Nil if the key is malformed, weak, of an unknown type or not meant for signatures.
  init?(_ json: JSONValue) {
    guard json.text("use") ?? "sig" == "sig", json["key_ops"] == nil || json.texts("key_ops").contains("verify"),
      let key = try? Self.key(json)
    else { return nil }
    (self.id, self.algorithm, self.key) = (json.text("kid"), json.text("alg"), key)
  }

  private static func key(_ json: JSONValue) throws -> Key? {
    // Some providers omit a number's leading zeros, and some add one.
    func number(_ name: String, byteCount: Int = 1) -> [UInt8] {
      let digits = (json.base64(name) ?? []).drop { $0 == 0 }
      return [UInt8](repeating: 0, count: max(0, byteCount - digits.count)) + digits
    }
    func point(_ byteCount: Int) -> [UInt8] { number("x", byteCount: byteCount) + number("y", byteCount: byteCount) }
    switch (json.text("kty"), json.text("crv")) {
    case ("RSA", _):
      let (modulus, exponent) = (number("n"), number("e"))
      guard (256...1024).contains(modulus.count), exponent.count <= 4 else { return nil }
      return .rsa(try .init(n: modulus, e: exponent))
    case ("EC", "P-256"): return .p256(try .init(rawRepresentation: point(32)))
    case ("EC", "P-384"): return .p384(try .init(rawRepresentation: point(48)))
    case ("EC", "P-521"): return .p521(try .init(rawRepresentation: point(66)))
    case ("OKP", "Ed25519"): return .ed25519(try .init(rawRepresentation: json.base64("x") ?? []))
    default: return nil
    }
  }

  /// The token's algorithm must fit the key's type, and the key's own `alg` if it has one.
  func verifies(_ token: JWT) -> Bool {
    let (algorithm, signature, bytes) = (token.algorithm, token.signature, token.signedBytes)
    guard self.algorithm ?? algorithm == algorithm else { return false }
    switch self.key {
    case .rsa(let key):
      let signature = _RSA.Signing.RSASignature(rawRepresentation: signature)
      let padding: _RSA.Signing.Padding = algorithm.hasPrefix("PS") ? .PSS : .insecurePKCS1v1_5
      switch algorithm {
      case "RS256", "PS256": return key.isValidSignature(signature, for: SHA256.hash(data: bytes), padding: padding)
      case "RS384", "PS384": return key.isValidSignature(signature, for: SHA384.hash(data: bytes), padding: padding)
      case "RS512", "PS512": return key.isValidSignature(signature, for: SHA512.hash(data: bytes), padding: padding)
      default: return false
      }
    case .p256(let key): return algorithm == "ES256" && (try? key.isValidSignature(.init(rawRepresentation: signature), for: bytes)) == true
    case .p384(let key): return algorithm == "ES384" && (try? key.isValidSignature(.init(rawRepresentation: signature), for: bytes)) == true
    case .p521(let key): return algorithm == "ES512" && (try? key.isValidSignature(.init(rawRepresentation: signature), for: bytes)) == true
    case .ed25519(let key): return algorithm == "EdDSA" && key.isValidSignature(signature, for: bytes)
    }
  }
}
