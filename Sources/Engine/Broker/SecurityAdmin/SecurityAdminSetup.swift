import AccessControl

/// What a controller needs to store SCRAM credentials. It is injected, because the engine has no cryptography and no secure randomness.
public struct SecurityAdminSetup: Sendable {
  public var keyDeriver: (any ScramKeyDeriver)?
  /// `sasl.scram.initial.users`, already hashed.
  public var initialUsers: [ScramUser]
  /// Random bytes. See `ScramCredentials.decoyName`.
  public var decoyKey: Secret?

  public init(keyDeriver: (any ScramKeyDeriver)? = nil, initialUsers: [ScramUser] = [], decoyKey: Secret? = nil) {
    (self.keyDeriver, self.initialUsers, self.decoyKey) = (keyDeriver, initialUsers, decoyKey)
  }
}
