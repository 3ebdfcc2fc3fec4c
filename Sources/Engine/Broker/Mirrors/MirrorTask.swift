import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Model
import Synchronization
import Wire

/// One mirror on one broker: assigns partitions to the fetcher, and runs the rounds that copy everything but records.
final class MirrorTask: Sendable {
  private struct State: Sendable {
    /// Nil while a round runs.
    var nextRoundAt: Instant? = .distantFuture
    var isHurried: Bool = false
    var isAssigning: Bool = false
    var configs: ConfigValues = [:]
    var sourceProblem: String?
    var topics: TopicFollower.Outcome = .init()
    var groups: GroupFollower.Outcome = .init()
    /// Of the last round that could tell. A forced promotion needs them when the source is gone.
    var gaps: [StateGap] = []
    /// When the round began that gave `groups`, if it had no problem.
    var roundAt: Instant?

    var problems: [String] {
      self.sourceProblem.map { [$0] } ?? self.topics.problems + (self.groups.problem.map { ["Cannot copy group offsets: \($0)"] } ?? [])
    }
  }

  let id: KafkaUUID
  let source: MirrorSource
  let fetcher: MirrorFetcher
  private let context: MirrorContext
  private let describeAll: @Sendable () -> DescribeMirrorsResponse
  private let state: Mutex<State> = Mutex(State())

  /// Blocks.
  init(
    _ link: MirrorLink, _ settings: MirrorSettings, context: MirrorContext, describe: @escaping @Sendable () -> DescribeMirrorsResponse
  ) {
    (self.id, self.context, self.describeAll) = (link.id, context, describe)
    self.source = MirrorSource(link, settings, node: context.node)
    self.fetcher = MirrorFetcher(name: link.name, source: self.source, context: context)
  }

  private var now: Instant { self.context.node.environment.now() }
  var reversedTopics: Set<String> { self.state.withLock { $0.topics.reversed } }

  func metadataChanged() {
    guard !self.state.withLock({ exchange(&$0.isAssigning, with: true) }) else { return }
    self.source.run {
      self.state.withLock { $0.isAssigning = false }
      let image: MetadataImage = self.context.image
      guard let link = image.mirrors.link(self.id), let settings = try? MirrorSettings(link.configs) else { return }
      var assignments: [CopyAssignment] = []
      for mirrored in image.mirrors.topics(of: self.id) {
        guard let topic = image.topic(mirrored.topicID) else { continue }
        // Until the first round after a reversal, the source's retention is not known.
        let keepsMore: Bool =
          mirrored.isReversed && (mirrored.sourceConfigs.isEmpty || !self.context.shortening(topic.name, mirrored.sourceConfigs).isEmpty)
        for (index, partition) in topic.partitions.enumerated() where partition.leader == self.context.node.config.nodeID {
          let name: TopicPartition = TopicPartition(topic.name, PartitionID(Int32(index)))
          assignments.append(CopyAssignment(name, of: mirrored, leaderEpoch: partition.leaderEpoch, isPaused: settings.isPaused))
          assignments[assignments.count - 1].keepsMore = keepsMore || ConfigOverrides.changeRetention(link.configs)
        }
      }
      self.fetcher.handle(.assigned(assignments, bytesPerSecond: settings.bytesPerSecond, interval: settings.interval))
      if self.state.withLock({ exchange(&$0.configs, with: link.configs) }) != link.configs { self.hurry() }
    }
  }

  // MARK: - Rounds

  /// Has the next round begin soon.
  func hurry() {
    self.state.withLock { state in
      if state.nextRoundAt == nil { state.isHurried = true } else { self.schedule(after: .milliseconds(100), &state) }
    }
  }

  private func schedule(after delay: Duration, _ state: inout State) {
    let time: Instant = self.now + delay
    guard time < state.nextRoundAt ?? .distantFuture else { return }
    state.nextRoundAt = time
    self.source.run(after: delay) { if self.state.withLock({ $0.nextRoundAt == time && $0.nextRoundAt.take() != nil }) { self.runRound() } }
  }

  private func runRound() {
    guard let link = self.context.image.mirrors.link(self.id), let settings = try? MirrorSettings(link.configs) else { return }
    let began: Instant = self.now
    self.source.describe { result in
      self.fetcher.handle(.metadata(result.map { $0.cluster }))
      let (cluster, node): (SourceCluster, NodeID)
      do throws(MirrorFault) { (cluster, node) = try result.get() } catch {
        return self.endRound(link, settings) { $0.sourceProblem = "Cannot use the source: \(error)" }
      }
      TopicFollower(link: link, settings: settings, source: self.source, context: self.context, cluster: cluster, node: node).run {
        topics in
        @Sendable func end(_ groups: GroupFollower.Outcome) {
          self.endRound(link, settings) {
            $0.gaps = topics.gaps ?? $0.gaps
            ($0.sourceProblem, $0.topics, $0.groups, $0.roundAt) = (nil, topics, groups, groups.problem == nil ? began : nil)
          }
        }
        guard !settings.isPaused, self.context.image.mirrors.topics(of: link.id).contains(where: { $0.state == .copying }) else {
          return end(.init())
        }
        let previous: [OffsetPlan.Group] = self.state.withLock { $0.groups.groups }
        GroupFollower(
          link: link, settings: settings, source: self.source, context: self.context, previous: previous, describe: self.describeAll
        )
        .run(cluster, end)
      }
    }
  }

  private func endRound(_ link: MirrorLink, _ settings: MirrorSettings, _ update: (inout State) -> Void) {
    let new: [String] = self.state.withLock { state in
      let (old, wasUnreachable): ([String], Bool) = (state.problems, state.sourceProblem != nil)
      update(&state)
      self.schedule(after: exchange(&state.isHurried, with: false) ? .milliseconds(100) : settings.interval, &state)
      return wasUnreachable && state.sourceProblem != nil ? [] : state.problems.filter { !old.contains($0) }
    }
    for problem in new where !self.source.isClosed { self.context.node.events.record(.mirror(link.name, nil, problem: problem)) }
  }

  func describe(into link: inout DescribeMirrorsResponse.Link) {
    let state: State = self.state.withLock { $0 }
    (link.problems, link.reversibleTopics) = (state.problems.prefix(20).map { String($0.prefix(2_000)) }, state.topics.reversible)
    link.roundAgeMs = state.roundAt.map { (self.now - $0).wholeMilliseconds } ?? -1
    (link.offsetsPartitions, link.groupCount) = (state.groups.offsetsPartitions, Int32(state.groups.groups.count))
    link.gaps = state.gaps.map { .init(kind: $0.kind.rawValue, topic: $0.topic, detail: $0.detail) }
    link.gaps += state.topics.uncopiedPartitions.map { .init(kind: RecordGaps.partitionsKind, topic: $0.topic, detail: $0.detail) }
    link.notes = state.topics.notes
    if !state.groups.denied.isEmpty {
      let detail: String = "the mirror's user lacks DESCRIBE on the groups \(TopicPlan.list(state.groups.denied.ordered()))"
      link.gaps.append(.init(kind: ApplicationState.consumerOffsets.rawValue, topic: "", detail: String(detail.prefix(2_000))))
    }
    if self.source.throttleDelay != nil {
      link.notes.append("The source throttles the mirror. To copy faster, raise the quota of its user, or of apus-mirror-\(link.name)")
    }
    link.groupsWithOwnOffsets = state.groups.groupsWithOwnOffsets
    link.unsettledTopics = state.groups.unsettled.union(state.topics.unsettled).ordered()
  }
}
