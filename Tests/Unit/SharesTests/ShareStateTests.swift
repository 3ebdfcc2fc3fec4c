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
    #expect(story.ask(.initialize(stateEpoch: 2, startOffset: Offset(3), id: 8)) == .failure(ApiError(.fencedStateEpoch)))
    _ = try story.ask(.delete(throughEpoch: 1)).get()
    #expect(try story.ask(.summary).get().startOffset == Offset(8))
    // Kafka resets offsets without a new epoch.
    _ = try story.ask(.initialize(stateEpoch: 2, startOffset: Offset(3))).get()
    #expect(try story.ask(.summary).get().startOffset == Offset(3))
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
    let loss = LogLoss(in: LeaderEpoch(4), epochs: [.init(LeaderEpoch(1), at: .zero), .init(LeaderEpoch(4), at: Offset(logEnd))])
    let state = try story.ask(.read(LeaderEpoch(4), after: loss)).get()
    #expect(state.startOffset == Offset(start) && state.batches.map(\.range) == finished.map { offsets($0) })
    _ = try story.ask(.write(ShareState(stateEpoch: 1, leaderEpoch: LeaderEpoch(4), startOffset: Offset(20)))).get()
    #expect(try story.ask(.read(LeaderEpoch(5), after: loss)).get().startOffset == Offset(20), "the loss applies once")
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
