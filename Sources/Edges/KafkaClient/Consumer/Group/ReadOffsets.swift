/// How far a member has read the partitions that it reads, and what of that is committed.
///
/// A partition that goes and comes back is begun anew: others may have read on in it meanwhile, so that what was read of it before must not
/// be committed any more.
struct ReadOffsets: Sendable {
  /// What one request commits.
  struct Commit: Sendable {
    fileprivate let number: UInt64
    fileprivate(set) var offsets: [TopicPartition: Int64] = [:]
    /// The leader epoch of the record before each offset, or -1. It lets the next member detect truncation (KIP-320).
    fileprivate(set) var epochs: [TopicPartition: Int32] = [:]
  }

  private struct Progress: Sendable {
    /// Behind the last record that the application is done with. Nil: nothing is read yet.
    var read: Int64?
    var readEpoch: Int32 = -1
    /// Nil while it is not known: the last request that named the partition is on its way, or failed, which does not mean that it was not
    /// carried out.
    var committed: Int64?
    /// The number of that request.
    var lastCommit: UInt64 = 0
    /// The application was told that the partition is about to go.
    var isRevoked = false

    var news: Int64? { self.read == self.committed ? nil : self.read }
  }

  private var partitions: [TopicPartition: Progress] = [:]
  /// Up to where partitions were handed out, and are read once `next` is called again.
  private var handedOut: [TopicPartition: (offset: Int64, epoch: Int32)] = [:]
  private var commitCount: UInt64 = 0

  // MARK: Partitions

  /// - Parameter offset: up to where the partition counts as read, though nothing was handed out.
  mutating func begin(_ partition: TopicPartition, readTo offset: Int64?) {
    self.partitions[partition] = Progress(read: offset)
    self.handedOut[partition] = nil
  }

  /// Returns those of the partitions that the application is yet to be told of, in order: they are about to go.
  mutating func revoke(_ partitions: Set<TopicPartition>) -> [TopicPartition] {
    let news = partitions.filter { self.partitions[$0]?.isRevoked == false }.sorted()
    for partition in news { self.partitions[partition]!.isRevoked = true }
    return news
  }

  /// Returns those of the partitions that were read until now, in order.
  mutating func end(_ partitions: Set<TopicPartition>) -> [TopicPartition] {
    let ended = partitions.filter { self.partitions[$0] != nil }.sorted()
    for partition in ended { (self.partitions[partition], self.handedOut[partition]) = (nil, nil) }
    return ended
  }

  // MARK: Reading

  func reads(_ partition: TopicPartition) -> Bool { self.partitions[partition] != nil }

  mutating func handOut(_ partition: TopicPartition, upTo offset: Int64, epoch: Int32 = -1) {
    if self.partitions[partition] != nil { self.handedOut[partition] = (offset, epoch) }
  }

  /// The application asks for more: it is done with what it has.
  mutating func countAsRead() {
    for (partition, end) in self.handedOut {
      if self.partitions[partition]?.readEpoch != end.epoch { self.partitions[partition]?.committed = nil }
      self.partitions[partition]?.read = end.offset
      self.partitions[partition]?.readEpoch = end.epoch
    }
    self.handedOut = [:]
  }

  /// The application says how far it has read. Returns those of the partitions that this member reads.
  mutating func setRead(_ offsets: [TopicPartition: Int64]) -> Set<TopicPartition> {
    let own = Set(offsets.keys.filter { self.partitions[$0] != nil })
    for partition in own {
      if let end = self.handedOut[partition], offsets[partition]! <= end.offset {
        // A later epoch than the record's own never causes a false truncation.
        self.partitions[partition]!.readEpoch = end.epoch
      } else if self.partitions[partition]!.read != offsets[partition] {
        self.partitions[partition]!.readEpoch = -1
      }
      self.partitions[partition]!.read = offsets[partition]
      self.handedOut[partition] = nil
    }
    return own
  }

  // MARK: Committing

  /// Whether more is read of these partitions than is known to be committed. Nil: of any.
  func hasNews(of partitions: Set<TopicPartition>?) -> Bool {
    self.partitions.contains { $0.value.news != nil && partitions?.contains($0.key) ?? true }
  }

  /// What is to be committed of these partitions, or of all, at this moment. To be asked for each time that a request goes out: what an
  /// earlier one named may be overtaken.
  mutating func takeCommit(of partitions: Set<TopicPartition>?) -> Commit {
    self.commitCount += 1
    var commit = Commit(number: self.commitCount)
    for (partition, progress) in self.partitions where partitions?.contains(partition) ?? true {
      commit.offsets[partition] = progress.news
      commit.epochs[partition] = progress.readEpoch
    }
    for partition in commit.offsets.keys {
      self.partitions[partition]!.committed = nil
      self.partitions[partition]!.lastCommit = commit.number
    }
    return commit
  }

  /// The coordinator has carried it out. That says nothing of partitions that a later request names, or that were begun anew since.
  mutating func succeeded(_ commit: Commit) {
    for (partition, offset) in commit.offsets where self.partitions[partition]?.lastCommit == commit.number {
      self.partitions[partition]!.committed = offset
    }
  }
}
