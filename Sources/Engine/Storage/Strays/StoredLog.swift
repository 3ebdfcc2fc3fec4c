import Environment
import LogCore
import Model
import Records

/// A summary of the log in a partition directory or a stray. Making it reads every batch, and changes nothing.
public struct StoredLog: Sendable {
  public let path: String
  /// Of the first record; nil if there is none.
  public private(set) var startOffset: Offset?
  public private(set) var endOffset: Offset = .zero
  public private(set) var recordCount: Int64 = 0
  /// Of all files.
  public private(set) var storedByteCount: Int64 = 0
  /// Of the intact batches, as in plain segments.
  public private(set) var batchByteCount: Int64 = 0
  public private(set) var latestEpoch: LeaderEpoch = .unknown
  /// Below this offset, some offsets have no record, as after compaction.
  private(set) var gapsEnd: Offset = .zero
  /// Some of them lie within a segment, where no crash leaves one.
  private(set) var hasInnerGaps: Bool = false
  /// The offsets from the end of a segment's records to the next segment.
  private(set) var lastGapBetweenSegments: Range<Offset>?
  public private(set) var isDamaged: Bool = false
  public private(set) var hasUnrelatedFiles: Bool = false

  /// Blocks.
  public init(at path: String, on disk: any DiskPort) throws(StorageError) {
    self.path = path
    var batches = try IntactBatches(in: path, on: disk)
    for entry in batches.entries where entry.name != "lost+found" {
      if !LogFileName.isBrokerFile(entry.name) { self.hasUnrelatedFiles = true }
      if entry.kind == .file { self.storedByteCount += (try? disk.byteCount(of: path + "/" + entry.name)) ?? 0 }
    }
    while let header = try batches.next()?.header {
      let expected: Offset = self.startOffset == nil ? batches.segments.first?.baseOffset ?? .zero : self.endOffset
      if expected + Int64(header.recordCount) < header.nextOffset {
        self.gapsEnd = header.nextOffset
        let first: Offset = header.nextOffset + -Int64(header.recordCount)
        self.hasInnerGaps = self.hasInnerGaps || !batches.segments.contains { $0.baseOffset == first }
        if let base = batches.segments.last(where: { $0.baseOffset <= header.baseOffset })?.baseOffset, base > expected {
          self.lastGapBetweenSegments = expected..<base
        }
      }
      self.startOffset = self.startOffset ?? header.baseOffset
      self.endOffset = header.nextOffset
      self.latestEpoch = max(self.latestEpoch, header.partitionLeaderEpoch)
      self.batchByteCount += Int64(header.totalByteCount)
      if !header.attributes.isControl { self.recordCount += Int64(header.recordCount) }
    }
    if let last: Offset = batches.segments.last?.baseOffset, last > self.endOffset {
      if batches.segments.count > 1 { (self.gapsEnd, self.lastGapBetweenSegments) = (last, self.endOffset..<last) }
      self.endOffset = last
    }
    self.isDamaged = batches.hasSkippedDamage
  }

  /// The topic ID in a directory's `partition.metadata`; nil if that is missing or unreadable. Blocks.
  public static func topicID(at path: String, on disk: any DiskPort) -> KafkaUUID? {
    guard let text = try? SmallFile.readText(path + "/" + LogFileName.partitionMetadata, on: disk) else { return nil }
    return PartitionMetadataFile.topicID(of: text)
  }

  /// Whether each of the two logs has a batch that the other lacks, or ends later. Leader epochs do not count. Blocks.
  public func compare(
    with other: StoredLog, on disk: any DiskPort
  ) throws(StorageError) -> (hasMore: Bool, otherHasMore: Bool) {
    var hasMore = self.endOffset > other.endOffset || self.batchByteCount > other.batchByteCount
    var otherHasMore = other.endOffset > self.endOffset || other.batchByteCount > self.batchByteCount
    guard self.startOffset != nil, other.startOffset != nil else { return (hasMore, otherHasMore) }
    var own = try IntactBatches(in: self.path, on: disk)
    var others = try IntactBatches(in: other.path, on: disk)
    var first = try own.next()?.header
    var second = try others.next()?.header
    while let left = first, let right = second, !(hasMore && otherHasMore) {
      let isSame = left.baseOffset == right.baseOffset && left.crc == right.crc && left.batchLength == right.batchLength
      if left.baseOffset <= right.baseOffset {
        hasMore = hasMore || !isSame
        first = try own.next()?.header
      }
      if right.baseOffset <= left.baseOffset {
        otherHasMore = otherHasMore || !isSame
        second = try others.next()?.header
      }
    }
    return (hasMore || first != nil, otherHasMore || second != nil)
  }
}
