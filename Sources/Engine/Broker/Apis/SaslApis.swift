import Environment
import Model
import Wire

/// Listeners run the SASL exchange themselves. A SASL request that reaches the broker is out of place.
enum SaslApis {
  static func reject(_ context: RequestContext, _ request: some ApiRequest) {
    let message = "The listener does not use SASL, or the connection is already authenticated."
    context.reject(request, ApiError(.illegalSaslState, message))
  }
}
