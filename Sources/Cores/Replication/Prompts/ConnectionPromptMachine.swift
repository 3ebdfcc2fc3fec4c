import Base
import Model

/// Decides whether, when and how the client of one connection is prompted to refresh its metadata after a `BrokerLoss`.
///
/// A connection is prompted at most once after the broker is unlisted. Docs/internals/client-prompts.md has the reasons.
public struct ConnectionPromptMachine<Topic: Hashable & Sendable>: Sendable {
  public enum Prompt: Sendable, Hashable {
    /// Answer with NOT_LEADER_OR_FOLLOWER, without naming a leader.
    case reject
    /// Answer the requests that were served, serve no further one, and close the connection.
    case close
    /// Answer the waiting fetch now, so that the next one can be rejected.
    case wakeFetch
  }

  private enum Role: Sendable, Hashable {
    case consumer
    case producer(ProducerKind)
  }

  private struct Pending: Sendable {
    var lost: NodeID
    var start: Instant
    var end: Instant
    /// Survivors take turns, because a client asks one of the brokers to which it is still connected.
    var idleStart: Instant
    /// What one reconnect of this client costs.
    var weight: Int
    var hasWokenFetch: Bool = false
    /// A Java producer was rejected, and its Metadata request is expected.
    var awaitsMetadata: Bool = false
  }

  /// A connection that uses more topics counts as using all.
  static var topicsMax: Int { 16 }
  /// Lets the other survivors apply the same metadata.
  static var delay: Duration { .milliseconds(30) }
  /// After this long, default clients have timed out by themselves.
  static var window: Duration { .seconds(60) }

  public let library: ClientLibrary
  private let isEncrypted: Bool
  private var topics: [Topic] = []
  private var usesAllTopics: Bool = false
  private var role: Role?
  private var lastProduce: Instant?
  /// The longest recent time between two produce requests.
  private var usualGap: Duration = .zero
  private var pending: Pending?

  public init(library: ClientLibrary, isEncrypted: Bool) { (self.library, self.isEncrypted) = (library, isEncrypted) }

  /// Whether `tick` has anything left to do.
  public var isPending: Bool { self.pending != nil }

  // MARK: Requests

  /// A request named the topic. Nil stands for all topics.
  ///
  /// - Parameter isVisible: whether the client may describe the topic. Otherwise a prompt would tell it who led the topic.
  public mutating func use(_ topic: Topic?, isVisible: (Topic) -> Bool = { _ in true }) {
    if self.usesAllTopics { return }
    if let topic, self.topics.contains(topic) || !isVisible(topic) { return }
    if let topic, self.topics.count < Self.topicsMax { return self.topics.append(topic) }
    (self.topics, self.usesAllTopics) = ([], true)
  }

  public mutating func fetch(now: Instant) -> Prompt? {
    self.role = self.role ?? .consumer
    guard self.role == .consumer, self.due(now) != nil else { return nil }
    self.pending = nil
    return .reject
  }

  /// - Parameter continuesSequence: no batch is the producer's first in its partition. After a rejected first batch, the broker would
  ///   accept the second.
  public mutating func produce(_ kind: ProducerKind, continuesSequence: Bool, now: Instant, mayReconnect: (Int) -> Bool) -> Prompt? {
    self.role = .producer(kind)
    self.usualGap = max(now - (self.lastProduce ?? now), .nanoseconds(self.usualGap.wholeNanoseconds / 16 * 15))
    self.lastProduce = now
    // A transaction's next request waits for the lost broker, so this one may be the last. Its retries keep the client within reach.
    if kind == .transactional, self.library == .librdkafka, continuesSequence, let start = self.pending?.start, now < start {
      return .reject
    }
    guard var pending = self.due(now), !pending.awaitsMetadata else { return nil }
    switch kind {
    case .unacknowledged: return nil
    case .plain:
      // Nothing would stop the requests behind a rejected one from overtaking it.
      guard self.library == .librdkafka, mayReconnect(pending.weight) else { return nil }
      self.pending = nil
      return .close
    case .idempotent, .transactional:
      guard continuesSequence, self.library != .java || mayReconnect(pending.weight) else { return nil }
      (pending.awaitsMetadata, pending.end) = (true, now + .seconds(3))
      self.pending = self.library == .java ? pending : nil
      return .reject
    }
  }

