import Model

/// What every answer says besides what was asked for: whether it went well, and who leads as far as the answerer knows.
public struct QuorumStatus: Hashable, Sendable {
  public var error: ErrorCode
  public var term: Term
  public var leader: NodeID?
  /// Where the leader is reached, at the listener of the quorum.
  public var leaderAddress: Address?
  public init(error: ErrorCode = .none, term: Term, leader: NodeID? = nil, leaderAddress: Address? = nil) {
    (self.error, self.term, self.leader, self.leaderAddress) = (error, term, leader, leaderAddress)
  }
}

/// An answer. On the way out `Entries` and `Chunk` say what the driver is to read from its disk, on the way in what came.
public struct RaftAnswer<Entries: Hashable & Sendable, Chunk: Hashable & Sendable>: Hashable, Sendable {
  public enum Body: Hashable, Sendable {
    /// Nothing but the status: errors, and requests that ask for nothing.
    case status
    case vote(isGranted: Bool)
    case fetch(FetchAnswer<Entries>)
    case fetchSnapshot(Chunk)
    case versions(SupportedVersions)
  }
  public var status: QuorumStatus
  public var body: Body
  /// The responding replica runs Apache Kafka.
  public var isFromKafka: Bool = false
  /// In a Vote response: the responder is a candidate that cannot connect to the sender, and this is its request.
  public var reverseVote: VoteRequest?
  /// In a BeginQuorumEpoch response: the follower's own connections to the leader fail.
  public var cannotReachLeader: Bool = false
  public init(_ status: QuorumStatus, _ body: Body = .status) { (self.status, self.body) = (status, body) }
}

/// An answer to be sent.
public typealias OutgoingAnswer = RaftAnswer<EntryRange, ChunkRange>
/// An answer that came.
public typealias IncomingAnswer = RaftAnswer<EntryRun, SnapshotChunk>

/// What a leader answers to a fetch.
public struct FetchAnswer<Entries: Hashable & Sendable>: Hashable, Sendable {
  public enum Content: Hashable, Sendable {
    /// Nothing new but perhaps the high watermark.
    case nothing
    case entries(Entries)
    /// The replica's log parts from the leader's: the leader's term not above the replica's last, and where it ends.
    case diverging(LogEnd)
    /// What comes next is in this snapshot only.
    case snapshot(LogEnd)
  }
  public var highWatermark: LogIndex
  public var logStart: LogIndex
  public var content: Content
  /// For voters: the leader's latest round of read confirmation, which the next fetch repeats. Zero from Kafka and older versions.
  public var readRound: UInt64 = 0
  /// For voters: the voters that do not respond to the leader's requests.
  public var unreachableVoters: [NodeID] = []
  /// The voters that the leader was configured with, in order. The driver adds them. Empty from Kafka and older versions.
  public var staticVoters: [NodeID] = []
  public init(highWatermark: LogIndex, logStart: LogIndex, content: Content) {
    (self.highWatermark, self.logStart, self.content) = (highWatermark, logStart, content)
  }
}

/// Entries to read from the log: whole batches from `start` on, at least one, as many as fit in `bytesMax`, none at `end` or beyond.
public struct EntryRange: Hashable, Sendable {
  public var start: LogIndex
  public var end: LogIndex
  public var bytesMax: Int32
  public init(start: LogIndex, end: LogIndex, bytesMax: Int32) { (self.start, self.end, self.bytesMax) = (start, end, bytesMax) }
}

/// Bytes to read from a snapshot: from `position` on, at least one, at most `bytesMax`.
public struct ChunkRange: Hashable, Sendable {
  public var snapshot: SnapshotInfo
  public var position: Int64
  public var bytesMax: Int32
  public init(snapshot: SnapshotInfo, position: Int64, bytesMax: Int32) {
    (self.snapshot, self.position, self.bytesMax) = (snapshot, position, bytesMax)
  }
}

/// Bytes of a snapshot.
public struct SnapshotChunk: Hashable, Sendable {
  /// The snapshot and how large it is in all.
  public var snapshot: SnapshotInfo
  public var position: Int64
  public var byteCount: Int64
  public var payload: PayloadID
  public init(snapshot: SnapshotInfo, position: Int64, byteCount: Int64, payload: PayloadID) {
    (self.snapshot, self.position, self.byteCount, self.payload) = (snapshot, position, byteCount, payload)
  }
}
