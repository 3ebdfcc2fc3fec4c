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

/// One round of copying the committed offsets of the groups that this broker coordinates.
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
    /// Some groups may have been left out.
    var problem: String?
  }

  typealias Done = @Sendable (Outcome) -> Void
  private typealias Listed = (name: String, coordinator: NodeID)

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
          listed += response.groups.filter { $0.protocolType != "share" }.map { ($0.groupId, node) }
          if response.errorCode != .none { throw MirrorFault(response.errorCode) }
        } catch { outcome.problem = error.description }
      }
      self.select(listed.filter { self.settings.includes(group: $0.name) }, outcome, done)
    }
    for (index, node) in cluster.brokers.enumerated() { self.source.call(ListGroupsRequest(), to: node) { lists.note($0, at: index) } }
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
      for result in results {
        switch result {
        case .success(let group): if !group.commits.isEmpty { outcome.groups.append(group) }
        case .failure(let fault): outcome.problem = fault.description
        }
      }
      self.fetch(groups.dropFirst(batch.count), outcome, done)
    }
    for (index, group) in batch.enumerated() { self.fetch(group, pending: []) { fetched.note($0, at: index) } }
  }

  /// If a transaction has pending offsets, it asks again for the last committed ones.
  private func fetch(_ group: Listed, pending: Set<String>, _ reply: @escaping MirrorSource.Reply<OffsetPlan.Group>) {
    let request: OffsetFetchRequest = OffsetFetchRequest(groupId: group.name, topics: nil, requireStable: pending.isEmpty)
    self.source.call(request, to: group.coordinator, notAbove: 7) { result in
      let response: OffsetFetchResponse
      do throws(MirrorFault) { response = try result.get() } catch { return reply(.failure(error)) }
      if response.errorCode != .none {
        return reply(.failure(MirrorFault(.sourceUnavailable, "group \(group.name): \(response.errorCode)")))
      }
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
      // The second is for a share group of that name.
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
      var request: CommitOffsets = CommitOffsets(id: GroupMemberID(group: group.name, member: ""), topics: [])
      request.isMirrored = true
      for commit in group.commits {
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
