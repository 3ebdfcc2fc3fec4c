import Compression
import Environment
import LogCore
import Model
import NIOCore

/// A segment's log in zstd's seekable format (`<base offset>.log.zst`), read as if it were not compressed.
///
/// Frames end where batches end. Between them and the seek table lies a `SealedLogInfo`.
final class SealedFile: Sendable {
  /// No frame is as large as this: it has one batch more than `segment.zstd.frame.bytes`.
  private static var frameByteCountMax: Int { 1 << 30 }
  let slot: FileSlot
  private let cache: FrameCache
  private let id: UInt64

  init(slot: FileSlot, cache: FrameCache) {
    (self.slot, self.cache, self.id) = (slot, cache, cache.newID())
  }

  deinit { self.cache.forget(self.id) }

  // MARK: The file's end

  /// What comes behind the frames.
  static func ending(_ table: SeekTable) -> [UInt8] {
    SealedLogInfo(byteCount: table.byteCount).encoded + table.encoded(trailerByteCount: SealedLogInfo.encodedByteCount)
  }

  /// How many bytes the segment has without compression.
  func byteCount() throws(StorageError) -> Int64 {
    do throws(StorageError) { return try self.info().byteCount } catch {
      guard error.damagedFile != nil else { throw error }
      return try self.table().byteCount
    }
  }

  /// Throws `.corrupt` if what stands behind the frames is not what was written there.
  func checkEnding() throws(StorageError) {
    let (info, table) = (try self.info(), try self.storedTable())
    guard info.byteCount == table.byteCount else {
      throw self.corrupt(table.compressedByteCount, "its recorded size does not match its seek table")
    }
  }

  private func info() throws(StorageError) -> SealedLogInfo {
    let (file, end, tableByteCount) = try self.layout()
    let position = end - Int64(tableByteCount + SealedLogInfo.legacyByteCount)
    let bytes = position < 0 ? [] : try onDisk { () throws(DiskError) in
      try SmallFile.bytes(of: file, at: position, count: SealedLogInfo.legacyByteCount)
    }
    guard let info = SealedLogInfo(endOf: bytes[...]) else { throw self.corrupt(position, "its size record is missing or invalid") }
    return info
  }

  private func layout() throws(StorageError) -> (any DiskFile, end: Int64, tableByteCount: Int) {
    let (file, end) = try self.file()
    let start = end - Int64(SeekTable.footerByteCount)
    let footer = start < 0 ? [] : try onDisk { () throws(DiskError) in
      try SmallFile.bytes(of: file, at: start, count: SeekTable.footerByteCount)
    }
    guard let byteCount = SeekTable.encodedByteCount(footer: footer) else { throw self.corrupt(start, "it does not end with a seek table") }
    return (file, end, byteCount)
  }

  private func file() throws(StorageError) -> (any DiskFile, byteCount: Int64) {
    try onDisk { () throws(DiskError) in
      let file = try self.slot.open(.readWrite)
      return (file, try file.byteCount())
    }
  }

  func table() throws(StorageError) -> SeekTable {
    let key = FrameCache.Key(id: self.id, frame: nil)
    if case .table(let table)? = self.cache[key] { return table }
    var table: SeekTable
    do throws(StorageError) {
      table = try self.storedTable()
      // Nothing else vouches for its sizes, and a reader takes as much memory as they say.
      if let info = try? self.info(), info.byteCount != table.byteCount { table = try self.rebuiltTable() ?? table }
    } catch {
      guard error.damagedFile != nil, let rebuilt = try self.rebuiltTable() else { throw error }
      table = rebuilt
    }
    self.cache.insert(.table(table), for: key)
    return table
  }

  private func storedTable() throws(StorageError) -> SeekTable {
    let (file, end, byteCount) = try self.layout()
    let start = end - Int64(byteCount)
    let bytes = start < 0 ? [] : try onDisk { () throws(DiskError) in try SmallFile.bytes(of: file, at: start, count: byteCount) }
    guard let table = SeekTable(decoding: bytes, precededBy: start) else { throw self.corrupt(start, "its seek table is corrupt") }
    return table
  }

