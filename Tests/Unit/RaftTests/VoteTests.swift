import Base
import Election
import Model
import Raft
import Testing

@Suite("Votes that are asked for")
struct VoteTests {
  @Test("A vote is on disk before the answer leaves, and the completion carries the token")
  func persistedFirst() throws {
    var replica = Replica(1)
    let request = replica.begin(.vote(Replica.vote(2, 1)))
    let persist = try #require(replica.effects.persists.last)
    #expect(persist.state == HardState(term: Term(1), votedFor: Replica.key(2)))
    let answer = OutgoingAnswer(QuorumStatus(term: Term(1)), .vote(isGranted: true))
    #expect(replica.effects.contains(.answer(request, answer, after: persist.token)))
    replica.take(.statePersisted(persist.token))
    #expect(replica.machine.term == Term(1))
  }

  @Test("While a state is being written, every message waits for it, and an older token does not end the wait")
  func laterMessagesWaitToo() throws {
    var replica = Replica(1)
    _ = replica.begin(.vote(Replica.vote(2, 1)))
    let first = try #require(replica.effects.persists.last?.token)
    let second = replica.begin(.vote(Replica.vote(3, 2)))
    let newer = try #require(replica.effects.persists.last?.token)
    #expect(replica.effects.contains { if case .answer(second, _, let after) = $0 { after == newer } else { false } })
    #expect(replica.take(.statePersisted(first)) == [.trace(.stalePersistToken)])
    let third = replica.begin(.vote(Replica.vote(2, 2)))
    #expect(replica.effects.contains { if case .answer(third, _, let after) = $0 { after == newer } else { false } })
    replica.take(.statePersisted(newer))
    let fourth = replica.begin(.vote(Replica.vote(2, 2)))
    #expect(replica.effects.contains { if case .answer(fourth, _, let after) = $0 { after == nil } else { false } })
  }

  @Test("One vote in a term: the same candidate gets it again, another one, or the same node with another disk, does not")
  func onceATerm() {
    var replica = Replica(1)
    #expect(replica.ask(.vote(Replica.vote(2, 1)))?.body == .vote(isGranted: true))
    #expect(replica.ask(.vote(Replica.vote(2, 1)))?.body == .vote(isGranted: true))
    #expect(replica.ask(.vote(Replica.vote(3, 1)))?.body == .vote(isGranted: false))
    #expect(replica.traces.contains(.voteRefused(to: Replica.key(3), Term(1), isPreVote: false, .votedForAnother(Replica.key(2)))))
    var otherDisk = Replica.vote(2, 1)
    otherDisk.candidate.directory = KafkaUUID(high: 9, low: 9)
    #expect(replica.ask(.vote(otherDisk))?.body == .vote(isGranted: false))
  }

  @Test("A vote outlives a restart")
  func restart() {
    var replica = Replica(1, state: HardState(term: Term(4), votedFor: Replica.key(2)))
    #expect(replica.ask(.vote(Replica.vote(3, 4)))?.body == .vote(isGranted: false))
    #expect(replica.ask(.vote(Replica.vote(2, 4)))?.body == .vote(isGranted: true))
  }

  @Test("A candidate whose log is behind gets no vote: the last term counts first, then the length")
  func upToDate() {
    var replica = Replica(1, state: HardState(term: Term(3)), log: Replica.log([(1, 5), (3, 2)]))
    #expect(replica.ask(.vote(Replica.vote(2, 4, log: (2, 100))))?.body == .vote(isGranted: false))
    #expect(replica.ask(.vote(Replica.vote(2, 4, log: (3, 6))))?.body == .vote(isGranted: false))
    let own = LogEnd(term: Term(3), index: LogIndex(7))
    #expect(replica.traces.contains(.voteRefused(to: Replica.key(2), Term(4), isPreVote: false, .logIsBehind(own: own))))
    #expect(replica.ask(.vote(Replica.vote(2, 4, log: (3, 7))))?.body == .vote(isGranted: true))
  }

  @Test(arguments: [3, 5] as [Int32]) func aNewcomerTakesNoWordFromACandidateWithOtherVoters(voterCount: Int32) {
    var replica = Replica(1, version: .staticVoters, state: HardState(isNewcomer: true))
    var vote = Replica.vote(2, 3, log: (3, 5), isPreVote: true)
    vote.staticVoters = (1...voterCount).map { NodeID($0) }
    _ = replica.ask(.vote(vote))
    #expect(replica.ask(.vote(Replica.vote(3, 3, log: (3, 6), isPreVote: true)))?.body == .vote(isGranted: voterCount == 3))
    vote.logEnd.index = LogIndex(7)
    #expect(replica.ask(.vote(vote))?.body == .vote(isGranted: voterCount == 3))
  }

