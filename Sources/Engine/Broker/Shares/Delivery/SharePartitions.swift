import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Shares
import Synchronization

/// The share groups that read from this broker, for its metrics.
public struct ShareMeasures: Sendable {
  public struct Group: Sendable {
    public var id: String
    /// Since the group began to read from this broker.
    public var counts: DeliveryCounts
    public var acquiredCount: Int64 = 0
    /// Partitions whose state or dead letters cannot be written.
    public var blockedCount: Int = 0
  }

  public var sessionCount: Int = 0
  public var groups: [Group] = []
}

/// The share sessions of this broker, and the share partitions that are in memory because it leads them and somebody reads them.
final class SharePartitions: Sendable {
  private struct Group: Sendable {
    var partitions: [TopicIDPartition: SharePartition] = [:]
    var retiredCounts: DeliveryCounts = DeliveryCounts()
  }

  private struct State: Sendable {
    var groups: [ExactName: Group] = [:]
    var count: Int = 0
    /// Closing drops the locks, so a share partition that loaded afterwards would deliver records that workers still hold.
    var isClosed: Bool = false
  }

  private static var countMax: Int { 100_000 }

  let sessions: Mutex<ShareSessionCache>
  private let services: ShareServices
  private let cache: MetadataCache
  private let state: Mutex<State> = Mutex(State())

  init(services: ShareServices, cache: MetadataCache) {
    (self.services, self.cache) = (services, cache)
    self.sessions = Mutex(ShareSessionCache(sessionsMax: services.node.config.shares.sessionsMax))
  }

  func config(of group: String) -> ShareGroupConfig {
    let image: MetadataImage = self.cache.catalog.image
    var config: ShareGroupConfig = self.services.node.config.shares.groupDefaults.overridden(
      by: image.configs(of: ConfigResource(.group, group)))
    if config.deadLetterTopic != nil, !image.allowsDeadLetters { config.deadLetterTopic = nil }
    return config
  }

  func loaded(_ key: SharePartitionKey) -> SharePartition? {
    self.state.withLock { $0.groups[ExactName(key.group)]?.partitions[key.partition] }
  }

  /// Why the share partition is blocked, or will be at its next dead letter. It need not be loaded.
  func problem(_ key: SharePartitionKey) -> ApiError? {
    let source: String = self.cache.catalog.image.topic(key.partition.topicID)?.name ?? ""
    return self.loaded(key)?.status.problem ?? self.services.deadLetters.problem(self.config(of: key.group), source: source)
  }

  /// Loads the share partition if needed.
  /// - Parameter joins: a session has just added it.
  func open(_ key: SharePartitionKey, joins: Bool = false) throws(ApiError) -> SharePartition {
    let log: Partition = try self.cache.catalog.partition(.id(key.partition.topicID), key.partition.partition).mapError {
      ApiError($0.code)
    }.get()
    guard let epoch = log.ledEpoch else { throw ApiError(.notLeaderOrFollower) }
    // A partition gets its role before the metadata is published, which says whether the election lost records.
    guard self.cache.catalog.image.partition(key.partition)?.leaderEpoch ?? .unknown >= epoch else { throw ApiError(.notLeaderOrFollower) }
    if let present = self.loaded(key) {
      if present.leaderEpoch >= epoch {
        if present.leaderEpoch == epoch { present.follow(log) }
        if joins { present.handle(.sessionJoined) }
        return present
      }
      present.retire()
    }
    let share: SharePartition? = self.state.withLock { state in
      if let present = state.groups[ExactName(key.group)]?.partitions[key.partition] { return present }
      guard state.count < Self.countMax, !state.isClosed else { return nil }
      // Under the lock, so that `apply` finds every share partition that has an older config.
      let share: SharePartition = SharePartition(
        key, log: log, leaderEpoch: epoch, config: self.config(of: key.group), services: self.services,
        currentConfig: { [weak self] in self?.config(of: key.group) },
        onRetired: { [weak self] in self?.remove($0) })
      state.groups[ExactName(key.group), default: Group()].partitions[key.partition] = share
      state.count += 1
      return share
    }
    if self.state.withLock({ $0.isClosed }) { throw ApiError(.notLeaderOrFollower) }
    guard let share else { throw ApiError(.unknownServerError, "The broker has reached its limit of \(Self.countMax) share partitions.") }
    share.handle(.sessionJoined)
    return share
  }

  private func remove(_ share: SharePartition) {
    let (name, counts): (ExactName, DeliveryCounts) = (ExactName(share.key.group), share.status.counts)
    self.state.withLock { state in
      state.count -= 1
      state.groups[name]?.partitions[share.key.partition] = nil
      state.groups[name]?.retiredCounts.add(counts)
      if state.groups[name]?.partitions.isEmpty == true { state.groups[name] = nil }
    }
  }

  /// In the order of their keys.
  private func all(where isIncluded: (SharePartition) -> Bool) -> [SharePartition] {
    self.state.withLock { $0.groups }.values.flatMap { $0.partitions.values.filter(isIncluded) }.ordered { $0.key < $1.key }
  }

  // MARK: - Sessions

  /// Releases the records that the member holds.
  func closeSession(_ key: ShareSessionKey) {
    self.sessions.withLock { $0.close(key) }
    let shares: [SharePartition] = self.state.withLock { $0.groups[key.group].map { Array($0.partitions.values) } ?? [] }
    for share in shares.ordered(by: { $0.key < $1.key }) { share.handle(.sessionClosed(member: key.member.text)) }
  }

  func disconnected(_ connectionID: UInt64) {
    for key in self.sessions.withLock({ $0.keys(ofConnection: connectionID) }) { self.closeSession(key) }
  }

  // MARK: - The broker

  func apply(_ update: MetadataUpdate) {
    self.services.states.peers.apply(update)
    self.services.deadLetters.peers.apply(update)
    if self.state.withLock({ $0.count == 0 }) { return }
    if !update.leaderChanges.isEmpty || !update.delta.removedTopics.isEmpty {
      for share in self.all(where: { update.image.partition($0.key.partition)?.leaderEpoch != $0.leaderEpoch }) { share.retire() }
    }
    let groups: Set<String> = Set(update.delta.changedConfigs.compactMap { $0.kind == .group ? $0.name : nil })
    let changesAll: Bool = update.image.allowsDeadLetters != update.previous.allowsDeadLetters
    guard changesAll || !groups.isEmpty else { return }
    let changed: [SharePartition] = self.all { changesAll || groups.contains($0.key.group) }
    // A new config can lead to a write, which must not run on the metadata's lane.
    self.services.node.environment.submit(to: .prompt) { for share in changed { share.configure(self.config(of: share.key.group)) } }
  }

  func close() {
    self.state.withLock { $0.isClosed = true }
    for share in self.all(where: { _ in true }) { share.retire() }
    self.services.states.peers.close()
    self.services.deadLetters.peers.close()
  }

  var measures: ShareMeasures {
    let groups: [ShareMeasures.Group] = self.state.withLock { $0.groups }.map { name, group in
      var measures: ShareMeasures.Group = ShareMeasures.Group(id: name.text, counts: group.retiredCounts)
      for status in group.partitions.values.map({ $0.status }) {
        measures.counts.add(status.counts)
        measures.acquiredCount += status.head?.acquiredCount ?? 0
        if status.problem != nil { measures.blockedCount += 1 }
      }
      return measures
    }
    return ShareMeasures(sessionCount: self.sessions.withLock { $0.count }, groups: groups.ordered { $0.id < $1.id })
  }
}
