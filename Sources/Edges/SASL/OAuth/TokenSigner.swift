import AccessControl

/// Makes an OAUTHBEARER token for each login to a host. It may block. Only copies are equal.
public final class TokenSigner: Sendable, Hashable {
  let sign: @Sendable (_ host: String) -> Result<Secret, SASLError>

  package init(_ sign: @escaping @Sendable (String) -> Result<Secret, SASLError>) { self.sign = sign }

  public static func == (left: TokenSigner, right: TokenSigner) -> Bool { left === right }
  public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
