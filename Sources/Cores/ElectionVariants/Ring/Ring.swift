import Base
import Election
import Model

/// The ring election of Chang and Roberts: the name that survives a lap leads.
///
/// Who misses the leader sends its own name to its successor. Everybody passes on the higher of its own name and the one that came, and
/// drops a lower one if its own is on its way already. The node whose name comes back leads, and tells so in another lap.
///
/// The paper's ring does not break. Here every message is confirmed: a successor that does not confirm, or whose process has ended, is
/// skipped for a while. A lap that was lost with the node that held it begins anew.
///
/// - Source: E. Chang and R. Roberts, "An Improved Algorithm for Decentralized Extrema-Finding in Circular Configurations of Processes",
///   Communications of the ACM 22 (5), 1979.
/// - Assumes: as Bully, a process that is up or down, answers within `answerTimeout`, and no partition.
/// - Guarantees: under these, one leader, the highest of those on the ring. Otherwise several, as the ring closes in each part.
/// - Costs: with all N starting at once N·H(N) messages in the mean (N log N), N(N+1)/2 at worst, 2N - 1 at best, and N more to tell it;
///   here as many confirmations again.
public struct Ring: ElectionAlgorithm {
  /// What goes round, and what goes with it.
  public enum Message: ElectionMessage {
    /// `hops` ends the journey of a name whose node has died.
    case election(candidate: NodeID, hops: Int32, number: Int64)
    case elected(leader: NodeID, hops: Int32, number: Int64)
    case received(number: Int64)
    case heartbeat
  }
  /// Nothing has to outlive a process.
  public typealias Saved = Never

  enum Role: Hashable, Sendable {
    /// Has not been started.
    case idle
    /// Its own name, or a higher one, is on its way.
    case electing(deadline: Instant)
    case following(NodeID, SilenceDetector)
    case leading(heartbeatAt: Instant)
  }
  /// A message that its receiver has not confirmed.
  struct Passing: Hashable, Sendable {
    var message: Message
    var number: Int64
    var receiver: NodeID
    var deadline: Instant
  }
  /// A member that the ring leaves out.
  struct Gap: Hashable, Sendable {
    var node: NodeID
    var until: Instant
  }

  public let settings: ElectionSettings
  /// The others in the order in which they follow this node on the ring, which is that of their ids, whatever their rank.
  private let successors: [NodeID]
  var role = Role.idle
  /// Until then lower names are dropped, as this node's own is on its way.
  var participatesUntil = Instant.origin
  var passing: [Passing] = []
  var gaps: [Gap] = []
  private var lastNumber: Int64
  private var reported: LeaderClaim?

  /// - Parameter seed: keeps the numbers of two lives of one node apart.
  public init(_ settings: ElectionSettings, seed: UInt64) {
    self.settings = settings
    let ring = settings.members.sorted()
    let own = ring.firstIndex(of: settings.node) ?? 0
    self.successors = Array(ring[(own + 1)...] + ring[..<own])
    self.lastNumber = Int64(seed >> 24)
  }

  public var authority: WriteAuthority { .belief }
  public var promisedBallot: Int64 { 0 }

  public var leaderClaim: LeaderClaim? {
    switch self.role {
    case .leading: LeaderClaim(ballot: 0, leader: self.settings.node)
    case .following(let leader, _): LeaderClaim(ballot: 0, leader: leader)
    case .idle, .electing: nil
    }
  }

  public var nextDeadline: Instant? {
    let own: Instant? =
      switch self.role {
      case .idle: nil
      case .electing(let deadline): deadline
      case .following(_, let silence): silence.deadline
      case .leading(let heartbeatAt): heartbeatAt
      }
    return self.passing.reduce(own) { next, passing in min(next ?? .distantFuture, passing.deadline) }
  }

  /// How long a name may need for a lap, with some successors that have to be skipped.
  private var lapTimeout: Duration { self.settings.answerTimeout * max(4, self.settings.members.count / 2) }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started: self.elect(now, &effects)
    case .received(let message, let peer):
      self.gaps.removeAll { $0.node == peer }
      self.receive(message, from: peer, now, &effects)
    case .timerFired: self.advance(now, &effects)
    case .peerGone(let peer):
      self.skip(peer, now, &effects)
      if case .following(peer, _) = self.role { self.elect(now, &effects) }
    case .saved: break
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  private mutating func receive(_ message: Message, from peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    let own = self.settings.rank(of: self.settings.node)
    switch message {
    case .received(let number): self.passing.removeAll { $0.number == number }
    case .heartbeat:
      switch self.role {
      case .following(peer, var silence):
        silence.hear(at: now)
        self.role = .following(peer, silence)
      case .following(let leader, _) where self.settings.rank(of: leader) > self.settings.rank(of: peer): break
      case .leading where own > self.settings.rank(of: peer): break
      case .idle, .electing, .following, .leading: self.follow(peer, now)
      }
    case .election(let candidate, let hops, let number):
      effects.append(.send(.received(number: number), to: peer, after: nil))
      // After two laps it is the name of a node that is gone.
      guard hops < self.settings.members.count * 2 else { return }
      let rank = self.settings.rank(of: candidate)
      if rank == own { return self.lead(now, &effects) }
      if rank > own {
        self.participatesUntil = now + self.lapTimeout
        self.pass(.election(candidate: candidate, hops: hops + 1, number: self.nextNumber()), now, &effects)
      } else if now >= self.participatesUntil {
        self.sendOwnName(now, &effects)
      }
    case .elected(let leader, let hops, let number):
      effects.append(.send(.received(number: number), to: peer, after: nil))
      self.participatesUntil = now
      guard leader != self.settings.node, hops < self.settings.members.count * 2 else { return }
      self.follow(leader, now)
      self.pass(.elected(leader: leader, hops: hops + 1, number: self.nextNumber()), now, &effects)
    }
  }

