import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Mirroring
import Mirrors
import Model
import Peers
import Wire

/// One round of copying the positions of the consumer groups and share groups that this broker coordinates.
///
/// It reads the source's offsets, then the source's metadata, and then the ends of the copies. In this order, an offset for a
/// recreated topic or beyond a copy is noticed.
struct GroupFollower: Sendable {
  struct Outcome: Sendable {
    /// As the source had them.
    var groups: [OffsetPlan.Group] = []
    var offsetsPartitions: [Int32] = []
    var unsettled: Set<String> = []
    var groupsWithOwnOffsets: [String] = []
    /// The mirror's user may not describe them. Their copied positions stay.
    var denied: [String] = []
    /// Some groups may have been left out.
    var problem: String?
  }

  typealias Done = @Sendable (Outcome) -> Void

  private struct Listed: Sendable {
    var name: String
    /// For a group that the source has not listed, any broker.
    var coordinator: NodeID
    var isShareGroup: Bool
    var isListed: Bool = true
    /// Where the mirror has stored a position.
    var copied: [TopicPartition] = []
  }

  let link: MirrorLink
  let settings: MirrorSettings
  let source: MirrorSource
  let context: MirrorContext
  let previous: [OffsetPlan.Group]
  /// This broker's DescribeMirrors response.
  let describe: @Sendable () -> DescribeMirrorsResponse

  func run(_ cluster: SourceCluster, _ done: @escaping Done) {
    let lists: ResponseCollector<Result<ListGroupsResponse, MirrorFault>> = ResponseCollector(count: cluster.brokers.count) { results in
      var (listed, outcome): ([Listed], Outcome) = ([], Outcome())
      if cluster.topics[InternalTopic.offsets.rawValue]?.leaders.contains(where: { $0.node == .none }) == true {
        outcome.problem = "some groups have no coordinator on the source"
      }
      for (node, result) in zip(cluster.brokers, results) {
        do throws(MirrorFault) {
          let response: ListGroupsResponse = try result.get()
          listed += response.groups.map { Listed(name: $0.groupId, coordinator: node, isShareGroup: $0.protocolType == "share") }
          if response.errorCode != .none { throw MirrorFault(response.errorCode) }
        } catch { outcome.problem = error.description }
      }
      if outcome.problem == nil, let node = cluster.brokers.first { self.addCopied(to: &listed, asking: node) }
      self.select(listed.filter { self.settings.includes(group: $0.name) }, outcome, done)
    }
    for (index, node) in cluster.brokers.enumerated() { self.source.call(ListGroupsRequest(), to: node) { lists.note($0, at: index) } }
  }

  /// A group that is missing from the list may only be hidden, so its coordinator is asked before anything is deleted.
  private func addCopied(to listed: inout [Listed], asking node: NodeID) {
    let image: MetadataImage = self.context.image
    var copies: [Listed] = self.previous.filter { $0.isShareGroup }.map {
      Listed(name: $0.name, coordinator: node, isShareGroup: true, isListed: false, copied: $0.commits.map { $0.partition })
    }
    for group in self.context.groups.commits.ordered(by: { $0.group < $1.group }) {
      let copied: [TopicPartition] = group.commits.filter { self.mirrored($0.partition.topic, image)?.copyEpoch == 0 &- $0.copyEpoch }
        .map { $0.partition }
      copies.append(Listed(name: group.group, coordinator: node, isShareGroup: false, isListed: false, copied: copied.ordered()))
    }
    let places: [ExactName: Int] = Dictionary(listed.enumerated().map { (ExactName($1.name), $0) }) { $1 }
    for copy in copies where !copy.copied.isEmpty {
      if let place = places[ExactName(copy.name)] { listed[place].copied = copy.copied } else { listed.append(copy) }
    }
  }

  private func select(_ listed: [Listed], _ before: Outcome, _ done: @escaping Done) {
    @Sendable func proceed(_ error: ApiError?) {
      var outcome: Outcome = before
      outcome.problem = error?.description ?? outcome.problem
      outcome.offsetsPartitions = self.context.groups.all.filter { $0.partition.ledEpoch != nil }.map {
        $0.partition.key.partition.rawValue
      }
      let own: Set<Int32> = Set(outcome.offsetsPartitions)
      self.fetch(listed.filter { own.contains(self.context.cache.offsetsPartition(of: $0.name)?.rawValue ?? -1) }[...], outcome, done)
    }
    if listed.isEmpty { proceed(nil) } else { self.context.topicCreator.with(.offsets) { error in self.source.run { proceed(error) } } }
  }

