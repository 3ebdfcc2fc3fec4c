import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// The loading of all partitions at start: workers take the next few in turn, each on a lane of its own.
final class PartitionLoading: Sendable {
  /// Partitions of one topic.
  private struct Share: Sendable {
    static var partitionCount: Int { 16 }
    var topic: Int
    var partitions: Range<Int>
  }
  private struct State: Sendable {
    var next = 0
    var workersLeft: Int
    /// By topic and partition.
    var slots: [[HostedTopic.Slot]]
  }
  /// Opens the partition of a topic with this index.
  typealias Load = @Sendable (TopicImage, Int, TopicConfig) -> HostedTopic.Slot

  private let node: NodeContext
  private let topicSettings: TopicSettings
  private let progress: LoadingProgress
  private let image: MetadataImage
  private let defaults: TopicConfig
  private let topics: [TopicImage]
  private let shares: [Share]
  private let load: Load
  private let state: Mutex<State>

  init(node: NodeContext, topicSettings: TopicSettings, progress: LoadingProgress, image: MetadataImage, load: @escaping Load) {
    (self.node, self.topicSettings, self.progress) = (node, topicSettings, progress)
    self.image = image
    self.defaults = topicSettings.topicDefaults(image)
    let topics = image.topicsByName
    self.topics = topics
    self.shares = topics.indices.flatMap { topic in
      let count = topics[topic].partitions.count
      return stride(from: 0, to: count, by: Share.partitionCount).map { first in
        Share(topic: topic, partitions: first..<min(first + Share.partitionCount, count))
      }
    }
    self.load = load
    let slots = topics.map { [HostedTopic.Slot](repeating: .elsewhere, count: $0.partitions.count) }
    progress.begin(topics.reduce(0) { $0 + $1.partitions.count { $0.isReplica(node.config.nodeID) } })
    self.state = Mutex(State(workersLeft: node.dynamicConfig.settings.recoveryThreads, slots: slots))
  }

  func start(_ done: @escaping @Sendable ([HostedTopic]) -> Void) {
    for worker in 0..<self.state.withLock({ $0.workersLeft }) {
      self.node.environment.submit(to: .loading(worker: worker)) {
        self.work()
        let loaded: [[HostedTopic.Slot]]? = self.state.withLock { state in
          state.workersLeft -= 1
          return state.workersLeft == 0 ? state.slots : nil
        }
        guard let loaded else { return }
        done(
          zip(self.topics, loaded).map { topic, slots in
            let config: TopicConfig = self.config(of: topic)
            return HostedTopic(
              name: topic.name, id: topic.id, slots: slots, config: config, schemas: self.node.schemas.rules(for: topic.name, config))
          })
      }
    }
  }

  private func work() {
    while true {
      let share: Share? = self.state.withLock { state in
        guard state.next < self.shares.count else { return nil }
        defer { state.next += 1 }
        return self.shares[state.next]
      }
      guard let share else { return }
      let topic = self.topics[share.topic]
      let config = self.config(of: topic)
      let slots = share.partitions.map { self.load(topic, $0, config) }
      self.progress.note(slots.count { if case .elsewhere = $0 { false } else { true } })
      self.state.withLock { $0.slots[share.topic].replaceSubrange(share.partitions, with: slots) }
    }
  }

  private func config(of topic: TopicImage) -> TopicConfig { self.topicSettings.topicConfig(topic.name, self.image, self.defaults) }
}
