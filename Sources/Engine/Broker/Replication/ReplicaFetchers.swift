import Base
import Environment
import Metadata
import Model
import Peers
import Replication
import Synchronization
import Wire

/// What replica fetchers take from the configuration.
struct ReplicaFetcherSettings: Sendable {
  /// `num.replica.fetchers`: connections to each leader. Nil follows the CPUs.
  var fetchersPerLeader: Int?
  var readAheadBytes: Int
  var minBytes: Int
  var maxBytes: Int
  var partitionBytesMax: Int
  var maxWait: Duration
  var timeout: Duration
  var backoff: Duration
  var backoffMax: Duration
  var fallbackListener: String?
}

/// Where a leader is reached, and which of its processes that is.
struct LeaderPlace: Sendable, Hashable {
  var route: BrokerRoute
  var brokerEpoch: BrokerEpoch
  var isKafka: Bool = false
}

/// Everything this broker fetches as a follower: one `ReplicaFetcher` for each broker that leads something for it, or several.
final class ReplicaFetchers: Sendable {
  private struct Place: Hashable { var leader: NodeID, index: Int }
  private struct State {
    var fetchers: [Place: ReplicaFetcher] = [:]
    /// Which fetcher has each partition, and which object that is: one may take the place of another.
    /// `count` is the number of fetchers per leader at that time.
    var places: [TopicIDPartition: (place: Place, owner: ObjectIdentifier, count: Int)] = [:]
    /// How many partitions have been assigned to each leader's fetchers.
    var assignmentCounts: [NodeID: Int] = [:]
    var leaders: [NodeID: LeaderPlace] = [:]
    /// Registered brokers without a usable address, and why.
    var routeFailures: [NodeID: String] = [:]
    var brokerEpoch = BrokerEpoch.unknown
    var isClosed = false
    /// Callers that will say when their turn is over: until then nothing is sent.
    var turns = 0
    /// When a turn last began or sent something.
    var sentAt = Instant.origin
  }

  let node: NodeID
  let environment: any Environment
  let deadlines: DeadlineQueue
  let settings: ReplicaFetcherSettings
  /// What is copied here of replicas that are being moved.
  let throttle: ReplicationThrottle
  let events: any BrokerEvents
  /// Learns which leaders' connections end, and who is heard of.
  let doubts: LeaderDoubts
  private let state = Mutex(State())
  private let fetchersPerLeader: Atomic<Int>

  init(
    node: NodeID, environment: any Environment, deadlines: DeadlineQueue, settings: ReplicaFetcherSettings,
    throttle: ReplicationThrottle, events: any BrokerEvents, doubts: LeaderDoubts
  ) {
    self.node = node
    self.environment = environment
    self.deadlines = deadlines
    self.settings = settings
    self.fetchersPerLeader = Atomic(
      settings.fetchersPerLeader ?? ReplicaFetcherSettings.defaultFetcherCount(processorCount: environment.processorCount))
    self.throttle = throttle
    self.events = events
    self.doubts = doubts
  }

  // MARK: - What partitions say

  /// The partition asks `leader` for what comes after `position`.
  /// - Parameter isThrottled: it is behind, and the quota holds for it.
  func ready(_ partition: Partition, leader: NodeID, _ position: FetchPosition, notBefore: Instant?, isThrottled: Bool) {
    while true {
      let (fetcher, old, isInTurn) = self.state.withLock { state -> (ReplicaFetcher?, ReplicaFetcher?, Bool) in
        if state.isClosed { return (nil, nil, false) }
        let (known, count) = (state.places[partition.key], self.fetchersPerLeader.load(ordering: .relaxed))
        let place = known.flatMap { $0.place.leader == leader && $0.count == count ? $0.place : nil } ?? Self.assign(leader, count, &state)
        let old = known.flatMap { $0.place == place ? nil : state.fetchers[$0.place] }
        let entry = (place, ObjectIdentifier(partition), count)
        if known.map({ $0 != entry }) ?? true { state.places[partition.key] = entry }
        return (self.fetcher(at: place, &state), old, state.turns > 0)
      }
      old?.remove(partition.key)
      if let old { self.closeIfIdle(old) }
      // One that closed just now, as it had no partitions, leaves its place to another.
      guard let fetcher else { return }
      if fetcher.ready(partition, position, notBefore: notBefore, isThrottled: isThrottled, isInTurn: isInTurn) {
        // The turn may have ended between the question and the answer, and with it all that would send.
        if isInTurn, self.state.withLock({ $0.turns == 0 }) { fetcher.turnEnded() }
        return
      }
    }
  }

