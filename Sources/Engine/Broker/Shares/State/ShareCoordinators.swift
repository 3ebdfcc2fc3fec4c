import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import NIOCore
import Peers
import Shares
import Wire

typealias ShareStateReply = @Sendable (ShareStateResult) -> Void

extension ShareStateMachine: CoordinatorMachine {
  /// Nothing here expires.
  var clockLead: Duration? {
    get { nil }
    set { _ = newValue }
  }

  mutating func replay(key: ByteBuffer, value: ByteBuffer?, writtenAt time: Timestamp, producer: ProducerID?) throws(WireError) {
    if let record = try ShareStateRecord(key: key, value: value) { self.replay(record) }
  }
  // The machine has no transactions, waiting requests or sessions.
  mutating func transactionEnded(_ producer: ProducerID, isCommitted: Bool) {}
  mutating func resign(_ error: ErrorCode, into effects: inout [Effect]) {}
  mutating func writableAgain(now: Instant) {}
}

/// The share coordinators on this broker: one for each hosted partition of `__share_group_state`.
final class ShareCoordinators: Sendable {
  private typealias Machine = ShareStateMachine<ShareStateReply>

  private let node: NodeContext
  private let cache: MetadataCache
  private let coordinators: Coordinators<Machine>

  init(node: NodeContext, cache: MetadataCache) {
    (self.node, self.cache, self.coordinators) = (node, cache, Coordinators(loadingThreads: node.coordinatorLoadingThreads))
  }

  /// Fails the waiting requests of partitions that this broker no longer leads.
  func leadersChanged() { self.coordinators.leadersChanged() }

  /// The partitions of `__share_group_state` on this broker have changed, or their leaders.
  func followState() {
    let (config, mutant): (ShareConfig, String?) = (self.node.config.shares, self.node.environment.mutantName)
    let trade: Coordinator<Machine>.Trade = .init(
      make: { _, _ in Machine(pruneInterval: config.pruneInterval, mutant: mutant.flatMap { ShareMutant(rawValue: $0) }) },
      interpret: { effect in
        switch effect {
        case .write(let record):
          let (key, value): (ByteBuffer, ByteBuffer?) = record.stored
          return .write(key: key, value: value)
        case .respond(let reply, let result): return .conclude { error in reply(error == .none ? result : .failure(ApiError(error))) }
        case .prune: return .prune
        }
      }, loadByteCount: config.loadBufferBytes)
    let led: [Coordinator<Machine>] = self.coordinators.all.filter { $0.isLeading }
    self.coordinators.follow(self.cache.catalog.topic(.name(InternalTopic.shareState.rawValue)), trade)
    for coordinator in self.coordinators.all where !led.contains(where: { $0 === coordinator }) { self.removeDeletedTopics(coordinator) }
  }

  func topicsDeleted() { for coordinator in self.coordinators.all { self.removeDeletedTopics(coordinator) } }

  /// An earlier coordinator knew every topic that it stored state for, and this broker's metadata is newer.
  private func removeDeletedTopics(_ coordinator: Coordinator<Machine>) {
    coordinator.postponeOnLane { [cache = self.cache] machine, now, _, effects in
      let image: MetadataImage = cache.catalog.image
      machine.removeTopics(now: now, into: &effects) { image.topic($0) == nil }
    }
  }

  /// Asks coordinators that have to be on this broker.
  func handle(group: String, _ items: [ShareStateItem], _ done: @escaping @Sendable ([ShareStateOutcome]) -> Void) {
    let collector: ResponseCollector<ShareStateOutcome> = ResponseCollector(count: items.count, done)
    for (index, item) in items.enumerated() {
      let reply: ShareStateReply = { collector.note((item.partition, $0), at: index) }
      if let code = self.ask(SharePartitionKey(group: group, item.partition), item.request, reply) { reply(.failure(ApiError(code))) }
    }
  }

  private func ask(_ key: SharePartitionKey, _ request: ShareStateRequest, _ reply: @escaping ShareStateReply) -> ErrorCode? {
    guard (1...Int(Int16.max)).contains(key.group.utf8.count), key.partition.partition.rawValue >= 0 else { return .invalidRequest }
    guard let id = self.cache.partition(of: key.coordinatorKey, .shareState), let coordinator = self.coordinators[id] else {
      return .notCoordinator
    }
    guard let leaderEpoch = self.cache.catalog.image.partition(key.partition)?.leaderEpoch else { return .unknownTopicOrPartition }
    let groupCoordinator: LeaderEpoch = request.sender == .unknown ? .unknown : self.coordinatorEpoch(of: key.group)
    return coordinator.step(mayWrite: request != .summary) { machine, now, time, effects in
      machine.handle(
        request, key, reply, leaderEpoch: leaderEpoch, groupCoordinator: groupCoordinator, now: now, time: time, into: &effects)
    }
  }

  private func coordinatorEpoch(of group: String) -> LeaderEpoch {
    guard let id = self.cache.offsetsPartition(of: group) else { return .unknown }
    return self.cache.catalog.image.topic(InternalTopic.offsets.rawValue)?[id]?.leaderEpoch ?? .unknown
  }

  var partitions: [Partition] { self.coordinators.all.map { $0.partition } }

  /// In any order. Nil unless the coordinator is loaded.
  func states(in id: PartitionID) -> [(key: SharePartitionKey, state: ShareState)]? { self.coordinators[id]?.ask { $0.states } }

  /// For the lag metrics, in no particular order: the offset that each share partition would be at if it had finished its records in order.
  var commits: [GroupCommits] {
    let image: MetadataImage = self.cache.catalog.image
    var groups: [ExactName: [GroupCommits.Commit]] = [:]
    for coordinator in self.coordinators.all where coordinator.partition.refusalToSpeak() == nil {
      let states: [(key: SharePartitionKey, state: ShareState)]? = coordinator.ask { $0.states }
      for (key, state) in states ?? [] where state.startOffset != .unknown {
        guard let topic = image.topic(key.partition.topicID) else { continue }
        let offset: Offset = state.startOffset + Int64(max(0, state.finishedCount))
        groups[ExactName(key.group), default: []].append(
          .init(partition: TopicPartition(topic.name, key.partition.partition), topicID: topic.id, offset: offset))
      }
    }
    return groups.map { GroupCommits(group: $0.key.text, commits: $0.value) }
  }
}