  @Test("A voter of a static quorum with a new disk votes only for a log as long as all others', and in no term that they have known")
  func newcomer() {
    var replica = Replica(1, version: .staticVoters, state: HardState(isNewcomer: true))
    func asks(_ candidate: Int32, _ term: Int32, log: (Int32, Int64), isPreVote: Bool = true) -> Bool {
      replica.ask(.vote(Replica.vote(candidate, term, log: log, isPreVote: isPreVote)))?.body == .vote(isGranted: true)
    }
    #expect(!asks(2, 3, log: (3, 5)))
    #expect(replica.traces.contains(.voteRefused(to: Replica.key(2), Term(3), isPreVote: true, .isNewcomer(unheard: [NodeID(3)]))))
    #expect(asks(3, 3, log: (3, 6)))
    #expect(!asks(2, 3, log: (3, 5)))
    // Nor for itself.
    while replica.machine.role != .preCandidate { replica.passToDeadline() }
    replica.reply(from: 2, .preVote, QuorumStatus(term: Term(3)), .vote(isGranted: true))
    #expect(replica.machine.role == .preCandidate)
    #expect(!asks(2, 4, log: (3, 5), isPreVote: false))
    #expect(!asks(3, 4, log: (3, 6), isPreVote: false))
    #expect(asks(3, 5, log: (3, 6), isPreVote: false))
    // It stands by that vote, although another voter knows the term by now.
    #expect(!asks(2, 5, log: (3, 5)))
    #expect(asks(3, 5, log: (3, 6), isPreVote: false))
    // What was heard long ago may be true no longer.
    replica.pass(.seconds(60))
    #expect(!asks(3, 5, log: (3, 6)))
    #expect(replica.machine.hardState.isNewcomer)
  }

  @Test("A newcomer of a dynamic quorum neither votes nor confirms, and asks the voters once it has read who they are")
  func dynamicNewcomer() {
    var replica = Replica(1, state: HardState(isNewcomer: true), log: LogSummary(voters: .empty, version: .staticVoters)) {
      $0.hasOutdatedVoters = true
    }
    #expect(replica.ask(.vote(Replica.vote(2, 4, log: (3, 9))))?.body == .vote(isGranted: false))
    #expect(replica.ask(.beginQuorum(Replica.begin(2, 4)))?.status.error == .brokerNotAvailable)
    #expect(replica.calls.allSatisfy { if case .fetch(let fetch) = $0.request { fetch.replica.node == NodeID.none } else { false } })
    let controls = [ControlEntry.kraftVersion(.dynamicVoters), .voters(Replica.voters([1, 2, 3]))]
    let run = Replica.run(0, 2, term: 4, controls: controls.enumerated().map { PlacedControl(index: LogIndex(Int64($0)), entry: $1) })
    let (status, body) = Replica.fetched(2, 4, watermark: 2, .entries(run))
    replica.reply(from: 2, .fetch, status, body)
    replica.sync()
    #expect(replica.machine.role == .unattached && replica.machine.hardState.isNewcomer)
    replica.ask(.vote(Replica.vote(3, 4, log: (4, 2), isPreVote: true)))
    #expect(replica.ask(.beginQuorum(Replica.begin(2, 4)))?.status.error == ErrorCode.none)
  }

  @Test("An only voter does not lead while its voters may be outdated", arguments: [false, true])
  func outdatedVoters(areOutdated: Bool) {
    let log = Replica.log([(1, 3)], voters: [1])
    var replica = Replica(1, state: HardState(term: Term(1), isNewcomer: true), log: log) { $0.hasOutdatedVoters = areOutdated }
    replica.take(.timerFired)
    replica.sync()
    #expect((replica.machine.role == .leader) == !areOutdated)
  }

  @Test("An only voter asks its other bootstrap servers, and does not lead if one is in a later term", arguments: [Int32(1), 2])
  func restoredOnlyVoter(term: Int32) throws {
    var replica = Replica(1, state: HardState(term: Term(1)), log: Replica.log([(1, 3)], voters: [1])) {
      $0.bootstrapServers = [Replica.address(1), Replica.address(2)]
    }
    replica.take(.timerFired)
    let search = try #require(replica.calls.first)
    replica.take(.answer(search.id, IncomingAnswer(QuorumStatus(error: .notLeaderOrFollower, term: Term(term)), .status)))
    for _ in 0..<50 {
      replica.sync()
      replica.pass(.milliseconds(100))
    }
    #expect((replica.machine.role == .leader) == (term == 1))
  }

