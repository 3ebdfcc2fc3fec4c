import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Replication
import Wire

/// Produce while this broker hands its leaderships over: sent on to the new leaders. The answer names them even though nothing failed,
/// which is enough for librdkafka to go there with what comes next (KIP-951's fields; other clients look at them with errors only).
final class ProduceRelay: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let appender: ProduceAppender
  private let transactionalAppender: TransactionalAppender
  private let handover = ProduceHandover()
  private let handoverPeers: BrokerClient

  init(node: NodeContext, cache: MetadataCache, appender: ProduceAppender, transactionalAppender: TransactionalAppender) {
    self.node = node
    self.cache = cache
    self.appender = appender
    self.transactionalAppender = transactionalAppender
    self.handoverPeers = BrokerClient("handover", node: node)
  }

  var isActive: Bool { self.handover.isActive }

  /// A request waits here for so long at most, for its partitions to be led by somebody else.
  private static var handoverPatience: Duration { .seconds(2) }

  /// A new leader may know of it a moment later than this broker.
  private static var newLeaderPatience: Duration { .milliseconds(200) }

  func handOver(_ context: RequestContext, _ request: ProduceRequest) {
    let patience = min(Self.handoverPatience, .milliseconds(Int64(max(0, request.timeoutMs))))
    self.handover.append(.init(context, request, deadline: self.node.environment.now() + patience))
    self.pumpHandover(context.client.connectionID)
  }

  /// Other leaders are known than before.
  func handoverChanged() {
    guard self.handover.isActive else { return }
    for connectionID in self.handover.changed() { self.pumpHandover(connectionID) }
  }

  private func pumpHandover(_ connectionID: UInt64) {
    while let (taken, changeCount) = self.handover.next(connectionID) {
      var item = taken
      let mayWait = !self.handover.isOver && self.node.environment.now() < item.deadline
      switch self.destination(of: item.request, item.context) {
      case .here where mayWait:
        let mustTime = !item.isTimed
        item.isTimed = true
        if mustTime {
          _ = self.node.environment.schedule(after: max(.zero, item.deadline - self.node.environment.now())) {
            self.pumpHandover(connectionID)
          }
        }
        if !self.handover.putBack(item, changeCount: changeCount) { return }
      case .elsewhere(let leaders) where !self.handover.isOver && !self.appender.holdsRequest(of: connectionID):
        let now = self.node.environment.now()
        self.handover.noteSent(now)
        RelayedProduce(
          node: self.node, cache: self.cache, appender: self.appender, peers: self.handoverPeers, context: item.context,
          request: item.request, until: now + Self.newLeaderPatience
        ) { [item] in
          self.handover.finished(item)
          self.pumpHandover(connectionID)
        }.send(to: leaders)
      case .here, .elsewhere, .unknown:
        if item.request.transactionalId == nil {
          self.appender.serveProduce(item.context, item.request)
        } else {
          self.transactionalAppender.handleTransactionalProduce(item.context, item.request)
        }
        self.handover.finished(item)
      }
    }
  }

  private enum ProduceDestination {
    /// This broker leads some of it still.
    case here
    /// Others lead all of it: for each partition of the request, in its order.
    case elsewhere([NodeID])
    /// There is no leader of some of it, or it is to be refused.
    case unknown
  }

  private func destination(of request: ProduceRequest, _ context: RequestContext) -> ProduceDestination {
    guard (-1...1).contains(request.acks) else { return .unknown }
    let catalog = self.cache.catalog
    var leaders: [NodeID] = []
    for topic in request.topicData {
      let reference: TopicReference = context.version >= 13 ? .id(topic.topicId) : .name(topic.name)
      // The new leader sees this broker's principal, so only a fully authorized request may go there.
      guard catalog.topic(reference) != nil, context.allows(.write, reference, in: catalog, logsDenial: false) else { return .unknown }
      for partition in topic.partitionData {
        guard let hint = self.cache.leaderHint(reference, PartitionID(partition.index)), hint.node != .none else { return .unknown }
        leaders.append(hint.node)
      }
    }
    if leaders.isEmpty { return .unknown }
    return leaders.contains(self.node.config.nodeID) ? .here : .elsewhere(leaders)
  }

  private static var drainMax: Duration { .milliseconds(50) }

  private static var drainPause: Duration { .milliseconds(1) }

  private static var quietTime: Duration { .milliseconds(30) }

  private static var relayMax: Duration { .milliseconds(300) }

  /// From now on produce requests wait for the new leaders. `ready` is called once what was written before is acknowledged, as it would
  /// be refused if the leaders changed before; or when that takes too long.
  func beginHandover(_ ready: @escaping @Sendable () -> Void) {
    self.handover.begin()
    self.drain(until: self.node.environment.now() + Self.drainMax, ready)
  }

  private func drain(until deadline: Instant, _ ready: @escaping @Sendable () -> Void) {
    let isDrained = !self.appender.waitsForSchemas && !self.cache.catalog.hostedPartitions.contains { $0.isAwaitingCommit }
    if isDrained || self.node.environment.now() >= deadline { return ready() }
    _ = self.node.environment.schedule(after: Self.drainPause) { self.drain(until: deadline, ready) }
  }

  /// Waits for the clients to have gone to the new leaders, those that stay here being told so with errors in the end.
  func finishHandover(_ done: @escaping @Sendable () -> Void) {
    guard self.handover.isActive else { return done() }
    self.awaitQuiet(until: self.node.environment.now() + Self.relayMax) {
      self.handover.end()
      self.handoverChanged()
      self.awaitQuiet(until: self.node.environment.now() + Self.relayMax) {
        self.handoverPeers.close()
        done()
      }
    }
  }

  private func awaitQuiet(until deadline: Instant, _ done: @escaping @Sendable () -> Void) {
    let now = self.node.environment.now()
    if now >= deadline || self.handover.isQuiet(for: Self.quietTime, now) { return done() }
    _ = self.node.environment.schedule(after: Self.drainPause * 5) { self.awaitQuiet(until: deadline, done) }
  }
}
