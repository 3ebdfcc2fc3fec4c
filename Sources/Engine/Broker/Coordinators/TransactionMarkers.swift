import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization
import Transactions
import Wire

/// Tells partitions how transactions ended, for as long as it takes: each gets a marker from its leader (WriteTxnMarkers).
///
/// For each leader there are a few requests on the way; what comes meanwhile goes together with the next.
final class TransactionMarkers: Sendable {
  /// One partition that is to be told.
  struct Order: Sendable {
    var marker: TransactionMarker
    var partition: TopicPartition
    var outcome: TransactionOutcome
    /// Each partition of the transaction was created before this.
    var sentAt: Instant
    var attempt = 0
    var topicID: KafkaUUID = .zero
    var leaderEpoch: LeaderEpoch = .unknown
  }
  private struct Line: Sendable {
    var orders: [Order] = []
    var openCount = 0
  }

  private static var openMax: Int { 3 }
  private static var ordersPerRequest: Int { 2_000 }
  private static var timeout: Duration { .seconds(10) }
  /// With their pauses 1.3 seconds. Controllers of Kafka and of earlier releases do not say how current a broker's metadata is.
  private static var attemptsToFind: Int { 7 }

  private let node: NodeContext
  private let cache: MetadataCache
  private let coordinators: Coordinators<TransactionMachine<TransactionReply>>
  private let writer: TransactionMarkerWriter
  private let peers: BrokerClient
  private let requestCount: Atomic<Int64> = Atomic(0)
  private let lines = Mutex<[NodeID: Line]>([:])

  init(
    node: NodeContext, cache: MetadataCache, coordinators: Coordinators<TransactionMachine<TransactionReply>>,
    writer: TransactionMarkerWriter, peers: BrokerClient
  ) {
    (self.node, self.cache, self.coordinators, self.writer, self.peers) = (node, cache, coordinators, writer, peers)
  }

  /// Nil: it is another broker.
  func coordinator(of outcome: TransactionOutcome) -> TransactionCoordinator? {
    self.cache.transactionsPartition(of: outcome.transactionalID).flatMap { self.coordinators[$0] }
  }

  func send(_ outcome: TransactionOutcome) {
    // One that does not lead any more has no say.
    guard let epoch = self.coordinator(of: outcome)?.partition.ledEpoch else { return }
    let marker = TransactionMarker(
      producerID: outcome.producerID, producerEpoch: outcome.epoch, isCommit: outcome.isCommit, coordinatorEpoch: epoch.rawValue,
      transactionVersion: Int8(clamping: outcome.clientVersion))
    let now: Instant = self.node.environment.now()
    self.dispatch(outcome.partitions.map { Order(marker: marker, partition: $0, outcome: outcome, sentAt: now) })
  }

  /// Gives each order to the partition's present leader.
  private func dispatch(_ orders: [Order]) {
    let catalog = self.cache.catalog
    var (leaders, gone, again): ([NodeID: [Order]], [Order], [Order]) = ([:], [], [])
    for var order in orders {
      guard let topic = catalog.image.topic(order.partition.topic), topic[order.partition.partition] != nil else {
        if self.isDeleted(order) { gone.append(order) } else { again.append(order) }
        continue
      }
      let (leader, epoch): (NodeID, LeaderEpoch) = catalog.leader(.id(topic.id), order.partition.partition) ?? (.none, .unknown)
      (order.topicID, order.leaderEpoch) = (topic.id, epoch)
      if leader == .none { again.append(order) } else { leaders[leader, default: []].append(order) }
    }
    self.conclude(gone)
    self.retry(again)
    for (leader, orders) in leaders.ordered(by: { $0.key < $1.key }) {
      self.lines.withLock { $0[leader, default: Line()].orders += orders }
      self.pump(leader)
    }
  }

  /// Otherwise the partition may be so new that this broker has not heard of it.
  private func isDeleted(_ order: Order) -> Bool {
    guard order.attempt >= Self.attemptsToFind else { return false }
    if self.coordinator(of: order.outcome)?.partition.surroundings.lease.knowsChanges(before: order.sentAt) == false { return false }
    return self.cache.catalog.image.topic(order.partition.topic)?[order.partition.partition] == nil
  }