  /// A Metadata request arrived. Returns whether its response must be REBOOTSTRAP_REQUIRED.
  public mutating func metadata(now: Instant) -> Bool {
    guard let pending = self.pending, now < pending.end else { return false }
    // Java closes its connection to the lost broker only while its own metadata still lists it, so the first response must do it.
    let rebootstraps: Bool = self.library == .java && self.role != .consumer
    if rebootstraps || now + Self.delay >= pending.start { self.pending = nil }
    return rebootstraps
  }

  // MARK: Events

  /// Returns whether the client will be prompted.
  public mutating func brokerLost(_ loss: BrokerLoss<Topic>) -> Bool {
    guard let role = self.role, self.canBeHelped(role, loss), self.mayBeAffected(role, loss) else { return false }
    let start: Instant = loss.unlistedAt + Self.delay
    // A rebootstrap reconnects to every survivor, and each of them may cause one.
    let weight: Int = (self.isEncrypted ? ReconnectBudget.tlsWeight : 1) * (self.library == .java ? loss.survivorCount : 1)
    self.pending = Pending(
      lost: loss.node, start: start, end: start + Self.window, idleStart: start + .milliseconds(200) * (1 + loss.rank % 4), weight: weight)
    return true
  }

  /// The same process serves again, and answers its clients itself.
  public mutating func brokerReturned(_ node: NodeID) {
    if self.pending?.lost == node { self.pending = nil }
  }

  /// Prompts a client that sends no request.
  public mutating func tick(now: Instant, mayReconnect: (Int) -> Bool) -> Prompt? {
    guard let pending = self.due(now), !pending.awaitsMetadata, !pending.hasWokenFetch else { return nil }
    if self.role == .consumer {
      self.pending?.hasWokenFetch = true
      return .wakeFetch
    }
    // A producer that has fallen silent may be waiting for the lost broker's response. For others, the next request is the better chance.
    let silence: Duration = now - (self.lastProduce ?? now)
    guard now >= pending.idleStart, silence > max(.milliseconds(500), self.usualGap * 3), mayReconnect(pending.weight) else { return nil }
    self.pending = nil
    return .close
  }

  private mutating func due(_ now: Instant) -> Pending? {
    guard let pending = self.pending, now >= pending.start else { return nil }
    if now >= pending.end { self.pending = nil }
    return self.pending
  }

  /// Other producers keep waiting for their requests in flight, and would send newer records ahead of them.
  private func canBeHelped(_ role: Role, _ loss: BrokerLoss<Topic>) -> Bool {
    switch (role, self.library) {
    case (_, .apus), (.producer(.unacknowledged), _): false
    case (.consumer, _), (.producer, .librdkafka): true
    case (.producer(.idempotent(let origin)), .java):
      loss.rebootstrap == .always || loss.rebootstrap == .safe && loss.survivingOrigins.contains(origin)
    case (.producer(.transactional), .java): loss.rebootstrap == .always
    case (.producer, _): false
    }
  }

  private func mayBeAffected(_ role: Role, _ loss: BrokerLoss<Topic>) -> Bool {
    if self.usesAllTopics ? !loss.topics.isEmpty : self.topics.contains(where: loss.topics.contains) { return true }
    // Only librdkafka leaves a coordinator that Metadata no longer lists. A fetch does not say which group it belongs to.
    guard self.library == .librdkafka else { return false }
    return role == .consumer ? loss.coordinatedGroups : role == .producer(.transactional) && loss.coordinatedTransactions
  }
}
