import Base
import Election
import Model
import Raft
import Testing

/// Each scenario returns whether the replica stayed safe, so that it can also be run with its mutant.
@Suite("A quorum after an operator's mistake")
struct ConflictTests {
  private static let recovered = RecoveryGap.start(after: Term(3), LogIndex(10)) ?? .zero

  private static func replica(
    _ id: Int32, voters: [Int32] = [1, 2, 3], version: KRaftVersion = .dynamicVoters,
    runs: [(term: Int32, count: Int64)] = [(1, 3), (2, 4)],
    state: HardState = HardState(term: Term(2)), _ mutants: RaftMutant = []
  ) -> Replica {
    let log = Replica.log(runs, voters: voters, version: version)
    return Replica(RaftMachine(config: Replica.config(id), hardState: state, log: log, seed: 7, now: .origin, mutants: mutants))
  }

  private static func end(_ term: Int32, _ index: Int64) -> LogEnd { LogEnd(term: Term(term), index: LogIndex(index)) }

  private static func keepsCommittedEntriesAfterRestart(_ mutants: RaftMutant) -> Bool {
    [.diverging(Self.end(2, 5)), .snapshot(Self.end(3, 6))].allSatisfy { (content: FetchAnswer<EntryRun>.Content) in
      var replica = Self.replica(1, mutants)
      replica.machine.restoreCommit(Self.end(2, 6))
      replica.follow(2, term: 3)
      FollowerTests.reply(&replica, content)
      return replica.machine.log.end == Self.end(2, 7) && replica.traces.contains(.mustStop(.leaderLacksEntries(leader: NodeID(2))))
    }
  }

  private static func rejectsOtherHistory(_ mutants: RaftMutant) -> Bool {
    var leader = Self.replica(1, mutants)
    leader.win()
    leader.machine.stampOwnTerm(TermStamp(term: Term(3), value: 1000))
    var fetch = Replica.fetch(2, 3, (3, 8))
    fetch.lastTermStamp = 2000
    let isRejected = leader.ask(.fetch(fetch))?.status.error == .invalidRequest && leader.machine.highWatermark == .zero
    let isReported = leader.traces.contains(.conflict(.replicaHasOtherEntries(NodeID(2))))
    fetch.lastTermStamp = 1000
    leader.ask(.fetch(fetch))
    return isRejected && isReported && leader.machine.highWatermark == LogIndex(8)
  }

  /// A static leader whose voter 2 has fetched up to 7 of 8, and a fetch up to 8 from another directory.
  private static func leaderWithRival(_ mutants: RaftMutant = []) -> (Replica, FetchRequest) {
    var leader = Self.replica(1, version: .staticVoters, mutants)
    leader.win()
    leader.ask(.fetch(Replica.fetch(2, 3, (2, 7))))
    leader.calls = []
    var rival = Replica.fetch(2, 3, (3, 8))
    rival.replica.directory = KafkaUUID(high: 9, low: 9)
    return (leader, rival)
  }

  private static func ignoresSecondProcess(_ mutants: RaftMutant) -> Bool {
    var (leader, rival) = Self.leaderWithRival(mutants)
    guard leader.ask(.fetch(rival))?.status.error == .requestTimedOut else { return false }
    leader.reply(from: 2, .beginQuorum, QuorumStatus(error: .invalidVoterKey, term: Term(3), leader: NodeID(1)))
    var vote = Replica.vote(2, 4, log: (3, 8))
    vote.candidate = rival.replica
    return leader.ask(.fetch(rival))?.status.error == .duplicateVoter && leader.ask(.vote(vote))?.status.error == .duplicateVoter
      && leader.machine.highWatermark == .zero && leader.machine.role == .leader
  }

  private static func supersededVoterWaits(_ mutants: RaftMutant) -> Bool {
    var old = Self.replica(2, mutants)
    old.take(.timerFired)
    old.reply(from: 1, .fetch, QuorumStatus(error: .fencedLeaderEpoch, term: Self.recovered.term, leader: NodeID(1)))
    old.sync()
    // The recovered controller is gone before it has sent its snapshot, and this voter restarts.
    var restarted = Self.replica(2, state: old.machine.hardState, mutants)
    restarted.live(.seconds(30))
    return !restarted.hasCall(.preVote, to: 3)
  }

