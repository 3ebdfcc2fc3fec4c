import Base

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
  var timeouts: QuorumTimeouts {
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

/// Chooses Kafka's timeouts while Kafka replicas respond to this one. Otherwise a pause of their JVM would cause an election.
struct QuorumTimeoutChooser: Sendable {
  enum Mutant: CaseIterable, Sendable { case ignoresKafka, followsLastResponse, neverReturns }

  private static var contactLifetime: Duration { .seconds(30) }
  private let own: QuorumTimeouts
  private let kafka: QuorumTimeouts?
  private var lastKafkaResponse: Instant?
  #if APUS_MUTANTS
    var mutant: Mutant?
  #else
    private var mutant: Mutant? { nil }
  #endif

  init(_ config: RaftConfig) { (self.own, self.kafka) = (config.timeouts, config.kafkaTimeouts) }

  var hasKafkaPeer: Bool { self.lastKafkaResponse != nil }

  /// Call it for every response. Returns the new timeouts if they change.
  mutating func receive(isFromKafka: Bool, now: Instant) -> QuorumTimeouts? {
    guard let kafka = self.kafka, self.mutant != .ignoresKafka else { return nil }
    let hadKafkaPeer = self.hasKafkaPeer
    if isFromKafka {
      self.lastKafkaResponse = now
    } else if let last = self.lastKafkaResponse, self.mutant != .neverReturns {
      if now >= last + Self.contactLifetime || self.mutant == .followsLastResponse { self.lastKafkaResponse = nil }
    }
    if self.hasKafkaPeer == hadKafkaPeer || kafka == self.own { return nil }
    return self.hasKafkaPeer ? kafka : self.own
  }
}
