import Base
import Election

/// The `controller.quorum.*` timeouts whose defaults differ between Apus and Kafka.
public struct QuorumTimeouts: Hashable, Sendable {
  public var election: Duration
  public var electionBackoffMax: Duration
  public var fetch: Duration
  public var request: Duration

  public init(election: Duration, electionBackoffMax: Duration, fetch: Duration, request: Duration) {
    (self.election, self.electionBackoffMax, self.fetch, self.request) = (election, electionBackoffMax, fetch, request)
  }
}

extension RaftConfig {
  fileprivate var timeouts: QuorumTimeouts {
    get {
      QuorumTimeouts(
        election: self.electionTimeout, electionBackoffMax: self.electionBackoffMax, fetch: self.fetchTimeout, request: self.requestTimeout)
    }
    set {
      (self.electionTimeout, self.electionBackoffMax) = (newValue.election, newValue.electionBackoffMax)
      (self.fetchTimeout, self.requestTimeout) = (newValue.fetch, newValue.request)
    }
  }
}

/// Present while a replica uses Kafka's timeouts.
struct KafkaContact: Sendable {
  var lastResponse: Instant
  /// The timeouts to return to.
  var ownTimeouts: QuorumTimeouts
}

// A replica uses Kafka's timeouts while Kafka replicas respond to it. Otherwise a pause of their JVM would cause an election.
extension RaftMachine {
  private static let kafkaContactLifetime: Duration = .seconds(30)

  mutating func chooseTimeouts(afterResponseFromKafka isKafka: Bool) {
    if isKafka, let timeouts = self.config.kafkaTimeouts {
      self.kafkaContact = KafkaContact(lastResponse: self.now, ownTimeouts: self.kafkaContact?.ownTimeouts ?? self.config.timeouts)
      self.use(timeouts)
    } else if let contact = self.kafkaContact, self.now >= contact.lastResponse + Self.kafkaContactLifetime {
      self.kafkaContact = nil
      self.use(contact.ownTimeouts)
    }
  }

  private mutating func use(_ timeouts: QuorumTimeouts) {
    guard timeouts != self.config.timeouts else { return }
    self.config.timeouts = timeouts
    if self.role == .follower { self.following.silence.timeout = self.drawLeaderTimeout() }
  }
}
