import Base
import Election
import Model

/// The Bully algorithm: the highest of those that live leads.
///
/// Who misses the leader sends ELECTION to all that rank higher. Any of them answers OK and holds an election of its own; if none does in
/// time, the sender leads and tells everybody by COORDINATOR. A node that comes back and ranks higher than the leader takes over.
///
/// - Source: H. Garcia-Molina, "Elections in a Distributed Computing System", IEEE Transactions on Computers C-31 (1), 1982, in the form
///   of the textbooks (Tanenbaum and van Steen, "Distributed Systems", section 6.5.1).
/// - Assumes: messages and answers within `answerTimeout`, no partition, and a process that is either up or down.
/// - Guarantees: under these, one leader, the highest alive. Where they do not hold, several leaders at one time, without a ballot by
///   which anybody could tell which one is the latest.
/// - Costs: N messages if the second highest misses the leader (two of them to the dead one), and in the order of N² if the lowest does.
public struct Bully: ElectionAlgorithm {
  /// The three words of the paper, and the leader's sign of life.
  public enum Message: UInt8, CaseIterable, PlainMessage { case election, ok, coordinator, heartbeat }
  /// Nothing has to outlive a process.
  public typealias Saved = Never

  enum Role: Hashable, Sendable {
    /// Has not been started.
    case idle
    /// Waits for an OK of those that rank higher and may live.
    case electing(unanswered: [NodeID], deadline: Instant)
    /// Somebody higher has said OK, and ought to lead soon.
    case waiting(for: NodeID, deadline: Instant)
    case following(NodeID, SilenceDetector)
    case leading(heartbeatAt: Instant)
  }

  public let settings: ElectionSettings
  var role = Role.idle
  private var reported: LeaderClaim?

  public init(_ settings: ElectionSettings) { self.settings = settings }

  public var authority: WriteAuthority { .belief }
  public var promisedBallot: Int64 { 0 }

  public var leaderClaim: LeaderClaim? {
    switch self.role {
    case .leading: LeaderClaim(ballot: 0, leader: self.settings.node)
    case .following(let leader, _): LeaderClaim(ballot: 0, leader: leader)
    case .idle, .electing, .waiting: nil
    }
  }

  public var nextDeadline: Instant? {
    switch self.role {
    case .idle: nil
    case .electing(_, let deadline), .waiting(_, let deadline): deadline
    case .following(_, let silence): silence.deadline
    case .leading(let heartbeatAt): heartbeatAt
    }
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started: self.elect(now, &effects)
    case .received(let message, let peer): self.receive(message, from: peer, now, &effects)
    case .timerFired: self.advance(now, &effects)
    case .peerGone(let peer): self.lose(peer, now, &effects)
    case .saved: break
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  private mutating func receive(_ message: Message, from peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    let isHigher = self.settings.rank(of: peer) > self.settings.rank(of: self.settings.node)
    switch (message, self.role) {
    case (.election, .leading):
      // The election it would hold has this end.
      effects.append(.send(.coordinator, to: peer, after: nil))
    case (.election, .electing), (.election, .waiting):
      effects.append(.send(.ok, to: peer, after: nil))
    case (.election, .following), (.election, .idle):
      effects.append(.send(.ok, to: peer, after: nil))
      self.elect(now, &effects)
    case (.ok, .electing):
      // Long enough for the one that answered to hear nothing from above, and for its word to come.
      self.role = .waiting(for: peer, deadline: now + self.settings.answerTimeout * 3)
    case (.ok, _): break
    case (.coordinator, _) where isHigher: self.follow(peer, now)
    case (.heartbeat, .following(let leader, _)) where self.settings.rank(of: leader) > self.settings.rank(of: peer): break
    case (.heartbeat, _) where isHigher: self.follow(peer, now)
    case (.coordinator, .leading), (.heartbeat, .leading): effects.append(.send(.coordinator, to: peer, after: nil))
    case (.coordinator, _): self.elect(now, &effects)
    // A lower leader hears of a higher one from that one itself.
    case (.heartbeat, .following), (.heartbeat, .electing), (.heartbeat, .waiting): break
    case (.heartbeat, .idle): self.elect(now, &effects)
    }
  }

  private mutating func follow(_ leader: NodeID, _ now: Instant) {
    self.role = .following(leader, SilenceDetector(timeout: self.settings.silenceTimeout, heard: now))
  }

  private mutating func advance(_ now: Instant, _ effects: inout [Effect]) {
    guard let deadline = self.nextDeadline, now >= deadline else { return }
    switch self.role {
    case .idle: break
    case .electing: self.lead(now, &effects)
    case .waiting, .following: self.elect(now, &effects)
    case .leading:
      for peer in self.settings.others { effects.append(.send(.heartbeat, to: peer, after: nil)) }
      self.role = .leading(heartbeatAt: now + self.settings.heartbeatInterval)
    }
  }

  private mutating func lose(_ peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    switch self.role {
    case .following(peer, _), .waiting(for: peer, _): self.elect(now, &effects)
    case .electing(var unanswered, let deadline):
      unanswered.removeAll { $0 == peer }
      self.role = .electing(unanswered: unanswered, deadline: deadline)
      if unanswered.isEmpty { self.lead(now, &effects) }
    case .idle, .following, .waiting, .leading: break
    }
  }

  private mutating func elect(_ now: Instant, _ effects: inout [Effect]) {
    let higher = Array(self.settings.higher)
    if higher.isEmpty { return self.lead(now, &effects) }
    self.role = .electing(unanswered: higher, deadline: now + self.settings.answerTimeout)
    for peer in higher { effects.append(.send(.election, to: peer, after: nil)) }
  }

  private mutating func lead(_ now: Instant, _ effects: inout [Effect]) {
    self.role = .leading(heartbeatAt: now + self.settings.heartbeatInterval)
    for peer in self.settings.others { effects.append(.send(.coordinator, to: peer, after: nil)) }
  }
}

extension Bully.Message {
  public var isResponse: Bool { self == .ok }
}