  private mutating func follow(_ leader: NodeID, _ now: Instant) {
    self.role = .following(leader, SilenceDetector(timeout: self.settings.silenceTimeout, heard: now))
  }

  private mutating func advance(_ now: Instant, _ effects: inout [Effect]) {
    for late in self.passing where now >= late.deadline { self.skip(late.receiver, now, &effects) }
    switch self.role {
    case .idle: break
    case .electing(let deadline): if now >= deadline { self.elect(now, &effects) }
    case .following(_, let silence): if silence.isSuspected(at: now) { self.elect(now, &effects) }
    case .leading(let heartbeatAt):
      guard now >= heartbeatAt else { return }
      for peer in self.settings.others { effects.append(.send(.heartbeat, to: peer, after: nil)) }
      self.role = .leading(heartbeatAt: now + self.settings.heartbeatInterval)
    }
  }

  // MARK: The lap

  private mutating func elect(_ now: Instant, _ effects: inout [Effect]) {
    self.role = .electing(deadline: now + self.lapTimeout)
    self.sendOwnName(now, &effects)
  }

  private mutating func sendOwnName(_ now: Instant, _ effects: inout [Effect]) {
    self.participatesUntil = now + self.lapTimeout
    self.pass(.election(candidate: self.settings.node, hops: 1, number: self.nextNumber()), now, &effects)
  }

  private mutating func lead(_ now: Instant, _ effects: inout [Effect]) {
    self.participatesUntil = now
    self.role = .leading(heartbeatAt: now)
    self.pass(.elected(leader: self.settings.node, hops: 1, number: self.nextNumber()), now, &effects)
  }

  private mutating func nextNumber() -> Int64 {
    self.lastNumber += 1
    return self.lastNumber
  }

  /// Sends to the next member that is not left out. Alone on the ring, a node has done its lap.
  private mutating func pass(_ message: Message, _ now: Instant, _ effects: inout [Effect]) {
    for successor in self.successors where !self.gaps.contains(where: { $0.node == successor && now < $0.until }) {
      let passing = Passing(message: message, number: message.number, receiver: successor, deadline: now + self.settings.answerTimeout)
      self.passing.append(passing)
      return effects.append(.send(message, to: successor, after: nil))
    }
    if case .election = message { self.lead(now, &effects) }
  }

  /// Repairs the ring: leaves `node` out, and passes on to the one behind it what it has not confirmed.
  private mutating func skip(_ node: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    self.gaps.removeAll { $0.node == node }
    self.gaps.append(Gap(node: node, until: now + self.settings.silenceTimeout))
    let stranded = self.passing.filter { $0.receiver == node }
    self.passing.removeAll { $0.receiver == node }
    for passing in stranded { self.pass(passing.message, now, &effects) }
  }
}

extension Ring.Message {
  /// By which it is confirmed.
  var number: Int64 {
    switch self {
    case .election(_, _, let number), .elected(_, _, let number), .received(let number): number
    case .heartbeat: 0
    }
  }

  public var name: String {
    switch self {
    case .election(let candidate, _, _): "election \(candidate)"
    case .elected(let leader, _, _): "elected \(leader)"
    case .received: "received"
    case .heartbeat: "heartbeat"
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .election(let node, let hops, let number), .elected(let node, let hops, let number):
      if case .election = self { bytes.write(0 as UInt8) } else { bytes.write(1 as UInt8) }
      bytes.write(node.rawValue)
      bytes.write(hops)
      bytes.write(number)
    case .received(let number):
      bytes.write(2 as UInt8)
      bytes.write(number)
    case .heartbeat: bytes.write(3 as UInt8)
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    switch try bytes.readByte() {
    case 0:
      self = .election(
        candidate: NodeID(rawValue: try bytes.readInteger()), hops: try bytes.readInteger(), number: try bytes.readInteger())
    case 1:
      self = .elected(leader: NodeID(rawValue: try bytes.readInteger()), hops: try bytes.readInteger(), number: try bytes.readInteger())
    case 2: self = .received(number: try bytes.readInteger())
    case 3: self = .heartbeat
    case let other: throw .unknownCase(other)
    }
  }
}

extension Ring.Message {
  public var isResponse: Bool { if case .received = self { true } else { false } }
}
