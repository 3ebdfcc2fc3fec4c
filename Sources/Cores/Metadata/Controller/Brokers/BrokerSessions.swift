import Base
import Model

/// What the active controller knows of the brokers' lives from hearing of them, and what it does about it.
///
/// It is the active controller's alone and begins anew with each one. A session lasts from one heartbeat for `LeaseRule.session`; when it
/// ends, the broker is to be fenced. Sooner it is fenced only if its process is known to be dead: its address refuses connections, or
/// another incarnation answers there. A lost connection alone proves nothing; it is a reason to ask. Silence proves nothing
/// before the session's end.
///
/// ```
/// heard of --connectionLost--> suspected (probe) --refused, another incarnation--> dead (fence)
///     ^                             |
///     +--- the same answers --------+        silent for a whole session --> ended (fence)
/// ```
///
/// A refusal is no proof where something else than the process refuses, such as a firewall between the controller and the broker: of a
/// broker that was heard of after one, none is believed any more.
///
/// Nobody is fenced while others may have gone at the same moment: they are being asked, or have been silent for long, or the whole cluster
/// may have stopped. Fenced one after the other, each would leave its partitions to the rest, and the last would be the only one that may
/// ever lead them again, though it was as dead as the first.
public struct BrokerSessions: Sendable, Equatable {
  /// What happened.
  public enum Input: Sendable, Hashable {
    /// This node became the active controller. The brokers are those of the image.
    /// - afterStop: it has known no other since it began: the whole cluster may have stopped.
    /// - took: the time since its election.
    case activated([BrokerRegistration], afterStop: Bool = false, took: Duration = .zero)
    /// This node is no longer the active controller.
    case deactivated
    /// A heartbeat that names the broker's present epoch.
    case heartbeat(NodeID, BrokerEpoch, metadataOffset: Offset, fullDirectories: [KafkaUUID] = [])
    /// A connection with the broker's process ended. Also told to controllers that are not active: they ask once they are.
    case connectionLost(NodeID)
    /// Another process wants to register under the id: the one registered may be dead.
    case duplicateRegistered(NodeID)
    case probeFailed(NodeID, BrokerEpoch, ProbeFailure)
    /// A process answered at the broker's address.
    case probeAnswered(NodeID, BrokerEpoch, incarnationID: KafkaUUID)
    /// Only time passed.
    case timeAdvanced
  }

  public enum ProbeFailure: Sendable, Hashable {
    /// Nobody listens at the address: the process is dead.
    case refused
    /// No answer in time, or no way to the address: nothing is known.
    case unanswered
  }

  public enum Effect: Sendable, Hashable {
    /// Connect to the broker's registered address at once and ask which incarnation answers.
    case probe(NodeID, BrokerEpoch, incarnationID: KafkaUUID)
    /// Ask the controller to fence the broker (`FenceBroker`).
    case fence(NodeID, BrokerEpoch, FencingCause)
  }

  private struct Contact: Sendable, Equatable {
    var epoch: BrokerEpoch
    var incarnationID: KafkaUUID
    var isKafka: Bool = false
    /// Where the session ends; nil if the broker was not heard of since this controller became active, and is fenced.
    var end: Instant?
    /// Until when a broker that was starting at the activation may hold a lease from the former controller.
    var inheritedLeaseEnd: Instant = .origin
    /// The last metadata offset it named.
    var metadataOffset = Offset.unknown
    /// Its log directories that have no room for more records, by its last heartbeat.
    var fullDirectories: [KafkaUUID] = []
    /// When it was last looked for partitions in these that others can do without it; what its last heartbeat asks for.
    var relievedAt: Instant?
    var isReliefDue = false
    /// Since when it has been unfenced and heard of.
    var aliveSince: Instant?
    var isFenced: Bool
    /// When it was found dead; nil if it was not.
    var diedAt: Instant?
    var isProbed = false
    /// Its address refused a connection while it was to serve, and it was heard of after that.
    var wasRefused = false
    var outlivedRefusal = false
    /// Nobody is fenced before it is known whether this one lives.
    var isAwaited = false
    /// When its fencing is asked for again, should the first time have come to nothing.
    var fencingRetry: Instant?