  /// Voter 2 was paused as the leader of term 4. Voter 3 and this one's former disk have moved on to term 5.
  private static func newcomerRejectsDeposedLeader(_ mutants: RaftMutant) -> Bool {
    var replica = Self.staticReplica(HardState(isNewcomer: true), mutants)
    replica.take(.timerFired)
    replica.reply(from: 2, .fetch, QuorumStatus(error: .fencedLeaderEpoch, term: Term(4), leader: NodeID(2)))
    let confirmation = replica.ask(.beginQuorum(Replica.begin(2, 4)))
    guard replica.machine.role != .follower, confirmation?.status.error == .brokerNotAvailable else { return false }
    replica.ask(.vote(Replica.vote(3, 5, log: (5, 9), isPreVote: true)))
    guard replica.ask(.beginQuorum(Replica.begin(2, 4)))?.status.error == .fencedLeaderEpoch else { return false }
    replica.follow(3, term: 6)
    return replica.machine.role == .follower
  }

  private static func staticReplica(_ state: HardState, _ mutants: RaftMutant) -> Replica {
    let log = LogSummary(voters: Replica.voters([1, 2, 3], .staticVoters), version: .staticVoters)
    return Replica(RaftMachine(config: Replica.config(1), hardState: state, log: log, seed: 7, now: .origin, mutants: mutants))
  }

  /// With five voters, 4 and 5 may have replaced leader 2, together with this one's former disk.
  private static func newcomerConfirmsOnlyItsQuorum(_ mutants: RaftMutant) -> Bool {
    ([[1, 2, 3], [1, 2, 3, 4, 5]] as [[Int32]]).allSatisfy { voters in
      var replica = Self.staticReplica(HardState(isNewcomer: true), mutants)
      replica.ask(.vote(Replica.vote(3, 4, log: (3, 9), isPreVote: true)))
      // Its search for a leader.
      replica.calls.removeAll()
      guard replica.ask(.beginQuorum(Replica.begin(2, 4)))?.status.error == .brokerNotAvailable else { return false }
      var fetched = FetchAnswer<EntryRun>(highWatermark: .zero, logStart: .zero, content: .entries(Replica.run(0, 2, term: 4)))
      fetched.staticVoters = voters.map { NodeID($0) }
      replica.reply(from: 2, .fetch, QuorumStatus(term: Term(4), leader: NodeID(2)), .fetch(fetched))
      replica.sync()
      return replica.ask(.beginQuorum(Replica.begin(2, 4)))?.status.error == (voters.count == 3 ? ErrorCode.none : .brokerNotAvailable)
    }
  }

  private static func leaderCountsOnlyItsQuorum(_ mutants: RaftMutant) -> Bool {
    ([[], [1, 2, 3], [1, 2], [-1]] as [[Int32]]).allSatisfy { voters in
      var replica = Self.staticReplica(HardState(), mutants)
      replica.win()
      var fetch = Replica.fetch(2, 1, (1, replica.machine.log.endIndex.rawValue))
      fetch.staticVoters = voters.map { NodeID($0) }
      replica.ask(.fetch(fetch))
      return (replica.machine.highWatermark > .zero) == (voters.isEmpty || voters.count == 3)
    }
  }

  private static func electsOnlyInItsQuorum(_ mutants: RaftMutant) -> Bool {
    ([[], [1, 2, 3], [1, 2, 3, 4, 5]] as [[Int32]]).allSatisfy { voters in
      var replica = Self.staticReplica(HardState(), mutants)
      var vote = Replica.vote(2, 4, log: (3, 9), isPreVote: true)
      vote.staticVoters = voters.map { NodeID($0) }
      return replica.ask(.vote(vote))?.body == .vote(isGranted: voters.count != 5)
    }
  }

  private static let scenarios: [(mutant: RaftMutant, isSafe: @Sendable (RaftMutant) -> Bool)] = [
    (.forgetsCommitAtRestart, { Self.keepsCommittedEntriesAfterRestart($0) }), (.ignoresTermStamps, { Self.rejectsOtherHistory($0) }),
    (.countsDuplicateVoter, { Self.ignoresSecondProcess($0) }), (.supersededVoterStands, { Self.supersededVoterWaits($0) }),
    (.followsDeposedLeader, { Self.newcomerRejectsDeposedLeader($0) }),
    (.confirmsOtherQuorum, { Self.newcomerConfirmsOnlyItsQuorum($0) }), (.countsOtherQuorum, { Self.leaderCountsOnlyItsQuorum($0) }),
    (.electsOtherQuorum, { Self.electsOnlyInItsQuorum($0) }),
  ]

