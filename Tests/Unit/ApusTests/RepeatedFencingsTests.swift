import Metadata
import Model
import Testing

@testable import ClusterAdmin

@Suite struct RepeatedFencingsTests {
  @Test func onlyRecentSessionTimeoutsOfOneBrokerCount() {
    var fencings = RepeatedFencings(now: 60 * 60_000)
    let events: [(node: Int32, cause: FencingCause, minutes: [Int64])] = [
      (1, .sessionEnded, [44, 50, 59]), (2, .sessionEnded, [10, 45, 46, 59]), (3, .controlledShutdown, [50, 51, 52]),
    ]
    for (node, cause, minutes) in events {
      for minute in minutes {
        fencings.add(.init(place: .init(offset: 0, time: minute * 60_000, quorumEpoch: 1), event: .broker(NodeID(node), .fenced(cause))))
      }
    }
    #expect(fencings.problems == ["broker 2 was fenced 3 times in the last 15 minutes because its heartbeats stopped"])
  }
}
