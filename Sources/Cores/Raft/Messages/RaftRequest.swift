import Model

/// What replicas ask of each other, and what tools ask of the leader.
public enum RaftRequest: Hashable, Sendable {
  case vote(VoteRequest)
  case beginQuorum(BeginQuorumRequest)
  case endQuorum(EndQuorumRequest)
  case fetch(FetchRequest)
  case fetchSnapshot(FetchSnapshotRequest)
  case addVoter(AddVoterRequest)
  case removeVoter(RemoveVoterRequest)
  case updateVoter(UpdateVoterRequest)
  /// ApiVersions: which versions of `kraft.version` does the node support?
  case versions

  public var kind: RequestKind {
    switch self {
    case .vote(let vote): vote.isPreVote ? .preVote : .vote
    case .beginQuorum: .beginQuorum
    case .endQuorum: .endQuorum
    case .fetch: .fetch
    case .fetchSnapshot: .fetchSnapshot
    case .addVoter: .addVoter
    case .removeVoter: .removeVoter
    case .updateVoter: .updateVoter
    case .versions: .versions
    }
  }
}

/// The kinds of requests, for traces.
public enum RequestKind: Hashable, Sendable {
  case preVote, vote, beginQuorum, endQuorum, fetch, fetchSnapshot, addVoter, removeVoter, updateVoter, versions
  /// Of this node's own controller.
  case raiseVersion
}

/// Asks for a vote, or whether one would be given (KIP-996).
public struct VoteRequest: Hashable, Sendable {
  /// The sender's decision on a `RaftAnswer.reverseVote` of `voter` in `term`.
  public struct Ballot: Hashable, Sendable {
    public var isPreVote: Bool
    public var isGranted: Bool
    public init(isPreVote: Bool, isGranted: Bool) { (self.isPreVote, self.isGranted) = (isPreVote, isGranted) }
  }

  public var clusterID: String?
  /// For whom it is meant; nil from old versions.
  public var voter: ReplicaKey?
  /// The term stood for; in a pre-vote the candidate's own, not yet incremented.
  public var term: Term
  public var candidate: ReplicaKey
  public var logEnd: LogEnd
  public var isPreVote: Bool
  /// The voters that the candidate was configured with, in order. The driver adds them. Empty from Kafka and older versions.
  public var staticVoters: [NodeID] = []
  /// If set, the request delivers a vote and asks for none.
  public var ballot: Ballot?
  public init(clusterID: String?, voter: ReplicaKey?, term: Term, candidate: ReplicaKey, logEnd: LogEnd, isPreVote: Bool) {
    (self.clusterID, self.voter, self.term) = (clusterID, voter, term)
    (self.candidate, self.logEnd, self.isPreVote) = (candidate, logEnd, isPreVote)
  }
}

/// A leader makes itself known to a voter that does not fetch from it.
public struct BeginQuorumRequest: Hashable, Sendable {
  public var clusterID: String?
  public var voter: ReplicaKey?
  public var term: Term
  public var leader: NodeID
  public var endpoints: [Endpoint]
  public init(clusterID: String?, voter: ReplicaKey?, term: Term, leader: NodeID, endpoints: [Endpoint]) {
    (self.clusterID, self.voter, self.term, self.leader, self.endpoints) = (clusterID, voter, term, leader, endpoints)
  }
}

/// A leader lays its office down.
public struct EndQuorumRequest: Hashable, Sendable {
  public var clusterID: String?
  public var term: Term
  public var leader: NodeID
  /// Who should stand, the most caught up first.
  public var successors: [ReplicaKey]
  public var endpoints: [Endpoint]
  public init(clusterID: String?, term: Term, leader: NodeID, successors: [ReplicaKey], endpoints: [Endpoint]) {
    (self.clusterID, self.term, self.leader, self.successors, self.endpoints) = (clusterID, term, leader, successors, endpoints)
  }
}

/// A replica asks for what comes after its log. It says by it that everything below `position.index` is on its disk.
public struct FetchRequest: Hashable, Sendable {
  public var clusterID: String?
  public var replica: ReplicaKey
  public var term: Term
  public var position: LogEnd
  /// The high watermark the replica knows; it is answered at once if there is a newer one (KIP-1166). Nil from old versions.
  public var highWatermark: LogIndex?
  /// The `TermStamp` of `position.term`; nil if the replica does not know it, or is Kafka or an older Apus.
  public var lastTermStamp: Int64?
  /// The latest `FetchAnswer.readRound` that the replica has received in `term`.
  public var readRound: UInt64 = 0
  /// As in `VoteRequest`. A replica of a static quorum that was given no voters names `NodeID.none`.
  public var staticVoters: [NodeID] = []
  public var waitMax: Duration
  public var bytesMax: Int32
  public init(
    clusterID: String?, replica: ReplicaKey, term: Term, position: LogEnd, highWatermark: LogIndex?, waitMax: Duration, bytesMax: Int32
  ) {
    (self.clusterID, self.replica, self.term, self.position) = (clusterID, replica, term, position)
    (self.highWatermark, self.waitMax, self.bytesMax) = (highWatermark, waitMax, bytesMax)
  }
}

/// A replica asks for the bytes of a snapshot from `position` on.
public struct FetchSnapshotRequest: Hashable, Sendable {
  public var clusterID: String?
  public var replica: ReplicaKey
  public var term: Term
  public var snapshot: LogEnd
  public var position: Int64
  public var bytesMax: Int32
  public init(clusterID: String?, replica: ReplicaKey, term: Term, snapshot: LogEnd, position: Int64, bytesMax: Int32) {
    (self.clusterID, self.replica, self.term) = (clusterID, replica, term)
    (self.snapshot, self.position, self.bytesMax) = (snapshot, position, bytesMax)
  }
}

/// Asks the leader to make a replica that follows already a voter.
public struct AddVoterRequest: Hashable, Sendable {
  public var clusterID: String?
  public var voter: ReplicaKey
  public var endpoints: [Endpoint]
  /// Whether to answer only once the change is committed, or as soon as it is in the leader's log (KIP-1186).
  public var answersWhenCommitted: Bool
  public init(clusterID: String?, voter: ReplicaKey, endpoints: [Endpoint], answersWhenCommitted: Bool = true) {
    (self.clusterID, self.voter, self.endpoints) = (clusterID, voter, endpoints)
    self.answersWhenCommitted = answersWhenCommitted
  }
}

/// Asks the leader to make a voter an observer.
public struct RemoveVoterRequest: Hashable, Sendable {
  public var clusterID: String?
  public var voter: ReplicaKey
  public init(clusterID: String?, voter: ReplicaKey) { (self.clusterID, self.voter) = (clusterID, voter) }
}

/// A voter tells the leader where it is reached now and what it supports.
public struct UpdateVoterRequest: Hashable, Sendable {
  public var clusterID: String?
  public var term: Term
  public var voter: Voter
  public init(clusterID: String?, term: Term, voter: Voter) { (self.clusterID, self.term, self.voter) = (clusterID, term, voter) }
}
