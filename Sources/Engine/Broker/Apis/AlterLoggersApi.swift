import AccessControl
import Environment
import Metadata
import Model
import Wire

/// IncrementalAlterConfigs with log levels, which belong to this process and cannot be forwarded.
final class AlterLoggersApi<Env: Environment>: Sendable {
  private let forwarding: ForwardingManager<Env>
  private let loggers: LoggerConfigs<Env>

  init(forwarding: ForwardingManager<Env>, loggers: LoggerConfigs<Env>) {
    self.forwarding = forwarding
    self.loggers = loggers
  }

  /// Returns false, without responding, if the request changes no log level.
  func intercept(_ context: RequestContext<Env>, _ request: IncrementalAlterConfigsRequest) -> Bool {
    guard Self.concernsLogLevels(request) else { return false }
    self.alterHereAndForward(context, request)
    return true
  }

  private static func concernsLogLevels(_ request: IncrementalAlterConfigsRequest) -> Bool {
    request.resources.contains { ConfigResource.Kind(rawValue: $0.resourceType) == .brokerLogger }
  }

  /// Log levels are settled here, and the controller is asked about the rest.
  private func alterHereAndForward(_ context: RequestContext<Env>, _ request: IncrementalAlterConfigsRequest) {
    var outcomes = [IncrementalAlterConfigsResponse.AlterConfigsResourceResponse?](repeating: nil, count: request.resources.count)
    var rest = IncrementalAlterConfigsRequest(validateOnly: request.validateOnly)
    for (place, asked) in request.resources.enumerated() {
      guard ConfigResource.Kind(rawValue: asked.resourceType) == .brokerLogger else {
        rest.resources.append(asked)
        continue
      }
      var outcome = IncrementalAlterConfigsResponse.AlterConfigsResourceResponse(
        errorCode: .none, errorMessage: nil, resourceType: asked.resourceType, resourceName: asked.resourceName)
      do throws(ApiError) {
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        try self.loggers.alterLogLevels(asked, validateOnly: request.validateOnly, clientID: context.clientID)
      } catch {
        (outcome.errorCode, outcome.errorMessage) = (error.code, error.message)
      }
      outcomes[place] = outcome
    }
    typealias Outcome = IncrementalAlterConfigsResponse.AlterConfigsResourceResponse
    let finish: @Sendable ([Outcome]) -> Void = { [outcomes] decided in
      var decided = decided.makeIterator()
      var response = IncrementalAlterConfigsResponse()
      response.responses = outcomes.compactMap { $0 ?? decided.next() }
      context.respond(response)
    }
    if rest.resources.isEmpty { return finish([]) }
    self.forwarding.forward(part: rest, of: context) { [rest] result in
      switch result {
      case .success(let response): finish(response.responses)
      case .failure(let error):
        finish(
          rest.resources.map {
            Outcome(
              errorCode: error.code, errorMessage: error.message, resourceType: $0.resourceType, resourceName: $0.resourceName)
          })
      }
    }
  }
}