    var isDead: Bool { self.diedAt != nil }
    /// Its session has ended, or nothing is left that could go on with it.
    func isOver(at now: Instant) -> Bool { self.end.map { self.isDead || $0 <= now } ?? false }
    /// Of its fencing.
    var cause: FencingCause { self.isDead ? .processDead : .sessionEnded }
  }

  /// A fencing that was asked for is asked for again after this time, unless it was replayed.
  public static let fencingRetryInterval = Duration.seconds(1)
  /// So often it is looked whether others can do without a broker that has no room: that takes as long as it has partitions.
  public static let reliefInterval = Duration.seconds(5)

  public var rule = LeaseRule()
  /// The session timeout of a Kafka broker, whose heartbeats are seconds apart.
  public var kafkaSession: Duration = .seconds(9)
  /// Every broker then gets `kafkaSession`: it may hold a lease from a Kafka controller, and its lease must outlast their elections.
  public var hasKafkaVoters: Bool = false
  /// The incarnation of the broker in the controller's own process. It is never silent while there is a controller: where it stood still
  /// the controller did, too.
  public var own: KafkaUUID?
  public private(set) var isActive = false
  /// The latest instant it was told of, by which decisions are made.
  public private(set) var now = Instant.origin
  private var contacts: [NodeID: Contact] = [:]
  /// Whose connections ended while this node was not active.
  private var suspects: [NodeID] = []
  /// The brokers of a joint fencing that the log has begun and not finished. A new controller fences none before it knows of all.
  public internal(set) var partlyFenced: [NodeID] = []
  /// The partitions in each broker's last load report. Their topics get new leaders first.
  var busiestPartitions: [NodeID: [LoadReport.Partition]] = [:]
  /// The last epoch in which each broker asked to shut down. Its session can outlast its process.
  var shutdownEpochs: [NodeID: BrokerEpoch] = [:]
  var metadataLag: MetadataLagWatch = MetadataLagWatch()
  var minimums: BrokerMinimums = .init()
  var mutant: ControllerMutant?

  public init() {}

  /// When `timeAdvanced` is due; nil: not at all.
  public var nextDeadline: Instant? {
    let isWaiting = self.isWaiting
    // It takes only one, in any order.
    let isAwaiting = isWaiting && self.contacts.values.contains { $0.isAwaited && !$0.isOver(at: self.now) }
    // The earliest is the same in any order.
    return self.contacts.values.compactMap { contact in
      guard isWaiting, !contact.isFenced, contact.isOver(at: self.now) else {
        return contact.fencingRetry ?? contact.end.flatMap { $0 == .distantFuture ? nil : $0 }
      }
      if isAwaiting { return nil }
      // By then the others were waited for long enough.
      let due = (contact.diedAt ?? contact.end).map { $0 + self.rule.session / 2 }
      return due.flatMap { $0 > self.now ? $0 : nil }
    }.min()
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    self.forgiveSleep(until: now)
    self.now = max(self.now, now)
    switch input {
    case .activated(let brokers, let afterStop, let took): self.activate(brokers, afterStop, took, into: &effects)
    case .deactivated:
      self.isActive = false
      self.contacts = [:]
      self.suspects = []
    case .heartbeat(let id, let epoch, let offset, let full): self.heartbeat(id, epoch, offset, full)
    case .connectionLost(let id): self.suspect(id, into: &effects)
    case .duplicateRegistered(let id): self.suspect(id, into: &effects)
    case .probeFailed(let id, let epoch, let failure): self.probeFailed(id, epoch, failure)
    case .probeAnswered(let id, let epoch, let incarnationID): self.probeAnswered(id, epoch, incarnationID)
    case .timeAdvanced: break
    }
    self.endSessions(into: &effects)
  }

  /// A controller that stood still finds all brokers silent, though their heartbeats may have come all the while and wait to be read.
  private mutating func forgiveSleep(until now: Instant) {
    let sleepMin = self.rule.session / 4
    // The first is nearly always so, and costs nothing.
    guard self.isActive, now - self.now > sleepMin, let deadline = self.nextDeadline, now - deadline > sleepMin else { return }
    for id in self.contacts.keys.sorted() {
      guard let contact = self.contacts[id], !contact.isDead, let end = contact.end else { continue }
      self.contacts[id]!.end = max(end, now + self.rule.session / 2)
      self.contacts[id]!.fencingRetry = nil
    }
  }

