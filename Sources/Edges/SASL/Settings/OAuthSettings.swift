import AccessControl

/// How a listener validates OAUTHBEARER tokens.
package struct OAuthSettings: Sendable, Hashable {
  enum Key: String, SettingKey {
    case jwksURL = "sasl.oauthbearer.jwks.endpoint.url"
    case refreshMs = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
    case retryBackoffMs = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"
    case retryBackoffMaxMs = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"
    case clockSkewSeconds = "sasl.oauthbearer.clock.skew.seconds"
    case audience = "sasl.oauthbearer.expected.audience"
    case issuer = "sasl.oauthbearer.expected.issuer"
    case subjectClaim = "sasl.oauthbearer.sub.claim.name"
  }

  let jwks: Endpoint
  let issuer: ExactName
  let audiences: [ExactName]
  let subjectClaim: String
  let clockSkewSeconds: Int
  let refreshMs: Int
  let retryBackoffMs: Int
  let retryBackoffMsMax: Int

  init(_ values: SettingValues, module: JAASModule?) throws(SASLError) {
    guard let jwks = try values.endpoint(Key.jwksURL, module: module) else {
      throw SASLError("OAUTHBEARER requires sasl.oauthbearer.jwks.endpoint.url; unsigned tokens are not supported")
    }
    guard let issuer = values[Key.issuer] else {
      throw SASLError("OAUTHBEARER requires sasl.oauthbearer.expected.issuer")
    }
    (self.jwks, self.issuer) = (jwks, ExactName(issuer))
    self.audiences = values.list(Key.audience).map { ExactName($0) }
    guard !self.audiences.isEmpty else { throw SASLError("OAUTHBEARER requires sasl.oauthbearer.expected.audience") }
    self.subjectClaim = values[Key.subjectClaim] ?? "sub"
    self.clockSkewSeconds = try values.integer(Key.clockSkewSeconds, default: 30)
    self.refreshMs = try values.integer(Key.refreshMs, default: 3_600_000, atLeast: 1)
    self.retryBackoffMs = try values.integer(Key.retryBackoffMs, default: 100, atLeast: 1)
    self.retryBackoffMsMax = try values.integer(Key.retryBackoffMaxMs, default: 10_000, atLeast: 1)
  }
}
