import AccessControl
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import Synchronization

/// The coordinators of groups on this broker, and the topics that they know of.
final class GroupCoordinators: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let coordinators: Coordinators<GroupMachine<GroupReply>>
  private let topics = Mutex<any GroupTopics>(ImageTopics(MetadataImage(clusterID: ""), edition: 0))
  private let config: GroupConfig
  private let shareStates: Mutex<ShareStateClient?> = Mutex(nil)

  init(node: NodeContext, cache: MetadataCache) {
    (self.node, self.cache) = (node, cache)
    (self.config, self.coordinators) = (node.config.groups, Coordinators(loadingThreads: node.coordinatorLoadingThreads))
  }

  var all: [GroupCoordinator] { self.coordinators.all }

  subscript(_ partition: PartitionID) -> GroupCoordinator? { self.coordinators[partition] }

  /// The groups of the coordinators that serve requests, in no particular order.
  var commits: [GroupCommits] {
    self.all.flatMap { coordinator in coordinator.partition.refusalToSpeak() == nil ? coordinator.ask { $0.commits } ?? [] : [] }
  }

  /// What topics there are now.
  private var currentTopics: any GroupTopics { self.topics.withLock { $0 } }

  /// Topics were made or deleted, or have more partitions; or something else was set for a group.
  func topicsChanged(_ image: MetadataImage) {
    self.topics.withLock { $0 = ImageTopics(image, edition: $0.edition + 1, authorizer: self.node.authorization.authorizer) }
    let topics = self.currentTopics
    for coordinator in self.coordinators.all { coordinator.topicsChanged(topics) }
  }

  /// Reassigns subscriptions whose topics changed, and drops the committed offsets of deleted topics.
  func applyTopicChanges(_ update: MetadataUpdate) {
    if update.changesSubscriptions || update.delta.mirrorsChanged || update.movesBetweenRacks { self.topicsChanged(update.image) }
    let deleted = update.delta.removedTopics.map { $0.name }
    if !deleted.isEmpty { for coordinator in self.all { coordinator.topicsDeleted(deleted) } }
  }

  /// Whether this broker leads the partition of `group`, and no other broker can have taken it over.
  func holdsLease(for group: String) -> Bool {
    guard let partition: PartitionID = self.cache.offsetsPartition(of: group), let coordinator: GroupCoordinator = self[partition] else {
      return false
    }
    return coordinator.partition.refusalToSpeak() == nil
  }

  /// Asks the coordinator of `group`, which has to be this broker.
  func askGroup(
    _ group: String, _ request: GroupRequest, as writer: TransactionalWriter? = nil, _ reply: @escaping GroupReply
  ) {
    guard let partition = self.cache.offsetsPartition(of: group), let coordinator = self[partition] else {
      return reply(request.refusal(.notCoordinator))
    }
    coordinator.handle(request, as: writer, reply)
  }

  /// Replies with `GROUP_AUTHORIZATION_FAILED` unless the client may perform `operation` on the group.
  func askGroup(
    _ group: String, _ request: GroupRequest, requiring operation: AclOperation, _ context: RequestContext,
    _ reply: @escaping GroupReply
  ) {
    guard context.allows(operation, .group, group) else { return reply(request.refusal(.groupAuthorizationFailed)) }
    self.askGroup(group, request, reply)
  }

  func askShareGroup(
    _ group: String, _ request: ShareGroupRequest, _ reply: @escaping @Sendable (Result<ShareGroupResponse, ApiError>) -> Void
  ) {
    do { try self.cache.catalog.image.requireShareGroups() } catch { return reply(.failure(error)) }
    self.askGroup(group, .share(group: group, request)) { reply($0.shareResult) }
  }

  /// Before the first request.
  func connect(to client: ShareStateClient) { self.shareStates.withLock { $0 = client } }

  /// - Parameter error: of the write that recorded the change.
  private func changeShareState(_ change: ShareStateChange, _ error: ErrorCode) {
    @Sendable func report(_ errors: [ApiError?]) {
      self.cache.offsetsPartition(of: change.group).flatMap { self[$0] }?.postponeOnLane { machine, now, time, effects in
        machine.shareStateChanged(change, errors, now: now, time: time, into: &effects)
      }
    }
    guard error == .none else { return report(change.partitions.map { _ in ApiError(error) }) }
    // A commit can end on the thread that syncs the disk.
    _ = self.node.environment.schedule(after: .zero) {
      guard let epoch = self.cache.offsetsPartition(of: change.group).flatMap({ self[$0] })?.partition.ledEpoch else {
        return report(change.partitions.map { _ in ApiError(.notCoordinator) })
      }
      self.shareStates.withLock { $0 }?.apply(change, sender: epoch, report)
    }
  }

  /// Fails the waiting requests of partitions that this broker no longer leads.
  func leadersChanged() { self.coordinators.leadersChanged() }

  /// The partitions of `__consumer_offsets` that are here have changed, or who leads them.
  func followGroups() {
    let (topic, mutant) = (self.cache.catalog.topic(.name(InternalTopic.offsets.rawValue)), self.node.environment.mutantName)
    let trade = GroupCoordinator.trade(
      GroupSettings(self.config, self.node.config.shares), loadByteCount: self.config.offsetsLoadBufferBytes, mutant: mutant,
      topics: { [weak self] in self?.currentTopics }, changeShareState: { [weak self] in self?.changeShareState($0, $1) })
    self.coordinators.follow(topic, trade)
  }
}

