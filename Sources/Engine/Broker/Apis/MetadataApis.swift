import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Replication
import Wire

/// Metadata: which topics there are and who leads them; creates what is missing if it may.
final class MetadataApis: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let doubts: LeaderDoubts
  private let topicCreator: TopicCreator
  private let prompts: ClientPrompts?

  init(
    node: NodeContext, cache: MetadataCache, doubts: LeaderDoubts, topicCreator: TopicCreator,
    prompts: ClientPrompts?
  ) {
    self.node = node
    self.cache = cache
    self.doubts = doubts
    self.topicCreator = topicCreator
    self.prompts = prompts
  }

  func handleMetadata(_ context: RequestContext, _ request: MetadataRequest) {
    let asksForAll = request.topics == nil || (context.version == 0 && request.topics?.isEmpty == true)
    let topics = request.topics ?? []
    if context.version < 12, topics.contains(where: { $0.name == nil || $0.topicId != .zero }) {
      // v10 and v11 have fields that were not to be used before v12.
      var response = MetadataResponse()
      response.topics = topics.map { .init(errorCode: .invalidRequest, name: $0.name ?? "", topicId: $0.topicId) }
      return context.respond(response)
    }
    if self.prompts?.requiresRebootstrap(context, request) == true {
      // A client that cannot rebootstrap ignores the error and uses the rest.
      var response = self.metadataResponse(context, request, asksForAll: asksForAll)
      response.errorCode = .rebootstrapRequired
      return context.respond(response)
    }
    let names = topics.compactMap { $0.name }
    let missing = asksForAll ? [] : self.missingTopics(names).filter { context.mayList(.topic, $0) }
    let mayCreate = request.allowAutoTopicCreation && self.node.config.autoCreateTopics && !topics.contains { $0.topicId != .zero }
    if missing.isEmpty || !mayCreate {
      let image = self.cache.catalog.image
      let ids = asksForAll ? nil : topics.compactMap { $0.topicId == .zero ? image.topicID($0.name ?? "") : $0.topicId }
      return self.doubts.whenCertain(of: self.otherLeaders(namedBy: request, asksForAll: asksForAll), in: ids) {
        context.respond(self.metadataResponse(context, request, asksForAll: asksForAll))
      }
    }
    self.topicCreator.createTopicsAutomatically(missing, for: context) { problems in
      context.respond(self.metadataResponse(context, request, asksForAll: false, creationProblems: problems))
    }
  }

  /// Names that could be topics and are not, each once, in the order of the request.
  private func missingTopics(_ names: [String]) -> [String] {
    let image = self.cache.catalog.image
    var seen: Set<String> = []
    return names.filter { image.topicID($0) == nil && TopicName.problem(with: $0) == nil && seen.insert($0).inserted }
  }

  /// The brokers but for this one that the answer names as leaders.
  private func otherLeaders(namedBy request: MetadataRequest, asksForAll: Bool) -> Set<NodeID> {
    let image = self.cache.catalog.image
    if image.brokers.count < 2 { return [] }
    let topics =
      asksForAll
      ? image.topicsByName
      : (request.topics ?? []).compactMap { $0.topicId == .zero ? image.topic($0.name ?? "") : image.topic($0.topicId) }
    var leaders: Set<NodeID> = []
    for topic in topics { for partition in topic.partitions { leaders.insert(partition.leader) } }
    return leaders.subtracting([.none, self.node.config.nodeID])
  }

  private func metadataResponse(
    _ context: RequestContext, _ request: MetadataRequest, asksForAll: Bool, creationProblems: [String: ErrorCode] = [:]
  ) -> MetadataResponse {
    let catalog = self.cache.catalog
    let doubted = self.doubts.doubted()
    let endpoints = catalog.endpoints(listener: context.client.listener)
    var response = MetadataResponse()
    let isLibrdkafka = self.prompts?.library(of: context.client.connectionID) == .librdkafka
    var listed = catalog.listedEndpoints(listener: context.client.listener, now: self.node.environment.now(), isLibrdkafka: isLibrdkafka)
    // Told of no broker, as by a lone one that is still fenced, librdkafka drops those it knows and never connects again.
    if listed.isEmpty, isLibrdkafka, let own = catalog.image.broker(self.node.config.nodeID) {
      listed = [own].compactMap { BrokerEndpoint($0, listener: context.client.listener) }
    }
    response.brokers = listed.map { .init(nodeId: $0.nodeID.rawValue, host: $0.host, port: $0.port, rack: $0.rack) }
    response.clusterId = catalog.image.clusterID
    // Which broker a client sends what only a controller does; any broker passes it on, so this one will do.
    response.controllerId = self.node.advertisedController(endpoints)
    if request.includeClusterAuthorizedOperations { response.clusterAuthorizedOperations = context.authorizedClusterOperations }
    if asksForAll {
      let visible = catalog.image.topicsByName.filter { context.mayList(.topic, $0.name) }
      response.topics = visible.map { self.describe($0, in: catalog, doubted, request, context) }
      return response
    }
    // Each topic once, however often it was named (as in Kafka).
    var seen: Set<TopicReference> = []
    for topic in request.topics ?? [] {
      let reference: TopicReference = topic.topicId == .zero ? .name(topic.name ?? "") : .id(topic.topicId)
      guard seen.insert(reference).inserted else { continue }
      switch reference {
      case .id(let id):
        guard let image = catalog.image.topic(id) else {
          response.topics.append(.init(errorCode: .unknownTopicId, name: nil, topicId: id))
          continue
        }
        guard context.allows(.describe, .topic, image.name) else {
          response.topics.append(.init(errorCode: .topicAuthorizationFailed, name: nil, topicId: id))
          continue
        }
        response.topics.append(self.describe(image, in: catalog, doubted, request, context))
      case .name(let name):
        guard context.allows(.describe, .topic, name) else {
          response.topics.append(.init(errorCode: .topicAuthorizationFailed, name: name))
          continue
        }
        guard let image = catalog.image.topic(name) else {
          let code = creationProblems[name] ?? .missingTopic(name)
          var missing = MetadataResponse.MetadataResponseTopic(errorCode: code, name: name, isInternal: TopicName.isInternal(name))
          if request.includeTopicAuthorizedOperations, code != .topicAuthorizationFailed {
            missing.topicAuthorizedOperations = context.authorizedOperations(topic: name)
          }
          response.topics.append(missing)
          continue
        }
        response.topics.append(self.describe(image, in: catalog, doubted, request, context))
      }
    }
    return response
  }

  private func describe(
    _ topic: TopicImage, in catalog: Catalog, _ doubted: Set<NodeID>, _ request: MetadataRequest, _ context: RequestContext
  ) -> MetadataResponse.MetadataResponseTopic {
    var described = MetadataResponse.MetadataResponseTopic()
    described.name = topic.name
    described.topicId = topic.id
    described.isInternal = TopicName.isInternal(topic.name)
    if request.includeTopicAuthorizedOperations { described.topicAuthorizedOperations = context.authorizedOperations(topic: topic.name) }
    described.partitions.reserveCapacity(topic.partitions.count)
    for (index, partition) in topic.partitions.enumerated() {
      let description = PartitionDescription(
        partition, in: catalog, listener: context.client.listener, distinguishesListener: context.version >= 6, doubted: doubted)
      described.partitions.append(
        .init(
          errorCode: description.error, partitionIndex: Int32(index), leaderId: description.leader.rawValue,
          leaderEpoch: description.leaderEpoch.rawValue, replicaNodes: description.replicas, isrNodes: description.inSyncReplicas,
          offlineReplicas: description.offlineReplicas))
    }
    return described
  }
}
