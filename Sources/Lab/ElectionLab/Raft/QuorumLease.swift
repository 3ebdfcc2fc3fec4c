import Base
import Election
import ElectionVariants
import Model
import Raft

/// A lease in a store that is itself replicated by Raft, as Kubernetes keeps it in etcd. Every node is a candidate and a replica.
///
/// - Source: as `Lease`, with the store of `RaftElection`.
/// - Assumes: a majority that is up and timely for progress, and clocks that run at about one speed.
/// - Guarantees: as `Lease`, and the store outlives the loss of a minority.
/// - Costs: those of `Lease`, of Raft's log, and two elections one after the other where the holder kept the log's leader too.
public struct QuorumLease: ElectionAlgorithm {
  /// What candidates and the store say, and what the store's replicas say among themselves.
  public enum Message: ElectionMessage {
    case raft(RaftMessage)
    case lease(LeaseMessage)
  }
  public typealias Saved = RaftSaved

  private let settings: ElectionSettings
  public let isFenced: Bool
  private var replica: RaftReplica
  private var candidate: LeaseCandidate
  private var record = LeaseRecord()
  private var generator: SeededGenerator
  private var reported: LeaderClaim?

  public init(_ settings: ElectionSettings, isFenced: Bool, saved: Saved?, seed: UInt64, now: Instant) {
    (self.settings, self.isFenced) = (settings, isFenced)
    self.generator = SeededGenerator(seed: seed)
    self.replica = RaftReplica(settings, usesPreVote: true, saved: saved, seed: seed, now: now)
    self.candidate = LeaseCandidate(settings, seed: self.generator.next(), now: now)
  }

  public var authority: WriteAuthority { self.isFenced ? .fencing : .belief }
  public var promisedBallot: Int64 { 0 }
  public var leaderClaim: LeaderClaim? { self.candidate.claim }
  public var nextDeadline: Instant? { min(self.candidate.nextDeadline, self.replica.machine.nextDeadline ?? .distantFuture) }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .started: self.tellRaft(.started, now, &effects)
    case .received(.raft(let message), let peer): self.tellRaft(.received(message, from: peer), now, &effects)
    case .received(.lease(let message), let peer):
      if case .record = message {
        self.ask(self.candidate.receive(message, now), now, &effects)
      } else {
        self.serve(message, peer, now, &effects)
      }
    case .timerFired:
      self.tellRaft(.timerFired, now, &effects)
      self.ask(self.candidate.advance(now, using: &self.generator), now, &effects)
    case .peerGone(let peer): self.tellRaft(.peerGone(peer), now, &effects)
    case .saved(let token): self.tellRaft(.saved(token), now, &effects)
    }
    if self.leaderClaim != self.reported {
      self.reported = self.leaderClaim
      effects.append(.leaderChanged(self.leaderClaim))
    }
  }

  /// Asks the store's leader, which may be this node.
  private mutating func ask(_ message: LeaseMessage?, _ now: Instant, _ effects: inout [Effect]) {
    guard let message else { return }
    switch self.replica.leaderClaim?.leader {
    case nil: self.candidate.lose()
    case self.settings.node: self.serve(message, self.settings.node, now, &effects)
    case let leader?: effects.append(.send(.lease(message), to: leader, after: nil))
    }
  }

  /// Reads go through the log like writes, and so are never stale.
  private mutating func serve(_ message: LeaseMessage, _ peer: NodeID, _ now: Instant, _ effects: inout [Effect]) {
    var wanted: [RaftReplica.Effect] = []
    // Who asks the wrong node gets no answer, and asks again in its time.
    if self.replica.propose(.lease(message, from: peer), now: now, into: &wanted) { self.run(wanted, now, &effects) }
  }

  private mutating func tellRaft(_ input: ElectionInput<RaftMessage>, _ now: Instant, _ effects: inout [Effect]) {
    var wanted: [RaftReplica.Effect] = []
    self.replica.handle(input, now: now, into: &wanted)
    self.run(wanted, now, &effects)
  }

  private mutating func run(_ wanted: [RaftReplica.Effect], _ now: Instant, _ effects: inout [Effect]) {
    for effect in wanted {
      switch effect {
      case .send(let message, let peer, let after): effects.append(.send(.raft(message), to: peer, after: after))
      case .save(let saved, let token): effects.append(.save(saved, token))
      case .leaderChanged: break
      }
    }
    for case .lease(let message, let peer) in self.replica.takeCommitted() {
      guard let answer = self.record.answer(message, from: peer), self.replica.isLeader else { continue }
      if peer == self.settings.node {
        self.ask(self.candidate.receive(answer, now), now, &effects)
      } else {
        effects.append(.send(.lease(answer), to: peer, after: nil))
      }
    }
  }
}

extension QuorumLease.Message {
  public var isResponse: Bool {
    switch self {
    case .raft(let message): message.isResponse
    case .lease(let message): message.isResponse
    }
  }

  public var name: String {
    switch self {
    case .raft(let message): message.name
    case .lease(let message): message.name
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .raft(let message):
      bytes.write(0 as UInt8)
      message.write(to: &bytes)
    case .lease(let message):
      bytes.write(1 as UInt8)
      message.write(to: &bytes)
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    switch try bytes.readByte() {
    case 0: self = .raft(try RaftMessage(from: &bytes))
    case 1: self = .lease(try LeaseMessage(from: &bytes))
    case let other: throw .unknownCase(other)
    }
  }
}