  /// The partition asks nobody any more.
  func remove(_ partition: Partition) {
    let fetcher = self.state.withLock { state -> ReplicaFetcher? in
      guard let known = state.places[partition.key], known.owner == ObjectIdentifier(partition) else { return nil }
      state.places[partition.key] = nil
      return state.fetchers[known.place]
    }
    guard let fetcher else { return }
    fetcher.remove(partition.key, of: partition)
    self.closeIfIdle(fetcher)
  }

  /// Asks the leader where the partition's log begins and ends there.
  func askOffsets(for partition: Partition, leader: NodeID, _ epoch: LeaderEpoch, notBefore: Instant?) {
    let delay = notBefore.map { $0 - self.environment.now() } ?? .zero
    if delay > .zero {
      _ = self.environment.schedule(after: delay) { [weak self] in
        self?.askOffsets(for: partition, leader: leader, epoch, notBefore: nil)
      }
      return
    }
    let place = Place(leader: leader, index: 0)
    let fetcher = self.state.withLock { state in state.isClosed ? nil : self.fetcher(at: place, &state) }
    fetcher?.askOffsets(for: partition, epoch)
  }

  private func fetcher(at place: Place, _ state: inout State) -> ReplicaFetcher {
    if let fetcher = state.fetchers[place] { return fetcher }
    let fetcher = ReplicaFetcher(
      leader: place.leader, index: place.index, place: state.leaders[place.leader], brokerEpoch: state.brokerEpoch, owner: self)
    state.fetchers[place] = fetcher
    return fetcher
  }

  /// In turn. A hash of the partition number would put evenly spaced partitions, as one leader has them, on few fetchers.
  private static func assign(_ leader: NodeID, _ count: Int, _ state: inout State) -> Place {
    let number = state.assignmentCounts[leader] ?? 0
    state.assignmentCounts[leader] = number + 1
    return Place(leader: leader, index: number % count)
  }

  /// Sets `num.replica.fetchers`. Each partition moves to its new fetcher after its next records.
  func resize(to count: Int?) {
    let count = count ?? ReplicaFetcherSettings.defaultFetcherCount(processorCount: self.environment.processorCount)
    self.fetchersPerLeader.store(count, ordering: .relaxed)
  }

  /// A fetcher without partitions closes its connection, and its session with it.
  private func closeIfIdle(_ fetcher: ReplicaFetcher) {
    let place = Place(leader: fetcher.leader, index: fetcher.index)
    let isIdle = self.state.withLock { state in
      // It refuses partitions from the look on: one that is given to it just now would be asked for by nobody.
      guard state.fetchers[place] === fetcher, fetcher.retire() else { return false }
      state.fetchers[place] = nil
      return true
    }
    if isIdle { fetcher.close() }
  }

  /// The quota holds for the partition from now on, or no longer.
  func throttle(_ partition: Partition, _ isThrottled: Bool) {
    self.state.withLock { state in state.places[partition.key].flatMap { state.fetchers[$0.place] } }?.throttle(partition.key, isThrottled)
  }

  /// So much was copied that counts against the quota.
  func copied(_ byteCount: Int) {
    guard self.throttle.record(byteCount) else { return }
    self.quotaChanged()
    self.throttle.whenFree { [weak self] in self?.quotaChanged() }
  }

  /// - Parameter bytesPerSecond: nil: no limit.
  func limit(to bytesPerSecond: Int64?) {
    guard self.throttle.limit(to: bytesPerSecond) else { return }
    self.quotaChanged()
    self.throttle.whenFree { [weak self] in self?.quotaChanged() }
  }

