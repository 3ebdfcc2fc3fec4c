import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// A broker's own part of IncrementalAlterConfigs and AlterConfigs: it sets log levels, validates broker configs and forwards the rest.
final class LocalConfigApis: Sendable {
  /// The outcome of each resource, by position in the request. Success is `ErrorCode.none`.
  private typealias Outcomes = [Int: ApiError]

  private let node: NodeContext
  private let cache: MetadataCache
  private let forwarding: ForwardingManager
  private let loggers: LoggerConfigs

  init(node: NodeContext, cache: MetadataCache, forwarding: ForwardingManager, loggers: LoggerConfigs) {
    (self.node, self.cache, self.forwarding, self.loggers) = (node, cache, forwarding, loggers)
  }

  /// Returns false, without responding, if the controller decides all of the request.
  func intercept(_ context: RequestContext, _ request: IncrementalAlterConfigsRequest) -> Bool {
    let kinds = request.resources.map { ConfigResource.Kind(rawValue: $0.resourceType) }
    guard kinds.contains(where: Self.isLocal) else { return false }
    var (check, settled) = (self.makeCheck(), Self.unknownTypes(among: kinds))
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
    self.finish(context, request, check, settled)
    return true
  }

  /// Returns false, without responding, if the controller decides all of the request.
  func intercept(_ context: RequestContext, _ request: AlterConfigsRequest) -> Bool {
    let kinds = request.resources.map { ConfigResource.Kind(rawValue: $0.resourceType) }
    guard kinds.contains(where: Self.isLocal) else { return false }
    var (check, settled) = (self.makeCheck(), Self.unknownTypes(among: kinds))
    for place in kinds.indices where kinds[place] == .brokerLogger {
      settled[place] = ApiError(.invalidRequest, "Log levels are changed by IncrementalAlterConfigs, not by AlterConfigs (KIP-412).")
    }
    for (place, asked) in request.resources.enumerated() where kinds[place] == .broker {
      do throws(ApiError) {
        try context.authorizeConfigs(.alterConfigs, resourceType: asked.resourceType, name: asked.resourceName)
        try check.add(asked, at: place)
      } catch {
        settled[place] = error
      }
    }
    self.finish(context, request, check, settled)
    return true
  }

  private static func isLocal(_ kind: ConfigResource.Kind?) -> Bool { kind == nil || kind == .broker || kind == .brokerLogger }

  private static func unknownTypes(among kinds: [ConfigResource.Kind?]) -> Outcomes {
    var outcomes = Outcomes()
    for place in kinds.indices where kinds[place] == nil { outcomes[place] = ApiError(.invalidRequest, "Unknown resource type.") }
    return outcomes
  }

  private func makeCheck() -> BrokerConfigCheck {
    BrokerConfigCheck(nodeID: self.node.config.nodeID, image: self.cache.catalog.image, publisher: self.node.dynamicConfig)
  }

  private func finish<Request: ConfigChangeRequest>(
    _ context: RequestContext, _ request: Request, _ check: BrokerConfigCheck, _ settled: Outcomes
  ) {
    KafkaConfigCheck(node: self.node, image: check.image).run(check.changesForKafka) { errors in
      self.forward(context, request, check, settled.merging(errors) { first, _ in first })
    }
  }

  /// Forwards the resources without an outcome, and responds in the order of the request.
  private func forward<Request: ConfigChangeRequest>(
    _ context: RequestContext, _ request: Request, _ check: BrokerConfigCheck, _ settled: Outcomes
  ) {
    check.finish { error in
      var settled = settled
      if let place = check.listenerPlace, settled[place] == nil {
        settled[place] = error
        // Setting a store's location again is Kafka's way to reload the file, and writes no record.
        if error == nil, !request.validateOnly { self.node.dynamicConfig.listeners?.reloadStores() }
      }
      var rest = request
      rest.resources = request.resources.indices.filter { settled[$0] == nil }.map { request.resources[$0] }
      let respond: @Sendable (Result<Request.Response, ApiError>) -> Void = { [settled] result in
        var response = (try? result.get()) ?? Request.Response()
        var decided = response.responses.makeIterator()
        response.responses = request.resources.enumerated().compactMap { place, asked in
          (settled[place] ?? result.apiError).map { Request.outcome($0, of: asked) } ?? decided.next()
        }
        context.respond(response)
      }
      if rest.resources.isEmpty { respond(.success(.init())) } else { self.forwarding.forward(part: rest, of: context, answer: respond) }
    }
  }
}

extension Result where Failure == ApiError {
  fileprivate var apiError: ApiError? { if case .failure(let error) = self { error } else { nil } }
}
