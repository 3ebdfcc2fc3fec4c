/// The settings of a SASL listener that `AuthenticationMachine` applies.
public struct AuthenticationPolicy: Sendable, Hashable {
  /// `sasl.enabled.mechanisms`
  public var mechanisms: [SASLMechanism]
  /// `connection.failed.authentication.delay.ms`
  public var failureDelay: Duration
  /// `connections.max.reauth.ms`, for the mechanisms that have a limit.
  public var sessionLifetimesMax: [SASLMechanism: Duration]

  public init(mechanisms: [SASLMechanism], failureDelay: Duration, sessionLifetimesMax: [SASLMechanism: Duration] = [:]) {
    (self.mechanisms, self.failureDelay, self.sessionLifetimesMax) = (mechanisms, failureDelay, sessionLifetimesMax)
  }
}
