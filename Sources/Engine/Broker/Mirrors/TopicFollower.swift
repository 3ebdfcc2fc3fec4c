import AccessControl
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import Wire

/// One round of copying topics, partition counts, configs and ACLs. Every broker plans, and the one with the lowest ID acts.
struct TopicFollower: Sendable {
  struct Outcome: Sendable {
    var problems: [String] = []
    var unsettled: [String] = []
    var reversible: [DescribeMirrorsResponse.ReversibleTopic] = []
    /// The source copies these from here, so its new records are no news.
    var reversed: Set<String> = []
  }

  typealias Done = @Sendable (Outcome) -> Void

  let link: MirrorLink
  let settings: MirrorSettings
  let source: MirrorSource
  let context: MirrorContext
  let cluster: SourceCluster
  /// The source broker that described `cluster`.
  let node: NodeID

  func run(_ done: @escaping Done) {
    let plan: TopicPlan = TopicPlan(self.link, self.settings, source: self.cluster, origins: [:], image: self.context.image)
    guard plan.needsOrigins else { return self.follow(plan, Outcome(), done) }
    self.source.call(DescribeMirrorsRequest(), to: self.node) { result in
      let response: DescribeMirrorsResponse? = try? result.get()
      let topics: [String: MirrorStatus.Topic] = Dictionary((response?.topics ?? []).map { ($0.name, $0) }) { $1 }
      let origins: [String: TopicPlan.Origin] = topics.mapValues {
        .init(topicID: $0.sourceTopicId, isPromoted: !$0.promotions.isEmpty, copyEpoch: $0.copyEpoch)
      }
      let plan: TopicPlan = TopicPlan(
        self.link, self.settings, source: self.cluster, origins: origins, image: self.context.image, mutant: self.source.mutant)
      var outcome: Outcome = Outcome(reversed: Set(plan.reversed))
      outcome.reversible = plan.reversible.compactMap { topics[$0] }.map {
        .init(
          name: $0.name, topicId: $0.sourceTopicId, sourceTopicId: $0.topicId, sourceCopyEpoch: $0.copyEpoch,
          copiedEnds: $0.promotions.map { $0.copiedEnd })
      }
      if response?.errorCode == .clusterAuthorizationFailed, !plan.problems.isEmpty {
        outcome.problems = ["To reverse a promotion, the mirror's user needs DESCRIBE on the source cluster"]
      }
      self.follow(plan, outcome, done)
    }
  }

  private func follow(_ plan: TopicPlan, _ outcome: Outcome, _ done: @escaping Done) {
    var outcome: Outcome = outcome
    outcome.problems += plan.problems
    let acts: Bool = self.context.image.brokers.first { !$0.isFenced }?.nodeID == self.context.node.config.nodeID
    if acts, !self.settings.isPaused, !plan.followed.isEmpty { self.follow(plan.followed[...], outcome, done) } else { done(outcome) }
  }

  private func follow(_ names: ArraySlice<String>, _ before: Outcome, _ done: @escaping Done) {
    if names.isEmpty { return self.settings.copiesAcls ? self.followAcls(before, done) : done(before) }
    let request: DescribeConfigsRequest = .init(
      resources: names.prefix(200).map { .init(resourceType: ConfigResource.Kind.topic.rawValue, resourceName: $0, configurationKeys: nil) }
    )
    self.source.call(request, to: self.node) { result in
      var (outcome, changed, denied): (Outcome, [AlterMirrorRequest.Topic], [String]) = (before, [], [])
      do throws(MirrorFault) {
        for topic in try result.get().results {
          if topic.errorCode == .topicAuthorizationFailed { denied.append(topic.resourceName) }
          if topic.errorCode == .none, let change = self.change(topic) { changed.append(change) }
        }
      } catch {
        (outcome.problems, outcome.unsettled) = (outcome.problems + ["Cannot read topic configs: \(error)"], outcome.unsettled + names)
        return done(outcome)
      }
      if !denied.isEmpty { outcome.problems.append("The mirror's user lacks DESCRIBE_CONFIGS on \(TopicPlan.list(denied))") }
      outcome.unsettled += changed.map { $0.name } + denied
      if changed.isEmpty { return self.follow(names.dropFirst(200), outcome, done) }
      self.ask(AlterMirrorRequest(.followTopics, self.link.name, topics: changed), outcome) { self.follow(names.dropFirst(200), $0, done) }
    }
  }

  /// Nil if the copy is up to date.
  private func change(_ described: DescribeConfigsResponse.DescribeConfigsResult) -> AlterMirrorRequest.Topic? {
    guard let topic = self.cluster.topics[described.resourceName] else { return nil }
    let image: MetadataImage = self.context.image
    let configs: ConfigValues = TopicPlan.copiedConfigs(
      described.configs.compactMap { config in
        config.value.map { (config.name, $0, config.configSource == ConfigSource.dynamicTopic.rawValue) }
      })
    if let own = image.topic(described.resourceName), own.partitions.count >= topic.leaders.count,
      image.mirrors[own.id]?.sourceConfigs == configs
    {
      return nil
    }
    let fallback: Int16 = self.context.node.config.defaultReplicationFactor
    return .init(
      sourceTopicId: topic.id, name: described.resourceName, partitionCount: Int32(topic.leaders.count),
      replicationFactor: TopicPlan.replicationFactor(source: topic.replicationFactor, default: fallback, self.settings, image),
      configs: configs.pairs.map { .init(name: $0.name, value: $0.value) })
  }

  private func followAcls(_ before: Outcome, _ done: @escaping Done) {
    let everything: DescribeAclsRequest = .init(
      resourceTypeFilter: 1, resourceNameFilter: nil, patternTypeFilter: 1, principalFilter: nil, hostFilter: nil, operation: 1,
      permissionType: 1)
    self.source.call(everything, to: self.node) { result in
      var request: AlterMirrorRequest = AlterMirrorRequest(.followAcls, self.link.name)
      do {
        let changes: (added: [AclBinding], removed: [KafkaUUID]) =
          TopicPlan.aclChanges(self.link, self.settings, source: try Self.acls(result.get()), image: self.context.image)
        request.removedAcls = changes.removed
        request.addedAcls = changes.added.map {
          .init(
            resourceType: $0.pattern.resourceType.rawValue, resourceName: $0.pattern.name, patternType: $0.pattern.patternType.rawValue,
            principal: $0.principal.description, host: $0.host, operation: $0.operation.rawValue, permissionType: $0.permission.rawValue)
        }
      } catch {
        var outcome: Outcome = before
        outcome.problems.append("Cannot read the source's ACLs: \(error)")
        return done(outcome)
      }
      if request.addedAcls.isEmpty, request.removedAcls.isEmpty { done(before) } else { self.ask(request, before, done) }
    }
  }

  /// Leaves out the resource types that other products have added.
  private static func acls(_ response: DescribeAclsResponse) throws -> [AclBinding] {
    if response.errorCode != .none { throw ApiError(response.errorCode, response.errorMessage) }
    return try response.resources.filter { AclResourceType(rawValue: $0.resourceType) != nil }.flatMap { resource in
      try resource.acls.map {
        try AclBinding(
          resourceType: resource.resourceType, name: resource.resourceName, patternType: resource.patternType, principal: $0.principal,
          host: $0.host, operation: $0.operation, permission: $0.permissionType)
      }
    }
  }

  private func ask(_ request: AlterMirrorRequest, _ before: Outcome, _ done: @escaping Done) {
    self.context.askController(request) { errors in
      var outcome: Outcome = before
      outcome.problems += errors.prefix(5)
      self.source.run { [outcome] in done(outcome) }
    }
  }
}
