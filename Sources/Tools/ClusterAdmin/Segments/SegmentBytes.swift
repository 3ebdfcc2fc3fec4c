import CommandSupport
import Compression
import LogCore
import NIOCore

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The bytes of a segment from its beginning to its end, decompressed if it is sealed.
final class SegmentBytes {
  private let descriptor: CInt
  private let frames: SeekableFrames?
  private var table = SeekTable()
  private var nextFrame = 0
  /// Of the segment, without compression.
  private(set) var byteCount: Int64 = 0

  init(_ path: String, isSealed: Bool) throws(DumpFailure) {
    do throws(SystemFailure) { self.descriptor = try Descriptor.open(path) } catch { throw DumpFailure(error) }
    self.frames = isSealed ? SeekableFrames() : nil
    var status = stat()
    guard fstat(self.descriptor, &status) == 0 else { throw DumpFailure(SystemFailure(number: errno)) }
    self.byteCount = Int64(status.st_size)
    if self.frames != nil {
      self.table = try self.readTable(fileByteCount: self.byteCount)
      self.byteCount = self.table.byteCount
    }
  }

  deinit { Descriptor.close(self.descriptor) }

  private func readTable(fileByteCount: Int64) throws(DumpFailure) -> SeekTable {
    let footerStart = fileByteCount - Int64(SeekTable.footerByteCount)
    guard footerStart >= 0, let tableByteCount = SeekTable.encodedByteCount(footer: try self.bytes(footerStart, SeekTable.footerByteCount))
    else { throw DumpFailure("the file does not end with a seek table", at: max(footerStart, 0)) }
    let start = fileByteCount - Int64(tableByteCount)
    guard start >= 0, let table = SeekTable(decoding: try self.bytes(start, tableByteCount), precededBy: start) else {
      throw DumpFailure("the seek table is corrupt", at: max(start, 0))
    }
    return table
  }

  private func bytes(_ position: Int64, _ count: Int) throws(DumpFailure) -> [UInt8] {
    do throws(SystemFailure) { return try Descriptor.bytes(self.descriptor, at: position, count: count) } catch { throw DumpFailure(error) }
  }

  /// Appends some of the bytes that come next, at least so many unless the end comes first. Returns how many.
  func read(atLeast byteCount: Int, into buffer: inout ByteBuffer) throws(DumpFailure) -> Int {
    guard let frames else {
      var failure: SystemFailure?
      let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: byteCount) { room in
        do throws(SystemFailure) { return try Descriptor.read(self.descriptor, into: room) } catch {
          failure = error
          return 0
        }
      }
      if let failure { throw DumpFailure(failure) }
      return count
    }
    guard self.nextFrame < self.table.frames.count else { return 0 }
    let frame = self.table.frames[self.nextFrame]
    self.nextFrame += 1
    let compressed = try self.bytes(frame.position, frame.compressedByteCount)
    var failure: CompressionError?
    compressed.withUnsafeBytes { input in
      do throws(CompressionError) { try frames.decompress(input, byteCount: frame.byteCount, into: &buffer) } catch { failure = error }
    }
    if let failure { throw DumpFailure("the zstd frame is corrupt: \(failure)", at: frame.position) }
    return frame.byteCount
  }
}
