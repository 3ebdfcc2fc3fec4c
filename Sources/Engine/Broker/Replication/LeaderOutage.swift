import Base
import Peers

/// A period in which a replica fetcher has received no response from its leader.
struct LeaderOutage: Sendable {
  let start: Instant
  var lastError: PeerError?
  var isLogged = false

  /// Short outages are part of a normal failover and are not reported.
  func isLasting(at now: Instant) -> Bool { now - self.start >= .seconds(2) }

  func reason(_ route: BrokerRoute) -> String { "\(route): \(self.lastError?.description ?? "no response")" }
}
