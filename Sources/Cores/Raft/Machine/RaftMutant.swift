/// Deliberate bugs, to see whether the tests notice. Only builds with `APUS_MUTANTS` (debug builds) can switch them on; in others the
/// questions below are constants, and nothing is left of them.
public struct RaftMutant: OptionSet, Hashable, Sendable {
  public var rawValue: UInt32
  public init(rawValue: UInt32) { self.rawValue = rawValue }

  /// A follower takes fetched entries though the leader's log has another term before them.
  public static let skipsLogMatching = RaftMutant(rawValue: 1 << 0)
  /// A restarted replica has forgotten its vote.
  public static let forgetsVote = RaftMutant(rawValue: 1 << 1)
  /// Messages do not wait for the hard state to be on disk.
  public static let sendsBeforePersist = RaftMutant(rawValue: 1 << 2)
  /// A leader commits entries of earlier terms by counting replicas.
  public static let commitsEarlierTerms = RaftMutant(rawValue: 1 << 3)
  /// A leader counts what it has not on disk, and a follower fetches from what it has not on disk.
  public static let countsUnsynced = RaftMutant(rawValue: 1 << 4)
  /// A follower that hears its leader gives pre-votes.
  public static let ignoresStickiness = RaftMutant(rawValue: 1 << 5)
  /// A leader stays though nobody fetches.
  public static let forgetsCheckQuorum = RaftMutant(rawValue: 1 << 6)
  /// A follower cuts its log where the leader says, even below the high watermark.
  public static let truncatesCommitted = RaftMutant(rawValue: 1 << 7)
  /// A leader begins a voter change before the last one is committed.
  public static let overlapsVoterChanges = RaftMutant(rawValue: 1 << 8)
  /// Observers count for the high watermark.
  public static let countsObservers = RaftMutant(rawValue: 1 << 9)
  /// A read is answered without a round of confirmation.
  public static let readsUnconfirmed = RaftMutant(rawValue: 1 << 10)
  /// A read is confirmed by fetches that came after it, though they may have been sent before it.
  public static let confirmsReadsByFetch = RaftMutant(rawValue: 1 << 11)
  /// A vote is given without a look at the candidate's log.
  public static let ignoresLogEnd = RaftMutant(rawValue: 1 << 12)
  /// A restarted candidate or leader goes on in its term.
  public static let resumesCandidacy = RaftMutant(rawValue: 1 << 13)
  /// Truncation leaves the voters of a removed entry in force.
  public static let keepsTruncatedVoters = RaftMutant(rawValue: 1 << 14)
  /// One vote less than a majority elects.
  public static let countsMinority = RaftMutant(rawValue: 1 << 15)
  /// A leader starts voter changes before an entry of its term is committed (the bug found in Raft's single-server changes in 2015).
  public static let changesVotersEarly = RaftMutant(rawValue: 1 << 16)
  /// Timeouts stay as configured, however slow the disk or the network is.
  public static let timeoutsDoNotAdapt = RaftMutant(rawValue: 1 << 17)

  // These need an operator's mistake to show. `ConflictTests` finds them.

  /// A restarted replica lets a leader truncate what it knew to be committed.
  public static let forgetsCommitAtRestart: RaftMutant = RaftMutant(rawValue: 1 << 18)
  /// A leader takes a log with the same term numbers for a prefix of its own.
  public static let ignoresTermStamps: RaftMutant = RaftMutant(rawValue: 1 << 19)
  /// A second process with a voter's node ID counts as that voter.
  public static let countsDuplicateVoter: RaftMutant = RaftMutant(rawValue: 1 << 20)
  /// A voter from before a recovery stands in a term after it.
  public static let supersededVoterStands: RaftMutant = RaftMutant(rawValue: 1 << 21)
  /// A voter with an empty disk follows the first leader that it hears of.
  public static let followsDeposedLeader: RaftMutant = RaftMutant(rawValue: 1 << 25)
  /// A voter with an empty disk confirms the reads of a leader that has other static voters.
  public static let confirmsOtherQuorum: RaftMutant = RaftMutant(rawValue: 1 << 26)
  /// A leader counts the fetches of a voter that has other static voters.
  public static let countsOtherQuorum: RaftMutant = RaftMutant(rawValue: 1 << 27)
  /// A replica votes for a candidate that has other static voters.
  public static let electsOtherQuorum: RaftMutant = RaftMutant(rawValue: 1 << 28)

  // These need connections that open in one direction only.

  /// A voter that nobody can connect to gets pre-votes, and is named as a successor.
  public static let electsUnreachableVoter: RaftMutant = RaftMutant(rawValue: 1 << 22)
  /// Fetches confirm no reads.
  public static let confirmsOnlyByOwnConnections: RaftMutant = RaftMutant(rawValue: 1 << 23)
  /// A candidate gets no vote from a voter that it cannot connect to.
  public static let votesOnlyByOwnConnections: RaftMutant = RaftMutant(rawValue: 1 << 24)

  /// By their names.
  public static let named: [String: RaftMutant] = [
    "skipsLogMatching": .skipsLogMatching,
    "forgetsVote": .forgetsVote,
    "sendsBeforePersist": .sendsBeforePersist,
    "commitsEarlierTerms": .commitsEarlierTerms,
    "countsUnsynced": .countsUnsynced,
    "ignoresStickiness": .ignoresStickiness,
    "forgetsCheckQuorum": .forgetsCheckQuorum,
    "truncatesCommitted": .truncatesCommitted,
    "overlapsVoterChanges": .overlapsVoterChanges,
    "countsObservers": .countsObservers,
    "readsUnconfirmed": .readsUnconfirmed,
    "confirmsReadsByFetch": .confirmsReadsByFetch,
    "ignoresLogEnd": .ignoresLogEnd,
    "resumesCandidacy": .resumesCandidacy,
    "keepsTruncatedVoters": .keepsTruncatedVoters,
    "countsMinority": .countsMinority,
    "changesVotersEarly": .changesVotersEarly,
    "timeoutsDoNotAdapt": .timeoutsDoNotAdapt,
    "electsUnreachableVoter": .electsUnreachableVoter,
    "confirmsOnlyByOwnConnections": .confirmsOnlyByOwnConnections,
    "votesOnlyByOwnConnections": .votesOnlyByOwnConnections,
  ]
}
