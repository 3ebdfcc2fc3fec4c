import Model

/// Decides which of the source's committed offsets are stored here, in one round.
public struct OffsetPlan: Sendable {
  public struct Commit: Sendable, Hashable {
    public var partition: TopicPartition
    public var offset: Offset
    public var metadata: String?
    /// A transaction is about to change it.
    public var isPending: Bool = false
    /// Of a share group. See `QueueProgress`.
    public var deliveries: [Int64] = []

    public var progress: QueueProgress { QueueProgress(start: self.offset, deliveries: self.deliveries) }

    public init(_ partition: TopicPartition, offset: Offset, metadata: String?) {
      (self.partition, self.offset, self.metadata) = (partition, offset, metadata)
    }
  }

  public struct Group: Sendable {
    public var name: String
    public var commits: [Commit]

    public var isShareGroup: Bool
    /// Partitions in which the mirror has stored a position that the source no longer has.
    public var deleted: [TopicPartition] = []

    public init(name: String, commits: [Commit], isShareGroup: Bool = false) {
      (self.name, self.commits, self.isShareGroup) = (name, commits, isShareGroup)
    }
  }

  /// The committed end of a partition that is known to continue the source's log.
  public typealias CopyEnd = (offset: Offset, isComplete: Bool)

  public private(set) var groups: [Group] = []
  /// A promotion waits for these topics: their groups still commit on the source, or are ahead of the copy.
  public private(set) var unsettledTopics: Set<String> = []

  /// `ends` must be newer than `source`.
  public init(source: [Group], previous: [Group], ends: [TopicPartition: CopyEnd], mutant: MirrorMutant? = nil) {
    var earlier: [[UInt8]: [Commit]] = Dictionary(previous.map { (Array($0.name.utf8), $0.commits) }) { $1 }
    for group in source {
      let before: [Commit] = earlier.removeValue(forKey: Array(group.name.utf8)) ?? []
      let changed: Set<Commit> = Set(group.commits).symmetricDifference(before)
      self.unsettledTopics.formUnion((group.commits + before).filter(changed.contains).map { $0.partition.topic })
      var commits: [Commit] = []
      for var commit in group.commits {
        let end: CopyEnd? = ends[commit.partition]
        if commit.isPending || end.map({ commit.offset > $0.offset && !$0.isComplete }) ?? true {
          self.unsettledTopics.insert(commit.partition.topic)
        }
        guard let end, commit.offset >= .zero || group.isShareGroup && !commit.isPending else { continue }
        let clamped: QueueProgress = commit.progress.clamped(to: end.offset)
        if clamped != commit.progress, !end.isComplete { self.unsettledTopics.insert(commit.partition.topic) }
        if !mutant.is(.mirrorsOffsetsAhead) { (commit.offset, commit.deliveries) = (clamped.start, clamped.deliveries) }
        commits.append(commit)
      }
      if mutant.is(.skipsShareGroups), group.isShareGroup { continue }
      if mutant.is(.skipsNonASCIIGroups), !group.name.allSatisfy({ $0.isASCII }) { continue }
      var stored: Group = group
      // A topic that was deleted on the source has lost its offsets there, and its copy still needs them.
      (stored.commits, stored.deleted) = (commits, group.deleted.filter { ends[$0] != nil })
      if !stored.commits.isEmpty || !stored.deleted.isEmpty { self.groups.append(stored) }
    }
    // A group can be missing from the list while its coordinator changes.
    self.unsettledTopics.formUnion(earlier.values.flatMap { $0.map { $0.partition.topic } })
  }
}
