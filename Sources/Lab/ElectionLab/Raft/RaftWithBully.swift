import Base
import Election
import ElectionVariants
import Model
import Raft

/// Raft while there is a majority; when there has been no leader for `patience`, those that are left choose an acting one by Bully. It
/// steps down as soon as it hears of a leader that Raft has elected.
///
/// - Assumes: as Raft while there is a majority, as Bully without one.
/// - Guarantees: always somebody who leads, after `patience`. The price is Bully's: an acting leader knows of no others, and what it
///   decides in a minority contradicts what the majority decides meanwhile.
public struct RaftWithBully: ElectionAlgorithm {
  /// What one of the two says.
  public enum Message: ElectionMessage {
    case raft(RaftMessage)
    case bully(Bully.Message)
  }
  public typealias Saved = RaftSaved

  private let settings: ElectionSettings
  public let patience: Duration
  private var replica: RaftReplica
  private var bully: Bully?
  private var leaderlessSince: Instant?
  private var reported: LeaderClaim?

  public init(_ settings: ElectionSettings, saved: Saved?, seed: UInt64, now: Instant) {
    self.settings = settings
    self.patience = settings.silenceTimeout * 3
    self.replica = RaftReplica(settings, usesPreVote: true, saved: saved, seed: seed, now: now)
    self.leaderlessSince = now
  }

  private var isActing: Bool { self.replica.leaderClaim == nil && self.bully?.leaderClaim?.leader == self.settings.node }
  public var authority: WriteAuthority { self.isActing ? .belief : .majority }
  public var promisedBallot: Int64 { Int64(self.replica.machine.term.rawValue) }
  public var leaderClaim: LeaderClaim? { self.replica.leaderClaim ?? self.bully?.leaderClaim }

  private var fallbackAt: Instant? { self.bully == nil ? self.leaderlessSince.map { $0 + self.patience } : nil }
  public var nextDeadline: Instant? {
    [self.replica.machine.nextDeadline, self.bully?.nextDeadline, self.fallbackAt].compactMap { $0 }.min()
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started: self.tellRaft(.started, now, &effects)
    case .received(.raft(let message), let peer): self.tellRaft(.received(message, from: peer), now, &effects)
    case .received(.bully(let message), let peer):
      // Whoever has a leader needs no other, and the acting one will hear of it.
      guard self.replica.leaderClaim == nil else { return }
      self.beginBully(now, &effects)
      self.tellBully(.received(message, from: peer), now, &effects)
    case .timerFired:
      self.tellRaft(.timerFired, now, &effects)
      if let fallbackAt, now >= fallbackAt { self.beginBully(now, &effects) }
      self.tellBully(.timerFired, now, &effects)
    case .peerGone(let peer):
      self.tellRaft(.peerGone(peer), now, &effects)
      self.tellBully(.peerGone(peer), now, &effects)
    case .saved(let token): self.tellRaft(.saved(token), now, &effects)
    }
    if self.replica.leaderClaim == nil {
      self.leaderlessSince = self.leaderlessSince ?? now
    } else {
      (self.leaderlessSince, self.bully) = (nil, nil)
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  private mutating func beginBully(_ now: Instant, _ effects: inout [Effect]) {
    guard self.bully == nil else { return }
    self.bully = Bully(self.settings)
    self.tellBully(.started, now, &effects)
  }

  private mutating func tellRaft(_ input: ElectionInput<RaftMessage>, _ now: Instant, _ effects: inout [Effect]) {
    var wanted: [RaftReplica.Effect] = []
    self.replica.handle(input, now: now, into: &wanted)
    _ = self.replica.takeCommitted()
    for effect in wanted {
      switch effect {
      case .send(let message, let peer, let after): effects.append(.send(.raft(message), to: peer, after: after))
      case .save(let saved, let token): effects.append(.save(saved, token))
      case .leaderChanged: break
      }
    }
  }

  private mutating func tellBully(_ input: ElectionInput<Bully.Message>, _ now: Instant, _ effects: inout [Effect]) {
    var wanted: [Bully.Effect] = []
    self.bully?.handle(input, now: now, into: &wanted)
    for case .send(let message, let peer, _) in wanted { effects.append(.send(.bully(message), to: peer, after: nil)) }
  }
}

extension RaftWithBully.Message {
  public var isResponse: Bool {
    switch self {
    case .raft(let message): message.isResponse
    case .bully(let message): message.isResponse
    }
  }

  public var name: String {
    switch self {
    case .raft(let message): message.name
    case .bully(let message): message.name
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .raft(let message):
      bytes.write(0 as UInt8)
      message.write(to: &bytes)
    case .bully(let message):
      bytes.write(1 as UInt8)
      message.write(to: &bytes)
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    switch try bytes.readByte() {
    case 0: self = .raft(try RaftMessage(from: &bytes))
    case 1: self = .bully(try Bully.Message(from: &bytes))
    case let other: throw .unknownCase(other)
    }
  }
}
