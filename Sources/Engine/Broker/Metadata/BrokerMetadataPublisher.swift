import Environment
import Metadata
import Model

/// Passes each committed metadata change to a broker's subsystems, in a fixed order.
final class BrokerMetadataPublisher: Sendable {
  private typealias Publisher = @Sendable (MetadataUpdate) -> Void

  private let nodeID: NodeID
  private let cache: MetadataCache
  private let replicas: ReplicaManager
  /// These run first, under the change lock of `replicas`.
  private let lockedPublishers: [Publisher]
  /// These may complete requests, so they run without the lock.
  private let unlockedPublishers: [Publisher]

  init(
    nodeID: NodeID, cache: MetadataCache, logs: LogManager, replicas: ReplicaManager, replicator: Replicator,
    coordinators: CoordinatorManager, doubts: LeaderDoubts, relay: ProduceRelay, prompts: ClientPrompts?,
    shares: SharePartitions, tiering: TieredStorage, mirrors: MirrorManager
  ) {
    (self.nodeID, self.cache, self.replicas) = (nodeID, cache, replicas)
    self.lockedPublishers = [
      // A new follower needs its leader's address and the throttle before its first fetch.
      { if !$0.delta.changedBrokers.isEmpty { replicator.updateEndpoints($0.image) } },
      { if $0.changesBrokerConfig || $0.beginsOrEndsRepairs { replicator.limitReplication($0.image) } },
      { if $0.changesBrokerConfig { logs.configure($0.image) } },
      // From here on, requests and the other publishers see the new image in the cache.
      { replicas.applyLeaderChanges($0) },
      { coordinators.groups.applyTopicChanges($0) },
      { if !$0.delta.removedTopics.isEmpty { coordinators.shares.topicsDeleted() } },
      { update in coordinators.partitionsChanged(of: (update.changedTopics + update.delta.removedTopics).map { $0.name }) },
      // Releases the Metadata responses that waited for a failed broker's successors.
      { doubts.settled($0.delta.changedBrokers) },
      { if $0.movesFencedLeaders { doubts.leadersChanged(in: $0.image) } },
      { prompts?.apply($0) },
      // A failed broker can leave thousands of ISRs. Clients that look for the new leaders must not wait for those.
      { replicas.applyIsrChanges($0) },
      { update in coordinators.partitionsChanged(of: update.isrChanges.keys.compactMap { update.image.topic($0)?.name }) },
    ]
    self.unlockedPublishers = [
      { coordinators.applyBrokerChanges($0) },
      { shares.apply($0) },
      { mirrors.apply($0) },
      { if $0.changesBrokerConfig { tiering.configure() } },
      { _ in relay.handoverChanged() },
      { _ in replicas.refillHeldReplicas() },
      { _ in replicas.retryOfflinePartitions() },
    ]
  }

  /// Blocks: never on the control thread or an event loop.
  func publish(_ image: MetadataImage, _ delta: MetadataDelta) {
    let update = MetadataUpdate(from: self.cache.catalog.image, to: image, delta, nodeID: self.nodeID)
    self.replicas.withChangeLock { for publisher in self.lockedPublishers { publisher(update) } }
    for publisher in self.unlockedPublishers { publisher(update) }
  }
}
