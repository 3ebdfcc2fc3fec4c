import AccessControl
import Base
import Model
import NIOCore
import Wire

/// Fetches a share consumer's partitions from their leaders. Belongs to the client's event loop.
///
/// A fetch locks records and counts as a delivery, so one starts only while a poll waits.
final class ShareFetcher: @unchecked Sendable {
  /// A call of `poll` that waits.
  struct Poll: Sendable {
    let id: UInt64
    let count: Int32
    let start: Instant = MonotonicClock.now()
    /// Receives no deliveries if the poll is cancelled or the consumer closed.
    let complete: @Sendable (Result<[ShareDelivery], KafkaError>) -> Void
  }

  /// The longest wait at leaders while some partition is not being fetched.
  private static let shortWait: Duration = .milliseconds(100)

  let sessions: ShareSessions
  private let configuration: ShareConsumerConfiguration
  private let cluster: ClusterClient
  private let links: LeaderLinks
  private var assignment: [TopicIDPartition] = []
  /// Partitions that failed, and are left out until `resumeAt`.
  private var paused: Set<TopicIDPartition> = []
  private var resumeAt: Instant?
  private var poll: Poll?
  /// At most one response of each leader.
  private var deliveries: [ShareDelivery] = []
  /// For the next poll.
  private var failure: KafkaError?
  /// Why the member is no longer in the group. Every poll fails with it.
  private var membershipFailure: KafkaError?
  private var lastProgress: Instant = MonotonicClock.now()
  /// Consecutive responses without records.
  private var emptyCount: Int = 0
  private var isClosing: Bool = false

  init(_ configuration: ShareConsumerConfiguration, member: String, _ cluster: ClusterClient) {
    (self.configuration, self.cluster, self.links) = (configuration, cluster, LeaderLinks(cluster))
    self.sessions = ShareSessions(group: configuration.group, member: member)
    let wake: () -> Void = { [weak self] in self?.wake() }
    (self.links.pump, self.sessions.pump) = (wake, wake)
    self.links.onAuthenticationFailure = { [weak self] error, _ in self?.fail(error) }
    cluster.onMetadata = { [weak self] in
      self?.links.metadataHelped()
      wake()
    }
  }

  /// Runs `body` on the loop and acts on its changes. From any thread.
  func perform(_ body: @escaping @Sendable (ShareFetcher) -> Void) {
    self.cluster.eventLoop.execute {
      body(self)
      self.pump()
    }
  }

  /// A request can fail before `send` returns, and `pump` is not reentrant.
  private func wake() { self.perform { _ in } }

  var currentWait: ShareWait? {
    guard let poll = self.poll else { return nil }
    var disconnected: [TopicPartition] = []
    for id in self.assignment {
      guard let topic = self.cluster.metadata.name(of: id.topicID) else { continue }
      let leader: Int32? = self.cluster.metadata.partition(id.partition.rawValue, of: topic)?.leader
      if let leader, self.cluster.openConnection(to: leader) != nil { continue }
      disconnected.append(TopicPartition(topic: topic, partition: id.partition.rawValue))
    }
    return ShareWait(duration: MonotonicClock.now() - poll.start, disconnected: disconnected)
  }

  // MARK: Inputs

  func begin(_ poll: Poll) {
    guard self.poll == nil else { return poll.complete(.failure(KafkaError(.invalidArgument, "another task is polling this consumer"))) }
    (self.poll, self.lastProgress) = (poll, MonotonicClock.now())
  }

  func cancel(poll id: UInt64) { if self.poll?.id == id { self.poll.take()?.complete(.success([])) } }

  func fail(_ error: KafkaError) { self.failure = error }

  func heartbeatEnded(_ result: Result<[TopicIDPartition], KafkaError>) {
    switch result {
    case .success(let assignment):
      self.assignment = assignment
      if assignment.isEmpty { self.noteProgress() }
    case .failure(let error): if error.isRetriable { self.links.lastFailure = error } else { self.membershipFailure = error }
    }
  }

  /// Stops fetching, and closes the sessions after their last acknowledgements.
  func close() {
    (self.isClosing, self.deliveries) = (true, [])
    self.links.stop()
  }

  // MARK: Deciding

  private func pump() {
    self.links.disarm()
    self.sessions.send(isClosing: self.isClosing)
    guard let poll = self.poll else { return }
    let now: Instant = MonotonicClock.now()
    if let outcome = self.takeOutcome(now: now) {
      self.poll = nil
      return poll.complete(outcome)
    }
    if let resumeAt = self.resumeAt, resumeAt <= now { (self.paused, self.resumeAt) = ([], nil) }
    let short: Duration = min(self.configuration.waitMax, Self.shortWait)
    let wait: Duration = self.placePartitions() ? self.configuration.waitMax : short
    let leaders: [ShareSession] = self.sessions.all.filter { !$0.wanted.isEmpty }
    if self.configuration.acquireMode == .batchOptimized {
      for session in leaders where session.activity == .idle { self.fetch(in: session, count: poll.count, wait: wait) }
    } else if let next = leaders.first, next.activity == .idle, !self.sessions.all.contains(where: { $0.activity == .fetching }) {
      // No leader may wait until a whole round has been empty.
      let turn: Duration = self.emptyCount < leaders.count ? .zero : short / min(leaders.count, 10)
      self.fetch(in: next, count: poll.count, wait: leaders.count == 1 ? wait : turn)
    }
    self.links.arm(self.resumeAt ?? self.outageDeadline)
  }

