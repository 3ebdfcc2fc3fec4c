import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import Shares
import Wire

/// Sends requests to share coordinators, on this broker or others, and follows them when they move.
final class ShareStateClient: Sendable {
  private typealias Results = [TopicIDPartition: ShareStateResult]

  let peers: BrokerClient
  private let node: NodeContext
  private let cache: MetadataCache
  private let local: ShareCoordinators
  private let topicCreator: TopicCreator

  init(node: NodeContext, cache: MetadataCache, local: ShareCoordinators, topicCreator: TopicCreator) {
    (self.node, self.cache, self.local, self.topicCreator) = (node, cache, local, topicCreator)
    self.peers = BrokerClient("share-state", node: node)
  }

  /// Carries out a group coordinator's change. `sender` is its leader epoch.
  func apply(_ change: ShareStateChange, sender: LeaderEpoch, _ done: @escaping @Sendable ([ApiError?]) -> Void) {
    let items: [ShareStateItem] = change.partitions.map { partition, progress in
      guard let epoch = change.stateEpoch else { return (partition, .delete(throughEpoch: change.groupEpoch, sender: sender)) }
      return (
        partition,
        .initialize(stateEpoch: epoch, startOffset: progress.start, deliveries: progress.deliveries, id: change.id, sender: sender)
      )
    }
    self.send(group: change.group, items) { done($0.map { $0.error }) }
  }

  /// The last leader epoch in which the partition may have lost committed records; `unknown` if there was none.
  func lossEpoch(of partition: TopicIDPartition) -> LeaderEpoch {
    self.cache.catalog.image.partition(partition)?.uncleanLeaderEpoch ?? .unknown
  }

  /// Returns a result for each item. All must be of one kind. `COORDINATOR_NOT_AVAILABLE` means that the time ran out.
  func send(group: String, _ items: [ShareStateItem], _ done: @escaping @Sendable ([ShareStateResult]) -> Void) {
    if items.allSatisfy({ $0.request == .summary }), self.cache.catalog.image.topicID(InternalTopic.shareState.rawValue) == nil {
      return done(items.map { _ in .success(ShareState()) })
    }
    self.topicCreator.with(.shareState) { creationError in
      let deadline: Instant = self.node.environment.now() + self.node.config.shares.writeTimeout
      self.attempt(group, items, [:], until: deadline, pause: .milliseconds(5)) { results in
        done(
          items.map { item in
            let result: ShareStateResult = results[item.partition] ?? .failure(ApiError(.requestTimedOut))
            guard let error = result.error, self.isRetriable(result, item.partition) else { return result }
            return .failure(ApiError(.coordinatorNotAvailable, "__share_group_state is not available: \(creationError ?? error)"))
          })
      }
    }
  }

  private func isRetriable(_ result: ShareStateResult?, _ partition: TopicIDPartition) -> Bool {
    switch result?.code ?? .requestTimedOut {
    case .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress, .networkException, .requestTimedOut: true
    // The coordinator's metadata may be behind.
    case .unknownTopicOrPartition: self.cache.catalog.image.partition(partition) != nil
    default: false
    }
  }

  private func attempt(
    _ group: String, _ items: [ShareStateItem], _ earlier: Results, until deadline: Instant, pause: Duration,
    _ done: @escaping @Sendable (Results) -> Void
  ) {
    let byBroker: [NodeID: [ShareStateItem]] = Dictionary(grouping: items) {
      self.cache.coordinator(of: SharePartitionKey(group: group, $0.partition).coordinatorKey, .shareState) ?? .none
    }
    BrokerClient.fanOut(byBroker) { broker, part, reply in
      self.call(broker, group, part, reply)
    } done: { (responses: [[ShareStateOutcome]]) in
      var results: Results = earlier
      for outcomes in responses { for (partition, result) in outcomes { results[partition] = result } }
      let rest: [ShareStateItem] = items.filter { self.isRetriable(results[$0.partition], $0.partition) }
      if rest.isEmpty { return done(results) }
      self.peers.retry(
        after: pause, until: deadline, timedOut: { done(results) },
        attempt: { [results] in self.attempt(group, rest, results, until: deadline, pause: $0, done) })
    }
  }

  private func call(_ broker: NodeID, _ group: String, _ items: [ShareStateItem], _ done: @escaping @Sendable ([ShareStateOutcome]) -> Void)
  {
    if broker == self.node.config.nodeID {
      let operation: DelayedOperation<[ShareStateOutcome]> = DelayedOperation(timeoutResult: [], done)
      operation.expire(after: self.node.config.shares.writeTimeout, on: self.node)
      return self.local.handle(group: group, items) { operation.complete($0) }
    }
    // Only writes are frequent enough to be worth specialized code.
    if case .write = items[0].request { return self.call(WriteShareGroupStateRequest.self, broker, group, items, done) }
    self.call(items[0].request.messageType, broker, group, items, done)
  }

  private func call<Message: ShareStateMessage>(
    _: Message.Type, _ broker: NodeID, _ group: String, _ items: [ShareStateItem],
    _ done: @escaping @Sendable ([ShareStateOutcome]) -> Void
  ) {
    let noRoute: ApiError = ApiError(.coordinatorNotAvailable, "its partition has no leader")
    let timeout: Duration = self.node.config.shares.writeTimeout
    self.peers.call(Message(group: group, items), to: broker, self.cache.catalog.image, timeout: timeout, noRoute: noRoute) { result in
      switch result {
      case .success(let response): done(Message.outcomes(response))
      case .failure(let error): done(items.map { ($0.partition, .failure(error)) })
      }
    }
  }
}
