import KafkaClient
import Metadata
import Model
import Testing

@testable import ClusterAdmin
@testable import Commands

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

  @Test func doctorSaysWhyItCouldNotCheck() {
    #expect(ClusterCheck.stability(RepeatedFencings(now: 0)).isEmpty)
    let cases: [(error: any Error, cause: String, fix: String)] = [
      (MetadataLogNotServed(reason: "denied", isDenied: true), "DESCRIBE_CONFIGS", "apus acl add"),
      (MetadataLogNotServed(reason: "UNKNOWN_TOPIC_ID"), "UNKNOWN_TOPIC_ID", "controller's log"),
      (KafkaError(.connection, "connection reset"), "connection reset", "--probe-timeout"),
    ]
    for (error, cause, fix) in cases {
      var fencings = RepeatedFencings(now: 0)
      fencings.fail(error)
      let findings = ClusterCheck.stability(fencings)
      #expect(findings.map(\.verdict) == [.doubtful])
      #expect(findings.allSatisfy { $0.subject == "stability" && $0.text.contains(cause) && $0.fix?.contains(fix) == true })
    }
  }
}
