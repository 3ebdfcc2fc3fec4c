import Metadata
import Model
import Synchronization
import Testing

@testable import Broker

@Suite struct MetadataQueueTests {
  private struct NoEvents: BrokerEvents {
    func record(_ event: BrokerEvent) {}
  }

  private struct Work {
    let run: @Sendable () -> Void
  }

  @Test func changesBeyondTheBoundAreMergedIntoOne() {
    let lane = Mutex<[Work]>([])
    let applied = Mutex<[String]>([])
    let subscription = MetadataSubscription(events: NoEvents()) { work in lane.withLock { $0.append(Work(run: work)) } }
    subscription.attach(after: .unknown) { image, _ in applied.withLock { $0.append(image.clusterID) } }
    for number in 0..<3_000 { subscription.metadataChanged(MetadataImage(clusterID: "\(number)"), MetadataDelta()) }
    for work in lane.withLock({ $0 }) { work.run() }
    #expect(applied.withLock { $0 } == (0..<1_024).map(String.init) + ["2999"])
  }
}