  // MARK: What decisions ask

  /// Whether the broker must be taken to live, and to lead what it led.
  public func isLive(_ id: NodeID, _ epoch: BrokerEpoch) -> Bool {
    guard let contact = self.contacts[id], contact.epoch == epoch, !contact.isDead, let end = contact.end else { return false }
    return self.now < end
  }

  /// Whether the broker may still take its floating address. A fenced broker has a lease for that too.
  func mayHoldLease(_ id: NodeID, _ epoch: BrokerEpoch) -> Bool {
    self.isLive(id, epoch) || self.contacts[id].map { $0.epoch == epoch && self.now < $0.inheritedLeaseEnd } == true
  }

  /// A session can end while its last heartbeat waits to be decided. If that unfenced the broker, nothing would fence it again.
  func hasEnded(_ id: NodeID, _ epoch: BrokerEpoch) -> Bool { self.isActive && !self.isLive(id, epoch) }

  /// Whether it will be known in a moment of another broker, too, that it is gone or that it lives. Whoever is gone waits for the others
  /// for half a session, unless the whole cluster may have stopped.
  public var isWaiting: Bool {
    let (now, patience) = (self.now, self.rule.session / 2)
    var (isInDoubt, isLate) = (false, false)
    // The same in any order.
    for contact in self.contacts.values where !contact.isFenced {
      guard let end = contact.end else { continue }
      if contact.isOver(at: now) {
        isLate = isLate || (contact.diedAt ?? end) + patience <= now
      } else if contact.isAwaited {
        return true
      } else {
        isInDoubt = isInDoubt || contact.isProbed || end < now + patience
      }
    }
    return isInDoubt && !isLate
  }

  /// Those that are to be fenced now, and why.
  var gone: [(id: NodeID, cause: FencingCause)] {
    if self.isWaiting { return [] }
    return self.contacts.filter { !$0.value.isFenced && $0.value.isOver(at: self.now) }.sorted { $0.key < $1.key }
      .map { ($0.key, $0.value.cause) }
  }

  /// The last metadata offset the broker named since this controller became active.
  public func metadataOffset(_ id: NodeID, _ epoch: BrokerEpoch) -> Offset {
    guard let contact = self.contacts[id], contact.epoch == epoch else { return .unknown }
    return contact.metadataOffset
  }

  /// Whether the broker has said that there is no room for more records in the directory.
  public func isFull(_ directory: KafkaUUID, of id: NodeID) -> Bool { self.contacts[id]?.fullDirectories.contains(directory) ?? false }

  /// Whether the partitions of this broker's full directories are to be looked at with the present heartbeat.
  func isReliefDue(_ id: NodeID) -> Bool { self.contacts[id]?.isReliefDue ?? false }

  /// For how long the broker has been heard of without a break; nil if it is not.
  public func aliveFor(_ id: NodeID, _ epoch: BrokerEpoch) -> Duration? {
    guard self.isLive(id, epoch), let since = self.contacts[id]?.aliveSince else { return nil }
    return self.now - since
  }

  /// The time since the broker's last heartbeat or its registration; nil if it has no session.
  func silence(of id: NodeID) -> Duration? {
    guard let contact = self.contacts[id], !contact.isDead, let end = contact.end else { return nil }
    return end == .distantFuture ? .zero : self.timeout(isKafka: contact.isKafka) - (end - self.now)
  }

  /// When the session of a broker ends that was just heard of.
  private func end(of contact: Contact) -> Instant {
    contact.incarnationID == self.own ? .distantFuture : self.now + self.timeout(isKafka: contact.isKafka)
  }

  /// The session timeout that applies to a broker.
  public func timeout(of id: NodeID) -> Duration { self.timeout(isKafka: self.contacts[id]?.isKafka ?? false) }

  private func timeout(isKafka: Bool) -> Duration {
    isKafka || self.hasKafkaVoters ? max(self.rule.session, self.kafkaSession) : self.rule.session
  }

  // MARK: Told by replay

