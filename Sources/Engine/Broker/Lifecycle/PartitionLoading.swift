import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// The loading of all partitions at start: workers take the next few in turn, each on a lane of its own.
final class PartitionLoading<Env: Environment>: Sendable {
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
    var slots: [[HostedTopic<Env>.Slot]]
  }
  private let broker: Broker<Env>
  private let image: MetadataImage
  private let defaults: TopicConfig
  private let topics: [TopicImage]
  private let shares: [Share]
  private let present: Set<TopicPartition>
  private let unreadable: [TopicPartition: StorageError]
  private let state: Mutex<State>

  init(broker: Broker<Env>, image: MetadataImage, present: Set<TopicPartition>, unreadable: [TopicPartition: StorageError]) {
    self.broker = broker
    self.image = image
    self.defaults = broker.topicDefaults(image)
    let topics = image.topicsByName
    self.topics = topics
    self.shares = topics.indices.flatMap { topic in
      let count = topics[topic].partitions.count
      return stride(from: 0, to: count, by: Share.partitionCount).map { first in
        Share(topic: topic, partitions: first..<min(first + Share.partitionCount, count))
      }
    }
    self.present = present
    self.unreadable = unreadable
    let slots = topics.map { [HostedTopic<Env>.Slot](repeating: .elsewhere, count: $0.partitions.count) }
    broker.loadingProgress.begin(topics.reduce(0) { $0 + $1.partitions.count { $0.isReplica(broker.config.nodeID) } })
    self.state = Mutex(State(workersLeft: broker.config.recoveryThreads, slots: slots))
  }

  func start(_ done: @escaping @Sendable ([HostedTopic<Env>]) -> Void) {
    for worker in 0..<self.broker.config.recoveryThreads {
      self.broker.environment.submit(to: .loading(worker: worker)) {
        self.work()
        let loaded: [[HostedTopic<Env>.Slot]]? = self.state.withLock { state in
          state.workersLeft -= 1
          return state.workersLeft == 0 ? state.slots : nil
        }
        guard let loaded else { return }
        done(
          zip(self.topics, loaded).map { topic, slots in
            HostedTopic(name: topic.name, id: topic.id, slots: slots, config: self.config(of: topic))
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
      self.broker.loadingProgress.note(slots.count { if case .elsewhere = $0 { false } else { true } })
      self.state.withLock { $0.slots[share.topic].replaceSubrange(share.partitions, with: slots) }
    }
  }

  private func config(of topic: TopicImage) -> TopicConfig { self.broker.topicConfig(topic.name, self.image, self.defaults) }

  private func load(_ topic: TopicImage, _ index: Int, _ config: TopicConfig) -> HostedTopic<Env>.Slot {
    let partition = topic.partitions[index]
    guard partition.isReplica(self.broker.config.nodeID) else { return .elsewhere }
    let name = TopicPartition(topic.name, PartitionID(Int32(index)))
    if let error = self.unreadable[name] { return .offline(canPass: error.canPass) }
    guard self.present.contains(name) else { return self.broker.create(name, topic.id, partition, self.image, config) }
    return self.broker.slot(of: name) { () throws(StorageError) in
      // One that could not be read or renamed is still there.
      let assigned = partition.directory(of: self.broker.config.nodeID)
      try self.broker.setTwinsAside(of: name, topic.id, in: self.broker.directories.home(of: name), assigned: assigned)
      return try self.broker.loadLog(name, topic.id, partition, self.image, config)
    }
  }
}
