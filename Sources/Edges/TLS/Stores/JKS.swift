import AccessControl
import Crypto
import NIOCore

/// Reads Java's JKS format: a header, key and certificate entries, and a SHA-1 checksum that depends on the password.
enum JKS {
  static let keyAlgorithm: String = "1.3.6.1.4.1.42.2.17.1.1"
  private static let digestSize: Int = 20

  /// Without a password the checksum is not verified, as in Java.
  static func parse(_ bytes: [UInt8], password: Secret?, wrongPassword: TLSError) throws -> KeyStore {
    var input = ByteBuffer(bytes: bytes.dropFirst(4))
    func take(_ count: Int) throws -> [UInt8] {
      guard let bytes = input.readBytes(length: count) else { throw TLSError.malformed }
      return bytes
    }
    func number(_ size: Int) throws -> Int { try take(size).reduce(0) { $0 << 8 | Int($1) } }
    let version = try number(4)
    func certificate() throws -> CertificateInfo {
      if version == 2 { _ = try take(number(2)) }  // The type, "X.509".
      return try CertificateInfo(der: take(number(4)))
    }

    guard version == 1 || version == 2 else { throw TLSError("JKS version \(version) is not supported") }
    var store = KeyStore()
    for _ in 0..<(try number(4)) {
      let kind = try number(4)
      guard kind == 1 || kind == 2 else { throw TLSError.malformed }
      _ = try take(number(2) + 8)  // The alias and the creation time.
      if kind == 1 { store.keys.append(.encrypted(try take(number(4)))) }
      for position in 0..<(kind == 1 ? try number(4) : 1) {
        let certificate = try certificate()
        store.certificates.append(certificate)
        if position == 0 { store.trusted?.append(certificate) }
      }
    }
    let covered = Array(bytes.prefix(4 + input.readerIndex))
    let checksum = try take(Self.digestSize)
    if let password, !(Insecure.SHA1.hash(data: password.utf16Bytes + Array("Mighty Aphrodite".utf8) + covered) == checksum) {
      throw wrongPassword
    }
    return store
  }

  /// A protected key is a salt, the PKCS#8 key masked with chained SHA-1 digests, and a checksum. Nil if the password is wrong.
  static func recoverKey(_ protected: [UInt8], password: Secret) -> [UInt8]? {
    guard protected.count > 2 * Self.digestSize else { return nil }
    let password = password.utf16Bytes
    var mask = Array(protected.prefix(Self.digestSize))
    var key = Array(protected.dropFirst(Self.digestSize).dropLast(Self.digestSize))
    for index in key.indices {
      if index % Self.digestSize == 0 { mask = Array(Insecure.SHA1.hash(data: password + mask)) }
      key[index] ^= mask[index % Self.digestSize]
    }
    return Insecure.SHA1.hash(data: password + key) == Array(protected.suffix(Self.digestSize)) ? key : nil
  }
}

extension Secret {
  /// Big-endian, as JKS and PKCS12 hash a password.
  var utf16Bytes: [UInt8] { self.revealedText.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] } }
}