  private func mirrored(_ name: String, _ image: MetadataImage) -> MirroredTopic? {
    image.topicID(name).flatMap { image.mirrors[$0] }.flatMap { $0.linkID == self.link.id && $0.state == .copying ? $0 : nil }
  }

  private func fetch(_ groups: ArraySlice<Listed>, _ before: Outcome, _ done: @escaping Done) {
    if groups.isEmpty { return before.groups.isEmpty ? self.store(before, ends: [:], done) : self.findEnds(before, done) }
    let batch: ArraySlice<Listed> = groups.prefix(100)
    let fetched: ResponseCollector<Result<OffsetPlan.Group, MirrorFault>> = ResponseCollector(count: batch.count) { results in
      var outcome: Outcome = before
      for (asked, result) in zip(batch, results) {
        switch result {
        case .success(var group):
          group.deleted = Set(asked.copied).subtracting(group.commits.map { $0.partition }).ordered()
          if !group.commits.isEmpty || !group.deleted.isEmpty { outcome.groups.append(group) }
        case .failure(let fault) where fault.kind == .notAuthorized: outcome.denied.append(asked.name)
        case .failure(let fault): outcome.problem = fault.description
        }
      }
      self.fetch(groups.dropFirst(batch.count), outcome, done)
    }
    for (index, group) in batch.enumerated() { self.fetch(group) { fetched.note($0, at: index) } }
  }

  private func fetch(_ group: Listed, _ reply: @escaping MirrorSource.Reply<OffsetPlan.Group>) {
    if group.isListed { return group.isShareGroup ? self.fetchQueue(group, reply) : self.fetch(group, pending: [], reply) }
    self.source.call(FindCoordinatorRequest(key: group.name), to: group.coordinator, notAbove: 3) { result in
      do throws(MirrorFault) {
        let response: FindCoordinatorResponse = try result.get()
        if response.errorCode != .none { throw Self.fault(response.errorCode, of: group) }
        self.fetch(Listed(name: group.name, coordinator: NodeID(response.nodeId), isShareGroup: group.isShareGroup), reply)
      } catch { reply(.failure(error)) }
    }
  }

  private static func fault(_ code: ErrorCode, of group: Listed) -> MirrorFault {
    MirrorFault(code == .groupAuthorizationFailed ? .notAuthorized : .sourceUnavailable, "group \(group.name): \(code)")
  }

  private func fetchQueue(_ group: Listed, _ reply: @escaping MirrorSource.Reply<OffsetPlan.Group>) {
    let request: DescribeShareGroupOffsetsRequest = .init(groups: [.init(groupId: group.name, topics: nil)], includeDetails: true)
    self.source.call(request, to: group.coordinator) { result in
      let response: DescribeShareGroupOffsetsResponse
      do throws(MirrorFault) { response = try result.get() } catch { return reply(.failure(error)) }
      guard let found = response.groups.first, found.errorCode == .none || found.errorCode == .groupIdNotFound else {
        return reply(.failure(Self.fault(response.groups.first?.errorCode ?? .unknownServerError, of: group)))
      }
      var commits: [OffsetPlan.Commit] = []
      for topic in found.topics where self.mirrored(topic.topicName, self.context.image) != nil {
        for each in topic.partitions {
          let isKnown: Bool = each.errorCode == .none && (each.startOffset >= 0 || each.problem.isEmpty)
          var commit: OffsetPlan.Commit = .init(
            TopicPartition(topic.topicName, PartitionID(each.partitionIndex)), offset: isKnown ? Offset(each.startOffset) : .unknown,
            metadata: nil)
          (commit.isPending, commit.deliveries) = (!isKnown, each.deliveries)
          commits.append(commit)
        }
      }
      reply(.success(OffsetPlan.Group(name: group.name, commits: commits, isShareGroup: true)))
    }
  }

