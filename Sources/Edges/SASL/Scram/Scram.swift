import AccessControl
import Crypto
import CryptoExtras
import FoundationEssentials

/// SCRAM's keys and proofs (RFC 5802, section 3). As in Kafka, passwords are UTF-8 without SASLprep.
public enum Scram {
  /// Kafka's Java tools make salts from these characters.
  private static let alphabet: [UInt8] = Array("0123456789abcdefghijklmnopqrstuvwxyz".utf8)

  public static func randomSalt() -> Secret { Secret(bytes: (0..<25).compactMap { _ in self.alphabet.randomElement() }) }
  public static func randomSecret() -> Secret { Secret(bytes: SymmetricKey(size: .bits256).withUnsafeBytes { Array($0) }) }
  static func randomNonce() -> String { self.randomSalt().revealedText }

  /// PBKDF2, which takes milliseconds.
  public static func saltedPassword(
    _ mechanism: ScramMechanism, password: Secret, salt: Secret, iterations: Int32
  ) throws(SASLError) -> Secret {
    guard !password.isEmpty, !salt.isEmpty, iterations > 0,
      let key = try? KDF.Insecure.PBKDF2.deriveKey(
        from: password.revealedBytes, salt: salt.revealedBytes, using: mechanism == .sha256 ? .sha256 : .sha512,
        outputByteCount: mechanism == .sha256 ? 32 : 64, unsafeUncheckedRounds: Int(iterations))
    else { throw SASLError("a SCRAM credential requires a password, a salt and a positive iteration count") }
    return Secret(bytes: key.withUnsafeBytes { Array($0) })
  }

  public static func credential(_ mechanism: ScramMechanism, saltedPassword: Secret, salt: Secret, iterations: Int32) -> ScramCredential {
    ScramCredential(
      salt: salt, storedKey: Secret(bytes: self.hash(mechanism, self.hmac(mechanism, key: saltedPassword, "Client Key"))),
      serverKey: Secret(bytes: self.hmac(mechanism, key: saltedPassword, "Server Key")), iterations: iterations)
  }

  static func proof(_ mechanism: ScramMechanism, saltedPassword: Secret, transcript: String) -> [UInt8] {
    let clientKey = self.hmac(mechanism, key: saltedPassword, "Client Key")
    return zip(clientKey, self.hmac(mechanism, key: Secret(bytes: self.hash(mechanism, clientKey)), transcript)).map { $0 ^ $1 }
  }

  static func isValid(_ mechanism: ScramMechanism, proof: [UInt8], credential: ScramCredential, transcript: String) -> Bool {
    let signature = self.hmac(mechanism, key: credential.storedKey, transcript)
    let storedKey = Secret(bytes: self.hash(mechanism, zip(proof, signature).map { $0 ^ $1 }))
    return proof.count == signature.count && storedKey.matches(credential.storedKey)
  }

  /// A credential for an unknown user, which no password matches. Its salt has the length and alphabet of the template's salt, and
  /// depends only on the name and the template's random key.
  static func decoy(_ mechanism: ScramMechanism, user: String, template: ScramCredential) -> ScramCredential {
    let salt = template.salt.revealedBytes.prefix(1024)
    let count = max(1, salt.count)
    let key = self.hmac(mechanism, key: template.serverKey, user)
    let bytes = HKDF<SHA512>.expand(pseudoRandomKey: key, info: Array("salt".utf8), outputByteCount: 2 * count).withUnsafeBytes {
      Array($0)
    }
    let isText = salt.allSatisfy { self.alphabet.contains($0) }
    var decoy = template
    decoy.salt = Secret(
      bytes: (0..<count).map { index in
        let value = Int(bytes[index]) << 8 | Int(bytes[count + index])
        return isText ? self.alphabet[value % self.alphabet.count] : bytes[index]
      })
    return decoy
  }

  static func hmac(_ mechanism: ScramMechanism, key: Secret, _ message: String) -> [UInt8] {
    let (key, message) = (SymmetricKey(data: key.revealedBytes), Array(message.utf8))
    switch mechanism {
    case .sha256: return Array(HMAC<SHA256>.authenticationCode(for: message, using: key))
    case .sha512: return Array(HMAC<SHA512>.authenticationCode(for: message, using: key))
    }
  }

  private static func hash(_ mechanism: ScramMechanism, _ bytes: [UInt8]) -> [UInt8] {
    mechanism == .sha256 ? Array(SHA256.hash(data: bytes)) : Array(SHA512.hash(data: bytes))
  }
}

extension Secret {
  /// Compares in constant time, as swift-crypto's digests do. Hashing also hides a difference in length.
  func matches(_ other: Secret) -> Bool { SHA256.hash(data: self.revealedBytes) == SHA256.hash(data: other.revealedBytes) }
}
