import Base
import ConfigCore
import Metadata
import Mirroring
import Mirrors
import Model
import Peers
import Synchronization
import Wire

/// Tries what a new mirror would do on its source, and stores nothing. It tests each right by using it, because not every product derives
/// rights from ACLs.
final class SourceSurvey: Sendable {
  private typealias Done = @Sendable () -> Void
  private typealias Configs = Result<ConfigTranslation, ApiError>

  private let round: TopicFollower
  private let findings: Mutex<[AlterMirrorResponse.Finding]> = Mutex([])

  init(_ round: TopicFollower) { self.round = round }

  func run(_ done: @escaping @Sendable (AlterMirrorResponse) -> Void) {
    let round: TopicFollower = self.round
    let plan: TopicPlan = TopicPlan(round.link, round.settings, source: round.cluster, origins: [:], image: round.context.image)
    self.noteOtherTopics(plan)
    if round.settings.copiesAcls, round.context.node.authorization.authorizer == nil {
      self.note(.acls, "", .blocked, "this cluster has no authorizer")
    }
    self.survey(topics: plan.followed[...]) {
      self.surveyGroups {
        StateFollower(round: round, topics: plan.followed, isPreview: true).run(.init()) { outcome in
          for change in outcome.previewed { self.note(change.kind, change.detail, .copied, "") }
          for gap in outcome.gaps ?? [] { self.note(gap.kind, gap.topic, .notCarried, gap.detail) }
          for problem in outcome.problems { self.note(.acls, "", .blocked, problem) }
          done(AlterMirrorResponse(sourceProduct: round.cluster.product.rawValue, findings: self.findings.withLock { $0 }))
        }
      }
    }
  }

  private func note(_ kind: ApplicationState, _ name: String, _ result: PreviewResult, _ detail: String) {
    let detail: String = String(detail.unicodeScalars.prefix(2_000))
    self.findings.withLock { $0.append(.init(kind: kind.rawValue, name: name, result: result.rawValue, detail: detail)) }
  }

  private func noteOtherTopics(_ plan: TopicPlan) {
    let (cluster, settings): (SourceCluster, MirrorSettings) = (self.round.cluster, self.round.settings)
    let names: Set<String> = Set(cluster.topics.keys).union(cluster.failedTopics.keys)
    for name in names.subtracting(plan.followed).ordered() where !TopicName.isInternal(name) {
      if settings.includes(topic: name) {
        let cause: String? = cluster.failedTopics[name].map { "the source describes it with \($0)" }
        self.note(.records, name, .blocked, cause ?? "a topic of that name exists here")
      } else {
        self.note(.records, name, .excluded, settings.matches(topic: name) ? "its name begins with __" : "by --topics or --exclude")
      }
    }
    if !names.contains(where: settings.includes(topic:)) { for problem in plan.problems { self.note(.records, "", .blocked, problem) } }
  }

  /// A broker checks READ before it looks for the partition, so any broker will do.
  private func survey(topics: ArraySlice<String>, _ done: @escaping Done) {
    if topics.isEmpty { return done() }
    let (batch, source, node): (ArraySlice<String>, MirrorSource, NodeID) = (topics.prefix(200), self.round.source, self.round.node)
    let beyondEnd: FetchRequest.FetchPartition = .init(partition: 0, fetchOffset: 1 << 60, partitionMaxBytes: 1)
    let fetch: FetchRequest = .init(maxWaitMs: 0, minBytes: 0, topics: batch.map { .init(topic: $0, partitions: [beyondEnd]) })
    source.call(fetch, to: node, notAbove: 12) { fetched in
      source.call(SourceMessages.describeConfigs(batch), to: node) { described in
        do throws(MirrorFault) {
          let (records, configs): (FetchResponse, [Configs]) = try (
            fetched.get(), SourceMessages.configs(of: batch, described.get(), self.round.cluster.product)
          )
          self.validate(batch, configs) { refusals in
            self.note(batch, records, configs, refusals: refusals)
            self.survey(topics: topics.dropFirst(200), done)
          }
        } catch {
          for name in topics { self.note(.records, name, .blocked, error.description) }
          done()
        }
      }
    }
  }