  @Test("An only voter leads after a later term if a removed voter began it, and nobody has a later log", arguments: 0..<4)
  func removedVoterBeganTerm(laterSign: Int) throws {
    var replica = Replica(1, state: HardState(term: Term(1)), log: Replica.log([(1, 3)], voters: [1])) {
      $0.bootstrapServers = [Replica.address(1), Replica.address(2)]
    }
    replica.take(.timerFired)
    let search = try #require(replica.calls.first)
    replica.take(.answer(search.id, IncomingAnswer(QuorumStatus(error: .notLeaderOrFollower, term: Term(3)), .status)))
    replica.sync()
    if laterSign != 3 { replica.ask(.vote(Replica.vote(2, 3, log: (1, 2), isPreVote: true))) }
    if laterSign == 1 { replica.ask(.vote(Replica.vote(3, 3, log: (1, 4), isPreVote: true))) }
    if laterSign == 2 { replica.ask(.fetch(Replica.fetch(4, 3, (2, 9)))) }
    for _ in 0..<200 {
      replica.sync()
      replica.pass(.milliseconds(100))
    }
    #expect((replica.machine.role == .leader) == (laterSign == 0))
  }

  @Test("A leader that nobody fetches from pauses before it stands for the third time")
  func idleLeaderships() {
    var replica = Replica(1)
    for isSecond in [false, true] {
      replica.win()
      while replica.machine.role == .leader { replica.passToDeadline() }
      let resignedAt = replica.now
      while replica.machine.role != .preCandidate { replica.passToDeadline() }
      let config = replica.machine.config
      #expect((replica.now - resignedAt >= config.electionTimeout + config.fetchTimeout * 2) == isSecond)
    }
  }

  @Test("Of five voters, three must name a leader before a newcomer follows it", arguments: [true, false])
  func survey(thirdNamesLeader: Bool) {
    var replica = Replica(1, voters: [1, 2, 3, 4, 5], version: .staticVoters, state: HardState(term: Term(4), isNewcomer: true))
    while replica.machine.role != .preCandidate { replica.passToDeadline() }
    for voter in Int32(2)...4 {
      #expect(replica.machine.role != .follower)
      let status = QuorumStatus(term: Term(4), leader: voter < 4 || thirdNamesLeader ? NodeID(2) : nil)
      replica.reply(from: voter, .preVote, status, .vote(isGranted: false))
    }
    replica.follow(2, term: 4)
    #expect((replica.machine.role == .follower) == thirdNamesLeader)
  }

  @Test("A newcomer is one no longer once it has what a leader has committed in its own term")
  func arrival() {
    var replica = Replica(1, version: .staticVoters, state: HardState(isNewcomer: true))
    replica.ask(.vote(Replica.vote(3, 3, isPreVote: true)))
    replica.calls = []
    replica.follow(2, term: 4)
    func fetch(_ run: EntryRun, watermark: Int64) {
      let (status, body) = Replica.fetched(2, 4, watermark: watermark, .entries(run))
      replica.reply(from: 2, .fetch, status, body)
      replica.sync()
    }
    fetch(Replica.run(0, 3, term: 1), watermark: 3)
    #expect(replica.machine.hardState.isNewcomer)
    fetch(Replica.run(3, 5, term: 4), watermark: 3)
    #expect(replica.machine.hardState.isNewcomer)
    fetch(Replica.run(5, 6, term: 4), watermark: 5)
    #expect(!replica.machine.hardState.isNewcomer)
  }

  @Test("Once the leader of the term is known nobody else is elected in it")
  func leaderIsKnown() {
    var replica = Replica(1)
    replica.follow(2, term: 1)
    #expect(replica.ask(.vote(Replica.vote(3, 1)))?.body == .vote(isGranted: false))
    #expect(replica.traces.contains(.voteRefused(to: Replica.key(3), Term(1), isPreVote: false, .leaderIsKnown(NodeID(2)))))
  }

