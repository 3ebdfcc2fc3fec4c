import Peers
import Synchronization
import Testing
import VirtualWorld

@testable import Broker

@Suite struct DelayedOperationTests {
  enum Completion: CaseIterable { case beforeArming, inTime, tooLate }

  @Test(arguments: Completion.allCases, [false, true]) func theFirstResultWins(completion: Completion, usesOwnTimer: Bool) throws {
    let node = try TestNode()
    let results = Mutex<[String]>([])
    let operation = DelayedOperation<String>(timeoutResult: "timed out") { result in
      results.withLock { $0.append(result) }
    }
    if completion == .beforeArming { operation.complete("done") }
    if usesOwnTimer {
      operation.expire(after: .seconds(1), timerOf: node.environment)
    } else {
      operation.expire(after: .seconds(1), on: node.broker.shared.node)
    }
    node.environment.advance(by: .milliseconds(completion == .tooLate ? 1_002 : 998))
    #expect(operation.isCompleted == (completion != .inTime))
    operation.complete("done")
    #expect(node.broker.deadlineCount == 0)
    node.environment.advance(by: .seconds(1))
    #expect(results.withLock { $0 } == [completion == .tooLate ? "timed out" : "done"])
  }

  @Test func aCollectorKeepsTheFirstResponseOfEachIndex() {
    let results = Mutex<[[Int?]]>([])
    let collector = ResponseCollector<Int?>(count: 3) { all in results.withLock { $0.append(all) } }
    collector.note(nil, at: 2)
    collector.note(7, at: 2)
    collector.note(1, at: 0)
    #expect(collector.responses(missing: -1) == [1, -1, nil])
    #expect(results.withLock { $0.isEmpty })
    collector.note(2, at: 1)
    collector.note(9, at: 1)
    #expect(results.withLock { $0 } == [[1, 2, nil]])
  }
}