  private var outageDeadline: Instant? {
    self.links.lastFailure == nil ? nil : self.configuration.outageTimeout.map { self.lastProgress + $0 }
  }

  private func noteProgress() { (self.lastProgress, self.links.lastFailure) = (MonotonicClock.now(), nil) }

  /// The result of the waiting poll, if it has one.
  private func takeOutcome(now: Instant) -> Result<[ShareDelivery], KafkaError>? {
    if self.isClosing { return .success([]) }
    if !self.deliveries.isEmpty {
      defer { self.deliveries = [] }
      return .success(self.deliveries)
    }
    if let error = self.membershipFailure ?? self.failure.take() { return .failure(error) }
    guard let deadline = self.outageDeadline, deadline <= now, let cause = self.links.lastFailure else { return nil }
    return .failure(KafkaError(.timeout, "no partition could be read for \((now - self.lastProgress).wholeMilliseconds) ms: \(cause)"))
  }

  /// Gives each assigned partition to the session with its leader. Returns false if one was left out.
  private func placePartitions() -> Bool {
    for session in self.sessions.all { session.wanted.removeAll(keepingCapacity: true) }
    var placedCount: Int = 0
    for id in self.assignment where !self.paused.contains(id) {
      guard let topic = self.cluster.metadata.name(of: id.topicID),
        let leader = self.cluster.metadata.partition(id.partition.rawValue, of: topic)?.leader, self.links.knows(leader)
      else {
        self.links.lastFailure = self.links.lastFailure ?? KafkaError(.leaderNotAvailable, "an assigned partition has no leader")
        self.links.askForMetadata()
        continue
      }
      guard let connection = self.cluster.openConnection(to: leader) else {
        self.links.connect(to: leader)
        continue
      }
      self.sessions.session(on: connection).wanted[id] = topic
      placedCount += 1
    }
    if self.cluster.metadataIsStale { self.links.askForMetadata() }
    return placedCount == self.assignment.count
  }

  // MARK: Fetching

  private func fetch(in session: ShareSession, count: Int32, wait: Duration) {
    if self.configuration.acquireMode == .recordLimit, session.connection.versions.commonVersion(of: ShareFetchRequest.self) == 1 {
      self.fail(KafkaError(.unsupportedVersion, "the broker is too old to limit the number of acquired records"))
      return self.wake()
    }
    session.activity = .fetching
    self.sessions.moveToEnd(session)
    let request: ShareFetchRequest = session.fetchRequest(self.configuration, count: count, wait: wait)
    session.connection.send(request, timeout: self.configuration.client.requestTimeout + wait, isForLeader: true).whenComplete { result in
      session.activity = .idle
      do { try self.handle(result.get(), in: session) } catch {
        let failure: KafkaError = KafkaError(wrapping: error)
        self.links.requestFailed(failure)
        self.sessions.drop(session)
        for id in session.fetched.keys { self.pause(id, after: failure) }
      }
      self.wake()
    }
  }

  private func handle(_ response: ShareFetchResponse, in session: ShareSession) throws {
    if response.errorCode != .none {
      throw KafkaError(response.errorCode, response.errorMessage, about: "group \(self.configuration.group)", needs: .read)
    }
    for node in response.nodeEndpoints { self.cluster.observe(node: node.nodeId, host: node.host, port: node.port, rack: node.rack) }
    let lock: Duration = .milliseconds(response.acquisitionLockTimeoutMs)
    var failedCount: Int = 0
    self.emptyCount += 1
    for topic in response.responses {
      for data in topic.partitions {
        let id: TopicIDPartition = TopicIDPartition(topic.topicId, PartitionID(data.partitionIndex))
        guard let name = session.fetched[id] else { continue }
        if data.errorCode != .none {
          failedCount += 1
          let partition: TopicPartition = TopicPartition(topic: name, partition: data.partitionIndex)
          if self.links.follow(leader: data.currentLeader.leaderId, leaderEpoch: data.currentLeader.leaderEpoch, of: partition) { continue }
          self.pause(id, after: KafkaError(data.errorCode, data.errorMessage, about: "\(partition)", needs: .read))
        } else if !data.acquiredRecords.isEmpty {
          self.emptyCount = 0
          self.deliveries.append(ShareDelivery(data, topic: name, id: id, session: session.id, lockDuration: lock))
        }
      }
    }
    if failedCount < session.fetched.count { self.noteProgress() }
  }

  private func pause(_ id: TopicIDPartition, after error: KafkaError) {
    self.paused.insert(id)
    self.resumeAt = self.resumeAt ?? MonotonicClock.now() + self.configuration.client.retryBackoff / 2
    self.links.lastFailure = error
    // After these two, the leader loads the partition's state again.
    guard error.isRetriable || error.code == .fencedStateEpoch || error.code == .unknownServerError else { return self.fail(error) }
    self.links.askForMetadata()
  }
}
