import Environment
import NIOCore
import Storage

/// A part of a file that goes into an answer as it is.
struct FileSlice: Sendable {
  var file: any DiskFile
  var position: Int64
  var byteCount: Int
  var tail: SegmentTail?

  /// Copies the bytes into memory. Those that were just written need no read.
  func bytes() throws(DiskError) -> ByteBuffer {
    var buffer = ByteBuffer()
    if self.tail?.read(at: self.position, byteCount: self.byteCount, into: &buffer) == true { return buffer }
    return try self.file.readWhole(at: self.position, byteCount: self.byteCount)
  }
}

/// Records on their way to a client: to be sent from their file, or in memory.
enum RecordSlice: Sendable {
  case file(FileSlice)
  case memory([ByteBuffer])

  /// Nil if there are none.
  init?(_ slice: LogSlice) {
    if let file = slice.file {
      self = .file(FileSlice(file: file, position: slice.position, byteCount: slice.byteCount, tail: slice.tail))
    } else if let memory = slice.memory, !memory.isEmpty {
      // A small piece would keep its whole decompressed frame alive until the client reads it.
      self = .memory(memory.map { $0.readableBytes < $0.storageCapacity / 2 ? $0.withUnsafeReadableBytes { ByteBuffer(bytes: $0) } : $0 })
    } else {
      return nil
    }
  }

  var byteCount: Int {
    switch self {
    case .file(let slice): slice.byteCount
    case .memory(let pieces): pieces.reduce(0) { $0 + $1.readableBytes }
    }
  }
}
