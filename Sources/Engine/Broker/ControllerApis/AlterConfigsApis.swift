import AccessControl
import Environment
import Metadata
import Model
import Wire

/// IncrementalAlterConfigs (KIP-339) and the older AlterConfigs: decided by the controller.
final class AlterConfigsApis: Sendable {
  private let loggers: LoggerConfigs
  private let decisions: ControllerDecisions

  init(loggers: LoggerConfigs, decisions: ControllerDecisions) {
    self.loggers = loggers
    self.decisions = decisions
  }

  func handleIncrementalAlterConfigs(_ context: RequestContext, _ request: IncrementalAlterConfigsRequest) {
    // Decided here: what is refused, and the log levels, which are this process's own. The rest is the controller's.
    var settled: [(place: Int, ApiError?)] = []
    var resources: [IncrementalAlterConfigs.Resource] = []
    for (place, asked) in request.resources.enumerated() {
      do throws(ApiError) {
        if ConfigResource.Kind(rawValue: asked.resourceType) == .brokerLogger {
          try context.authorizeConfigs(.clusterAction, resourceType: asked.resourceType, name: asked.resourceName)
          try self.loggers.alterLogLevels(asked, validateOnly: request.validateOnly, clientID: context.clientID)
          settled.append((place, nil))
          continue
        }
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        let resource = try self.resource(asked.resourceType, asked.resourceName)
        resources.append(try .init(resource, asked))
      } catch {
        settled.append((place, error))
      }
    }
    let named = request.resources.map { ($0.resourceType, $0.resourceName) }
    let decision = IncrementalAlterConfigs(resources, validateOnly: request.validateOnly)
    self.decisions.decideOnce(decision, for: context, timeoutMs: Self.alterConfigsTimeoutMs) { [settled] result in
      var response = IncrementalAlterConfigsResponse()
      response.responses = Self.merge(named, settled, result).map { outcome, type, name in
        .init(errorCode: outcome.code, errorMessage: outcome.message, resourceType: type, resourceName: name)
      }
      context.respond(response)
    }
  }

  func handleAlterConfigs(_ context: RequestContext, _ request: AlterConfigsRequest) {
    var settled: [(place: Int, ApiError?)] = []
    var resources: [AlterConfigs.Resource] = []
    for (place, asked) in request.resources.enumerated() {
      do throws(ApiError) {
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        let resource = try self.resource(asked.resourceType, asked.resourceName)
        resources.append(.init(resource, asked.configs.map { .init(name: $0.name, value: $0.value) }))
      } catch {
        settled.append((place, error))
      }
    }
    let named = request.resources.map { ($0.resourceType, $0.resourceName) }
    let decision = AlterConfigs(resources, validateOnly: request.validateOnly)
    self.decisions.decideOnce(decision, for: context, timeoutMs: Self.alterConfigsTimeoutMs) { [settled] result in
      var response = AlterConfigsResponse()
      response.responses = Self.merge(named, settled, result).map { outcome, type, name in
        .init(errorCode: outcome.code, errorMessage: outcome.message, resourceType: type, resourceName: name)
      }
      context.respond(response)
    }
  }

  /// Neither request carries a timeout; this is what Kafka's clients wait for an answer.
  private static var alterConfigsTimeoutMs: Int32 { 30_000 }

  private func resource(_ type: Int8, _ name: String) throws(ApiError) -> ConfigResource {
    switch ConfigResource.Kind(rawValue: type) {
    case .topic: return .topic(name)
    case .broker:
      if !name.isEmpty, Int32(name) == nil { throw ApiError(.invalidRequest, "Broker id '\(name)' is not a number.") }
      return ConfigResource(.broker, name)
    case .brokerLogger:
      throw ApiError(.invalidRequest, "Log levels are changed by IncrementalAlterConfigs, not by AlterConfigs (KIP-412).")
    case .group: return ConfigResource(.group, name)
    case .clientMetrics: return ConfigResource(.clientMetrics, name)
    // A broker rejects these itself, with INVALID_REQUEST.
    case nil: throw ApiError(.unsupportedVersion, "Unknown resource type \(type).")
    }
  }

  /// One answer per resource in the order of the request: those settled here, and what the controller says of the others.
  private static func merge(
    _ named: [(Int8, String)], _ settled: [(place: Int, ApiError?)], _ result: Result<[AlterConfigsResult], ApiError>
  ) -> [((code: ErrorCode, message: String?), Int8, String)] {
    var outcomes = [(code: ErrorCode, message: String?)?](repeating: nil, count: named.count)
    for (place, error) in settled { outcomes[place] = (error?.code ?? .none, error?.message) }
    var decided: [ApiError?] = []
    if case .success(let results) = result { decided = results.map { $0.error } }
    var next = 0
    for place in outcomes.indices where outcomes[place] == nil {
      switch result {
      case .success:
        outcomes[place] = next < decided.count ? (decided[next]?.code ?? .none, decided[next]?.message) : (.unknownServerError, nil)
        next += 1
      case .failure(let error): outcomes[place] = (error.code, error.message)
      }
    }
    return zip(outcomes, named).map { ($0 ?? (.unknownServerError, nil), $1.0, $1.1) }
  }
}
