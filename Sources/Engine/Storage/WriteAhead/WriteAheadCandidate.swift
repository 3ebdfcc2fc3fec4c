import Environment
import Model
import NIOCore

/// A flush that only has to make a range of one existing segment durable, which a copy in the write-ahead log can do.
public struct WriteAheadCandidate: Sendable {
  let partition: TopicPartition
  let topicID: KafkaUUID
  let segmentBaseOffset: Offset
  let position: Int64
  public let byteCount: Int
  let endOffset: Offset
  let file: any DiskFile
  let tail: SegmentTail?
  let gate: SnapshotGate
  let generation: UInt64

  /// False once the log has been truncated, deleted, closed or taken offline.
  var isCurrent: Bool { self.gate.generation == self.generation && !self.gate.hasEnded }

  /// Appends the entry to a block. Returns false, with part of it appended, if the read fails: the segment's own sync then decides.
  func writeEntry(to block: inout ByteBuffer) -> Bool {
    WriteAheadFormat.beginEntry(
      of: self.partition, topicID: self.topicID, segmentBaseOffset: self.segmentBaseOffset, position: self.position,
      endOffset: self.endOffset, byteCount: self.byteCount, in: &block)
    if self.tail?.read(at: self.position, byteCount: self.byteCount, into: &block) == true { return true }
    let count = block.writeWithUnsafeMutableBytes(minimumWritableBytes: self.byteCount) {
      (try? self.file.read(into: UnsafeMutableRawBufferPointer(rebasing: $0[..<self.byteCount]), at: self.position)) ?? 0
    }
    return count == self.byteCount
  }
}
