import Environment
import Metadata
import Model
import Wire

/// The internal topics whose partitions' leaders coordinate something.
enum CoordinatedTopic: Sendable {
  case offsets, transactions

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
    guard let topic = CoordinatedTopic(keyType: request.keyType) else {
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
  func coordinator(of key: String, _ topic: CoordinatedTopic) -> NodeID? {
    switch topic {
    case .offsets: self.offsetsPartition(of: key).flatMap { self.catalog.leader(.name(Self.offsetsTopic), $0)?.0 }
    case .transactions: self.transactionsPartition(of: key).flatMap { self.catalog.leader(.name(Self.transactionsTopic), $0)?.0 }
    }
  }

  private func coordinator(
    of key: String, _ topic: CoordinatedTopic, _ exchange: Exchange<Env.Disk.File>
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
  func with(_ topic: CoordinatedTopic, _ body: @escaping @Sendable (ApiError?) -> Void) {
    let image = self.catalog.image
    let name = topic == .offsets ? Self.offsetsTopic : Self.transactionsTopic
    if image.topicID(name) != nil { return body(nil) }
    let (groups, transactions) = (self.config.groups, self.config.transactions)
    // Where nodes are controller and broker at once, a cluster that has just begun knows its controllers before its brokers.
    let controllerCount = self.config.cluster.isController ? max(self.config.cluster.quorumVoters.count, image.controllers.count) : 0
    let nodeCount = max(image.brokers.count, controllerCount)
    var created = CreateTopicsRequest.CreatableTopic(name: name, configs: [.init(name: "cleanup.policy", value: "compact")])
    switch topic {
    case .offsets:
      created.numPartitions = groups.offsetsTopicPartitions
      created.replicationFactor = min(groups.offsetsTopicReplicationFactor, Int16(clamping: nodeCount))
      created.configs += [
        .init(name: "compression.type", value: "producer"), .init(name: "segment.bytes", value: "\(groups.offsetsTopicSegmentBytes)"),
      ]
    case .transactions:
      created.numPartitions = transactions.topicPartitions
      created.replicationFactor = min(transactions.topicReplicationFactor, Int16(clamping: nodeCount))
      created.configs += [
        .init(name: "compression.type", value: "uncompressed"), .init(name: "segment.bytes", value: "\(transactions.topicSegmentBytes)"),
        .init(name: "min.insync.replicas", value: "\(min(transactions.topicMinInSyncReplicas, Int(created.replicationFactor)))"),
        .init(name: "unclean.leader.election.enable", value: "false"),
      ]
    }
    self.createTopics([created]) { body($0[name]) }
  }
}
