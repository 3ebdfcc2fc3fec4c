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
    default: return nil
    }
  }
}

// FindCoordinator: which broker a group or a transactional id belongs to. The first to ask has the topic made that they are kept in.
extension Broker {
  func handleFindCoordinator(_ exchange: Exchange<Env.Disk.File>, _ request: FindCoordinatorRequest) {
    let keys = exchange.version >= 4 ? request.coordinatorKeys : [request.key]
    guard let topic = InternalTopic(keyType: request.keyType) else {
      let message = "Unknown key type \(request.keyType)."
      return self.answer(exchange, keys.map { .init(key: $0, nodeId: -1, port: -1, errorCode: .invalidRequest, errorMessage: message) })
    }
    self.with(topic) { error in
      if let error {
        return self.answer(
          exchange, keys.map { .init(key: $0, nodeId: -1, port: -1, errorCode: .coordinatorNotAvailable, errorMessage: error.message) })
      }
      let leaders = Set(keys.compactMap { self.coordinator(of: $0, topic) }).subtracting([self.config.nodeID, .none])
      self.doubts.whenCertain(of: leaders) { self.answer(exchange, keys.map { self.coordinator(of: $0, topic, exchange) }) }
    }
  }

  /// The broker that coordinates the group or transactional id; nil or `none`: nobody does now.
  func coordinator(of key: String, _ topic: InternalTopic) -> NodeID? {
    switch topic {
    case .offsets: self.offsetsPartition(of: key).flatMap { self.catalog.leader(.name(Self.offsetsTopic), $0)?.0 }
    case .transactions: self.transactionsPartition(of: key).flatMap { self.catalog.leader(.name(Self.transactionsTopic), $0)?.0 }
    }
  }

  private func coordinator(
    of key: String, _ topic: InternalTopic, _ exchange: Exchange<Env.Disk.File>
  ) -> FindCoordinatorResponse.Coordinator {
    guard let leader = self.coordinator(of: key, topic),
      let endpoint = self.catalog.endpoint(of: leader, listener: exchange.client.listener)
    else {
      return .init(
        key: key, nodeId: -1, port: -1, errorCode: .coordinatorNotAvailable, errorMessage: "The coordinator's partition has no leader now.")
    }
    return .init(key: key, nodeId: endpoint.nodeID.rawValue, host: endpoint.host, port: endpoint.port, errorCode: .none, errorMessage: "")
  }

  /// One coordinator stands at the top before version 4.
  private func answer(_ exchange: Exchange<Env.Disk.File>, _ coordinators: [FindCoordinatorResponse.Coordinator]) {
    var response = FindCoordinatorResponse(coordinators: coordinators)
    if exchange.version < 4, let only = coordinators.first {
      (response.errorCode, response.errorMessage) = (only.errorCode, only.errorMessage)
      (response.nodeId, response.host, response.port) = (only.nodeId, only.host, only.port)
    }
    exchange.respond(response)
  }

  /// Runs `body` once the topic is there, or with the reason why it cannot be made.
  func with(_ topic: InternalTopic, _ body: @escaping @Sendable (ApiError?) -> Void) {
    let name = topic.rawValue
    if self.catalog.image.topicID(name) != nil { return body(nil) }
    self.createTopics([name]) { body($0[name]) }
  }
}
