import AccessControl

/// How a listener validates OAUTHBEARER tokens.
package struct OAuthSettings: Sendable, Hashable {
  let jwks: Endpoint
  let issuer: ExactName
  let audiences: [ExactName]
  let subjectClaim: String
  let clockSkewSeconds: Int
  let refreshMs: Int
  let retryBackoffMs: Int
  let retryBackoffMsMax: Int

  init(_ values: SettingValues, module: JAASModule?) throws(SASLError) {
    guard let jwks = try values.endpoint("sasl.oauthbearer.jwks.endpoint.url", module: module) else {
      throw SASLError("OAUTHBEARER requires sasl.oauthbearer.jwks.endpoint.url; unsigned tokens are not supported")
    }
    guard let issuer = values["sasl.oauthbearer.expected.issuer"] else {
      throw SASLError("OAUTHBEARER requires sasl.oauthbearer.expected.issuer")
    }
    (self.jwks, self.issuer) = (jwks, ExactName(issuer))
    self.audiences = values.list("sasl.oauthbearer.expected.audience").map { ExactName($0) }
    guard !self.audiences.isEmpty else { throw SASLError("OAUTHBEARER requires sasl.oauthbearer.expected.audience") }
    self.subjectClaim = values["sasl.oauthbearer.sub.claim.name"] ?? "sub"
    self.clockSkewSeconds = try values.integer("sasl.oauthbearer.clock.skew.seconds", default: 30)
    self.refreshMs = try values.integer("sasl.oauthbearer.jwks.endpoint.refresh.ms", default: 3_600_000, atLeast: 1)
    self.retryBackoffMs = try values.integer("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", default: 100, atLeast: 1)
    self.retryBackoffMsMax = try values.integer("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", default: 10_000, atLeast: 1)
  }
}