/// The topics of one image. The list of their names is made when somebody reads by a pattern.
private struct ImageTopics: GroupTopics {
  private let image: MetadataImage
  let edition: Int64
  private let authorizer: Authorizer?
  init(_ image: MetadataImage, edition: Int64, authorizer: Authorizer? = nil) {
    (self.image, self.edition, self.authorizer) = (image, edition, authorizer)
  }

  var hasAuthorizer: Bool { self.authorizer != nil }
  func isVisible(_ name: String, to subject: AclSubject) -> Bool {
    self.authorizer?.authorize(subject, .describe, .topic, name, in: self.image.acls).isAllowed ?? true
  }

  subscript(_ name: String) -> GroupTopic? {
    self.image.topic(name).map { GroupTopic(id: $0.id, partitionCount: Int32($0.partitions.count)) }
  }
  func copyEpoch(of topicID: KafkaUUID) -> Int32 { self.image.mirrors[topicID].map { $0.state == .copying ? $0.copyEpoch : 0 } ?? 0 }
  func racks(of topicID: KafkaUUID, leadersOnly: Bool) -> [[String]] {
    self.image.topic(topicID)?.partitions.map { partition in
      (leadersOnly ? [partition.leader] : partition.assignedReplicas.filter { !partition.addingReplicas.contains($0) })
        .compactMap { self.image.brokers.rack(of: $0) }
    } ?? []
  }
  var names: [String] { self.image.topicsByName.map { $0.name } }
  func sessionTimeout(ofGroup name: String) -> Duration? {
    GroupOverrides(self.image.configs(of: ConfigResource(.group, name))).sessionTimeout
  }
  func sessionTimeout(ofShareGroup name: String) -> Duration? {
    Keys.group.shareSessionTimeoutMs.value(in: self.image.configs(of: ConfigResource(.group, name)))
  }
}

extension GroupSettings {
  init(_ config: GroupConfig, _ shares: ShareConfig) {
    self.init()
    (self.shareSession, self.shareMembersMax) = (shares.groupDefaults.sessionTimeout, shares.membersMax)
    self.initialRebalanceDelay = config.initialRebalanceDelay
    self.sessionTimeouts = config.sessionTimeoutMin...config.sessionTimeoutMax
    self.membersMax = config.membersMax
    (self.consumerSession, self.consumersMax) = (config.consumerSession, config.consumersMax)
    self.assignors = config.assignors.compactMap { Assignor(rawValue: $0) }
    self.migration = GroupMigration(rawValue: config.migrationPolicy) ?? .bidirectional
    self.offsetMetadataByteCountMax = config.offsetMetadataBytesMax
    self.offsetRetention = config.offsetRetention
    self.offsetRetentionCheckInterval = config.offsetRetentionCheckInterval
    self.groupByteCountMax = min(self.groupByteCountMax, config.offsetsTopicSegmentBytes / 2)
  }
}
