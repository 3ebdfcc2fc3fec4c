import Environment
import NIOCore

/// A segment's batches, however they lie on the disk. Positions are those of the log as it was written.
enum SegmentContent: Sendable {
  case plain(any DiskFile)
  case sealed(SealedFile)

  /// `count` bytes from `position`; fewer at the end.
  func buffer(at position: Int64, count: Int) throws(StorageError) -> ByteBuffer {
    switch self {
    case .plain(let file):
      try onDisk { () throws(DiskError) in ByteBuffer(bytes: try SmallFile.bytes(of: file, at: position, count: count)) }
    case .sealed(let sealed): try sealed.bytes(at: position, count: count)
    }
  }

  /// At most `count` bytes of what lies together, for what is small: one frame of a sealed segment, whatever became of the next.
  func bytes(at position: Int64, count: Int) throws(StorageError) -> [UInt8] {
    switch self {
    case .plain(let file): try onDisk { () throws(DiskError) in try SmallFile.bytes(of: file, at: position, count: count) }
    case .sealed(let sealed): Array(try sealed.frameBytes(at: position, count: count).readableBytesView)
    }
  }
}
