import Base
import Model

/// An election among nodes that only send each other messages: what Bully, Ring, Paxos, Raft, leases and ZooKeeper's election have in
/// common, so that one network, one failure detector and one set of faults serves them all.
///
/// A new life of a process is a new value, made from what was saved, whose first input is `started`.
public protocol ElectionAlgorithm: ElectionMachine where Input == ElectionInput<Message>, Effect == ElectionEffect<Message, Saved> {
  associatedtype Message: ElectionMessage
  /// What must outlive the process.
  associatedtype Saved: BytesRepresentable

  /// What a leader's writes have to pass for somebody to take them.
  var authority: WriteAuthority { get }
  /// The highest ballot this node has promised to serve: it confirms no write of an earlier one.
  var promisedBallot: Int64 { get }
}

/// What happens to a node of an election.
public enum ElectionInput<Message: Sendable>: Sendable {
  /// The process runs. First, and only once.
  case started
  case received(Message, from: NodeID)
  /// Time has passed: at least until `nextDeadline`.
  case timerFired
  /// The peer's system says that its process ended, or that nobody listens there: a strong hint, and never said of a peer that is merely
  /// silent.
  case peerGone(NodeID)
  /// What the token stands for is on disk.
  case saved(PersistToken)
}

/// What a node of an election wants done, in this order.
public enum ElectionEffect<Message: Sendable, Saved: Sendable>: Sendable {
  /// Send, but not before what the token stands for is on disk. Messages may be lost, and overtake one another.
  case send(Message, to: NodeID, after: PersistToken?)
  /// Write in the place of what was saved before, sync, and report the token.
  case save(Saved, PersistToken)
  /// This node has changed its mind about who leads.
  case leaderChanged(LeaderClaim?)
}

/// What keeps a leader that was deposed without knowing it from doing harm.
public enum WriteAuthority: Hashable, Sendable {
  /// Nothing: whoever believes that it leads writes.
  case belief
  /// A write counts once a majority has confirmed it, and nobody confirms one of an earlier ballot than it has promised to serve.
  case majority
  /// Whatever is written to refuses ballots below the highest it has seen: fencing tokens.
  case fencing
}

/// A message of an election, as bytes: what goes over a real wire is counted in the simulated one.
public protocol ElectionMessage: BytesRepresentable, Hashable {
  /// A word or two for diagrams, as the algorithm's paper has it.
  var name: String { get }
  /// Whether it travels on a connection that its receiver opened. Any other message needs a connection from its sender.
  var isResponse: Bool { get }
}
