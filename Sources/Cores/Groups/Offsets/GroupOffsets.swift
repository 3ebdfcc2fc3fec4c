import Model

/// The offsets that one group has committed: by topic, and there in the order of the partitions.
struct GroupOffsets: Sendable {
  private struct Entry: Sendable {
    var partition: PartitionID
    var offset: CommittedOffset
  }
  private var topics: [String: [Entry]] = [:]

  var isEmpty: Bool { self.topics.isEmpty }
  /// In no particular order. See `OffsetStore.strays`.
  func strays(from id: (String) -> KafkaUUID?, deleted: Set<String>?) -> [TopicPartition] {
    var strays: [TopicPartition] = []
    // In any order.
    for (topic, entries) in self.topics where deleted?.contains(topic) ?? true {
      let known = id(topic)
      for entry in entries where entry.offset.isStray(from: known, wasDeleted: deleted != nil) {
        strays.append(TopicPartition(topic, entry.partition))
      }
    }
    return strays
  }

  /// What OffsetFetch would return, in no particular order. `id` gives the ID of the topic that has a name now.
  func commits(id: (String) -> KafkaUUID?) -> [GroupCommits.Commit] {
    var commits: [GroupCommits.Commit] = []
    // In any order.
    for (topic, entries) in self.topics {
      guard let known = id(topic) else { continue }
      commits.reserveCapacity(entries.count)
      for entry in entries where entry.offset.offset >= .zero && !entry.offset.isStray(from: known, wasDeleted: false) {
        var commit = GroupCommits.Commit(partition: TopicPartition(topic, entry.partition), topicID: known, offset: entry.offset.offset)
        (commit.metadata, commit.copyEpoch) = (entry.offset.metadata, entry.offset.copyEpoch)
        commits.append(commit)
      }
    }
    return commits
  }

  func hasOffset(where matches: (CommittedOffset) -> Bool) -> Bool {
    self.topics.values.contains { entries in entries.contains { matches($0.offset) } }
  }

  subscript(_ topic: String, _ partition: PartitionID) -> CommittedOffset? {
    get {
      guard let entries = self.topics[topic] else { return nil }
      let place = Self.place(of: partition, in: entries)
      return place < entries.count && entries[place].partition == partition ? entries[place].offset : nil
    }
    set {
      let place = self.topics[topic].map { Self.place(of: partition, in: $0) } ?? 0
      let isThere = self.topics[topic].map { place < $0.count && $0[place].partition == partition } ?? false
      switch (newValue, isThere) {
      case (nil, false): return
      case (nil, true):
        self.topics[topic]!.remove(at: place)
        if self.topics[topic]!.isEmpty { self.topics[topic] = nil }
      case (let offset?, true): self.topics[topic]![place].offset = offset
      case (let offset?, false): self.topics[topic, default: []].insert(Entry(partition: partition, offset: offset), at: place)
      }
    }
  }

  /// In the order of the topics' names and of the partitions.
  var all: [TopicOffsets<(partition: PartitionID, offset: CommittedOffset)>] {
    self.topics.sorted { $0.key < $1.key }.map { topic, entries in
      TopicOffsets(topic: topic, partitions: entries.map { ($0.partition, $0.offset) })
    }
  }

  private static func place(of partition: PartitionID, in entries: [Entry]) -> Int {
    // As a rule they come in their order.
    if let last = entries.last, last.partition < partition { return entries.count }
    var (low, high) = (0, entries.count)
    while low < high {
      let middle = (low + high) / 2
      if entries[middle].partition < partition { low = middle + 1 } else { high = middle }
    }
    return low
  }
}

extension CommittedOffset {
  /// Whether the topic with this id, nil if there is none, is another than the one that it was committed for.
  /// - Parameter wasDeleted: one of the same name.
  func isStray(from topic: KafkaUUID?, wasDeleted: Bool) -> Bool {
    guard let topic else { return true }
    return self.topicID == .zero ? wasDeleted : self.topicID != topic
  }
}
