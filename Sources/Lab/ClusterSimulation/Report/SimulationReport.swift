import Base

/// A promise that was broken.
public struct Violation: Sendable, Hashable, CustomStringConvertible {
  /// Which: a name that does not change, for tests that expect it.
  public enum Property: String, Sendable, Hashable, CaseIterable {
    /// What was acknowledged is there.
    case durability
    /// An idempotent producer's record is there once, everybody's no more often than it was sent.
    case exactlyOnce = "exactly once"
    /// The records of a producer are in the order of their sending.
    case order
    /// The bytes are those that were sent.
    case content
    /// What was committed stays what it was.
    case committedStays = "committed stays"
    /// Nobody is told of an end of the log that lies before what others were told already.
    case freshness
    /// One leader per epoch, and at one time.
    case oneLeader = "one leader per epoch"
    case electionSafety = "election safety"
    case leaderAppendOnly = "leader append-only"
    case logMatching = "log matching"
    case leaderCompleteness = "leader completeness"
    case stateMachineSafety = "state machine safety"
    /// Images of the same offset are the same.
    case sameMetadata = "same metadata"
    /// Who is in the ISR has everything that is committed, on disk where the topic asks for that.
    case inSync = "in-sync replicas"
    /// Replicas hold the same bytes.
    case sameReplicas = "same replicas"
    /// In one epoch of a consumer group a partition has one member.
    case oneMember = "one member"
    /// See `QueueCheck`.
    case queue
    /// See `RemoteLogCheck` and `HistoryCheck`.
    case tiering
    /// See `MirrorCheck`.
    case mirror
    /// See `ApplicationLedger` and `RecoveryDrill`.
    case recovery
    /// A live member is not fenced for a lost heartbeat response, and still receives its assignment.
    case lostResponses = "lost responses"
    /// What a group has committed does not go back.
    case committedOffsets = "committed offsets"
    /// A transaction is seen whole or not at all, and only once it is committed.
    case transactions
    /// Once all is well, everything is served again within a bounded time.
    case healing
    /// No process ends or gives up without a cause.
    case process
    /// The cluster stays available under a condition that is not healed.
    case progress
    /// New replicas are spread evenly over a broker's log directories.
    case placement
    /// Until the migration is finalized, Kafka can start on every node and accepts every stored setting.
    case kafkaCompatibility = "compatibility with Kafka"
    /// Only records beyond `retention.ms` or `retention.bytes` are deleted.
    case retention
    /// No request succeeds without the right to it.
    case authorization
  }
  public var property: Property
  public var text: String
  /// True time of the world.
  public var time: Instant

  public var description: String { "\(self.property.rawValue): \(self.text) (at \(self.time.nanoseconds / 1_000_000) ms)" }
}

/// What came of one run.
public struct SimulationReport: Sendable {
  public var seed: UInt64
  /// What the seed made of the cluster: its size, its configuration, who works on it and what troubles it.
  public var world: String
  public var violations: [Violation] = []
  /// Of everything that happened until the audit, and of all bytes that were sent: equal for equal runs.
  public var digest: UInt64 = 0
  public var virtualTime = Duration.zero
  public var eventCount: UInt64 = 0
  public var coverage = Coverage()
  /// The end of the story, for a run that failed or is to tell it anyway.
  public var trace: [String] = []
  /// The one command that shows it again.
  public var replay: String

  public var isGood: Bool { self.violations.isEmpty }
}
