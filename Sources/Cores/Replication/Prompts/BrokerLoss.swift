import Base
import Model

/// A broker that was fenced without having closed its connections, as a surviving broker sees it.
public struct BrokerLoss<Topic: Hashable & Sendable>: Sendable {
  public var node: NodeID
  /// The topics of which it led a partition.
  public var topics: Set<Topic> = []
  public var coordinatedGroups: Bool = false
  public var coordinatedTransactions: Bool = false
  /// When Metadata stops listing it. A client that asks earlier keeps waiting for it.
  public var unlistedAt: Instant
  public var survivorCount: Int = 1
  /// This broker's position among the survivors.
  public var rank: Int = 0
  public var rebootstrap: RebootstrapPolicy = .safe
  /// The `ProducerKind.idempotent` origins that stand for surviving brokers only.
  public var survivingOrigins: Set<Int> = []

  public init(node: NodeID, unlistedAt: Instant) { (self.node, self.unlistedAt) = (node, unlistedAt) }
}

/// Which Java producers are sent back to their bootstrap servers. One whose only bootstrap server is the lost broker would be stranded.
public enum RebootstrapPolicy: String, Sendable, Hashable {
  case never
  /// Those that are known to have bootstrapped through a surviving broker.
  case safe
  case always
}

/// How a producer protects its records against a retry.
public enum ProducerKind: Sendable, Hashable {
  /// `acks=0`: it never retries.
  case unacknowledged
  case plain
  /// `origin` stands for the broker that issued its producer ID.
  case idempotent(origin: Int)
  case transactional
}
