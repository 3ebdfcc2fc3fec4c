import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// DescribeConfigs (KIP-133, KIP-226, KIP-569) and ListConfigResources (KIP-1142).
final class DescribeConfigsApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let loggers: LoggerConfigs

  init(node: NodeContext, cache: MetadataCache, loggers: LoggerConfigs) {
    self.node = node
    self.cache = cache
    self.loggers = loggers
  }

  func handleDescribeConfigs(_ context: RequestContext, _ request: DescribeConfigsRequest) {
    let catalog = self.cache.catalog
    let layers = self.node.configLayers(catalog.image)
    var response = DescribeConfigsResponse()
    // A resource takes a few bytes to name and kilobytes to describe: named again and again, it is described once.
    var described: Set<DescribeConfigsRequest.DescribeConfigsResource> = []
    for resource in request.resources where described.insert(resource).inserted {
      var result = DescribeConfigsResponse.DescribeConfigsResult(
        errorMessage: nil, resourceType: resource.resourceType, resourceName: resource.resourceName)
      switch self.descriptions(of: resource, context, catalog.image, layers) {
      case .success(let descriptions):
        result.configs =
          descriptions.filter { description in resource.configurationKeys.map { $0.isEmpty || $0.contains(description.name) } ?? true }
          .map { Self.result($0, request) }
      case .failure(let error):
        result.errorCode = error.code
        result.errorMessage = error.message
      }
      response.results.append(result)
    }
    context.respond(response)
  }

  private func descriptions(
    of resource: DescribeConfigsRequest.DescribeConfigsResource, _ context: RequestContext, _ image: MetadataImage,
    _ layers: BrokerConfigLayers
  ) -> Result<[ConfigDescription], ApiError> {
    let name = resource.resourceName
    do { try context.authorizeConfigs(.describeConfigs, resourceType: resource.resourceType, name: name) } catch { return .failure(error) }
    switch ConfigResource.Kind(rawValue: resource.resourceType) {
    case .topic:
      if let problem = TopicName.problem(with: name) {
        return .failure(ApiError(.invalidTopicException, "Topic name is invalid: \(problem)."))
      }
      guard image.topicID(name) != nil else { return .failure(ApiError(.unknownTopicOrPartition)) }
      return .success(ConfigDescription.topic(overrides: image.configs(of: .topic(name)), broker: layers))
    case .broker:
      if name.isEmpty {
        // As in Kafka, the cluster defaults are shown as stored, including those that this broker ignores.
        let stored = BrokerConfigLayers(staticConfig: layers.staticConfig, dynamicDefault: image.configs(of: .defaultBroker))
        return .success(ConfigDescription.broker(stored, dynamicOnly: true))
      }
      guard Int32(name) == self.node.config.nodeID.rawValue else {
        let message = "Broker \(self.node.config.nodeID) cannot describe broker \(name): send the request there, or use an empty name."
        return .failure(ApiError(.invalidRequest, message))
      }
      return .success(ConfigDescription.broker(layers))
    case .brokerLogger:
      return Result { () throws(ApiError) in try self.loggers.describeLoggers(of: name) }
    // As in Kafka any name has the defaults, known or not.
    case .group where !name.isEmpty:
      return .success(ConfigDescription.group(overrides: image.configs(of: ConfigResource(.group, name)), layers))
    case .clientMetrics where !name.isEmpty:
      return .success(ConfigDescription.clientMetrics(image.configs(of: ConfigResource(.clientMetrics, name))))
    case .group, .clientMetrics: return .failure(ApiError(.invalidRequest, "The resource name must not be empty."))
    case nil: return .failure(ApiError(.invalidRequest, "Unknown resource type \(resource.resourceType)."))
    }
  }

  private static func result(
    _ description: ConfigDescription, _ request: DescribeConfigsRequest
  ) -> DescribeConfigsResponse.DescribeConfigsResourceResult {
    DescribeConfigsResponse.DescribeConfigsResourceResult(
      name: description.name, value: description.value, readOnly: description.isReadOnly, configSource: description.source.rawValue,
      isSensitive: description.isSensitive,
      synonyms: request.includeSynonyms
        ? description.synonyms.map { .init(name: $0.name, value: $0.value, source: $0.source.rawValue) } : [],
      configType: description.type?.rawValue ?? 0, documentation: request.includeDocumentation ? description.documentation : nil)
  }

  func handleListConfigResources(_ context: RequestContext, _ request: ListConfigResourcesRequest) {
    // v0 was ListClientMetricsResources.
    let supported: [Int8] = [2, 4, 8, 16, 32]
    let wanted = context.version == 0 ? [16] : request.resourceTypes.isEmpty ? supported : request.resourceTypes
    if wanted.contains(where: { !supported.contains($0) }) {
      return context.respond(ListConfigResourcesResponse(errorCode: .unsupportedVersion))
    }
    let image = self.cache.catalog.image
    var response = ListConfigResourcesResponse()
    if wanted.contains(2) { response.configResources += image.topicsByName.map { .init(resourceName: $0.name, resourceType: 2) } }
    for type in [4, 8] as [Int8] where wanted.contains(type) {
      response.configResources += image.brokers.map { .init(resourceName: String($0.nodeID.rawValue), resourceType: type) }
    }
    let kinds: [ConfigResource.Kind] = [.group, .clientMetrics].filter { wanted.contains($0.rawValue) }
    for resource in image.configuredResources where kinds.contains(resource.kind) {
      response.configResources.append(.init(resourceName: resource.name, resourceType: resource.kind.rawValue))
    }
    context.respond(response)
  }
}
