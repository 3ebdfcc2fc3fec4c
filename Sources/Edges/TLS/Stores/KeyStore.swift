import AccessControl
import SwiftASN1

/// The entries of a PEM, DER, PKCS12 or JKS file. Private keys stay encrypted until they are needed.
struct KeyStore {
  var keys: [StoredKey] = []
  var certificates: [CertificateInfo] = []
  /// What the file trusts as a truststore. As in Java, a key entry contributes its own certificate but not its issuers.
  /// Nil if the file does not reveal which entries are trusted.
  var trusted: [CertificateInfo]? = []

  /// - Parameter passwordKey: the configuration key that errors name.
  static func parse(_ bytes: [UInt8], password: Secret?, passwordKey: String) throws -> KeyStore {
    let wrongPassword = TLSError(
      password == nil ? "a password is required: set \(passwordKey)" : "wrong password (\(passwordKey)), or the file is corrupt")
    if bytes.isEmpty { throw TLSError("the file is empty") }
    if bytes.starts(with: [0xFE, 0xED, 0xFE, 0xED]) { return try JKS.parse(bytes, password: password, wrongPassword: wrongPassword) }
    if bytes.starts(with: [0xCE, 0xCE, 0xCE, 0xCE]) {
      throw TLSError("JCEKS is not supported: convert it with keytool -importkeystore -deststoretype PKCS12")
    }
    guard bytes[0] == 0x30, let root = try? BER.parse(bytes) else {
      if let store = try PEM.parse(bytes) { return store }
      throw bytes[0] == 0x30 ? TLSError.malformed : TLSError("the format is not PEM, PKCS12 or JKS")
    }
    if try root.at(0).tag == 0x02 {
      return try root.at(0).bytes == [3]
        ? PKCS12.parse(root, password: password, wrongPassword: wrongPassword) : KeyStore(keys: [.plain(bytes)])
    }
    if root.children.count == 2 { return KeyStore(keys: [.encrypted(bytes)]) }
    let certificate = try CertificateInfo(der: bytes)
    return KeyStore(certificates: [certificate], trusted: [certificate])
  }
}