  /// A registration is a sign of life. Until this node is active nobody's time runs.
  mutating func registered(_ registration: BrokerRegistration) {
    self.metadataLag.forget(registration.nodeID)
    self.partlyFenced.removeAll { $0 == registration.nodeID }
    guard self.isActive else { return }
    var contact = Contact(epoch: registration.epoch, incarnationID: registration.incarnationID, isFenced: registration.isFenced)
    if let known = self.contacts[registration.nodeID], known.epoch == registration.epoch {
      contact.metadataOffset = known.metadataOffset
      contact.aliveSince = known.aliveSince
    }
    contact.isKafka = registration.isKafka
    contact.end = self.end(of: contact)
    self.contacts[registration.nodeID] = contact
  }

  mutating func unregistered(_ id: NodeID) {
    self.metadataLag.forget(id)
    (self.contacts[id], self.busiestPartitions[id]) = (nil, nil)
    self.partlyFenced.removeAll { $0 == id }
  }

  /// A broker that joins an ISR has outlived its fencing.
  mutating func expanded(_ transition: PartitionTransition) {
    self.partlyFenced.removeAll { transition.after.inSyncReplicas.contains($0) && transition.before?.inSyncReplicas.contains($0) == false }
  }

  mutating func fenced(_ id: NodeID, _ epoch: BrokerEpoch) {
    self.partlyFenced.removeAll { $0 == id }
    guard var contact = self.contacts[id], contact.epoch == epoch else { return }
    contact.isFenced = true
    contact.isAwaited = false
    contact.aliveSince = nil
    contact.fencingRetry = nil
    if contact.isDead || contact.end.map({ $0 <= self.now }) ?? true { contact.end = nil }
    contact.diedAt = nil
    self.contacts[id] = contact
  }

  mutating func unfenced(_ id: NodeID, _ epoch: BrokerEpoch) {
    guard var contact = self.contacts[id], contact.epoch == epoch else { return }
    contact.isFenced = false
    contact.aliveSince = self.now
    self.contacts[id] = contact
  }

  // MARK: Inputs

  private mutating func activate(_ brokers: [BrokerRegistration], _ afterStop: Bool, _ took: Duration, into effects: inout [Effect]) {
    self.isActive = true
    self.contacts = [:]
    // One alone leaves nothing to others.
    let afterStop = afterStop && brokers.count { !$0.isFenced } > 1
    // Where a commit takes this long, brokers may need more than a session to find the new controller.
    let allowance: Duration = took > self.rule.session / 2 ? min(took, self.rule.session) : .zero
    for broker in brokers {
      var contact = Contact(epoch: broker.epoch, incarnationID: broker.incarnationID, isFenced: broker.isFenced)
      contact.isKafka = broker.isKafka
      if !broker.isFenced {
        contact.end = self.end(of: contact)
        if broker.incarnationID != self.own { contact.end = self.end(of: contact) + self.rule.deposedMax + allowance }
        contact.aliveSince = self.now
        contact.isAwaited = afterStop && !mutates(self.mutant, .stoppedClusterIsFencedInTurn) || self.partlyFenced.contains(broker.nodeID)
      } else if !broker.isInControlledShutdown, !mutates(self.mutant, .forgetsAddressLeases) {
        contact.inheritedLeaseEnd = self.now + self.timeout(isKafka: broker.isKafka) + self.rule.deposedMax
      }
      self.contacts[broker.nodeID] = contact
    }
    let suspects = afterStop ? brokers.map(\.nodeID) : self.suspects + self.partlyFenced
    self.suspects = []
    for id in suspects { self.suspect(id, into: &effects) }
  }

