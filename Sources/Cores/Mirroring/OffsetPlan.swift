import Model

/// Decides which of the source's committed offsets are stored here, in one round.
public struct OffsetPlan: Sendable {
  public struct Commit: Sendable, Hashable {
    public var partition: TopicPartition
    public var offset: Offset
    public var metadata: String?
    /// A transaction is about to change it.
    public var isPending: Bool = false

    public init(_ partition: TopicPartition, offset: Offset, metadata: String?) {
      (self.partition, self.offset, self.metadata) = (partition, offset, metadata)
    }
  }

  public struct Group: Sendable {
    public var name: String
    public var commits: [Commit]

    public init(name: String, commits: [Commit]) { (self.name, self.commits) = (name, commits) }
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
        guard let end, commit.offset >= .zero else { continue }
        if !mutant.is(.mirrorsOffsetsAhead) { commit.offset = min(commit.offset, end.offset) }
        commits.append(commit)
      }
      if !commits.isEmpty { self.groups.append(Group(name: group.name, commits: commits)) }
    }
    // A group can be missing from the list while its coordinator changes.
    self.unsettledTopics.formUnion(earlier.values.flatMap { $0.map { $0.partition.topic } })
  }
}
