/// Deliberate bugs in `AuthenticationMachine` that its checker must find. Release builds cannot enable them.
public enum AuthenticationMutant: Sendable, CaseIterable {
  case servesBeforeLogin
  case servesDuringReauthentication
  case ignoresExpiry
  case outlivesCredential
  case allowsPrincipalChange
  case allowsMechanismChange
  case allowsRetryAfterFailure
  case skipsFailureDelay
}
