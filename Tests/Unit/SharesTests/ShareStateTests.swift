import Base
import Model
import Testing

@testable import Shares

struct ShareStateTests {
  @Test func runsAgreeWithAnArray() {
    var generator = SeededGenerator(seed: 1)
    for _ in 0..<200 {
      var (runs, model) = (OffsetRuns<Int>(), [Int?](repeating: nil, count: 40))
      for _ in 0..<12 {
        let first = Int64.random(in: 0..<30, using: &generator)
        let range = first..<first + .random(in: 0...10, using: &generator)
        runs.update(offsets(range)) { (($0 ?? 0) + 1) % 3 }
        for index in range { model[Int(index)] = ((model[Int(index)] ?? 0) + 1) % 3 }
      }
      #expect((0..<40).map { runs.runs(in: offsets($0..<$0 + 1)).first?.value } == model)
      #expect(zip(runs.runs, runs.runs.dropFirst()).allSatisfy { $0.range.upperBound < $1.range.lowerBound || $0.value != $1.value })
    }
  }

  @Test func lateRequestsUndoNothing() throws {
    let story = QueueStory()
    story.fetch("a")
    story.acknowledge("a", (0..<3, .accept), (5..<10, .accept))
    let late = ShareState(
      stateEpoch: 1, leaderEpoch: LeaderEpoch(1), startOffset: .zero, batches: [.init(offsets(0..<10), .available, deliveryCount: 2)])
    _ = try story.ask(.write(late)).get()
    _ = try story.ask(.initialize(stateEpoch: 1, startOffset: .unknown)).get()
    #expect(story.ask(.initialize(stateEpoch: 0, startOffset: .zero)) == .failure(ApiError(.fencedStateEpoch)))
    story.failOver()
    #expect(story.fetch("a", 1) == "3-4×3")
  }

  @Test func aLateResetOrDeletionKeepsTheProgress() throws {
    let story = QueueStory()
    let reset = ShareStateRequest.initialize(stateEpoch: 2, startOffset: Offset(3), id: 7)
    for _ in 0..<2 { _ = try story.ask(reset).get() }
    _ = try story.ask(.write(ShareState(stateEpoch: 2, leaderEpoch: .unknown, startOffset: Offset(8)))).get()
    _ = try story.ask(reset).get()
    for start in [Offset(3), Offset(8), .zero, .unknown] {
      #expect(story.ask(.initialize(stateEpoch: 2, startOffset: start, id: 8)) == .failure(ApiError(.fencedStateEpoch)))
    }
    _ = try story.ask(.delete(throughEpoch: 1)).get()
    #expect(try story.ask(.summary).get().startOffset == Offset(8))
    // Kafka resets offsets without a new epoch.
    for start in [Offset(3), .zero] {
      _ = try story.ask(.initialize(stateEpoch: 2, startOffset: start)).get()
      #expect(try story.ask(.summary).get().startOffset == start)
    }
    _ = try story.ask(.delete(throughEpoch: 2)).get()
    _ = try story.ask(reset).get()
    #expect(try story.ask(.summary).get().startOffset == .unknown)
  }

  /// The group has finished the offsets up to 5, and 7 to 9, under leader epoch 1.
  @Test(arguments: [(3, 3, []), (8, 5, [7..<8]), (10, 5, [7..<10])] as [(Int64, Int64, [Range<Int64>])])
  func offsetsThatAreUsedAgainAreDeliveredAgain(logEnd: Int64, start: Int64, finished: [Range<Int64>]) throws {
    let story = QueueStory()
    let done = [StateBatch(offsets(7..<10), .acknowledged, deliveryCount: 1)]
    _ = try story.ask(.write(ShareState(stateEpoch: 1, leaderEpoch: LeaderEpoch(1), startOffset: Offset(5), batches: done))).get()
    let loss = Self.history([1: 0, 4: logEnd], lossEpoch: 4)
    let state = try story.ask(.read(LeaderEpoch(4), of: loss)).get()
    #expect(state.startOffset == Offset(start) && state.batches.map(\.range) == finished.map { offsets($0) })
    _ = try story.ask(.write(ShareState(stateEpoch: 1, leaderEpoch: LeaderEpoch(4), startOffset: Offset(20)))).get()
    let next = Self.history([1: 0, 4: logEnd, 5: 20], lossEpoch: 4)
    #expect(try story.ask(.read(LeaderEpoch(5), of: next)).get().startOffset == Offset(20), "the loss applies once")
  }

