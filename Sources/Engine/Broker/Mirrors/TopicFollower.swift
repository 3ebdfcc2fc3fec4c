import AccessControl
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import Wire

/// One round of copying topics, partition counts and configs. Every broker plans, and the one with the lowest ID acts.
struct TopicFollower: Sendable {
  struct Outcome: Sendable {
    var problems: [String] = []
    var unsettled: [String] = []
    var notes: [String] = []
    /// Tiered only on the source.
    var untiered: [String] = []
    /// Nil if the round could not tell.
    var gaps: [StateGap]? = []
    var uncopiedPartitions: [StateGap] = []
    /// What a preview would have changed.
    var previewed: [StateGap] = []
    var reversible: [DescribeMirrorsResponse.ReversibleTopic] = []
    /// The source copies these from here, or has done so. So its new records are no news.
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
      // A copy of a topic that was deleted here would pass for a new topic.
      if case .failure(let fault) = result, !fault.isUnsupported {
        return done(Outcome(problems: ["Cannot read the source's mirrors: \(fault)"], unsettled: plan.followed, gaps: nil))
      }
      // Clusters with the same ID cannot be told apart.
      let (own, other): (String, String) = (self.context.node.clusterID, self.link.sourceClusterID)
      let mirrorsOfHere: [String] = (response?.mirrors ?? []).filter { $0.sourceClusterId == own && own != other }.map { $0.name }
      let topics: [String: MirrorStatus.Topic] = Dictionary((response?.topics ?? []).map { ($0.name, $0) }) { $1 }
      let origins: [String: TopicPlan.Origin] = topics.mapValues {
        var origin: TopicPlan.Origin = .init(topicID: $0.sourceTopicId, isPromoted: !$0.promotions.isEmpty, copyEpoch: $0.copyEpoch)
        origin.isFromHere = mirrorsOfHere.contains($0.mirrorName)
        return origin
      }
      let plan: TopicPlan = TopicPlan(
        self.link, self.settings, source: self.cluster, origins: origins, image: self.context.image, mutant: self.source.mutant)
      var outcome: Outcome = Outcome(reversed: Set(plan.reversed + plan.reversible))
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
    if !plan.deleted.isEmpty { outcome.notes = ["Deleted here, and not copied again: \(TopicPlan.list(plan.deleted))"] }
    if !plan.reserved.isEmpty { outcome.notes.append("Not copied, because the name begins with __: \(TopicPlan.list(plan.reserved))") }
    if self.settings.isPaused { outcome.gaps = nil }
    let image: MetadataImage = self.context.image
    let returned: [String] = plan.reversible.filter { image.topicID($0).flatMap { image.mirrors[$0] }?.linkID == self.link.id }
    if !returned.isEmpty {
      outcome.notes.append("Writable on both sites: \(TopicPlan.list(returned)). Run `apus mirror reverse \(self.link.name)` here")
    }
    if acts { outcome.uncopiedPartitions = self.uncopiedPartitions(except: outcome.reversed) }
    if acts, self.settings.isPaused, let gap = RecordGaps.topics(of: plan, image: image) { outcome.uncopiedPartitions.append(gap) }
    guard acts, !self.settings.isPaused, !plan.followed.isEmpty else { return done(outcome) }
    self.follow(plan.followed[...], outcome) { [known = outcome.problems.count] followed in
      var outcome: Outcome = followed
      let hasFailed: Bool = outcome.problems.count > known || !plan.failed.isEmpty
      if hasFailed, let gap = RecordGaps.topics(of: plan, image: self.context.image, isPaused: false) {
        outcome.gaps?.append(gap)
      }
      StateFollower(round: self, topics: plan.followed).run(outcome, done)
    }
  }

  private func uncopiedPartitions(except turned: Set<String>) -> [StateGap] {
    let image: MetadataImage = self.context.image
    return image.mirrors.topics(of: self.link.id).filter { $0.state == .promoted || self.settings.isPaused }.compactMap { mirrored in
      image.topic(mirrored.topicID).flatMap {
        turned.contains($0.name) ? nil : RecordGaps.partitions(of: $0, mirrored, source: self.cluster)
      }
    }
  }

  private func follow(_ names: ArraySlice<String>, _ before: Outcome, _ done: @escaping Done) {
    if names.isEmpty {
      var outcome: Outcome = before
      let note: String = "Tiered only on the source, so without a backup after a failover: \(TopicPlan.list(before.untiered))"
      if !before.untiered.isEmpty { outcome.notes.append(note) }
      return done(outcome)
    }
    let batch: ArraySlice<String> = names.prefix(200)
    self.source.call(SourceMessages.describeConfigs(batch), to: self.node) { result in
      var (outcome, changed, denied): (Outcome, [AlterMirrorRequest.Topic], [String]) = (before, [], [])
      do throws(MirrorFault) {
        let all = SourceMessages.configs(of: batch, try result.get(), self.cluster.product, mutant: self.source.mutant)
        for (name, described) in zip(batch, all) {
          switch described {
          case .success(let configs):
            if let change = self.change(name, configs.values) { changed.append(change) }
            outcome.gaps? += configs.unsupported(in: self.link.configs).map { StateGap(.topicConfigs, $0, topic: name) }
            if configs.isTiered, self.context.cache.catalog.topic(.name(name))?.config.hasObjects == false { outcome.untiered.append(name) }
          case .failure(let error) where error.code == .topicAuthorizationFailed: denied.append(name)
          case .failure(let error):
            outcome.problems.append("Cannot read the configs of \(name): \(error.code)")
            outcome.unsettled.append(name)
          }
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
  func change(_ name: String, _ translated: ConfigValues) -> AlterMirrorRequest.Topic? {
    guard let topic = self.cluster.topics[name] else { return nil }
    let image: MetadataImage = self.context.image
    var configs: ConfigValues = translated
    // A reversal deletes no history.
    let isReversed: Bool = image.topicID(name).flatMap { image.mirrors[$0] }?.isReversed == true
    for pair in ConfigOverrides.entries(in: self.link.configs)
    where !isReversed || !pair.name.hasPrefix(ConfigOverrides.prefix + "retention.") {
      configs[pair.name] = pair.value
    }
    if let own = image.topic(name), own.partitions.count >= topic.leaders.count,
      image.mirrors[own.id]?.sourceConfigs == configs
    {
      return nil
    }
    let fallback: Int16 = self.context.node.config.defaultReplicationFactor
    return .init(
      sourceTopicId: topic.id, name: name, partitionCount: Int32(topic.leaders.count),
      replicationFactor: TopicPlan.replicationFactor(source: topic.replicationFactor, default: fallback, self.settings, image),
      configs: configs.pairs.map { .init(name: $0.name, value: $0.value) },
      shorteningConfigs: self.context.shortening(name, translated))
  }

  private func ask(_ request: AlterMirrorRequest, _ before: Outcome, _ done: @escaping Done) {
    self.context.askController(request) { errors in
      var outcome: Outcome = before
      outcome.problems += errors.prefix(5)
      self.source.run { [outcome] in done(outcome) }
    }
  }
}