  private mutating func heartbeat(_ id: NodeID, _ epoch: BrokerEpoch, _ offset: Offset, _ full: [KafkaUUID]) {
    guard self.isActive, var contact = self.contacts[id], contact.epoch == epoch else { return }
    if contact.isAwaited {
      // The cluster did not stop, only its controllers did.
      for other in self.contacts.keys.sorted() { self.contacts[other]?.isAwaited = false }
      contact.isAwaited = false
    }
    // It may be alive after all: a refused connection can be a full queue. Nothing was decided yet, or its epoch would be stale.
    contact.diedAt = nil
    contact.isProbed = false
    contact.outlivedRefusal = contact.wasRefused
    contact.fencingRetry = nil
    contact.end = self.end(of: contact)
    if !contact.isFenced { contact.aliveSince = contact.aliveSince ?? self.now }
    contact.metadataOffset = max(contact.metadataOffset, offset)
    let isNews = contact.fullDirectories != full
    contact.isReliefDue = !full.isEmpty && (isNews || contact.relievedAt.map { self.now >= $0 + Self.reliefInterval } ?? true)
    if contact.isReliefDue { contact.relievedAt = self.now }
    contact.fullDirectories = full
    self.contacts[id] = contact
  }

  private mutating func suspect(_ id: NodeID, into effects: inout [Effect]) {
    guard self.isActive else {
      if !self.suspects.contains(id) { self.suspects.append(id) }
      return
    }
    guard var contact = self.contacts[id], contact.end != nil, !contact.isDead, contact.incarnationID != self.own else { return }
    if mutates(self.mutant, .silentBrokerIsFencedEarly) { return self.noteDead(id) }
    // One probe at a time: many connections end together when a process dies.
    if contact.isProbed { return }
    contact.isProbed = true
    self.contacts[id] = contact
    effects.append(.probe(id, contact.epoch, incarnationID: contact.incarnationID))
  }

  private mutating func probeFailed(_ id: NodeID, _ epoch: BrokerEpoch, _ failure: ProbeFailure) {
    guard self.isActive, var contact = self.contacts[id], contact.epoch == epoch else { return }
    contact.isProbed = false
    // One that is still starting may not listen yet.
    if failure == .refused, !contact.isFenced { contact.wasRefused = true }
    self.contacts[id] = contact
    if failure == .refused, !contact.outlivedRefusal { self.noteDead(id) }
  }

  private mutating func probeAnswered(_ id: NodeID, _ epoch: BrokerEpoch, _ incarnationID: KafkaUUID) {
    guard self.isActive, var contact = self.contacts[id], contact.epoch == epoch else { return }
    contact.isProbed = false
    let isOthers = self.contacts.contains { $0.key != id && $0.value.incarnationID == incarnationID }
    // There is a way to it.
    if !isOthers { (contact.wasRefused, contact.outlivedRefusal) = (false, false) }
    self.contacts[id] = contact
    // An answer does not prolong the session: a process whose heartbeats do not arrive holds no lease either. Another broker's says only
    // that the address has changed hands.
    if incarnationID != contact.incarnationID, !isOthers { self.noteDead(id) }
  }

  private mutating func noteDead(_ id: NodeID) {
    guard var contact = self.contacts[id], !contact.isDead, contact.end != nil else { return }
    contact.diedAt = self.now
    self.contacts[id] = contact
  }

  private mutating func endSessions(into effects: inout [Effect]) {
    let now = self.now
    // With every request that is decided, and mostly there is none.
    guard self.isActive, self.contacts.values.contains(where: { $0.isOver(at: now) }) else { return }
    let isWaiting = self.isWaiting
    for id in self.contacts.keys.sorted() {
      guard var contact = self.contacts[id], contact.isOver(at: now) else { continue }
      if contact.isFenced {
        contact.end = nil
        contact.diedAt = nil
      } else if !isWaiting, contact.fencingRetry.map({ $0 <= self.now }) ?? true {
        contact.fencingRetry = self.now + Self.fencingRetryInterval
        effects.append(.fence(id, contact.epoch, contact.cause))
      }
      self.contacts[id] = contact
    }
  }
}

/// Why a broker is fenced. The numbers are in the metadata log; 0 stands there for a cause that was not noted.
public enum FencingCause: Int8, Sendable, Hashable, CaseIterable {
  /// No heartbeat for a whole session.
  case sessionEnded = 1
  /// Nothing listens where it did, or another incarnation does.
  case processDead = 2
  /// It asked for it.
  case ownWish = 3
  /// The end of its controlled shutdown.
  case controlledShutdown = 4
  /// All its log directories failed.
  case directoriesFailed = 5
  /// It asked for it, because it got no lease for want of current metadata.
  case lateMetadata = 6
}
