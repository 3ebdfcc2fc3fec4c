import Dispatch
import Environment
import NIOServer
import Synchronization
import Testing

@Suite struct WorkLanesTests {
  @Test(arguments: [0, 1, 2, 100], [false, true]) func everyIndexRunsOnceBeforeTheCallReturns(count: Int, isStopped: Bool) {
    let lanes = WorkLanes()
    defer { lanes.stop() }
    if isStopped { lanes.stop() }
    for _ in 0..<50 {
      let indexes = Mutex<[Int]>([])
      lanes.performConcurrently(count, width: 4, on: .background) { index in indexes.withLock { $0.append(index) } }
      #expect(indexes.withLock { $0.sorted() } == Array(0..<count))
    }
  }

  @Test func blockedCallsOverlapUpToTheWidth() {
    let lanes = WorkLanes()
    defer { lanes.stop() }
    let firstFour = DispatchGroup()
    for _ in 0..<4 { firstFour.enter() }
    let counts = Mutex((running: 0, peak: 0))
    lanes.performConcurrently(12, width: 4, on: .background) { index in
      counts.withLock { $0 = ($0.running + 1, max($0.peak, $0.running + 1)) }
      if index < 4 { firstFour.leave() }
      _ = firstFour.wait(timeout: .now() + 60)
      counts.withLock { $0.running -= 1 }
    }
    #expect(counts.withLock { $0.running == 0 && $0.peak == 4 })
  }
}