  /// The table as the frames tell it, which takes reading the whole file. Where they are damaged as well, the rest is one frame that cannot
  /// be read, so that it is known what is to be repaired. Nil if not even that can be told.
  private func rebuiltTable() throws(StorageError) -> SeekTable? {
    let (file, end) = try self.file()
    var table = SeekTable()
    var count = 256 << 10
    while end - table.compressedByteCount != Int64(SealedLogInfo.encodedByteCount + table.encodedByteCount) {
      let rest = end - table.compressedByteCount
      // A sector that cannot be read is as lost as a frame that is wrong.
      let bytes = try self.readable(file, at: table.compressedByteCount, count: Int(min(Int64(count), rest)))
      if let frame = SeekTable.frame(frontOf: bytes) {
        table.append(compressedByteCount: frame.compressedByteCount, byteCount: frame.byteCount, checksum: frame.checksum)
      } else if bytes.count < rest, count < Self.frameByteCountMax {
        count *= 4
      } else {
        // Where that is lost as well it counts for one byte, which is enough to be missed.
        let whole = try self.statedByteCount(behind: table.compressedByteCount) ?? table.byteCount + 1
        if whole <= table.byteCount { return nil }
        table.append(compressedByteCount: 0, byteCount: Int(whole - table.byteCount), checksum: 0)
        return table
      }
    }
    return table
  }

  /// A device that reads nothing any more is not asked for ever.
  private static var unreadableCountMax: Int { 16 }

  /// Zeros stand for what the device cannot read, page by page: what is around it is not lost.
  private func readable(_ file: any DiskFile, at position: Int64, count: Int) throws(StorageError) -> [UInt8] {
    do throws(DiskError) { return try SmallFile.bytes(of: file, at: position, count: count) } catch {
      guard error.isUnreadable else { throw .disk(error) }
    }
    let pageByteCount: Int64 = 4096
    let end = min(position + Int64(count), try self.file().byteCount)
    var (bytes, unreadableCount) = ([UInt8](), 0)
    bytes.reserveCapacity(Int(end - position))
    while position + Int64(bytes.count) < end, unreadableCount < Self.unreadableCountMax {
      let place = position + Int64(bytes.count)
      let pieceByteCount = Int(min((place / pageByteCount + 1) * pageByteCount, end) - place)
      do throws(DiskError) { bytes += try SmallFile.bytes(of: file, at: place, count: pieceByteCount) } catch {
        guard error.isUnreadable else { throw .disk(error) }
        bytes += [UInt8](repeating: 0, count: pieceByteCount)
        unreadableCount += 1
      }
    }
    return bytes + [UInt8](repeating: 0, count: Int(end - position) - bytes.count)
  }

  /// What the file says of its size without compression, wherever that stands in front of the damaged table.
  private func statedByteCount(behind framesEnd: Int64) throws(StorageError) -> Int64? {
    let (file, end) = try self.file()
    let start = max(framesEnd, end - Self.tableByteCountMax)
    let bytes = try self.readable(file, at: start, count: Int(end - start))
    for last in bytes.indices.reversed() {
      if let info = SealedLogInfo(endOf: bytes[...last]) { return info.byteCount }
    }
    return nil
  }

  /// Of 80,000 frames.
  private static var tableByteCountMax: Int64 { 1 << 20 }

  // MARK: Contents

  /// Whether all of these bytes are in memory.
  func holds(_ range: Range<Int64>) -> Bool {
    guard case .table(let table)? = self.cache[.init(id: self.id, frame: nil)] else { return false }
    guard let first = table.frame(at: range.lowerBound) else { return true }
    for index in first..<table.frames.count where table.frames[index].start < range.upperBound {
      if !self.cache.has(.init(id: self.id, frame: index)) { return false }
    }
    return true
  }

