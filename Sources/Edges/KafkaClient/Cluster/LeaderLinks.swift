import Base
import NIOCore

/// What whoever works with partitions' leaders needs besides the requests themselves: connections that are made one at a time,
/// metadata that is asked for at a growing distance, and one timer. Belongs to the cluster client's event loop.
final class LeaderLinks: @unchecked Sendable {
  let cluster: ClusterClient
  /// Runs when there is something new to look at.
  var pump: () -> Void = {}
  /// Runs when a leader rejects the TLS handshake or the login. The leader is nil if no broker accepted the client.
  var onAuthenticationFailure: (KafkaError, _ leader: Int32?) -> Void = { _, _ in }
  /// What went wrong last, for whoever has waited in vain.
  var lastFailure: KafkaError?
  private(set) var isStopped = false
  /// Brokers to which a connection is being made.
  private var connecting: Set<Int32> = []
  /// Brokers whose last connection attempt failed.
  private var unreachable: Set<Int32> = []
  private var metadataBackoff: Backoff
  private var isAskingForMetadata = false
  /// The wait after a metadata request.
  private var metadataPause: Scheduled<Void>?
  /// When the current series of metadata requests began, and when its last pause ended.
  private var search: (since: Instant, last: Instant)?
  private var lastLoss: Instant?
  private var timer: Scheduled<Void>?

  init(_ cluster: ClusterClient) {
    self.cluster = cluster
    self.metadataBackoff = Backoff(base: cluster.configuration.retryBackoff, maximum: cluster.configuration.retryBackoffMax)
  }

  func stop() {
    self.isStopped = true
    self.disarm()
  }

  // MARK: The timer

  func disarm() {
    self.timer?.cancel()
    self.timer = nil
  }

  /// Looks again at `deadline`, or at once if that is over; nil leaves it to other events.
  func arm(_ deadline: Instant?) {
    // What was sent may have failed at once, and have looked and armed already.
    self.disarm()
    guard let deadline else { return }
    let wait = max(0, (deadline - MonotonicClock.now()).wholeNanoseconds)
    self.timer = self.cluster.eventLoop.scheduleTask(in: .nanoseconds(wait)) { self.pump() }
  }

  // MARK: Leaders

  /// A leader that is not among the brokers that the cluster names is as good as none: only newer metadata can tell where it is.
  func knows(_ leader: Int32) -> Bool { self.cluster.metadata.brokers[leader] != nil }

  func connect(to leader: Int32) {
    // A successor can be elected at any time while the next attempt waits for its backoff.
    if self.unreachable.contains(leader) { self.askForMetadata() }
    guard self.connecting.insert(leader).inserted else { return }
    self.cluster.connection(to: leader).whenComplete { result in
      self.connecting.remove(leader)
      self.unreachable.remove(leader)
      if case .failure(let error) = result {
        self.unreachable.insert(leader)
        self.record(KafkaError(wrapping: error), leader: leader)
        // It may have moved, or another may lead by now.
        self.askForMetadata()
      }
      self.pump()
    }
  }

  func askForMetadata() {
    guard !self.isAskingForMetadata, !self.isStopped else { return }
    self.isAskingForMetadata = true
    self.cluster.refreshMetadata(elsewhere: true).whenComplete { result in
      if case .failure(let error) = result { self.record(KafkaError(wrapping: error), leader: nil) }
      // The next question waits, so that a cluster without a leader is not asked in a circle.
      self.metadataPause = self.cluster.eventLoop.scheduleTask(in: self.nextMetadataPause()) {
        (self.isAskingForMetadata, self.metadataPause) = (false, nil)
        self.search?.last = MonotonicClock.now()
        self.pump()
      }
    }
  }

  private func nextMetadataPause() -> TimeAmount {
    let (now, base, maximum) = (MonotonicClock.now(), self.cluster.configuration.retryBackoff, self.cluster.configuration.retryBackoffMax)
    let since = self.search.flatMap { now - $0.last <= maximum * 2 ? $0.since : nil } ?? now
    self.search = (since, now)
    let early = Backoff.duringFailover(elapsed: now - since, base: base, maximum: maximum)
    return min(self.cluster.delay(&self.metadataBackoff), .nanoseconds(early.wholeNanoseconds))
  }

  /// A request failed without a response. If its leader was lost, the search for a successor must not wait for an earlier search's pause.
  func requestFailed(_ error: KafkaError) {
    let now = MonotonicClock.now()
    let maximum = self.cluster.configuration.retryBackoffMax
    guard error.kind == .connection, self.lastLoss.map({ now - $0 > maximum * 2 }) ?? true else { return self.lastLoss = now }
    (self.lastLoss, self.search) = (now, nil)
    guard let pause = self.metadataPause.take() else { return }
    pause.cancel()
    self.isAskingForMetadata = false
  }

  private func record(_ failure: KafkaError, leader: Int32?) {
    self.lastFailure = failure
    if failure.isAuthenticationFailure, !self.isStopped { self.onAuthenticationFailure(failure, leader) }
  }

  /// Metadata was of use: the next question may come soon again.
  func metadataHelped() { self.metadataBackoff.reset() }

  /// Takes the leader from a refusal that names it (KIP-951). True if that was news and the leader can be asked at once.
  func follow(leader: Int32, leaderEpoch: Int32, of partition: TopicPartition) -> Bool {
    leader >= 0 && self.knows(leader) && self.cluster.observe(leader: leader, leaderEpoch: leaderEpoch, of: partition)
  }
}