  @Test("Stays safe, and each mutant does not", arguments: 0..<8)
  func scenario(_ index: Int) {
    let (mutant, isSafe) = Self.scenarios[index]
    #expect(isSafe([]) && !mutant.isEmpty)
    #if APUS_MUTANTS
      #expect(!isSafe(mutant))
    #endif
  }

  @Test("Uncommitted entries are still truncated, and a stored commit of another log is ignored")
  func truncation() {
    for stored in [Self.end(2, 5), Self.end(1, 6), Self.end(2, 99)] {
      var replica = Self.replica(1)
      replica.machine.restoreCommit(stored)
      replica.follow(2, term: 3)
      FollowerTests.reply(&replica, .diverging(Self.end(2, 5)))
      #expect(replica.machine.log.end == Self.end(2, 5))
    }
  }

  @Test("A rejected replica stops, and an observer forgets the leader's term")
  func rejected() {
    for (error, conflict) in [
      (ErrorCode.invalidRequest, QuorumConflict.leaderLacksEntries(leader: NodeID(2))), (.duplicateVoter, .duplicateNodeID),
    ] {
      var observer = Self.replica(4)
      observer.follow(2, term: 9)
      observer.reply(from: 2, .fetch, QuorumStatus(error: error, term: Term(9), leader: NodeID(2)))
      #expect(observer.traces.contains(.mustStop(conflict)))
      #expect(observer.machine.hardStateAfterConflict == HardState(term: Term(2)))
    }
  }

  @Test("An earlier term stops a replica at once only if the only voter leads it", arguments: [[Int32(1)], [1, 2, 3]])
  func earlierTerm(voters: [Int32]) {
    var observer = Self.replica(4, voters: voters, state: HardState(term: Term(2), leader: NodeID(1)))
    observer.take(.timerFired)
    observer.reply(from: 1, .fetch, QuorumStatus(error: .unknownLeaderEpoch, term: Term(1), leader: NodeID(1)))
    #expect(observer.traces.contains(.mustStop(.outdatedLeader(NodeID(1), Term(1)))) == (voters.count == 1))
  }

  @Test("A replaced disk becomes the static voter once the process at the voter's address confirms it")
  func replacedDisk() {
    var (leader, rival) = Self.leaderWithRival()
    leader.ask(.fetch(rival))
    leader.reply(from: 2, .beginQuorum, QuorumStatus(term: Term(3), leader: NodeID(1)))
    leader.ask(.fetch(rival))
    #expect(leader.machine.highWatermark == LogIndex(8))
  }

  @Test("Auto-join cannot remove a voter that still runs")
  func autoJoin() {
    var leader = Self.replica(1)
    leader.win()
    var rival = Replica.fetch(2, 3, (3, 8))
    rival.replica.directory = KafkaUUID(high: 9, low: 9)
    leader.ask(.fetch(rival))
    leader.pass(.milliseconds(1))
    leader.ask(.fetch(Replica.fetch(2, 3, (3, leader.machine.log.endIndex.rawValue))))
    let removal = RaftRequest.removeVoter(RemoveVoterRequest(clusterID: "c", voter: Replica.key(2)))
    #expect(leader.ask(removal)?.status.error == .duplicateVoter)
    #expect(leader.machine.log.voters.contains(Replica.key(2)))
  }

  @Test("The recovered snapshot is fetched, but not by a process that has served the old log", arguments: [false, true])
  func recoveredSnapshot(hasServed: Bool) {
    var observer = Self.replica(4, runs: [(3, 7)], state: HardState(term: Term(3)))
    observer.follow(2, term: 3)
    if hasServed { FollowerTests.reply(&observer, watermark: 7, .nothing) }
    observer.calls = []
    observer.follow(2, term: Self.recovered.term.rawValue)
    let (status, body) = Replica.fetched(2, Self.recovered.term.rawValue, .snapshot(Self.recovered))
    observer.reply(from: 2, .fetch, status, body)
    #expect(observer.traces.contains(.mustStop(.recoveredWhileRunning)) == hasServed)
    #expect(observer.traces.contains(.snapshotDownloadBegan(Self.recovered)) != hasServed)
  }
}
