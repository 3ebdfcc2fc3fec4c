import Base
import Environment
import Metadata
import Model
import Synchronization
import Wire

/// Asks the sources that `MissingReplicaRule.Verdict.refill` names to sync their logs, and remembers which have.
final class RefillPermits: Sendable {
  private struct State: Sendable {
    var granted: Set<TopicIDPartition> = []
    var wanted: [NodeID: [TopicIDPartition]] = [:]
    /// The sources with a request under way, or a pause after one.
    var asked: Set<NodeID> = []
  }
  private static let timeout: Duration = .seconds(2)
  private static let retryInterval: Duration = .milliseconds(100)

  private let node: NodeContext
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext) { self.node = node }

  /// Whether the replica may be refilled now. If not, the next `ask` includes it.
  func take(_ key: TopicIDPartition, from source: NodeID) -> Bool {
    self.state.withLock { state in
      if state.granted.remove(key) != nil { return true }
      if !state.asked.contains(source) { state.wanted[source, default: []].append(key) }
      return false
    }
  }

  /// Calls `again` on a lane when `take` is worth another try.
  func ask(in image: MetadataImage, again: @escaping @Sendable () -> Void) {
    let wanted: [(key: NodeID, value: [TopicIDPartition])] = self.state.withLock { state in
      defer { state.wanted = [:] }
      return state.wanted.ordered { $0.key < $1.key }.filter { state.asked.insert($0.key).inserted }
    }
    for (source, keys) in wanted {
      self.ask(source, about: Array(keys.prefix(UncleanElections.questionsMax)), image) { synced in
        _ = self.node.environment.schedule(after: synced.isEmpty ? Self.retryInterval : .zero) {
          self.state.withLock { state in
            state.granted.formUnion(synced)
            state.asked.remove(source)
          }
          if !self.node.isShuttingDown { self.node.environment.submit(to: .partitions, again) }
        }
      }
    }
  }

  private func ask(
    _ source: NodeID, about keys: [TopicIDPartition], _ image: MetadataImage, done: @escaping @Sendable ([TopicIDPartition]) -> Void
  ) {
    // Kafka cannot be asked.
    guard let broker = image.broker(source), !broker.isKafka else { return done(keys) }
    let topics: [GetReplicaLogInfoRequest.TopicPartitions] = Dictionary(grouping: keys, by: \.topicID).ordered { $0.key < $1.key }
      .map { .init(topicId: $0.key, partitions: $0.value.map(\.partition.rawValue)) }
    let client: BrokerClient = BrokerClient("refill", node: self.node)
    client.call(GetReplicaLogInfoRequest(topicPartitions: topics, syncs: true), to: source, image, timeout: Self.timeout) { result in
      client.close()
      // A later process may have lost the records already.
      guard case .success(let response) = result, BrokerEpoch(response.brokerEpoch) == broker.epoch else { return done([]) }
      done(
        response.topicPartitionLogInfoList.flatMap { topic in
          topic.partitionLogInfo.filter { $0.errorCode == .none && !$0.isSyncing }
            .map { TopicIDPartition(topic.topicId, PartitionID($0.partition)) }
        })
    }
  }
}