  /// Asks the controller why it would not create a copy. A broker without CREATE learns nothing.
  private func validate(_ topics: ArraySlice<String>, _ configs: [Configs], _ done: @escaping @Sendable ([String: String]) -> Void) {
    var request: CreateTopicsRequest = CreateTopicsRequest(timeoutMs: 5_000, validateOnly: true)
    for case (let name, .success(let translation)) in zip(topics, configs) {
      guard let copy = self.round.change(name, translation.values) else { continue }
      var values: ConfigValues = [:]
      for config in copy.configs { values[config.name] = config.value }
      request.topics.append(.init(name: name, numPartitions: 1, replicationFactor: copy.replicationFactor))
      request.topics[request.topics.count - 1].configs = ConfigOverrides.applied(values).pairs.map { .init(name: $0.name, value: $0.value) }
    }
    self.round.context.controller.askController(request, timeout: .seconds(10)) {
      $0.topics.contains { $0.errorCode == .notController }
    } answer: { result in
      var refusals: [String: String] = [:]
      if case .failure(let error) = result {
        for name in topics { refusals[name] = "this cluster's controller did not check it: \(error)" }
      }
      for topic in (try? result.get())?.topics ?? [] where topic.errorCode != .none && topic.errorCode != .topicAuthorizationFailed {
        refusals[topic.name] = topic.errorMessage ?? "\(topic.errorCode)"
      }
      done(refusals)
    }
  }

  private func note(_ topics: ArraySlice<String>, _ fetched: FetchResponse, _ configs: [Configs], refusals: [String: String]) {
    let codes: [String: ErrorCode] = Dictionary(fetched.responses.flatMap { topic in topic.partitions.map { (topic.topic, $0.errorCode) } })
    { $1 }
    for (name, result) in zip(topics, configs) {
      var obstacles: [String] = codes[name] == .topicAuthorizationFailed ? ["the mirror's user lacks READ"] : []
      if let refusal = refusals[name] { obstacles.append(refusal) }
      var details: [String] = ["\(self.round.cluster.topics[name]?.leaders.count ?? 0) partition(s)"]
      if codes[name] == nil { details.append("the source did not say whether it may be read") }
      switch result {
      case .success(let configs):
        details += configs.differences(in: self.round.link.configs) + (configs.isTiered ? ["tiering is not copied"] : [])
        for line in configs.unsupported(in: self.round.link.configs) { self.note(.topicConfigs, name, .notCarried, line) }
      case .failure(let error):
        let isDenied: Bool = error.code == .topicAuthorizationFailed
        obstacles.append(isDenied ? "the mirror's user lacks DESCRIBE_CONFIGS" : "cannot read its configs: \(error.code)")
      }
      self.note(.records, name, obstacles.isEmpty ? .copied : .blocked, (obstacles.isEmpty ? details : obstacles).joined(separator: "; "))
    }
  }

  private func surveyGroups(_ done: @escaping Done) {
    let brokers: ResponseCollector<Bool> = ResponseCollector(count: self.round.cluster.brokers.count) { _ in done() }
    for (index, node) in self.round.cluster.brokers.enumerated() {
      self.round.source.call(ListGroupsRequest(), to: node) { result in
        do throws(MirrorFault) {
          let response: ListGroupsResponse = try result.get()
          if response.errorCode != .none { throw MirrorFault(response.errorCode) }
          self.survey(
            groups: response.groups.map { ($0.groupId, $0.protocolType == "share" ? .shareState : .consumerOffsets) }[...], on: node
          ) {
            brokers.note(true, at: index)
          }
        } catch {
          self.note(.consumerOffsets, "", .blocked, "source broker \(node) does not list its groups: \(error)")
          brokers.note(false, at: index)
        }
      }
    }
  }

  private func survey(groups: ArraySlice<(String, ApplicationState)>, on node: NodeID, _ done: @escaping Done) {
    if groups.isEmpty { return done() }
    let batch: ResponseCollector<Bool> = ResponseCollector(count: min(groups.count, 100)) { _ in
      self.round.source.run { self.survey(groups: groups.dropFirst(100), on: node, done) }
    }
    for (index, (name, kind)) in groups.prefix(100).enumerated() {
      guard self.round.settings.includes(group: name) else {
        self.note(kind, name, .excluded, "by --groups")
        batch.note(false, at: index)
        continue
      }
      self.round.source.call(FindCoordinatorRequest(key: name), to: node, notAbove: 3) { result in
        let code: ErrorCode = (try? result.get())?.errorCode ?? .requestTimedOut
        let cause: String = code == .groupAuthorizationFailed ? "the mirror's user lacks DESCRIBE" : "\(code)"
        self.note(kind, name, code == .none ? .copied : .blocked, code == .none ? "" : cause)
        batch.note(true, at: index)
      }
    }
  }
}
