import Base
import Model
import Raft
import Testing

/// Voter 3 sends requests, but does not receive any.
@Suite struct UnreachableVoterTests {
  /// Leader 1, whose requests to voter 3 have been unanswered for a while. Both followers have its whole log.
  private func leader() -> Replica {
    var leader = Replica(1)
    leader.win()
    for _ in 0..<3 {
      while leader.hasCall(.beginQuorum, to: 2) { leader.reply(from: 2, .beginQuorum, QuorumStatus(term: Term(1), leader: NodeID(1))) }
      for voter: Int32 in [2, 3] { leader.ask(.fetch(self.fetch(voter, from: leader))) }
      leader.live(.milliseconds(600))
    }
    for voter: Int32 in [2, 3] { leader.ask(.fetch(self.fetch(voter, from: leader))) }
    return leader
  }

  private func fetch(_ voter: Int32, from leader: Replica, round: UInt64 = 0) -> FetchRequest {
    var fetch = Replica.fetch(voter, 1, (1, leader.machine.log.endIndex.rawValue))
    fetch.readRound = round
    return fetch
  }

  private func fetched(_ leader: Replica) -> [FetchAnswer<EntryRange>] {
    leader.effects.compactMap { effect in
      guard case .answer(_, let answer, _) = effect, case .fetch(let fetch) = answer.body else { return nil }
      return fetch
    }
  }

  private func confirmsRead(_ leader: Replica) -> Bool { leader.effects.contains { if case .confirmRead = $0 { true } else { false } } }

  /// Voter 2, which has heard from leader 1 that voter 3 is unreachable, and then lost that leader.
  private func survivor() -> Replica {
    var replica = Replica(2, state: HardState(term: Term(1)), log: Replica.log([(1, 3)]))
    replica.follow(1, term: 1)
    var fetch = FetchAnswer<EntryRun>(highWatermark: LogIndex(3), logStart: .zero, content: .nothing)
    fetch.unreachableVoters = [NodeID(3)]
    replica.reply(from: 1, .fetch, QuorumStatus(term: Term(1), leader: NodeID(1)), .fetch(fetch))
    while replica.machine.role != .preCandidate { replica.passToDeadline() }
    return replica
  }

  @Test func aReadIsConfirmedOnlyByAFetchThatRepeatsItsRound() throws {
    var leader = self.leader()
    leader.take(.read(ReadID(1)))
    let response = try #require(self.fetched(leader).first)
    #expect(self.fetched(leader).count == 1 && response.unreachableVoters == [NodeID(3)])
    for round in [response.readRound - 1, response.readRound + 1] {
      leader.ask(.fetch(self.fetch(3, from: leader, round: round)))
      #expect(!self.confirmsRead(leader))
    }
    leader.ask(.fetch(self.fetch(9, from: leader, round: response.readRound)))
    #expect(!self.confirmsRead(leader), "an observer confirms nothing")
    leader.ask(.fetch(self.fetch(3, from: leader, round: response.readRound)))
    #expect(self.confirmsRead(leader))
  }

  @Test func theLeaderReportsTheVoterUntilItResponds() throws {
    var leader = self.leader()
    #expect(leader.machine.describe(at: leader.now)?.voters.map(\.isUnreachable) == [false, false, true])
    #expect(!leader.machine.canHandOver)
    leader.reply(from: 3, .beginQuorum, QuorumStatus(term: Term(1), leader: NodeID(1)))
    #expect(leader.machine.describe(at: leader.now)?.voters.map(\.isUnreachable) == [false, false, false])
    #expect(leader.machine.canHandOver)
  }

  @Test func theSurvivorIsElectedOverTheOtherVotersConnection() throws {
    var survivor = self.survivor()
    var other = Replica(3, state: HardState(term: Term(1)), log: Replica.log([(1, 3)]))
    while other.machine.role != .preCandidate { other.passToDeadline() }
    var requestCount = 0
    while let index = other.calls.lastIndex(where: { $0.destination.node == NodeID(2) && $0.request.kind == .preVote }) {
      let call = other.calls.remove(at: index)
      let sent = survivor.ask(call.request)
      let response = try #require(sent)
      var answer = IncomingAnswer(response.status, .vote(isGranted: response.body == .vote(isGranted: true)))
      answer.reverseVote = response.reverseVote
      other.take(.answer(call.id, answer))
      other.sync()
      requestCount += 1
    }
    #expect(survivor.machine.role == .leader && other.machine.knownLeader == NodeID(2))
    #expect(other.machine.hardState.votedFor == Replica.key(2) && requestCount == 3)
  }

  @Test(arguments: [(3, false), (4, true)] as [(Int64, Bool)]) func onlyALongerLogGetsAPreVote(end: Int64, isGranted: Bool) {
    var survivor = self.survivor()
    let response = survivor.ask(.vote(Replica.vote(3, 1, log: (1, end), isPreVote: true)))
    #expect(response?.body == .vote(isGranted: isGranted))
  }

  @Test func aBallotOfAnotherKindOrEpochDoesNotCount() {
    var survivor = self.survivor()
    func ballot(term: Int32, isPreVote: Bool) -> RaftRequest {
      var vote = Replica.vote(3, term, log: (1, 3), isPreVote: true)
      (vote.voter, vote.ballot) = (Replica.key(2), VoteRequest.Ballot(isPreVote: isPreVote, isGranted: true))
      return .vote(vote)
    }
    survivor.ask(ballot(term: 1, isPreVote: true))
    for request in [ballot(term: 1, isPreVote: false), ballot(term: 2, isPreVote: true), ballot(term: 3, isPreVote: false)] {
      survivor.ask(request)
      #expect(survivor.machine.role == .candidate)
    }
    survivor.ask(ballot(term: 2, isPreVote: false))
    #expect(survivor.machine.role == .leader)
  }

  @Test(arguments: [false, true]) func aFollowerReportsFailingFetchesButNotItsOwnPause(wasPaused: Bool) {
    var follower = Replica(2)
    follower.follow(1, term: 1)
    if wasPaused { follower.now = follower.now + .seconds(15) }
    for _ in 0..<(wasPaused ? 0 : 15) {
      follower.live(.seconds(1))
      follower.follow(1, term: 1)
    }
    let response = follower.ask(.beginQuorum(Replica.begin(1, 1)))
    #expect(response?.cannotReachLeader == !wasPaused)
  }

  @Test func aLeaderHandsOverIfAVoterCannotConnectToIt() throws {
    var leader = self.leader()
    var answer = IncomingAnswer(QuorumStatus(term: Term(1), leader: NodeID(1)))
    answer.cannotReachLeader = true
    leader.take(.answer(try #require(leader.calls.last { $0.destination.node == NodeID(3) }).id, answer))
    #expect(leader.traces.contains(.resigned(Term(1), .unreachable(from: NodeID(3)))))
  }
}