  private static func history(_ starts: KeyValuePairs<Int32, Int64>, lossEpoch: Int32 = -1) -> EpochHistory {
    EpochHistory(starts.map { .init(LeaderEpoch($0.key), at: Offset($0.value)) }, lossEpoch: LeaderEpoch(lossEpoch))
  }

  /// The group has finished the offsets up to 50 in a log whose epochs 2 and 4 begin at 10 and 30.
  private static func start(in history: EpochHistory, isReset: Bool = false) throws -> Int64 {
    let story = QueueStory()
    _ = try story.ask(.read(LeaderEpoch(4), of: Self.history([2: 10, 4: 30]))).get()
    _ = try story.ask(.write(ShareState(stateEpoch: 1, leaderEpoch: LeaderEpoch(4), startOffset: Offset(50)))).get()
    if isReset { _ = try story.ask(.initialize(stateEpoch: 2, startOffset: Offset(70))).get() }
    return try story.ask(.read(try #require(history.starts.last).epoch, of: history)).get().startOffset.rawValue
  }

  @Test func progressIsCutWhereTheLogsPart() throws {
    #expect(try Self.start(in: Self.history([2: 10, 4: 30, 5: 50])) == 50, "the same log")
    #expect(try Self.start(in: Self.history([5: 90])) == 50, "after retention")
    #expect(try Self.start(in: Self.history([2: 10, 4: 30, 5: 45])) == 45, "a tail was cut without an unclean election")
    #expect(try Self.start(in: Self.history([2: 10, 5: 60], lossEpoch: 5)) == 30, "an older tail is back")
    #expect(try Self.start(in: Self.history([2: 10, 3: 20, 5: 60], lossEpoch: 5)) == 20, "another branch")
    #expect(try Self.start(in: Self.history([3: 20, 5: 60], lossEpoch: 5)) == 10, "no common epoch")
    #expect(try Self.start(in: Self.history([1: 0, 5: 10])) == 10, "the former leader had deleted the common epoch")
    #expect(try Self.start(in: Self.history([1: 0, 5: 10], lossEpoch: 5)) == 0, "the same after a loss")
    #expect(try Self.start(in: Self.history([2: 10, 4: 30, 5: 50, 6: 80]), isReset: true) == 70, "a reset in a later epoch")
    let long = EpochHistory((5..<100).map { .init(LeaderEpoch(Int32($0)), at: Offset(Int64($0 + 40))) }, lossEpoch: LeaderEpoch(5))
    #expect(try Self.start(in: long) == 0, "the history does not reach back to the loss")
  }

  @Test func onlyThePresentGroupCoordinatorIsObeyed() {
    let story = QueueStory()
    let (before, sender) = (story.records, LeaderEpoch(3))
    for request in [
      ShareStateRequest.delete(throughEpoch: 9, sender: sender), .initialize(stateEpoch: 9, startOffset: .zero, sender: sender),
    ] {
      #expect(throws: ApiError.self) { try story.ask(request).get() }
    }
    #expect(story.records == before)
  }

  @Test func theLogIsPrunedByLengthAndByTime() {
    let story = QueueStory()
    for offset in 1...10_500 as ClosedRange<Int64> {
      _ = story.ask(.write(ShareState(stateEpoch: 1, leaderEpoch: .unknown, startOffset: Offset(offset))))
    }
    #expect(story.records.count < 600)
    story.pass(seconds: 300)
    _ = story.ask(.summary)
    #expect(story.records.count == 1 && story.coordinator.nextDeadline == nil)
    story.failOver()
    #expect(story.start == 10_500)
  }
}
