import Model

/// An ordered set of partitions, stored in chunks that copies share.
///
/// No operation sorts or rehashes the whole set, and changing a copy duplicates only the list of chunks and the chunks that change.
public struct PartitionSet: Collection, Sendable, Equatable, ExpressibleByArrayLiteral {
  public struct Index: Comparable, Sendable {
    fileprivate var chunk: Int
    fileprivate var place: Int

    public static func < (a: Index, b: Index) -> Bool { (a.chunk, a.place) < (b.chunk, b.place) }
  }

  private static var chunkSizeMax: Int { 256 }

  /// None is empty.
  private var chunks: [[TopicIDPartition]] = []
  /// The lower bound of each chunk but the first.
  private var bounds: [TopicIDPartition] = []
  public private(set) var count: Int = 0

  public init(arrayLiteral elements: TopicIDPartition...) {
    for element in elements { self.insert(element) }
  }

  public var startIndex: Index { Index(chunk: 0, place: 0) }
  public var endIndex: Index { Index(chunk: self.chunks.count, place: 0) }
  public subscript(index: Index) -> TopicIDPartition { self.chunks[index.chunk][index.place] }
  public func index(after index: Index) -> Index { self.normalized(index.chunk, index.place + 1) }

  public static func == (a: PartitionSet, b: PartitionSet) -> Bool { a.count == b.count && a.elementsEqual(b) }

  public func contains(_ id: TopicIDPartition) -> Bool {
    if self.count == 0 { return false }
    let end = self.upperBound(of: id)
    return end.place > 0 && self.chunks[end.chunk][end.place - 1] == id
  }

  /// The partitions that are greater than `id`; all of them for nil.
  func suffix(after id: TopicIDPartition?) -> Slice<PartitionSet> {
    guard let id, self.count > 0 else { return self[...] }
    let end = self.upperBound(of: id)
    return self[self.normalized(end.chunk, end.place)...]
  }

  mutating func insert(_ id: TopicIDPartition) {
    if self.count == 0 {
      (self.chunks, self.count) = ([[id]], 1)
      return
    }
    let end = self.upperBound(of: id)
    if end.place > 0, self.chunks[end.chunk][end.place - 1] == id { return }
    self.chunks[end.chunk].insert(id, at: end.place)
    self.count += 1
    guard self.chunks[end.chunk].count >= Self.chunkSizeMax else { return }
    let upper = Array(self.chunks[end.chunk].suffix(Self.chunkSizeMax / 2))
    self.chunks[end.chunk].removeLast(upper.count)
    self.chunks.insert(upper, at: end.chunk + 1)
    self.bounds.insert(upper[0], at: end.chunk)
  }

  mutating func remove(_ id: TopicIDPartition) {
    if self.count == 0 { return }
    let end = self.upperBound(of: id)
    if end.place > 0, self.chunks[end.chunk][end.place - 1] == id { self.remove(end.place - 1..<end.place, from: end.chunk) }
  }

  /// Removes the partitions of one topic, a chunk at a time.
  mutating func removeTopic(_ topic: KafkaUUID) {
    if self.count == 0 { return }
    let (before, last) = (TopicIDPartition(topic, PartitionID(-1)), TopicIDPartition(topic, PartitionID(.max)))
    for chunk in (Self.rank(of: before, in: self.bounds)...Self.rank(of: last, in: self.bounds)).reversed() {
      let range = Self.rank(of: before, in: self.chunks[chunk])..<Self.rank(of: last, in: self.chunks[chunk])
      if !range.isEmpty { self.remove(range, from: chunk) }
    }
  }

  private mutating func remove(_ range: Range<Int>, from chunk: Int) {
    self.count -= range.count
    if range.count < self.chunks[chunk].count { return self.chunks[chunk].removeSubrange(range) }
    self.chunks.remove(at: chunk)
    if !self.bounds.isEmpty { self.bounds.remove(at: Swift.max(0, chunk - 1)) }
  }

  private func normalized(_ chunk: Int, _ place: Int) -> Index {
    place < self.chunks[chunk].count ? Index(chunk: chunk, place: place) : Index(chunk: chunk + 1, place: 0)
  }

  /// The place behind `id` in the chunk where it belongs. The set must not be empty.
  private func upperBound(of id: TopicIDPartition) -> Index {
    let chunk = Self.rank(of: id, in: self.bounds)
    return Index(chunk: chunk, place: Self.rank(of: id, in: self.chunks[chunk]))
  }

  /// How many of the ordered `ids` are at most `id`.
  private static func rank(of id: TopicIDPartition, in ids: [TopicIDPartition]) -> Int {
    var (low, high) = (0, ids.count)
    while low < high {
      let middle = (low + high) / 2
      if id < ids[middle] { high = middle } else { low = middle + 1 }
    }
    return low
  }
}
