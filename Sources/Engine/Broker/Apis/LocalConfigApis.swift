import AccessControl
import Environment
import Metadata
import Model
import Wire

/// A broker's own part of IncrementalAlterConfigs and AlterConfigs: it sets log levels, validates broker configs and forwards the rest.
final class LocalConfigApis<Env: Environment>: Sendable {
  /// The outcome of each resource, by position in the request. Success is `ErrorCode.none`.
  private typealias Outcomes = [Int: ApiError]

  private let node: NodeContext<Env>
  private let cache: MetadataCache<Env>
  private let forwarding: ForwardingManager<Env>
  private let loggers: LoggerConfigs<Env>

  init(node: NodeContext<Env>, cache: MetadataCache<Env>, forwarding: ForwardingManager<Env>, loggers: LoggerConfigs<Env>) {
    (self.node, self.cache, self.forwarding, self.loggers) = (node, cache, forwarding, loggers)
  }

  /// Returns false, without responding, if the request names no broker and no logger.
  func intercept(_ context: RequestContext<Env>, _ request: IncrementalAlterConfigsRequest) -> Bool {
    let kinds = request.resources.map { ConfigResource.Kind(rawValue: $0.resourceType) }
    guard kinds.contains(.broker) || kinds.contains(.brokerLogger) else { return false }
    var (check, settled) = (self.makeCheck(), Outcomes())
    for (place, asked) in request.resources.enumerated() where kinds[place] == .broker || kinds[place] == .brokerLogger {
      do throws(ApiError) {
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        if kinds[place] == .broker {
          try check.add(asked, at: place)
        } else {
          try self.loggers.alterLogLevels(asked, validateOnly: request.validateOnly, clientID: context.clientID)
          settled[place] = ApiError(.none)
        }
      } catch {
        settled[place] = error
      }
    }
    self.finish(check, settled, validateOnly: request.validateOnly) { settled in
      var rest = request
      rest.resources = request.resources.indices.filter { settled[$0] == nil }.map { request.resources[$0] }
      let respond: @Sendable (Result<IncrementalAlterConfigsResponse, ApiError>) -> Void = { result in
        var response = (try? result.get()) ?? IncrementalAlterConfigsResponse()
        var decided = response.responses.makeIterator()
        response.responses = request.resources.enumerated().compactMap { place, asked in
          guard let error = settled[place] ?? result.apiError else { return decided.next() }
          return .init(
            errorCode: error.code, errorMessage: error.message, resourceType: asked.resourceType, resourceName: asked.resourceName)
        }
        context.respond(response)
      }
      if rest.resources.isEmpty { respond(.success(.init())) } else { self.forwarding.forward(part: rest, of: context, answer: respond) }
    }
    return true
  }

  /// Returns false, without responding, if the request names no broker.
  func intercept(_ context: RequestContext<Env>, _ request: AlterConfigsRequest) -> Bool {
    let kinds = request.resources.map { ConfigResource.Kind(rawValue: $0.resourceType) }
    guard kinds.contains(.broker) else { return false }
    var (check, settled) = (self.makeCheck(), Outcomes())
    for (place, asked) in request.resources.enumerated() where kinds[place] == .broker {
      do throws(ApiError) {
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        try check.add(asked, at: place)
      } catch {
        settled[place] = error
      }
    }
    self.finish(check, settled, validateOnly: request.validateOnly) { settled in
      var rest = request
      rest.resources = request.resources.indices.filter { settled[$0] == nil }.map { request.resources[$0] }
      let respond: @Sendable (Result<AlterConfigsResponse, ApiError>) -> Void = { result in
        var response = (try? result.get()) ?? AlterConfigsResponse()
        var decided = response.responses.makeIterator()
        response.responses = request.resources.enumerated().compactMap { place, asked in
          guard let error = settled[place] ?? result.apiError else { return decided.next() }
          return .init(
            errorCode: error.code, errorMessage: error.message, resourceType: asked.resourceType, resourceName: asked.resourceName)
        }
        context.respond(response)
      }
      if rest.resources.isEmpty { respond(.success(.init())) } else { self.forwarding.forward(part: rest, of: context, answer: respond) }
    }
    return true
  }

  private func makeCheck() -> BrokerConfigCheck {
    BrokerConfigCheck(nodeID: self.node.config.nodeID, image: self.cache.catalog.image, publisher: self.node.dynamicConfig)
  }

  private func finish(
    _ check: BrokerConfigCheck, _ settled: Outcomes, validateOnly: Bool, then next: @escaping @Sendable (Outcomes) -> Void
  ) {
    check.finish { error in
      var settled = settled
      if let place = check.listenerPlace {
        settled[place] = error
        // Setting a store's location again is Kafka's way to reload the file, and writes no record.
        if error == nil, !validateOnly { self.node.dynamicConfig.listeners?.reloadStores() }
      }
      next(settled)
    }
  }
}

extension Result where Failure == ApiError {
  fileprivate var apiError: ApiError? { if case .failure(let error) = self { error } else { nil } }
}
