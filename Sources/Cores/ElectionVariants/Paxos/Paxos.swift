import Base
import Election
import Model

/// Multi-Paxos with a stable leader: the proposer whose ballot a majority has promised to serve.
///
/// Who misses the leader pauses for a random while and asks all for a promise (phase 1). With a majority of them it leads, and every
/// heartbeat is an empty command of phase 2 that is confirmed or refused. A leader that no majority confirms any more steps down. Whoever
/// is refused pauses longer each time, so that two proposers do not hinder each other for ever.
///
/// - Source: L. Lamport, "The Part-Time Parliament", ACM TOCS 16 (2), 1998, and "Paxos Made Simple", 2001; the stable leader and the
///   heartbeats as in T. Chandra, R. Griesemer and J. Redstone, "Paxos Made Live", PODC 2007.
/// - Assumes: nothing for safety. To get a leader: a majority that is up and whose messages come within `answerTimeout` for a while.
/// - Guarantees: a ballot belongs to one node, and of two leaders only the one with the higher ballot gets anything confirmed, since the
///   majorities that promised and that confirm have a node in common. A promise is on disk before it is given.
/// - Costs: 2(N - 1) messages for phase 1 and as many for each heartbeat.
public struct Paxos: ElectionAlgorithm {
  /// The words of the paper. A ballot is a count of rounds, then the rank of the node it belongs to.
  public enum Message: ElectionMessage {
    case prepare(Int64)
    case promise(Int64)
    case accept(Int64)
    case accepted(Int64)
    case refused(Int64, promised: Int64)
  }
  /// The promise that binds this node.
  public struct Saved: Hashable, BytesRepresentable {
    public var promised: Int64
    public init(promised: Int64) { self.promised = promised }
    public func write(to bytes: inout MessageBytes) { bytes.write(self.promised) }
    public init(from bytes: inout MessageBytes) throws(MessageError) { self.promised = try bytes.readInteger() }
  }

  enum Role: Hashable, Sendable {
    /// Has not been started.
    case idle
    case following(NodeID?, SilenceDetector)
    /// Nobody leads; asks for promises when it is time.
    case pausing(until: Instant)
    case preparing(promisedBy: [NodeID], deadline: Instant)
    /// `heard`: when each of the others last confirmed.
    case leading(heartbeatAt: Instant, heard: [Instant])
  }

  public let settings: ElectionSettings
  var role = Role.idle
  /// The highest ballot promised; that of this node's own while it prepares or leads.
  public private(set) var promisedBallot: Int64
  /// The highest ballot heard of.
  private var highest: Int64
  private var failures = 0
  private var lastToken = PersistToken.none
  /// The promise is not on disk yet.
  private var pending: PersistToken?
  private var preparedAt = Instant.origin
  private var generator: SeededGenerator
  private var reported: LeaderClaim?
  private static let rankBits = 16

  public init(_ settings: ElectionSettings, saved: Saved?, seed: UInt64) {
    self.settings = settings
    self.promisedBallot = saved?.promised ?? 0
    self.highest = self.promisedBallot
    self.generator = SeededGenerator(seed: seed)
  }

  public var authority: WriteAuthority { .majority }

  public var leaderClaim: LeaderClaim? {
    switch self.role {
    case .leading: LeaderClaim(ballot: self.promisedBallot, leader: self.settings.node)
    case .following(let leader?, _): LeaderClaim(ballot: self.promisedBallot, leader: leader)
    case .idle, .following, .pausing, .preparing: nil
    }
  }

  public var nextDeadline: Instant? {
    switch self.role {
    case .idle: nil
    case .following(_, let silence): silence.deadline
    case .pausing(let until): until
    case .preparing(_, let deadline): deadline
    case .leading(let heartbeatAt, let heard): min(heartbeatAt, self.quorumDeadline(heard))
    }
  }

  private func quorumDeadline(_ heard: [Instant]) -> Instant {
    SilenceDetector.deadline(ofLosing: self.settings.majority - 1, in: heard, timeout: self.settings.silenceTimeout) ?? .distantFuture
  }

