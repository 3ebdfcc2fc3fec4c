import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Wire

extension InternalTopic {
  /// By the number that requests have for it.
  init?(keyType: Int8) {
    switch keyType {
    case 0: self = .offsets
    case 1: self = .transactions
    case 2: self = .shareState
    default: return nil
    }
  }
}

/// FindCoordinator: which broker a group or a transactional id belongs to. The first to ask has the topic made that they are kept in.
final class FindCoordinatorApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let doubts: LeaderDoubts
  private let rejector: RequestRejector
  private let topicCreator: TopicCreator

  init(
    node: NodeContext, cache: MetadataCache, doubts: LeaderDoubts, rejector: RequestRejector,
    topicCreator: TopicCreator
  ) {
    self.node = node
    self.cache = cache
    self.doubts = doubts
    self.rejector = rejector
    self.topicCreator = topicCreator
  }

  func handleFindCoordinator(_ context: RequestContext, _ request: FindCoordinatorRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.coordinatorKeys, context, by: { $0 }) else { return }
    let request = unique
    let keys = context.version >= 4 ? request.coordinatorKeys : [request.key]
    guard let topic = InternalTopic(keyType: request.keyType), topic != .shareState || context.version >= 6 else {
      let message = "Unknown key type \(request.keyType)."
      return self.answer(context, keys.map { .init(key: $0, nodeId: -1, port: -1, errorCode: .invalidRequest, errorMessage: message) })
    }
    let errors = keys.map { Self.rejection(of: $0, topic, context) }
    @Sendable func failure(_ key: String, _ error: ApiError) -> FindCoordinatorResponse.Coordinator {
      .init(key: key, nodeId: -1, port: -1, errorCode: error.code, errorMessage: error.message)
    }
    @Sendable func respond(_ find: (String) -> FindCoordinatorResponse.Coordinator) {
      self.answer(context, zip(keys, errors).map { key, error in error.map { failure(key, $0) } ?? find(key) })
    }
    // A client without permission must not cause the internal topic to be created.
    if context.access != nil, !errors.contains(nil) { return respond { self.coordinator(of: $0, topic, context) } }
    self.topicCreator.with(topic) { error in
      if let error { return respond { failure($0, ApiError(.coordinatorNotAvailable, error.message)) } }
      let leaders = Set(keys.compactMap { self.cache.coordinator(of: $0, topic) }).subtracting([self.node.config.nodeID, .none])
      let ids = self.cache.catalog.image.topicID(topic.rawValue).map { [$0] }
      self.doubts.whenCertain(of: leaders, in: ids) { respond { self.coordinator(of: $0, topic, context) } }
    }
  }

  private static func rejection(of key: String, _ topic: InternalTopic, _ context: RequestContext) -> ApiError? {
    switch topic {
    case .offsets: return context.allows(.describe, .group, key) ? nil : .denied(.describe, .group)
    case .transactions: return context.allows(.describe, .transactionalID, key) ? nil : .denied(.describe, .transactionalID)
    case .shareState:
      guard context.allows(.clusterAction, .cluster, AclResourceType.clusterName) else { return .denied(.clusterAction, .cluster) }
      let parts = key.split(separator: ":")
      if parts.count >= 3, KafkaUUID(parts[parts.count - 2]) != nil, Int32(parts[parts.count - 1]) != nil { return nil }
      return ApiError(.invalidRequest, "A share coordinator's key must have the form groupId:topicId:partition.")
    }
  }

  private func coordinator(
    of key: String, _ topic: InternalTopic, _ context: RequestContext
  ) -> FindCoordinatorResponse.Coordinator {
    guard let leader = self.cache.coordinator(of: key, topic),
      let endpoint = self.cache.catalog.endpoint(of: leader, listener: context.client.listener)
    else {
      return .init(
        key: key, nodeId: -1, port: -1, errorCode: .coordinatorNotAvailable, errorMessage: "The coordinator's partition has no leader now.")
    }
    return .init(key: key, nodeId: endpoint.nodeID.rawValue, host: endpoint.host, port: endpoint.port, errorCode: .none, errorMessage: "")
  }

  /// One coordinator stands at the top before version 4.
  private func answer(_ context: RequestContext, _ coordinators: [FindCoordinatorResponse.Coordinator]) {
    var response = FindCoordinatorResponse(coordinators: coordinators)
    if context.version < 4, let only = coordinators.first {
      (response.errorCode, response.errorMessage) = (only.errorCode, only.errorMessage)
      (response.nodeId, response.host, response.port) = (only.nodeId, only.host, only.port)
    }
    context.respond(response)
  }
}
