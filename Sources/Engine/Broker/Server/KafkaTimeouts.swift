import Metadata
import Raft

/// The timeouts that Kafka would use with this node's configuration: explicit settings, or else Kafka's defaults.
struct KafkaTimeouts: Sendable {
  let session: Duration
  let heartbeatInterval: Duration
  let quorum: QuorumTimeouts

  init(_ cluster: ClusterConfig, staticConfig: StaticConfig) {
    func value(_ key: String, _ configured: Duration, or seconds: Int) -> Duration {
      staticConfig[key] == nil ? .seconds(seconds) : configured
    }
    self.session = value("broker.session.timeout.ms", cluster.session, or: 9)
    self.heartbeatInterval = min(value("broker.heartbeat.interval.ms", cluster.heartbeatInterval, or: 2), self.session / 4)
    self.quorum = QuorumTimeouts(
      election: value("controller.quorum.election.timeout.ms", cluster.electionTimeout, or: 1),
      electionBackoffMax: value("controller.quorum.election.backoff.max.ms", cluster.electionBackoffMax, or: 1),
      fetch: value("controller.quorum.fetch.timeout.ms", cluster.fetchTimeout, or: 2),
      request: value("controller.quorum.request.timeout.ms", cluster.requestTimeout, or: 2))
  }
}
