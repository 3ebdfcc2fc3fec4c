import Environment
import Model
import NIOCore

/// A flush that only has to make a range of one existing segment durable, which a copy in the write-ahead log can do.
public struct WriteAheadCandidate<Disk: DiskPort>: Sendable {
  let partition: TopicPartition
  let topicID: KafkaUUID
  let segmentBaseOffset: Offset
  let position: Int64
  public let byteCount: Int
  let endOffset: Offset
  let file: Disk.File
  let gate: SnapshotGate
  let generation: UInt64

  /// False once the log has been truncated, deleted, closed or taken offline.
  var isCurrent: Bool { self.gate.generation == self.generation && !self.gate.hasEnded }

  /// Reads the range back from the page cache. Nil if that fails: the segment's own sync then decides.
  func read() -> WriteAheadEntry? {
    var bytes = ByteBufferAllocator().buffer(capacity: self.byteCount)
    bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: self.byteCount) {
      (try? self.file.read(into: UnsafeMutableRawBufferPointer(rebasing: $0[..<self.byteCount]), at: self.position)) ?? 0
    }
    guard bytes.readableBytes == self.byteCount else { return nil }
    return WriteAheadEntry(
      partition: self.partition, topicID: self.topicID, segmentBaseOffset: self.segmentBaseOffset, position: self.position,
      endOffset: self.endOffset, bytes: bytes)
  }
}