  private func owner(of ballot: Int64) -> NodeID? {
    let rank = Int(ballot & (1 << Self.rankBits - 1))
    return rank < self.settings.members.count ? self.settings.members[rank] : nil
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    // There may be a leader, which will be heard.
    case .started: self.follow(nil, now)
    case .received(let message, let peer): self.receive(message, from: peer, now, &effects)
    case .timerFired: self.advance(now, &effects)
    case .peerGone(let peer): if case .following(peer, _) = self.role { self.pause(now) }
    case .saved(let token): if token == self.pending { self.promiseSaved(now) }
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  // MARK: What others say

  private mutating func receive(_ message: Message, from peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    switch message {
    case .prepare(let ballot), .accept(let ballot):
      self.highest = max(self.highest, ballot)
      guard ballot >= self.promisedBallot, let owner = self.owner(of: ballot), owner == peer else {
        return effects.append(.send(.refused(ballot, promised: self.promisedBallot), to: peer, after: self.pending))
      }
      self.promise(ballot, &effects)
      if case .accept = message {
        self.failures = 0
        self.follow(owner, now)
        effects.append(.send(.accepted(ballot), to: peer, after: self.pending))
      } else {
        self.follow(nil, now)
        effects.append(.send(.promise(ballot), to: peer, after: self.pending))
      }
    case .promise(let ballot):
      guard ballot == self.promisedBallot, case .preparing(var promisedBy, let deadline) = self.role else { return }
      if !promisedBy.contains(peer) { promisedBy.append(peer) }
      self.role = .preparing(promisedBy: promisedBy, deadline: deadline)
      if promisedBy.count + 1 >= self.settings.majority { self.lead(now, &effects) }
    case .accepted(let ballot):
      guard ballot == self.promisedBallot, case .leading(let heartbeatAt, var heard) = self.role else { return }
      if let place = self.settings.others.firstIndex(of: peer) { heard[place] = now }
      self.role = .leading(heartbeatAt: heartbeatAt, heard: heard)
    case .refused(let ballot, let promised):
      self.highest = max(self.highest, promised)
      guard ballot == self.promisedBallot, promised > ballot else { return }
      switch self.role {
      case .preparing, .leading: self.pause(now)
      case .idle, .following, .pausing: break
      }
    }
  }

  private mutating func promise(_ ballot: Int64, _ effects: inout [Effect]) {
    guard ballot > self.promisedBallot else { return }
    self.promisedBallot = ballot
    self.lastToken = self.lastToken.next
    self.pending = self.lastToken
    effects.append(.save(Saved(promised: ballot), self.lastToken))
  }

  /// Timeouts count from here, because the messages that waited for the save leave only now.
  private mutating func promiseSaved(_ now: Instant) {
    self.pending = nil
    switch self.role {
    case .preparing(let promisedBy, _):
      // An acceptor may finish an earlier save before it saves this promise.
      self.role = .preparing(promisedBy: promisedBy, deadline: now + self.settings.answerTimeout + (now - self.preparedAt) * 2)
    case .following(nil, _): self.follow(nil, now)
    case .idle, .following, .pausing, .leading: break
    }
  }

  private mutating func follow(_ leader: NodeID?, _ now: Instant) {
    self.role = .following(leader, SilenceDetector(timeout: self.settings.silenceTimeout, heard: now))
  }

  // MARK: Time

  private mutating func advance(_ now: Instant, _ effects: inout [Effect]) {
    guard let deadline = self.nextDeadline, now >= deadline else { return }
    switch self.role {
    case .idle: break
    case .preparing(let promisedBy, _) where self.pending != nil:
      self.role = .preparing(promisedBy: promisedBy, deadline: now + self.settings.answerTimeout)
    case .following(nil, _) where self.pending != nil: self.follow(nil, now)
    case .following, .preparing: self.pause(now)
    case .pausing: self.prepare(now, &effects)
    case .leading(_, let heard):
      if now >= self.quorumDeadline(heard) { return self.pause(now) }
      self.confirm(now, heard, &effects)
    }
  }

  /// Twice as long with every attempt that came to nothing, up to the time in which a leader would have been missed.
  private mutating func pause(_ now: Instant) {
    let longest = ExponentialBackoff(from: self.settings.answerTimeout, upTo: self.settings.silenceTimeout, doublingsMax: 10)
      .delay(step: self.failures)
    self.failures += 1
    self.role = .pausing(until: now + .drawn(below: longest, using: &self.generator))
  }

  private mutating func prepare(_ now: Instant, _ effects: inout [Effect]) {
    let round = (self.highest >> Self.rankBits) + 1
    self.promise(round << Self.rankBits | Int64(self.settings.rank(of: self.settings.node)), &effects)
    self.highest = self.promisedBallot
    self.preparedAt = now
    self.role = .preparing(promisedBy: [], deadline: now + self.settings.answerTimeout)
    for peer in self.settings.others { effects.append(.send(.prepare(self.promisedBallot), to: peer, after: self.pending)) }
    if self.settings.majority == 1 { self.lead(now, &effects) }
  }

  private mutating func lead(_ now: Instant, _ effects: inout [Effect]) {
    self.failures = 0
    self.confirm(now, self.settings.others.map { _ in now }, &effects)
  }

  private mutating func confirm(_ now: Instant, _ heard: [Instant], _ effects: inout [Effect]) {
    for peer in self.settings.others { effects.append(.send(.accept(self.promisedBallot), to: peer, after: self.pending)) }
    self.role = .leading(heartbeatAt: now + self.settings.heartbeatInterval, heard: heard)
  }
}

extension Paxos.Message {
  public var name: String {
    switch self {
    case .prepare: "prepare"
    case .promise: "promise"
    case .accept: "accept"
    case .accepted: "accepted"
    case .refused: "refused"
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .prepare(let ballot): Self.write(0, ballot, &bytes)
    case .promise(let ballot): Self.write(1, ballot, &bytes)
    case .accept(let ballot): Self.write(2, ballot, &bytes)
    case .accepted(let ballot): Self.write(3, ballot, &bytes)
    case .refused(let ballot, let promised):
      Self.write(4, ballot, &bytes)
      bytes.write(promised)
    }
  }

  private static func write(_ kind: UInt8, _ ballot: Int64, _ bytes: inout MessageBytes) {
    bytes.write(kind)
    bytes.write(ballot)
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    let kind = try bytes.readByte()
    let ballot = try bytes.readInteger(as: Int64.self)
    switch kind {
    case 0: self = .prepare(ballot)
    case 1: self = .promise(ballot)
    case 2: self = .accept(ballot)
    case 3: self = .accepted(ballot)
    case 4: self = .refused(ballot, promised: try bytes.readInteger())
    default: throw .unknownCase(kind)
    }
  }
}

extension Paxos.Message {
  public var isResponse: Bool {
    switch self {
    case .prepare, .accept: false
    case .promise, .accepted, .refused: true
    }
  }
}
