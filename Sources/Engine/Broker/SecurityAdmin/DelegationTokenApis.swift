import Environment
import Model
import Wire

/// Responds to the four delegation token APIs as Kafka does without `delegation.token.secret.key`.
enum DelegationTokenApis<Env: Environment> {
  static func handle(_ context: RequestContext<Env>, _ request: some ApiRequest, isAuthenticated: Bool) {
    let code: ErrorCode = isAuthenticated ? .delegationTokenAuthDisabled : .delegationTokenRequestNotAllowed
    context.respond(request.refusal(code, message: nil, version: context.version))
  }
}
