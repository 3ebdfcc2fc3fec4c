import AccessControl
import SASL

/// Gives the controller SCRAM's key derivation. The engine imports no cryptography.
struct ScramKeys: ScramKeyDeriver {
  func credential(_ mechanism: ScramMechanism, saltedPassword: Secret, salt: Secret, iterations: Int32) -> ScramCredential {
    Scram.credential(mechanism, saltedPassword: saltedPassword, salt: salt, iterations: iterations)
  }
}
