import KafkaClient
import Metadata
import Model

/// Finds brokers that keep falling silent and coming back. Between two fencings such a cluster looks healthy.
package struct RepeatedFencings {
  private static let windowMinutes: Int64 = 15
  private static let threshold: Int = 3
  private static let retry: String = "run `apus doctor` again, with a longer --probe-timeout"

  private let start: Int64
  private var counts: [Int32: Int] = [:]
  /// Why the log was not read to its end, so that `problems` may be incomplete.
  package private(set) var failure: (reason: String, fix: String)?

  /// - Parameter now: milliseconds since 1970.
  init(now: Int64) { self.start = now - Self.windowMinutes * 60_000 }

  /// Reads the metadata log for about `timeout` at most.
  package static func gather(_ state: ClusterState, _ configuration: ClientConfiguration, timeout: Duration) async -> Self {
    var fencings = Self(now: WallClock.milliseconds())
    guard let source = state.source else { return fencings }
    var impatient: ClientConfiguration = configuration
    (impatient.requestTimeout, impatient.connectTimeout, impatient.operationTimeout) = (timeout, timeout, timeout)
    let (admin, deadline) = (KafkaAdmin(impatient, pinnedTo: source), ContinuousClock.now + timeout)
    var tail = MetadataLogTail(admin)
    do {
      var hasMore = true
      while hasMore, .now < deadline { hasMore = try await tail.step(wait: .zero) { fencings.add($0) } }
      if hasMore { fencings.failure = ("reading the metadata log timed out", Self.retry) }
    } catch {
      fencings.fail(error)
    }
    await admin.close()
    return fencings
  }

  mutating func fail(_ error: any Error) {
    switch error as? MetadataLogNotServed {
    case let refusal? where refusal.isDenied:
      self.failure = (refusal.description, "grant the permissions with `apus acl add`")
    case let refusal?:
      self.failure = ("only Apus brokers serve the metadata log (\(refusal.reason))", "look for fenced brokers in the controller's log")
    case nil:
      self.failure = ("cannot read the metadata log: \(error)", Self.retry)
    }
  }

  mutating func add(_ entry: ClusterHistory.Entry) {
    guard entry.place.time >= self.start, case .broker(let node, .fenced(.sessionEnded)) = entry.event else { return }
    self.counts[node.rawValue, default: 0] += 1
  }

  package var problems: [String] {
    self.counts.filter { $0.value >= Self.threshold }.sorted { $0.key < $1.key }.map { node, count in
      "broker \(node) was fenced \(count) times in the last \(Self.windowMinutes) minutes because its heartbeats stopped"
    }
  }
}
