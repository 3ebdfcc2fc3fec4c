import Base
import Election
import Model
import Raft
import Testing

/// The replicas here have an election timeout of 1 s and a fetch timeout of 2 s.
@Suite struct SlowDiskTests {
  /// Wins a pre-vote. The replica's own vote is not on disk yet.
  private func winPreVote(_ replica: inout Replica) throws -> PersistToken {
    while replica.machine.role != .preCandidate { replica.passToDeadline() }
    replica.calls = replica.calls.suffix(2)
    replica.reply(from: 2, .preVote, QuorumStatus(term: replica.machine.term), .vote(isGranted: true))
    return try #require(replica.effects.persists.last).token
  }

  @Test func anElectionAllowsForTheCandidatesDiskAndTheVoters() throws {
    var replica = Replica(1)
    let token = try self.winPreVote(&replica)
    replica.live(.seconds(10))
    #expect(replica.calls.count { $0.request.kind == .vote } == 2, "held requests are not repeated")
    replica.take(.statePersisted(token))
    replica.live(.seconds(10))
    #expect(replica.machine.role == .candidate && replica.machine.term == Term(1))
  }

  @Test func theSecondElectionWaitsForAVoterThatWasSlowInTheFirst() throws {
    var replica = Replica(1)
    replica.take(.statePersisted(try self.winPreVote(&replica)))
    replica.live(.seconds(10))
    replica.take(.statePersisted(try self.winPreVote(&replica)))
    replica.live(.seconds(10))
    #expect(replica.machine.role == .candidate && replica.machine.term == Term(2))
  }

  @Test func aSplitVoteDoesNotWaitForASlowVoter() throws {
    var replica = Replica(1)
    replica.take(.statePersisted(try self.winPreVote(&replica)))
    replica.live(.seconds(10))
    replica.take(.statePersisted(try self.winPreVote(&replica)))
    replica.ask(.vote(Replica.vote(2, 2)))
    replica.live(.seconds(2))
    #expect(replica.machine.role != .candidate)
  }

  @Test func aVoterThatIsWritingItsVoteGrantsNoOtherPreVote() {
    var replica = Replica(1)
    _ = replica.begin(.vote(Replica.vote(2, 1)))
    #expect(replica.ask(.vote(Replica.vote(3, 1, isPreVote: true)))?.body == .vote(isGranted: false))
    #expect(replica.ask(.vote(Replica.vote(2, 1, isPreVote: true)))?.body == .vote(isGranted: true))
  }

  @Test func noMessageWaitsForTheLeadersIdToBeWritten() {
    var replica = Replica(1)
    replica.ask(.vote(Replica.vote(2, 1)))
    replica.calls = []
    _ = replica.begin(.beginQuorum(Replica.begin(2, 1)))
    #expect(replica.effects.persists.map(\.state.leader) == [NodeID(2)])
    #expect(replica.calls.map(\.after) == [nil])
  }

  @Test func aFollowerKeepsContactDuringASyncAndReportsOnlyFlushedRecords() {
    var replica = Replica(1, state: HardState(term: Term(1)), log: Replica.log([(1, 3)]))
    replica.follow(2, term: 2)
    let (status, body) = Replica.fetched(2, 2, .entries(Replica.run(3, 5, term: 2)))
    replica.reply(from: 2, .fetch, status, body)
    for _ in 0..<20 {
      replica.live(.milliseconds(500))
      let positions = replica.calls.compactMap { call in if case .fetch(let fetch) = call.request { fetch.position } else { nil } }
      guard positions == [LogEnd(term: Term(1), index: LogIndex(3))] else { return #expect(Bool(false), "\(positions)") }
      replica.reply(from: 2, .fetch, status, body)
      #expect(replica.effects.appends.isEmpty)
    }
    #expect(replica.machine.knownLeader == NodeID(2))
  }

  @Test func timeoutsGrowWithTheRoundTripAndShrinkAgain() {
    var replica = Replica(1)
    replica.follow(2, term: 1)
    let (status, body) = Replica.fetched(2, 1, .nothing)
    var allowances: [Duration] = []
    for roundTrip in [0, 700, 700, 700, 0, 0, 0] {
      replica.live(replica.machine.config.fetchWaitMax + .milliseconds(roundTrip))
      replica.reply(from: 2, .fetch, status, body)
      allowances.append(replica.machine.networkAllowance)
    }
    #expect(allowances == [.zero, .zero, .zero, .seconds(2), .seconds(2), .seconds(2), .zero])
  }
}
