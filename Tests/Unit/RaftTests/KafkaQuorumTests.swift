import Base
import Model
import Raft
import Testing

@Suite struct KafkaQuorumTests {
  private func replica(_ id: Int32 = 1) -> Replica {
    Replica(id) { config in
      (config.fetchTimeout, config.electionTimeout) = (.milliseconds(350), .milliseconds(200))
      config.kafkaTimeouts = QuorumTimeouts(
        election: .seconds(1), electionBackoffMax: .seconds(1), fetch: .seconds(2), request: .seconds(2))
    }
  }

  /// Responds to the latest request.
  private func respond(_ replica: inout Replica, _ response: (QuorumStatus, IncomingAnswer.Body), isKafka: Bool = true) {
    var answer = IncomingAnswer(response.0, response.1)
    answer.isFromKafka = isKafka
    let call = replica.calls.removeLast()
    replica.take(.answer(call.id, answer))
    replica.sync()
  }

  @Test(arguments: [true, false]) func onlyAKafkaLeaderMayPause(_ isKafka: Bool) {
    var replica = self.replica()
    replica.follow(2, term: 1)
    self.respond(&replica, Replica.fetched(2, 1, .nothing), isKafka: isKafka)
    replica.live(.milliseconds(1900))
    #expect((replica.machine.role == .follower) == isKafka)
    replica.live(.seconds(1))
    #expect(replica.machine.role != .follower)
  }

  @Test func shortTimeoutsReturnAfterKafkaIsGone() {
    var replica = self.replica()
    replica.follow(2, term: 1)
    self.respond(&replica, Replica.fetched(2, 1, .nothing))
    for _ in 0..<300 {
      #expect(replica.machine.config.fetchTimeout == .seconds(2))
      replica.pass(.milliseconds(100))
      self.respond(&replica, Replica.fetched(2, 1, .nothing), isKafka: false)
    }
    #expect(replica.machine.role == .follower)
    replica.live(.milliseconds(500))
    #expect(replica.machine.role != .follower)
  }

  @Test(arguments: [true, false]) func aGrantedPreVoteCountsAlthoughItNamesTheOldLeader(_ isGranted: Bool) {
    var replica = self.replica()
    replica.follow(2, term: 1)
    while replica.machine.role != .preCandidate { replica.passToDeadline() }
    self.respond(&replica, (QuorumStatus(term: Term(1), leader: NodeID(2)), .vote(isGranted: isGranted)))
    #expect(replica.machine.role == (isGranted ? .candidate : .follower))
  }

  @Test func anObserverAsksEveryVoterThatNamesADeadLeader() throws {
    var replica = self.replica(9)
    replica.take(.timerFired)
    var asked: Set<NodeID?> = []
    for _ in 0..<3 {
      asked.insert(replica.calls.last?.destination.node)
      self.respond(&replica, (QuorumStatus(error: .notLeaderOrFollower, term: Term(1), leader: NodeID(3)), .status))
      let fetch = try #require(replica.calls.last)
      replica.take(.callFailed(fetch.id, .refused))
      while replica.machine.role == .follower { replica.passToDeadline() }
    }
    #expect(asked.count == 3 && replica.now >= .origin + .milliseconds(750))
  }

  @Test func aNewLeaderReportsNoHighWatermarkBeforeItCommits() {
    var replica = self.replica()
    replica.follow(2, term: 1)
    self.respond(&replica, Replica.fetched(2, 1, watermark: 3, .entries(Replica.run(0, 5, term: 1))))
    replica.win(with: [3])
    #expect(replica.machine.highWatermark == LogIndex(3))
    func reported(at position: (Int32, Int64)) -> LogIndex? {
      guard case .fetch(let fetch)? = replica.ask(.fetch(Replica.fetch(3, 2, position, watermark: 5)))?.body else { return nil }
      return fetch.highWatermark
    }
    let end = replica.machine.log.endIndex
    #expect(reported(at: (1, 5)) == .zero)
    #expect(reported(at: (2, end.rawValue)) == end)
  }
}
