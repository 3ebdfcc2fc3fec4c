import ConfigCore
import Environment
import Metadata
import Model
import Replication

/// The replication machinery that a broker's partitions share: fetchers, follower sessions, ISR proposals and throttles.
final class Replicator: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let metadata: MetadataSubscription
  private let scrubber: LogScrubber
  let lease: ServingLease
  private let proposals: InSyncProposals
  private let leaseWaits = LeaseWaits()
  let fetchers: ReplicaFetchers
  let reachability: ReachabilityProber
  let followerSessions: FollowerSessions
  /// What this broker's leaders give to replicas that are being moved.
  let leaderThrottle: ReplicationThrottle

  init(
    node: NodeContext, cache: MetadataCache, metadata: MetadataSubscription, scrubber: LogScrubber, lease: ServingLease,
    doubts: LeaderDoubts
  ) {
    self.node = node
    self.cache = cache
    self.metadata = metadata
    self.scrubber = scrubber
    self.lease = lease
    self.followerSessions = FollowerSessions(loops: node.environment.loops)
    let (environment, config, deadlines) = (node.environment, node.config, node.deadlines)
    self.proposals = InSyncProposals(node: config.nodeID, environment: environment, deadlines: deadlines)
    let quota = ReplicationQuota.Settings(windowCount: config.replicationQuotaWindowCount, window: config.replicationQuotaWindow)
    self.leaderThrottle = ReplicationThrottle(environment: environment, deadlines: deadlines, settings: quota)
    self.fetchers = ReplicaFetchers(
      node: config.nodeID, environment: environment, deadlines: deadlines, settings: ReplicaFetcherSettings(config),
      throttle: ReplicationThrottle(environment: environment, deadlines: deadlines, settings: quota), events: node.events, doubts: doubts)
    self.reachability = ReachabilityProber(node: node, fetchers: self.fetchers)
  }

  /// The way to the controller, for what this broker's leaders propose.
  func connect(to controller: any ControllerChannel) { self.proposals.connect(to: controller) }

  func registered(_ epoch: BrokerEpoch) {
    self.proposals.registered(epoch)
    self.fetchers.registered(epoch)
  }

  /// Tells the fetchers where the leaders are reached.
  func updateEndpoints(_ image: MetadataImage) { self.fetchers.update(image.brokers, listener: self.node.config.interBrokerListenerName) }

  /// The rates as they are set now. What waits for a quota that was raised goes on at once.
  func limitReplication(_ image: MetadataImage) {
    let layers = self.node.configLayers(image)
    let repairRate: Int64? = image.repairs.isEmpty ? nil : RepairSettings(layers).bytesPerSecond
    _ = self.leaderThrottle.limit(to: layers.throttledRate(Keys.replication.leaderReplicationThrottledRate) ?? repairRate)
    self.fetchers.limit(to: layers.throttledRate(Keys.replication.followerReplicationThrottledRate) ?? repairRate)
    self.fetchers.resize(to: self.node.dynamicConfig.settings.replicaFetchers)
  }

  /// The lease lives again: partitions that stopped acknowledging may go on, and what this broker follows is asked for anew.
  func leaseRenewed() {
    // Called on the control thread, which must not wait for a partition lock.
    if !self.leaseWaits.isEmpty {
      let resume: @Sendable () -> Void = { self.leaseWaits.leaseRenewed() }
      // The first lease restores the high watermarks, which has to come before the broker reports that it is ready.
      if self.node.hasServed { self.node.environment.submit(to: .prompt, resume) } else { self.metadata.afterChanges(resume) }
    }
    self.fetchers.wayIsBack()
  }

  /// Makes waiting producers retry, instead of timing out on a leader that cannot learn that it was replaced.
  func failPendingCommits() {
    self.node.environment.submit(to: .prompt) {
      for partition in self.cache.catalog.hostedPartitions {
        partition.failPendingCommits()
      }
    }
  }

  /// Tells the leaders here, from now on, of followers that are not heard any more, or are again.
  func watchFollowers() {
    _ = self.node.environment.schedule(after: self.node.config.replicaSilenceTimeMax / FollowerWatch.looksMax) { [weak self] in
      guard let self, !self.node.isShuttingDown else { return }
      // A healthy Kafka follower pauses for a second after an error. Only `replica.lag.time.max.ms` applies to it.
      let kafkaBrokers: [NodeID] = self.cache.catalog.image.brokers.filter { $0.isKafka }.map { $0.nodeID }
      let (silent, speaking) = self.followerSessions.look(exempting: kafkaBrokers)
      if !silent.isEmpty || !speaking.isEmpty {
        for partition in self.cache.catalog.hostedPartitions {
          for node in silent { partition.silenceChanged(node, isSilent: true) }
          for node in speaking { partition.silenceChanged(node, isSilent: false) }
        }
      }
      self.watchFollowers()
    }
  }

  func surroundings(_ directory: ServedDirectory, tiering: TieredStorage, unsyncedTopics: UnsyncedTopics) -> PartitionSurroundings {
    PartitionSurroundings(
      node: self.node.config.nodeID, environment: self.node.environment, directory: directory, deadlines: self.node.deadlines,
      lease: self.lease,
      leaseWaits: self.leaseWaits, proposals: self.proposals, fetchers: self.fetchers, leaderThrottle: self.leaderThrottle,
      scrubber: self.scrubber, events: self.node.events, tiering: tiering, unsyncedTopics: unsyncedTopics)
  }
}
