/// Computes StoredKey and ServerKey from a salted password (RFC 5802). This takes two HMACs and one hash, and no PBKDF2.
public protocol ScramKeyDeriver: Sendable {
  func credential(_ mechanism: ScramMechanism, saltedPassword: Secret, salt: Secret, iterations: Int32) -> ScramCredential
}
