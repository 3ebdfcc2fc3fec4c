import Base
import Environment
import LogCore
import Model
import NIOCore
import Records

/// Reads the batches of a partition directory without opening its log or changing a file. It skips corrupt batches. All methods block.
struct IntactBatches {
  let entries: [DirectoryEntry]
  /// Ascending. Of a plain and a sealed file with one base offset, only the sealed one counts.
  let segments: [(baseOffset: Offset, isSealed: Bool)]
  /// The position in `segments` of the batch that `next` returned last.
  private(set) var segmentIndex: Int = -1
  private(set) var hasSkippedDamage: Bool = false
  private let directory: String
  private let disk: any DiskPort
  private let files: OpenFileCache
  private var segment: Segment?
  private var headers: SurvivingBatches?
  private var nextOffset: Offset = .zero

  init(in directory: String, on disk: any DiskPort) throws(StorageError) {
    if try onDisk({ () throws(DiskError) in try disk.kind(of: directory) }) == nil {
      try ExternalPartitions.rejectBrokenLink(directory, on: disk)
    }
    let entries = try onDisk { () throws(DiskError) in try disk.list(directory) }
    if let link = entries.first(where: { $0.kind == .brokenLink }) { throw .brokenLink(directory + "/" + link.name, on: disk) }
    let files = entries.compactMap { LogFileName.parse($0.name) }
    let sealed = Set(files.filter { $0.kind == .sealedLog }.map { $0.offset })
    let bases = sealed.union(files.filter { $0.kind == .log }.map { $0.offset })
    self.entries = entries
    self.segments = Array(bases).ordered().map { (baseOffset: $0, isSealed: sealed.contains($0)) }
    self.directory = directory
    self.disk = disk
    self.files = OpenFileCache(disk: disk, limit: OpenFileLimit(8), frames: FrameCache(byteCountMax: 16 << 20))
  }

  /// Nil at the end.
  mutating func next() throws(StorageError) -> RecordBatchView? {
    while self.segmentIndex < self.segments.count {
      do throws(StorageError) {
        if let batch = try self.nextInSegment() { return batch }
      } catch {
        guard error.damage != nil else { throw error }
        self.hasSkippedDamage = true
      }
      try self.openNextSegment()
    }
    return nil
  }

  private mutating func nextInSegment() throws(StorageError) -> RecordBatchView? {
    guard var segment = self.segment, var headers = self.headers else { return nil }
    defer {
      if headers.hasPassedDamage { self.hasSkippedDamage = true }
      (self.segment, self.headers) = (segment, headers)
    }
    let isLast = self.segmentIndex + 1 == self.segments.count
    let end = isLast ? Offset(.max) : self.segments[self.segmentIndex + 1].baseOffset
    while let (header, position) = try headers.next(of: &segment) {
      // No checksum covers a base offset.
      let isInOrder =
        header.hasPossibleOffsets && header.baseOffset >= max(self.nextOffset, segment.baseOffset) && header.lastOffset < end
        && header.lastOffset - segment.baseOffset <= Int64(Int32.max)
      if isInOrder, let batch = try Self.read(header, at: position, of: segment) {
        self.nextOffset = header.nextOffset
        return batch
      }
      self.hasSkippedDamage = true
    }
    return nil
  }

  /// Nil if it is corrupt.
  private static func read(_ header: BatchHeader, at position: Int64, of segment: Segment) throws(StorageError) -> RecordBatchView? {
    let bytes: ByteBuffer
    do throws(StorageError) { bytes = try segment.content().buffer(at: position, count: header.totalByteCount) } catch {
      if error.damage != nil { return nil }
      throw error
    }
    guard let batch = try? RecordBatchView(frontOf: bytes), (try? batch.checkChecksum()) != nil else { return nil }
    return batch
  }

  private mutating func openNextSegment() throws(StorageError) {
    self.segment?.release()
    (self.segment, self.headers) = (nil, nil)
    self.segmentIndex += 1
    guard self.segmentIndex < self.segments.count else { return }
    let (base, isSealed) = self.segments[self.segmentIndex]
    var segment = Segment(
      baseOffset: base, directory: self.directory, files: self.files, isNew: false, isSealed: isSealed, now: Timestamp(0))
    do throws(StorageError) {
      if let sealed = segment.sealed {
        segment.byteCount = try sealed.byteCount()
      } else {
        let (disk, path) = (self.disk, segment.log.path)
        segment.byteCount = try onDisk { () throws(DiskError) in try disk.byteCount(of: path) }
      }
      self.headers = try SurvivingBatches(of: segment)
      self.segment = segment
    } catch {
      guard error.damage != nil else { throw error }
      self.hasSkippedDamage = true
    }
  }
}
