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
