import Model

/// Visits the partitions of several sets a slice at a time: set by set, and each partition once.
struct PartitionScan: Sendable {
  /// A visit costs about as much as this many checks whether an earlier set had the partition.
  private static var lookupsPerVisit: Int { 32 }

  private let sets: [PartitionSet]
  private let areDisjoint: Bool
  private var position: PartitionSet.Index
  private(set) var finishedSetCount: Int = 0

  init(_ sets: [PartitionSet] = [], areDisjoint: Bool = false) {
    (self.sets, self.areDisjoint) = (sets, areDisjoint)
    self.position = PartitionSet().startIndex
    self.skipFinishedSets()
  }

  var isFinished: Bool { self.finishedSetCount == self.sets.count }

  /// At most `limit` partitions. There can be fewer, or none, before the end if many were visited earlier.
  mutating func next(_ limit: Int) -> [TopicIDPartition] {
    var found: [TopicIDPartition] = []
    var lookups = 0
    while !self.isFinished, found.count < limit, lookups < limit * Self.lookupsPerVisit {
      let id = self.sets[self.finishedSetCount][self.position]
      let earlierCount: Int = self.areDisjoint ? 0 : self.finishedSetCount
      let earlier = (0..<earlierCount).first { self.sets[$0].contains(id) }
      if earlier == nil { found.append(id) }
      lookups += (earlier ?? earlierCount) + 1
      self.position = self.sets[self.finishedSetCount].index(after: self.position)
      self.skipFinishedSets()
    }
    return found
  }

  private mutating func skipFinishedSets() {
    while !self.isFinished, self.position == self.sets[self.finishedSetCount].endIndex {
      self.position = self.sets[self.finishedSetCount].startIndex
      self.finishedSetCount += 1
    }
  }
}
