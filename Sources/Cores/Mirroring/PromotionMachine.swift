import Base
import Model

/// Decides when topics can be promoted without losing a record or an offset.
///
/// A mirror often has no lag although producers are running. The source must therefore also have stayed unchanged for a while, and the
/// groups must have been copied after that.
public struct PromotionMachine: Sendable {
  public struct Partition: Sendable {
    public var name: TopicPartition
    /// Why it is not being copied.
    public var problem: String?
    public var end: Offset = .unknown
    public var lastStableOffset: Offset = .unknown
    public var sourceEnd: Offset = .unknown
    public var sourceEndAge: Duration = .zero

    public init(_ name: TopicPartition) { self.name = name }
  }

  /// The last rounds of all brokers.
  public struct Rounds: Sendable {
    /// Of the oldest. Nil if some groups were in none.
    public var age: Duration?
    public var unsettledTopics: Set<String>
    public var groupsWithOwnOffsets: [String]

    public init(age: Duration?, unsettledTopics: Set<String>, groupsWithOwnOffsets: [String] = []) {
      (self.age, self.unsettledTopics, self.groupsWithOwnOffsets) = (age, unsettledTopics, groupsWithOwnOffsets)
    }
  }

  private let quietTime: Duration
  private let mutant: MirrorMutant?
  private var sourceEnds: [TopicPartition: Offset] = [:]
  private var changedAt: Instant = .origin
  private var oldMembers: (groups: Set<String>?, expiry: Instant)?
  private var lastChange: String = "checking that the source is idle"

  public init(quietTime: Duration, mutant: MirrorMutant? = nil) { (self.quietTime, self.mutant) = (quietTime, mutant) }

  /// In a failback, members from before the outage keep their groups from following the source. They stay for their session timeout, 45 s
  /// by default. Those that stay longer are alive.
  ///
  /// - Parameter groups: those with members here; nil if that is not known.
  public mutating func awaitExpiry(of groups: Set<String>?, now: Instant, limit: Duration) {
    if !self.mutant.is(.promotesOverOldMembers) { self.oldMembers = (groups, now + min(limit, .seconds(60))) }
  }

  /// Returns what the promotion waits for, or nil if it can go ahead. The brokers responded between `askedAt` and `now`.
  public mutating func obstacle(_ partitions: [Partition], _ rounds: Rounds, askedAt: Instant, now: Instant) -> String? {
    if self.mutant.is(.promotesWithLag) { return nil }
    var isProducing: Bool = false
    for partition in partitions where partition.problem == nil {
      let old: Offset? = self.sourceEnds.updateValue(partition.sourceEnd, forKey: partition.name)
      if old != partition.sourceEnd { self.changedAt = now }
      if let old, old != partition.sourceEnd, !isProducing {
        (self.lastChange, isProducing) = ("producers still write to \(partition.name.topic) on the source", true)
      }
    }
    for partition in partitions { if let problem = partition.problem { return "\(partition.name): \(problem)" } }
    if isProducing { return self.lastChange }
    if let behind = partitions.first(where: { $0.end != $0.sourceEnd }) {
      return "\(behind.name) is at offset \(behind.end) of \(behind.sourceEnd)"
    }
    if let open = partitions.first(where: { $0.lastStableOffset < $0.end }) {
      return "a transaction is open in \(open.name) since offset \(open.lastStableOffset)"
    }
    guard let age = rounds.age else { return "the groups' offsets have not been copied" }
    if let unsettled = partitions.first(where: { rounds.unsettledTopics.contains($0.name.topic) }) {
      (self.changedAt, self.lastChange) = (now, "group offsets or configs of \(unsettled.name.topic) still change on the source")
    }
    let quiet: Duration = askedAt - self.changedAt - self.quietTime
    if quiet <= .zero { return self.lastChange }
    guard age < quiet, partitions.allSatisfy({ $0.sourceEndAge < quiet }) else { return "waiting for a response from the source" }
    guard let (groups, expiry) = self.oldMembers, now < expiry else { return nil }
    let stale: [String] = rounds.groupsWithOwnOffsets.filter { groups?.contains($0) ?? true }
    return stale.isEmpty ? nil : "\(TopicPlan.list(stale)) cannot follow the source until the members here have left or expired"
  }
}
