import Base
import NIOCore
import Wire

/// Ends the wait for a broker that froze or was cut off, as soon as the cluster has replaced it. Belongs to the client's event loop.
///
/// The watch sends nothing until a response or a connection is overdue. It then polls another broker with DescribeCluster, whose cost does
/// not depend on the number of partitions. If the silent broker is fenced, the watch refreshes the metadata and closes the connection, so
/// that its requests are retried elsewhere. A broker that the cluster still uses keeps its requests until they time out.
final class FailoverWatch: @unchecked Sendable {
  /// How often the watch also looks for leaders that moved without a fencing, and asks a different broker in case one is out of date.
  private static let thoroughInterval: TimeAmount = .seconds(1)

  /// Asked before a fenced broker's connection is closed. Nil: it is always closed.
  var mayAbandon: ((_ node: Int32) -> Bool)?

  private weak var cluster: ClusterClient?
  private var timer: (deadline: NIODeadline, task: Scheduled<Void>)?
  private var nextPoll: NIODeadline = .distantPast
  private var lastAsked: BrokerAddress?
  private var lastThorough: NIODeadline = .distantPast

  init(_ cluster: ClusterClient) { self.cluster = cluster }

  func stop() {
    self.timer?.task.cancel()
    self.timer = nil
    self.cluster = nil
  }

  /// Checks the connections no later than `deadline`.
  func check(at deadline: NIODeadline) {
    if let timer = self.timer, timer.deadline <= deadline { return }
    guard let cluster = self.cluster else { return }
    self.timer?.task.cancel()
    self.timer = (deadline, cluster.eventLoop.scheduleTask(deadline: deadline) { self.check() })
  }

  /// The time between polls. It grows slowly enough to stay below 250 ms during Kafka's default session of 9 s.
  static func pollInterval(silence: TimeAmount, isLongWait: Bool) -> TimeAmount {
    min(max(.nanoseconds(silence.nanoseconds / 40), .milliseconds(isLongWait ? 250 : 100)), .seconds(1))
  }

  private func check() {
    self.timer = nil
    guard let cluster = self.cluster else { return }
    let now = NIODeadline.now()
    var interval: TimeAmount?
    var longestSilence = TimeAmount.zero
    for connection in cluster.watchedConnections {
      guard let overdueAt = connection.overdueAt else { continue }
      guard overdueAt <= now else {
        self.check(at: overdueAt)
        continue
      }
      let own = Self.pollInterval(silence: now - overdueAt, isLongWait: connection.isInLongWait)
      interval = min(interval ?? own, own)
      if !connection.isInLongWait { longestSilence = max(longestSilence, now - overdueAt) }
    }
    guard let interval, cluster.knowsSeveralAddresses else { return }
    if self.nextPoll <= now {
      self.nextPoll = now + interval
      let isThorough = min(longestSilence, now - self.lastThorough) >= Self.thoroughInterval
      if isThorough { self.lastThorough = now }
      self.poll(cluster, isThorough: isThorough)
    }
    self.check(at: self.nextPoll)
  }

  private func poll(_ cluster: ClusterClient, isThorough: Bool) {
    cluster.idleConnection(last: isThorough ? self.lastAsked : nil).whenComplete { result in
      // Polls that waited for the same connection share one request, and none queues behind an unanswered one.
      guard case .success(let source) = result, source.pendingCount == 0 else { return }
      self.lastAsked = source.address
      self.refresh(cluster, from: source, isThorough: isThorough).whenSuccess { didRefresh in
        guard didRefresh else { return }
        cluster.onMetadata?()
        self.abandonReplaced(cluster)
      }
    }
  }

  /// Refreshes the metadata, unless the broker list shows that nothing has changed. Returns whether it did.
  private func refresh(_ cluster: ClusterClient, from source: BrokerConnection, isThorough: Bool) -> EventLoopFuture<Bool> {
    guard !cluster.configuration.asksControllers, let version = source.versions.commonVersion(of: DescribeClusterRequest.self) else {
      return cluster.askForMetadata(cluster.topicsOfInterest, on: source).map { true }
    }
    return source.send(DescribeClusterRequest(includeFencedBrokers: version >= 2)).flatMap { response in
      let isListed = response.errorCode == .none && cluster.roster.observe(response, now: .now())
      let isWorthIt = cluster.watchedConnections.contains { $0.isSilent && (self.isGone($0, cluster) || (isThorough && $0.owesLeader)) }
      guard isWorthIt || !isListed else { return cluster.eventLoop.makeSucceededFuture(false) }
      return cluster.askForMetadata(cluster.topicsOfInterest, on: source).map { true }
    }
  }

  private func isGone(_ connection: BrokerConnection, _ cluster: ClusterClient) -> Bool {
    cluster.roster.isGone(connection.address, lastHeard: connection.lastHeard, now: .now())
  }

  private func abandonReplaced(_ cluster: ClusterClient) {
    for connection in cluster.watchedConnections where connection.isSilent && self.isReplaced(connection, cluster) {
      connection.abandon(KafkaError.abandoned(connection.address))
    }
  }

  private func isReplaced(_ connection: BrokerConnection, _ cluster: ClusterClient) -> Bool {
    let node = cluster.roster.node(at: connection.address)
    if self.isGone(connection, cluster) {
      guard connection.owesLeader, let node, let mayAbandon = self.mayAbandon else { return true }
      let hasMoved = cluster.metadata.brokers[node].map { $0.address != connection.address } ?? false
      return hasMoved || mayAbandon(node)
    }
    // A live broker that has lost its leaderships reports that itself, unless only this client is cut off from it.
    guard connection.owesLeader, let node, let overdueAt = connection.overdueAt, .now() - overdueAt >= Self.thoroughInterval else {
      return false
    }
    let isLeader = cluster.metadata.topics.values.contains { $0.partitions.contains { $0?.leader == node } }
    return !isLeader && self.mayAbandon?(node) ?? true
  }
}
