import AccessControl
import Crypto
import CryptoExtras
import FoundationEssentials
import SwiftASN1

/// Password-based encryption with PBKDF2 and AES-CBC (RFC 8018), the default of current keytool and openssl. For local files only.
struct PBES2 {
  static let oid: String = "1.2.840.113549.1.5.13"
  private static let keySizes: [String: Int] = ["2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32]
  private static let hashes: [String: KDF.Insecure.PBKDF2.HashFunction] = [
    "1.2.840.113549.2.7": .insecureSHA1, "1.2.840.113549.2.8": .insecureSHA224, "1.2.840.113549.2.9": .sha256,
    "1.2.840.113549.2.10": .sha384, "1.2.840.113549.2.11": .sha512,
  ]

  private let key: SymmetricKey
  private let iv: [UInt8]

  /// Nil for RC2, RC4 and 3DES, which only NIOSSL can decrypt. Throws for an algorithm that neither library has.
  init?(algorithm: ASN1Node, password: Secret) throws {
    func unsupported(_ oid: String) -> TLSError { TLSError("the encryption algorithm \(oid) is not supported: export it again with AES") }
    let scheme = try algorithm.at(0).oid()
    if ["1.2.840.113549.1.12.1.1", "1.2.840.113549.1.12.1.3", "1.2.840.113549.1.12.1.6"].contains(scheme) {
      _ = try algorithm.at(1, 1).iterations()
      return nil
    }
    guard scheme == Self.oid else { throw unsupported(scheme) }
    let (derivation, cipher) = try (algorithm.at(1, 0, 0).oid(), algorithm.at(1, 1, 0).oid())
    guard derivation == "1.2.840.113549.1.5.12" else { throw unsupported(derivation) }
    let parameters = try algorithm.at(1, 0, 1)
    let (salt, rounds) = try (parameters.at(0).bytes, parameters.at(1).iterations())
    if cipher == "1.2.840.113549.3.7" { return nil }
    guard let keySize = Self.keySizes[cipher] else { throw unsupported(cipher) }
    let functionNode = parameters.children.first { $0.tag == 0x30 }
    let function: String = try functionNode?.at(0).oid() ?? "1.2.840.113549.2.7"
    guard let hash = Self.hashes[function] else { throw unsupported(function) }
    self.iv = try algorithm.at(1, 1, 1).bytes
    guard self.iv.count == 16, !salt.isEmpty else { throw TLSError.malformed }
    // The library needs a nonempty buffer. HMAC pads its key with zeros, so one zero byte equals the empty password.
    self.key = try KDF.Insecure.PBKDF2.deriveKey(
      from: password.isEmpty ? [0] : password.revealedBytes, salt: salt, using: hash, outputByteCount: keySize,
      unsafeUncheckedRounds: rounds)
  }

  /// Nil if the password is wrong.
  func decrypt(_ encrypted: [UInt8]) throws -> ASN1Node? {
    guard encrypted.count % 16 == 0 else { throw TLSError.malformed }
    guard let plain = try? AES._CBC.decrypt(encrypted, using: self.key, iv: .init(ivBytes: self.iv)) else { return nil }
    return try? BER.parse(Array(plain))
  }
}
