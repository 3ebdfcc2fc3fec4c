import Model

/// What a stray partition directory holds, compared with the log that its partition has now.
public enum StrayState: String, Sendable, Hashable {
  /// It has no records.
  case empty
  /// It has no records, but files that no broker wrote.
  case unrelated
  /// The current log has all of its records.
  case duplicate
  /// The current log has all of its readable records, and the rest is corrupt.
  case damaged
  /// It has everything that the current log has, and more.
  case restorable
  /// Restoring it would hide records or reuse offsets of the current log.
  case conflict
  /// Other brokers have replicas. They would truncate a restored log, or diverge from it.
  case replicated
  case unknownTopic = "unknown-topic"
  case unreadable

  /// What the files and the cluster metadata say about a stray.
  public struct Facts: Sendable, Hashable {
    public var hasRecords: Bool = true
    public var isDamaged: Bool = false
    public var hasUnrelatedFiles: Bool = false
    /// Nil if the metadata has no such partition.
    public var replicas: [NodeID]?
    /// It has a record that the current log lacks, or ends later.
    public var strayHasMore: Bool = true
    /// The same for the current log. Also set if that log is in a directory that was not examined.
    public var currentHasMore: Bool = false

    public init() {}
  }

  public init(_ facts: Facts, on node: NodeID) {
    let isOnlyReplica = facts.replicas == [node]
    // A log whose records have all expired still keeps its offsets from being given out again.
    if !facts.hasRecords, !facts.isDamaged, !(isOnlyReplica && facts.strayHasMore) {
      self = facts.hasUnrelatedFiles ? .unrelated : .empty
    } else if facts.replicas == nil {
      self = .unknownTopic
    } else if !facts.strayHasMore {
      self = facts.isDamaged ? .damaged : facts.hasUnrelatedFiles ? .unrelated : .duplicate
    } else if !isOnlyReplica {
      self = .replicated
    } else {
      self = facts.currentHasMore ? .conflict : .restorable
    }
  }

  /// False only if deleting the directory is known to lose nothing.
  public var mayBeOnlyCopy: Bool { self != .empty && self != .duplicate }

  /// Whether it has readable records that are not being served, or may have.
  public var awaitsRestore: Bool { self.mayBeOnlyCopy && self != .unrelated && self != .damaged }
}