  private func quotaChanged() {
    for fetcher in self.state.withLock({ Self.sorted($0) }) { fetcher.quotaChanged() }
  }

  // MARK: - What the broker says

  /// Everything that partitions ask for within `body` goes out together, once it has ended.
  func inOneTurn(_ body: () -> Void) {
    let now = self.environment.now()
    self.state.withLock { state in
      state.turns += 1
      state.sentAt = now
    }
    body()
    let fetchers = self.state.withLock { state in
      state.turns -= 1
      return Self.sorted(state)
    }
    for fetcher in fetchers { fetcher.turnEnded() }
  }

  /// Called now and then within a long turn: other threads' partitions do not wait for its end.
  func turnGoesOn() {
    let now = self.environment.now()
    let fetchers = self.state.withLock { state -> [ReplicaFetcher] in
      guard now - state.sentAt >= Self.turnMax else { return [] }
      state.sentAt = now
      return Self.sorted(state)
    }
    for fetcher in fetchers { fetcher.turnEnded() }
  }

  /// Each `acks=all` write can take this much longer while thousands of partitions change their leaders.
  private static var turnMax: Duration { .milliseconds(2) }

  /// Where the brokers are reached by other brokers. Those that are gone, or elsewhere now, lose their connection.
  func update(_ brokers: [BrokerRegistration], listener: String) {
    var leaders: [NodeID: LeaderPlace] = [:]
    var failures: [NodeID: String] = [:]
    let known = self.state.withLock { $0.routeFailures }
    let local = brokers.first { $0.nodeID == self.node }
    for broker in brokers {
      if let route = BrokerRoute(to: broker, from: local, listener: listener, fallback: self.settings.fallbackListener) {
        leaders[broker.nodeID] = LeaderPlace(route: route, brokerEpoch: broker.epoch, isKafka: broker.isKafka)
      } else if !broker.isFenced, broker.nodeID != self.node {
        let reason = BrokerRoute.failure(to: broker, listener: listener)
        failures[broker.nodeID] = reason
        if known[broker.nodeID] != reason { self.events.record(.leaderUnreachable(broker.nodeID, reason: reason)) }
      }
    }
    let fetchers = self.state.withLock { state in
      state.leaders = leaders
      state.routeFailures = failures
      return Self.sorted(state)
    }
    for fetcher in fetchers { fetcher.move(to: leaders[fetcher.leader]) }
  }

  /// Nothing is fetched before the broker has an incarnation that leaders can tell from an older one (KIP-903).
  func registered(_ epoch: BrokerEpoch) {
    let fetchers = self.state.withLock { state in
      state.brokerEpoch = epoch
      return Self.sorted(state)
    }
    for fetcher in fetchers { fetcher.registered(epoch) }
  }

  /// This broker was cut off from the others, and is not any more.
  func wayIsBack() { for fetcher in self.state.withLock({ Self.sorted($0) }) { fetcher.wayIsBack() } }

  func close() {
    let fetchers = self.state.withLock { state in
      defer { (state.isClosed, state.fetchers, state.places) = (true, [:], [:]) }
      return Self.sorted(state)
    }
    for fetcher in fetchers { fetcher.close() }
  }

  /// The leaders that this broker follows but cannot connect to, by node ID.
  var unreachableLeaders: [(leader: NodeID, reason: String)] {
    let (fetchers, routeFailures) = self.state.withLock { (Self.sorted($0), $0.routeFailures) }
    var found: [(leader: NodeID, reason: String)] = []
    for fetcher in fetchers where found.last?.leader != fetcher.leader {
      if let reason = routeFailures[fetcher.leader] ?? fetcher.connectionFailure { found.append((fetcher.leader, reason)) }
    }
    return found
  }

  var fetcherCount: Int { self.state.withLock { $0.fetchers.count } }

  private static func sorted(_ state: State) -> [ReplicaFetcher] {
    state.fetchers.ordered { ($0.key.leader, $0.key.index) < ($1.key.leader, $1.key.index) }.map { $0.value }
  }
}