  /// Reads what is missing of these bytes into memory. Blocks.
  func load(_ range: Range<Int64>) throws(StorageError) {
    let table = try self.table()
    guard let first = table.frame(at: range.lowerBound) else { return }
    for index in first..<table.frames.count where table.frames[index].start < range.upperBound { _ = try self.frame(index, table) }
  }

  /// Up to where everything from `position` on is as it was written, as far as `end`. Blocks.
  func intactEnd(from position: Int64, upTo end: Int64) throws(StorageError) -> Int64 {
    let table = try self.table()
    guard var index = table.frame(at: position) else { return position }
    while index < table.frames.count, table.frames[index].start < end {
      do throws(StorageError) { _ = try self.frame(index, table) } catch {
        guard error.damagedFile != nil else { throw error }
        return max(position, table.frames[index].start)
      }
      index += 1
    }
    return end
  }

  /// `count` bytes from `position`; fewer at the end.
  func bytes(at position: Int64, count: Int) throws(StorageError) -> ByteBuffer {
    let (first, end) = (try self.frameBytes(at: position, count: count), try self.table().byteCount)
    if first.readableBytes == count || position + Int64(first.readableBytes) >= end { return first }
    var bytes = ByteBuffer()
    bytes.reserveCapacity(min(count, Int(end - position)))
    bytes.writeImmutableBuffer(first)
    while bytes.readableBytes < count, position + Int64(bytes.readableBytes) < end {
      bytes.writeImmutableBuffer(try self.frameBytes(at: position + Int64(bytes.readableBytes), count: count - bytes.readableBytes))
    }
    return bytes
  }

  /// The same as slices of the cached frames. Joining them would copy a whole fetch under the partition's lock.
  func pieces(at position: Int64, count: Int) throws(StorageError) -> [ByteBuffer] {
    var (pieces, done) = ([ByteBuffer](), 0)
    while done < count {
      let piece = try self.frameBytes(at: position + Int64(done), count: count - done)
      if piece.readableBytes == 0 { break }
      pieces.append(piece)
      done += piece.readableBytes
    }
    return pieces
  }

  /// The same; nil if something of it is damaged.
  func intactPieces(at position: Int64, count: Int) throws(StorageError) -> [ByteBuffer]? {
    do throws(StorageError) { return try self.pieces(at: position, count: count) } catch {
      guard error.damagedFile != nil else { throw error }
      return nil
    }
  }

  /// The same as `bytes`, at most to the end of the frame that holds `position`.
  func frameBytes(at position: Int64, count: Int) throws(StorageError) -> ByteBuffer {
    let table = try self.table()
    guard let index = table.frame(at: position), count > 0 else { return ByteBuffer() }
    let frame = try self.frame(index, table)
    let offset = Int(position - table.frames[index].start)
    return frame.getSlice(at: frame.readerIndex + offset, length: min(count, frame.readableBytes - offset))!
  }

  private func frame(_ index: Int, _ table: SeekTable) throws(StorageError) -> ByteBuffer {
    let key = FrameCache.Key(id: self.id, frame: index)
    if case .frame(let bytes)? = self.cache[key] { return bytes }
    let bytes = try self.read(table.frames[index])
    self.cache.insert(.frame(bytes), for: key)
    return bytes
  }

  /// Reads and decompresses a frame, and holds it against its checksum.
  func read(_ frame: SeekTable.Frame) throws(StorageError) -> ByteBuffer {
    // See `rebuiltTable`.
    if frame.compressedByteCount == 0 { throw self.corrupt(frame.position, "its frame boundaries are lost") }
    let compressed = try onDisk { () throws(DiskError) in
      try SmallFile.bytes(of: self.slot.open(.readWrite), at: frame.position, count: frame.compressedByteCount)
    }
    do throws(CompressionError) { return try self.cache.decompress(compressed, byteCount: frame.byteCount) } catch {
      throw self.corrupt(frame.position, "\(error)")
    }
  }

  private func corrupt(_ position: Int64, _ reason: String) -> StorageError {
    .corrupt(path: self.slot.path, position: position, reason: reason)
  }
}