  private func pump(_ leader: NodeID) {
    while true {
      let orders = self.lines.withLock { lines -> [Order] in
        guard var line = lines[leader], !line.orders.isEmpty, line.openCount < Self.openMax else { return [] }
        let orders = Array(line.orders.prefix(Self.ordersPerRequest))
        line.orders.removeFirst(orders.count)
        line.openCount += 1
        lines[leader] = line
        return orders
      }
      if orders.isEmpty { return }
      // Another coordinator may have taken over, and told the partition: then the producer goes on, and a marker would end what is new.
      let wanted = orders.filter { order in
        self.coordinator(of: order.outcome)?.ask { $0.awaits(order.partition, order.outcome) } ?? false
      }
      if leader == self.node.config.nodeID {
        self.writer.end(wanted.map { ($0.marker, $0.partition) }) { self.answered(wanted, $0, by: leader) }
      } else {
        self.call(leader, wanted)
      }
    }
  }

  private func call(_ leader: NodeID, _ orders: [Order]) {
    let image = self.cache.catalog.image
    // One that was fenced while these stood in line serves nothing, and a new connection to it may never be answered.
    guard !orders.isEmpty, image.broker(leader)?.isFenced == false, let peer = self.peers.peer(to: leader, image) else {
      return self.answered(orders, orders.map { _ in .networkException }, by: leader)
    }
    var request = WriteTxnMarkersRequest()
    var rest = orders[...]
    let sequence: Int64 = self.requestCount.add(1, ordering: .relaxed).newValue
    while let first = rest.first {
      let (marker, epoch): (TransactionMarker, LeaderEpoch) = (first.marker, first.leaderEpoch)
      let isNumbered: Bool = marker.transactionVersion < 2
      let same = rest.prefix { $0.marker == marker && (!isNumbered || ($0.topicID == first.topicID && $0.leaderEpoch == epoch)) }
      request.markers.append(
        .init(
          producerId: marker.producerID.rawValue, producerEpoch: marker.producerEpoch.rawValue, transactionResult: marker.isCommit,
          topics: same.map { $0.partition }.byTopic.map { .init(name: $0, partitionIndexes: $1) },
          coordinatorEpoch: marker.coordinatorEpoch,
          transactionVersion: marker.transactionVersion,
          attempts: isNumbered
            ? [.init(sender: self.node.incarnationID, sequence: sequence, topicId: first.topicID, leaderEpoch: epoch.rawValue)] : []))
      rest = rest[same.endIndex...]
    }
    peer.call(request, timeout: Self.timeout) { result in
      let response = (try? result.get()) ?? WriteTxnMarkersResponse()
      self.answered(orders, response.codes(for: orders.map { ($0.marker.producerID, $0.partition) }), by: leader)
    }
  }

  private func answered(_ orders: [Order], _ codes: [ErrorCode], by leader: NodeID) {
    var (done, again): ([Order], [Order]) = ([], [])
    for (order, code) in zip(orders, codes) {
      switch code {
      // The second: the partition knows of a later epoch, and so of the end of this one's transaction. The last: it can have none.
      case .none, .invalidProducerEpoch, .invalidTopicException: done.append(order)
      // That says nothing of this transaction: the later coordinator epoch may be an operator's mistake. Who is deposed stops in `pump`.
      case .transactionCoordinatorFenced:
        var order = order
        if let epoch = self.coordinator(of: order.outcome)?.partition.ledEpoch { order.marker.coordinatorEpoch = epoch.rawValue }
        again.append(order)
      default: again.append(order)
      }
    }
    self.lines.withLock { $0[leader]?.openCount -= 1 }
    self.conclude(done)
    self.retry(again)
    self.pump(leader)
  }

  private func conclude(_ orders: [Order]) {
    var rest = orders[...]
    while let first = rest.first {
      let end = rest.firstIndex { $0.outcome.number != first.outcome.number } ?? rest.endIndex
      self.coordinator(of: first.outcome)?.marked(first.outcome, rest[..<end].map { $0.partition })
      rest = rest[end...]
    }
  }

  /// A new leader is there in a moment, as a rule.
  private func retry(_ orders: [Order]) {
    guard let attempt = orders.map({ $0.attempt }).max() else { return }
    let pause = ExponentialBackoff(from: .milliseconds(10), upTo: .seconds(1)).delay(step: attempt)
    let next = orders.map { order in
      var order = order
      order.attempt += 1
      return order
    }
    _ = self.node.environment.schedule(after: pause) { [weak self] in
      guard let self, !self.node.isShuttingDown else { return }
      self.dispatch(next)
    }
  }
}
