import Base
import Model
import Shares
import Testing

struct SharePartitionTests {
  @Test func bothModesAndTheLimitOnLocks() {
    let story = QueueStory { $0.recordLocksMax = 100 }
    #expect(story.fetch("a", 11) == "0-19×1")
    #expect(story.fetch("b", 3, strict: true) == "20-22×1")
    #expect(story.fetch("c", 500, batchSize: 40) == "23-69×1 70-99×1")
    #expect(story.acknowledge("c", (23..<100, .accept)) == .none)
    #expect(story.fetch("c") == "")
    story.acknowledge("a", (0..<5, .accept))
    #expect(story.fetch("c", 500, strict: true) == "100-104×1")
  }

  @Test func aBatchThatCrossesTheLimitOnLocksIsDeliveredAgain() {
    let story = QueueStory { $0.recordLocksMax = 100 }
    story.log = [LogBatch(offsets(0..<150))]
    #expect(story.fetch("a", 60, strict: true) == "0-59×1")
    #expect(story.fetch("b", 60, strict: true) == "60-99×1")
    story.acknowledge("a", (0..<1, .release))
    #expect(story.fetch("a") == "0-0×2")
  }

  @Test func oneWriteConfirmsAllThatWaited() {
    let story = QueueStory()
    for member in ["a", "b", "c"] { story.fetch(member) }
    let count = story.records.count
    for (member, first) in [("a", 0 as Int64), ("a", 0), ("b", 10), ("c", 20)] { _ = story.begin(member, [(first..<first + 10, .accept)]) }
    #expect(story.responses.isEmpty)
    story.settle()
    #expect(story.responses == [1: .none, 2: .none, 3: .none, 4: .none])
    #expect(story.records.count == count + 2 && story.start == 30)
  }

  @Test func aBadRangeChangesNothing() {
    let story = QueueStory { $0.allowsRenewal = false }
    story.fetch("a")
    story.fetch("b")
    #expect(story.acknowledge("a", (0..<5, .accept), (5..<11, .accept)) == .invalidRecordState)
    #expect(story.acknowledge("a", (0..<5, .accept), (4..<6, .reject)) == .invalidRecordState)
    #expect(story.acknowledge("a", (0..<5, .accept), (5..<6, .renew)) == .invalidRecordState)
    #expect(story.acknowledge("a", (0..<5, .accept), (20..<21, .accept)) == .invalidRequest)
    #expect(story.leader.head(now: story.now)?.acquiredCount == 20)
  }

  @Test func malformedBatchesAreRejected() throws {
    let malformed: [[(Int64, Int64, [Int8])]] = [
      [(2, 1, [1])], [(-1, 1, [1])], [(0, .max, [1])], [(0, 2, [])], [(0, 2, [1, 1])], [(0, 0, [5])], [(0, 0, [4])],
      [(5, 6, [1]), (0, 1, [1])],
    ]
    for batches in malformed { #expect(throws: ApiError.self) { try Acknowledgement.parse(batches, mayRenew: false) } }
    #expect(
      try Acknowledgement.parse([(0, 2, [1, 1, 4])], mayRenew: true) == [.init(offsets(0..<2), .accept), .init(offsets(2..<3), .renew)])
  }

  @Test func locksEndWithTheirTimeOrSession() {
    let story = QueueStory()
    story.fetch("a")
    story.pass(seconds: 29)
    #expect(story.acknowledge("a", (0..<4, .renew)) == .none)
    story.pass(seconds: 1)
    #expect(story.fetch("b", 1) == "4-9×2")
    #expect(story.leader.head(now: story.now)?.holder == "a")
    story.send(.sessionClosed(member: "a"))
    #expect(story.fetch("b", 1) == "0-3×2")
  }

  @Test func aRecordThatCrashesWorkersIsSingledOut() {
    let story = QueueStory()
    let deliveries = (0..<6).map { _ in
      defer { story.pass(seconds: 30) }
      return story.fetch("a")
    }
    #expect(deliveries == ["0-9×1", "0-9×2", "0-9×3", "0-4×4", "0-0×5", "1-1×5"])
  }

  @Test func theLastDeliveryIsAloneAtTheLowestLimit() {
    let story = QueueStory { $0.deliveryLimit = 2 }
    story.fetch("a")
    story.send(.sessionClosed(member: "a"))
    #expect(story.fetch("b") == "0-0×2")
  }

  @Test(arguments: [Int16(1), 5])
  func anOutdatedLimitDiscardsNothing(newLimit: Int16) {
    let story = QueueStory { ($0.deliveryLimit, $0.areOutdated) = (1, true) }
    story.fetch("a")
    #expect(story.acknowledge("a", (0..<10, .release)) == ErrorCode.none)
    story.pass(seconds: 60)
    #expect(story.start == 0)
    (story.settings.deliveryLimit, story.settings.areOutdated) = (newLimit, false)
    story.send(.settingsChanged(story.settings))
    story.pass(seconds: 1)
    #expect(story.fetch("b") == (newLimit == 1 ? "10-19×1" : "0-9×2"))
  }

