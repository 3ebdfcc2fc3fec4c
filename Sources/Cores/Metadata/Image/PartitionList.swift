/// A topic's partitions by id. Images share them in chunks, so that changing one partition does not copy the whole topic.
public struct PartitionList: RandomAccessCollection, Sendable, Hashable {
  /// A failed broker changes a few scattered partitions of every topic, and each change copies its chunk.
  private static var chunkSize: Int { 4 }

  /// All but the last are full.
  private var chunks: [[PartitionImage]] = []

  public var startIndex: Int { 0 }
  public private(set) var endIndex: Int = 0

  public internal(set) subscript(index: Int) -> PartitionImage {
    get { self.chunks[index / Self.chunkSize][index % Self.chunkSize] }
    set { self.chunks[index / Self.chunkSize][index % Self.chunkSize] = newValue }
  }

  mutating func append(_ partition: PartitionImage) {
    if self.endIndex.isMultiple(of: Self.chunkSize) { self.chunks.append([]) }
    self.chunks[self.chunks.count - 1].append(partition)
    self.endIndex += 1
  }
}