  /// If a transaction has pending offsets, it asks again for the last committed ones.
  private func fetch(_ group: Listed, pending: Set<String>, _ reply: @escaping MirrorSource.Reply<OffsetPlan.Group>) {
    let request: OffsetFetchRequest = OffsetFetchRequest(groupId: group.name, topics: nil, requireStable: pending.isEmpty)
    self.source.call(request, to: group.coordinator, notAbove: 7) { result in
      let response: OffsetFetchResponse
      do throws(MirrorFault) { response = try result.get() } catch { return reply(.failure(error)) }
      if response.errorCode != .none { return reply(.failure(Self.fault(response.errorCode, of: group))) }
      let unstable: [String] = response.topics.filter { $0.partitions.contains { $0.errorCode == .unstableOffsetCommit } }.map { $0.name }
      if pending.isEmpty, !unstable.isEmpty { return self.fetch(group, pending: Set(unstable), reply) }
      let image: MetadataImage = self.context.image
      var commits: [OffsetPlan.Commit] = []
      for topic in response.topics where self.mirrored(topic.name, image) != nil {
        for each in topic.partitions {
          let name: TopicPartition = TopicPartition(topic.name, PartitionID(each.partitionIndex))
          commits.append(.init(name, offset: Offset(each.committedOffset), metadata: each.metadata))
          commits[commits.count - 1].isPending = pending.contains(topic.name) || each.errorCode != .none
        }
      }
      reply(.success(OffsetPlan.Group(name: group.name, commits: commits)))
    }
  }

  private func findEnds(_ outcome: Outcome, _ done: @escaping Done) {
    self.source.describe { result in
      let (image, cluster): (MetadataImage, SourceCluster?) = (self.context.image, try? result.get().cluster)
      let peers: [Peer] = image.brokers.filter { !$0.isFenced && $0.nodeID != self.context.node.config.nodeID }
        .compactMap { self.context.peers.peer(to: $0.nodeID, image) }
      let others: ResponseCollector<DescribeMirrorsResponse?> = ResponseCollector(count: peers.count) { responses in
        let status: MirrorStatus? = MirrorStatus.all([self.describe()] + responses.compactMap { $0 }).first {
          $0.link.name == self.link.name
        }
        var ends: [TopicPartition: OffsetPlan.CopyEnd] = [:]
        for topic in status?.topics ?? [] where cluster?.topics[topic.name]?.isSame(as: topic.sourceTopicId) == true {
          for row in topic.partitions where row.isCopying {
            ends[TopicPartition(topic.name, PartitionID(row.partitionIndex))] = (Offset(row.highWatermark), row.lagRecords == 0)
          }
        }
        self.store(outcome, ends: ends, done)
      }
      for (index, peer) in peers.enumerated() {
        peer.call(DescribeMirrorsRequest(), timeout: .seconds(3)) { result in self.source.run { others.note(try? result.get(), at: index) }
        }
      }
    }
  }

  private func store(_ before: Outcome, ends: [TopicPartition: OffsetPlan.CopyEnd], _ done: @escaping Done) {
    let plan: OffsetPlan = OffsetPlan(source: before.groups, previous: self.previous, ends: ends, mutant: self.source.mutant)
    let stored: ResponseCollector<[ErrorCode]> = ResponseCollector(count: plan.groups.count) { results in
      var outcome: Outcome = before
      outcome.unsettled = plan.unsettledTopics
      // The second is for a group of the other type with that name.
      let own: [ErrorCode] = [.groupSubscribedToTopic, .groupIdNotFound]
      for (group, codes) in zip(plan.groups, results) {
        if codes.contains(where: own.contains) { outcome.groupsWithOwnOffsets.append(group.name) }
        if codes.contains(where: { $0 != .none && !own.contains($0) }) {
          outcome.unsettled.formUnion(group.commits.map { $0.partition.topic })
        }
      }
      self.source.run { [outcome] in done(outcome) }
    }
    let image: MetadataImage = self.context.image
    for (index, group) in plan.groups.enumerated() {
      if group.isShareGroup {
        QueueCopy(group, context: self.context) { self.mirrored($0, image)?.topicID }.run { stored.note($0, at: index) }
        continue
      }
      var request: CommitOffsets = CommitOffsets(id: GroupMemberID(group: group.name, member: ""), topics: [])
      request.isMirrored = true
      for commit in group.commits + group.deleted.map({ .init($0, offset: .unknown, metadata: nil) }) {
        let name: String = commit.partition.topic
        guard let topic = self.mirrored(name, image) else { continue }
        if request.topics.last?.topic != name { request.topics.append(TopicOffsets(topic: name, topicID: topic.topicID, partitions: [])) }
        request.topics[request.topics.count - 1].partitions.append(
          OffsetToCommit(partition: commit.partition.partition, offset: commit.offset, metadata: commit.metadata))
      }
      self.context.groups.askGroup(group.name, .commit(request)) {
        stored.note($0.commitResult.flatMap { $0.partitions }.map { $0.error }, at: index)
      }
    }
  }
}
