import AccessControl
import NIOSSL
import SwiftASN1

/// A private key as a store holds it.
enum StoredKey {
  /// PKCS#8, PKCS#1 or SEC1.
  case plain([UInt8])
  /// PKCS#8's EncryptedPrivateKeyInfo.
  case encrypted([UInt8])
  case encryptedPEM([UInt8])

  func open(password: Secret?) throws -> NIOSSLPrivateKey {
    let secret = password ?? Secret("")
    let wrongPassword = TLSError(
      password == nil ? "the private key is encrypted: set ssl.key.password" : "wrong password for the private key (ssl.key.password)")
    switch self {
    case .plain(let der):
      guard !der.isEmpty, let key = try? NIOSSLPrivateKey(bytes: der, format: .der) else {
        throw TLSError("the private key is corrupt, or is not RSA, ECDSA or Ed25519")
      }
      return key
    case .encrypted(let der):
      let root = try BER.parse(der)
      let plain: [UInt8]?
      if try root.at(0, 0).oid() == JKS.keyAlgorithm {
        plain = JKS.recoverKey(try root.at(1).bytes, password: secret)
      } else if let cipher = try PBES2(algorithm: root.at(0), password: secret) {
        plain = try cipher.decrypt(root.at(1).bytes).map { Array($0.encodedBytes) }
      } else {
        return try Self.encryptedPEM(PEM.encode("ENCRYPTED PRIVATE KEY", der)).open(password: password)
      }
      guard let plain else { throw wrongPassword }
      return try Self.plain(plain).open(password: nil)
    case .encryptedPEM(let text):
      let passphrase = try secret.legacyPassphrase()
      guard let key = try? NIOSSLPrivateKey(bytes: text, format: .pem, passphraseCallback: { $0(passphrase) }) else { throw wrongPassword }
      return key
    }
  }
}

extension Secret {
  /// NIOSSL traps on a passphrase byte above 127.
  func legacyPassphrase() throws -> [UInt8] {
    guard self.revealedBytes.allSatisfy({ (1...127).contains($0) }) else {
      throw TLSError("legacy encryption is supported with ASCII passwords only: export it again as PKCS#8 or PKCS12 with AES")
    }
    return self.revealedBytes
  }
}