  @Test("A pre-vote changes nothing, and is given to any number of candidates")
  func preVote() {
    var replica = Replica(1)
    replica.take(.timerFired)
    let before = replica.machine.hardState
    #expect(replica.ask(.vote(Replica.vote(2, 0, isPreVote: true)))?.body == .vote(isGranted: true))
    #expect(replica.ask(.vote(Replica.vote(3, 0, isPreVote: true)))?.body == .vote(isGranted: true))
    #expect(replica.machine.hardState == before)
  }

  @Test("A follower gives no pre-vote against a leader that it hears, but does against one it only heard of")
  func stickiness() {
    var heard = Replica(1)
    heard.follow(2, term: 1)
    #expect(heard.ask(.vote(Replica.vote(3, 1, isPreVote: true)))?.body == .vote(isGranted: false))
    #expect(heard.traces.contains(.voteRefused(to: Replica.key(3), Term(1), isPreVote: true, .leaderIsHeard(NodeID(2)))))

    var restarted = Replica(1, state: HardState(term: Term(1), leader: NodeID(2)))
    #expect(restarted.machine.role == .follower)
    #expect(restarted.ask(.vote(Replica.vote(3, 1, isPreVote: true)))?.body == .vote(isGranted: true))
  }

  @Test("A leader gives no pre-vote")
  func leader() {
    var replica = Replica(1)
    replica.win()
    #expect(replica.ask(.vote(Replica.vote(3, 1, log: (1, 9), isPreVote: true)))?.body == .vote(isGranted: false))
    #expect(replica.traces.contains(.voteRefused(to: Replica.key(3), Term(1), isPreVote: true, .isLeading)))
  }

  /// A request, and the code and reason it is refused with.
  struct Refused: CustomTestStringConvertible {
    var why: RequestRefusal
    var error: ErrorCode
    var change: @Sendable (inout VoteRequest) -> Void
    var testDescription: String { "\(self.error): \(self.why)" }
  }

  static let refused: [Refused] = [
    Refused(why: .otherCluster, error: .inconsistentClusterId) { $0.clusterID = "another" },
    Refused(why: .malformed, error: .invalidRequest) { $0.term = Term(-1) },
    Refused(why: .malformed, error: .invalidRequest) { $0.term = Term(.min) },
    Refused(why: .malformed, error: .invalidRequest) { $0.term = .max },
    Refused(why: .malformed, error: .invalidRequest) { $0.logEnd.index = LogIndex(-1) },
    Refused(why: .malformed, error: .invalidRequest) { $0.logEnd.term = $0.term },
    Refused(why: .malformed, error: .invalidRequest) { $0.candidate.node = NodeID(-5) },
    Refused(why: .forged, error: .invalidRequest) { $0.candidate = Replica.key(1) },
    Refused(why: .otherVoter, error: .invalidVoterKey) { $0.voter = Replica.key(2) },
    Refused(why: .otherVoter, error: .invalidVoterKey) { $0.voter = ReplicaKey(NodeID(1), KafkaUUID(high: 3, low: 3)) },
    Refused(why: .staleTerm, error: .fencedLeaderEpoch) { $0.term = Term(2) },
  ]

  @Test("What no candidate sends is refused with Kafka's code, and the state stays as it was", arguments: refused)
  func refusals(_ refused: Refused) {
    var replica = Replica(1, state: HardState(term: Term(3)))
    replica.take(.timerFired)
    let before = replica.machine
    var vote = Replica.vote(2, 4)
    refused.change(&vote)
    let answer = replica.ask(.vote(vote))
    #expect(answer == OutgoingAnswer(QuorumStatus(error: refused.error, term: Term(3))))
    #expect(replica.traces == [.requestRefused(.vote, refused.error, refused.why)])
    #expect(replica.machine == before)
  }

  @Test("With voters from the configuration a stranger gets no vote, and a broker never gives one")
  func strangers() {
    var fixed = Replica(1, version: .staticVoters)
    #expect(fixed.ask(.vote(Replica.vote(7, 1)))?.status.error == .inconsistentVoterSet)
    #expect(fixed.ask(.vote(Replica.vote(2, 1)))?.body == .vote(isGranted: true))
    var broker = Replica(8) { $0.isController = false }
    #expect(broker.ask(.vote(Replica.vote(2, 1)))?.status.error == .invalidRequest)
    #expect(broker.machine.term == .zero)
  }

  @Test("A controller votes for a candidate that its log does not know as a voter yet")
  func newVoters() {
    var replica = Replica(1)
    #expect(replica.ask(.vote(Replica.vote(4, 1)))?.body == .vote(isGranted: true))
  }
}