  @Test func outdatedSettingsDropNoDeadLetter() {
    let story = QueueStory { $0.hasDeadLetterTopic = true }
    story.fetch("a")
    story.acknowledge("a", (0..<10, .reject))
    (story.settings.hasDeadLetterTopic, story.settings.areOutdated) = (false, true)
    story.failOver()
    story.fetch("a")
    #expect(story.acknowledge("a", (10..<20, .reject)) == ErrorCode.none)
    #expect(story.start == 0)
    story.settings.areOutdated = false
    story.send(.settingsChanged(story.settings))
    story.settle()
    #expect(story.start == 20)
  }

  @Test func outdatedSettingsWriteNoDeadLetter() {
    let story = QueueStory { ($0.hasDeadLetterTopic, $0.areOutdated) = (true, true) }
    story.fetch("a")
    story.acknowledge("a", (0..<10, .reject))
    #expect(story.letters.isEmpty)
    story.settings.areOutdated = false
    story.send(.settingsChanged(story.settings))
    #expect(story.letters.map(\.range) == [offsets(0..<10)])
  }

  @Test func outdatedSettingsStoreNothingThatKafkaCannotRead() {
    let story = QueueStory { ($0.clusterAllowsDeadLetters, $0.areOutdated) = (false, true) }
    story.fetch("a")
    #expect(story.acknowledge("a", (0..<10, .reject)) == .coordinatorNotAvailable)
  }

  @Test func aNewLeaderContinuesWithTheUnfinishedRecords() {
    let story = QueueStory()
    story.fetch("a")
    story.acknowledge("a", (0..<2, .accept), (3..<5, .accept), (5..<6, .release), (6..<7, .reject))
    story.failOver()
    #expect(story.fetch("b", 1) == "2-2×1 5-5×2 7-9×1")
  }

  @Test func gapsMarkersAndDeletedRecordsAreSkipped() {
    let story = QueueStory()
    story.log = [LogBatch(offsets(5..<10), isDeliverable: false), LogBatch(offsets(1 << 40..<(1 << 40) + 10))]
    #expect(story.fetch("a", 2, strict: true) == "\(1 << 40)-\((1 << 40) + 1)×1")
    story.send(.logStartAdvanced(to: Offset(1 << 41)))
    #expect(story.acknowledge("a", (1 << 40..<(1 << 40) + 2, .accept)) == .none)
    #expect(story.start == 1 << 41)
  }

  @Test func aWriteWithALostResponseIsRepeatedBeforeTheStateIsCompared() throws {
    let story = QueueStory()
    story.fetch("a", 20)
    let token = story.begin("a", [(0..<10, .accept)])
    if case .callCoordinator(let write) = story.calls.removeLast() { _ = try story.ask(write).get() }
    story.send(.coordinatorResponded(.failure(ApiError(.coordinatorNotAvailable))))
    story.send(.sessionJoined)
    #expect(story.responses[token] == .coordinatorNotAvailable && story.fetch("b") == "")
    story.pass(seconds: 1)
    #expect(story.fetch("b") == "20-29×1")
  }

  @Test func aDeposedLeaderConfirmsNothing() {
    let story = QueueStory()
    story.fetch("a")
    _ = story.ask(.read(LeaderEpoch(9)))
    #expect(story.acknowledge("a", (0..<10, .accept)) == .notLeaderOrFollower)
    #expect(story.start == 0 && story.fetch("a") == "")
  }

  @Test(arguments: [false, true]) func aNewSessionSeesResetOffsets(isRecreated: Bool) {
    let story = QueueStory()
    story.fetch("a")
    story.acknowledge("a", (0..<10, .accept))
    if isRecreated { _ = story.ask(.delete()) }
    _ = story.ask(.initialize(stateEpoch: isRecreated ? 1 : 2, startOffset: Offset(3)))
    story.send(.sessionJoined)
    #expect(story.fetch("b") == "")
    story.settle()
    #expect(story.fetch("b", 1) == "3-9×1")
  }

  @Test func aRejectedRecordStaysUntilItsDeadLetterIsWritten() {
    let story = QueueStory { $0.hasDeadLetterTopic = true }
    story.fetch("a")
    #expect(story.acknowledge("a", (0..<2, .reject), (2..<10, .accept)) == .none)
    story.letters = []
    story.failOver()
    #expect(story.letters.map { $0.range } == [offsets(0..<2)] && story.start == 0)
    story.send(.deadLettersWritten(.success([offsets(0..<1)])))
    story.send(.deadLettersWritten(.failure(ApiError(.invalidConfig))))
    story.pass(seconds: 1)
    #expect(story.letters.map { $0.range } == [offsets(1..<2)] && story.start == 1 && !story.leader.isSettled)
    story.send(.deadLettersWritten(.failure(ApiError(.invalidConfig))))
    story.send(.settingsChanged(DeliverySettings()))
    story.pass(seconds: 1)
    #expect(story.start == 10 && story.leader.isSettled)
  }
}
