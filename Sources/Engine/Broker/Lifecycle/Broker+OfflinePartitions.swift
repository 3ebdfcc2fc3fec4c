import Base
import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// How a partition was left that another is to take the place of, in the same process and leader epoch. That one knows nothing of replicas
/// that came into the ISR by the first one's doing, and would commit without them.
struct PartitionEnding: Sendable {
  /// The metadata have to have come as far.
  var partitionEpoch: PartitionEpoch
  /// Until when the controller may yet commit an ISR that was proposed.
  var proposalEnd: Instant?
}

/// When partitions that could not be opened are tried again.
final class OfflineRetries: Sendable {
  /// The first wait, and the longest: each is twice the one before.
  static let delayMin = Duration.seconds(1)
  static let delayMax = Duration.seconds(60)

  private struct State {
    var isScheduled = false
    var delay = OfflineRetries.delayMin
    var endings: [TopicIDPartition: (ending: PartitionEnding, isAwaited: Bool)] = [:]
  }
  private let state = Mutex(State())

  /// The wait before the next try; nil if one is on its way already.
  func schedule() -> Duration? {
    self.state.withLock { state in
      if state.isScheduled { return nil }
      state.isScheduled = true
      defer { state.delay = min(state.delay * 2, Self.delayMax) }
      return state.delay
    }
  }

  /// A partition was closed, and another is to take its place.
  func ended(_ partition: TopicIDPartition, _ ending: PartitionEnding?) {
    self.state.withLock { $0.endings[partition] = ending.map { (ending: $0, isAwaited: false) } }
  }

  /// Whether nothing that the partition before has done is still to come.
  ///
  /// - Returns: nil if that is so, else when to ask again; zero if somebody will.
  func wait(for partition: TopicIDPartition, partitionEpoch: PartitionEpoch, now: Instant) -> Duration? {
    self.state.withLock { state in
      guard let (ending, isAwaited) = state.endings[partition] else { return nil }
      let rest = ending.proposalEnd.map { $0 - now } ?? .zero
      if rest <= .zero, partitionEpoch >= ending.partitionEpoch {
        state.endings[partition] = nil
        return nil
      }
      state.endings[partition]!.isAwaited = true
      return isAwaited ? .zero : max(rest, Self.metadataInterval)
    }
  }

  func askedAgain(_ partition: TopicIDPartition) { self.state.withLock { $0.endings[partition]?.isAwaited = false } }

  /// So often it is looked whether the metadata have come.
  private static var metadataInterval: Duration { .milliseconds(20) }

  /// A try has ended; `isDone`: nothing is left to try.
  func ended(isDone: Bool) {
    self.state.withLock { state in
      state.isScheduled = false
      if isDone { state.delay = Self.delayMin }
    }
  }
}

// Partitions that could not be opened because the disk refused: no descriptor was left, there was no room or no permission. They are tried
// again, less and less often, as their records are there and their clients wait.
extension Broker {
  /// Sees to it that partitions that are offline for a reason that can pass are tried again.
  func retryOfflinePartitions() {
    if self.catalog.retriablePartitions.isEmpty { return }
    guard let delay = self.offlineRetries.schedule() else { return }
    self.background.after(delay) {
      for (topicID, partition) in self.catalog.retriablePartitions where !self.isShuttingDown { self.reopen(topicID, partition) }
      self.offlineRetries.ended(isDone: self.catalog.retriablePartitions.isEmpty)
      if !self.isShuttingDown { self.retryOfflinePartitions() }
    }
  }

  /// A log went out of service for a reason that can pass, with its files between two states: opened anew, it reads how far it goes.
  func openAnew(_ key: TopicIDPartition) {
    self.background.soon {
      self.changing.withLock { _ in
        let catalog = self.catalog
        guard let hosted = catalog.topic(.id(key.topicID)), case .success(let partition) = hosted.partition(key.partition),
          partition.hasFailed, !partition.surroundings.directory.health.hasFailed
        else { return }
        partition.noteHighWatermark()
        self.offlineRetries.ended(key, partition.ending)
        let away = hosted.replacing(key.partition, with: .offline(canPass: true))
        self.publish(catalog.updated(image: catalog.image, removing: [], adding: [away]))
      }
      if !self.isShuttingDown { self.retryOfflinePartitions() }
    }
  }

  /// Tries once. What fails as before is not said again. A recovery may take long, so that changes of the metadata go on meanwhile.
  func reopen(_ topicID: KafkaUUID, _ id: PartitionID) {
    let begun = self.changing.withLock { _ -> (hosted: HostedTopic<Env>, image: PartitionImage, metadata: MetadataImage)? in
      let catalog = self.catalog
      guard let hosted = catalog.topic(.id(topicID)), let image = catalog.image.topic(topicID)?[id],
        hosted.retriablePartitions.contains(id), self.isOver(TopicIDPartition(topicID, id), image)
      else { return nil }
      self.reopening.withLock { $0 = TopicPartition(hosted.name, id) }
      return (hosted, image, catalog.image)
    }
    guard let begun else { return }
    let name = TopicPartition(begun.hosted.name, id)
    let result = Result { () throws(StorageError) in
      try self.createLog(name, topicID, begun.image, begun.metadata, begun.hosted.config)
    }
    self.changing.withLock { _ in
      self.reopening.withLock { $0 = nil }
      self.publishReopened(name, topicID, result, begun.hosted.config)
    }
  }

  /// Whether another partition may take the place of one that was closed. If not yet, it is opened as soon as that is so.
  private func isOver(_ key: TopicIDPartition, _ image: PartitionImage) -> Bool {
    guard let wait = self.offlineRetries.wait(for: key, partitionEpoch: image.partitionEpoch, now: self.environment.now()) else {
      return true
    }
    if wait > .zero {
      self.background.after(wait) {
        self.offlineRetries.askedAgain(key)
        if !self.isShuttingDown { self.reopen(key.topicID, key.partition) }
      }
    }
    return false
  }

  /// Puts a partition that was opened in its place, if there is still one for it.
  private func publishReopened(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ result: Result<Partition<Env>, StorageError>, _ config: TopicConfig
  ) {
    let (catalog, id) = (self.catalog, name.partition)
    guard let hosted = catalog.topic(.id(topicID)), let image = catalog.image.topic(topicID)?[id], hosted.retriablePartitions.contains(id)
    else {
      // The topic was deleted meanwhile.
      if case .success(let partition) = result { return self.delete(partition) }
      return self.deleteUnopened(name, topicID, config)
    }
    let slot: HostedTopic<Env>.Slot
    switch result {
    case .success(let partition):
      // As the metadata is now.
      if hosted.config != config { partition.configure(self.settings(hosted.config)) }
      partition.apply(image) { self.standings(of: image, catalog.image) }
      self.tellStandings(of: image.assignedReplicas, catalog.image, [partition])
      slot = .hosted(partition)
    case .failure(let error):
      if error.canPass { return }
      self.events.record(.partitionOffline(name, cause: error))
      slot = .offline(canPass: false)
    }
    self.publish(catalog.updated(image: catalog.image, removing: [], adding: [hosted.replacing(id, with: slot)]))
    if hosted.name == Self.offsetsTopic { self.followGroups() }
    if hosted.name == Self.transactionsTopic { self.followTransactions() }
    if case .hosted = slot { self.events.record(.partitionBackOnline(name)) }
  }
}
