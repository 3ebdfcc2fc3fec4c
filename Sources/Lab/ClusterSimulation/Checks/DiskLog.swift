import Base
import Compression
import LogCore
import Model
import Records
import Synchronization
import VirtualWorld

/// What lies of a partition's log on a node's disk, read from the bytes alone, whatever the node's process knows or is.
struct DiskLog: Sendable {
  struct Batch: Sendable, Hashable {
    var baseOffset: Offset
    var nextOffset: Offset
    var epoch: LeaderEpoch
    /// Of all of its bytes.
    var checksum: UInt32
    var byteCount: Int
    /// The largest one; `none` if compaction has left no record, or if the batch was not read from a disk. The checksum covers it.
    var timestamp: Timestamp = .none

    static func == (a: Batch, b: Batch) -> Bool {
      (a.baseOffset, a.nextOffset, a.epoch, a.checksum, a.byteCount) == (b.baseOffset, b.nextOffset, b.epoch, b.checksum, b.byteCount)
    }

    func hash(into hasher: inout Hasher) { hasher.combine(self.checksum) }
  }

  fileprivate(set) var batches: [Batch] = []
  /// The base offset of the first segment, where there is one.
  fileprivate(set) var startOffset = Offset.zero
  /// Where whole batches end.
  fileprivate(set) var endOffset = Offset.zero

  /// Before segment compression.
  var byteCount: Int { self.batches.reduce(0) { $0 + $1.byteCount } }
}

/// Reads the logs on one disk. Bytes that lie as they lay when they were read before are not read again.
final class DiskLogReader: Sendable {
  private struct Segment: Sendable {
    var edition: UInt64
    /// How much of it whole batches take from its beginning.
    var byteCount = 0
    var batches: [DiskLog.Batch] = []
  }
  private struct Directory: Sendable {
    var edition: UInt64
    /// In the order of their offsets.
    var segments: [SegmentFile]
  }
  private struct SegmentFile: Sendable {
    var offset: Offset
    var path: String
    var isSealed: Bool
  }
  private struct Place: Hashable {
    /// Within the log directory, so that it stays the same when the replica moves.
    var path: Substring
    var isDurable: Bool

    init(path: String, isDurable: Bool) { (self.path, self.isDurable) = (path.drop { $0 != "/" }, isDurable) }
  }
  private struct State: Sendable {
    var directories: [String: Directory] = [:]
    var segments: [Place: Segment] = [:]
  }

  private let disk: FaultyDisk
  private let logDirectories: [String]
  private let state = Mutex(State())

  init(_ disk: FaultyDisk, logDirectories: [String]) { (self.disk, self.logDirectories) = (disk, logDirectories) }

  /// - Parameters:
  ///   - durable: only what would be left if the power went now.
  ///   - lastSegmentOnly: enough to know where the log ends.
  ///   - allowsGaps: compaction may have removed the last records of a segment.
  func read(_ partition: TopicPartition, durable: Bool, lastSegmentOnly: Bool = false, allowsGaps: Bool = false) -> DiskLog {
    // An interrupted move leaves a duplicate. `RecoveryCheck` notices if the broker opens the older one.
    let logs = self.logDirectories.map {
      self.read("\($0)/\(partition)", durable: durable, lastSegmentOnly: lastSegmentOnly, allowsGaps: allowsGaps)
    }
    return logs.max { ($0.endOffset, $0.startOffset) < ($1.endOffset, $1.startOffset) } ?? DiskLog()
  }

  private func read(_ directory: String, durable: Bool, lastSegmentOnly: Bool, allowsGaps: Bool) -> DiskLog {
    self.state.withLock { state in
      var log = DiskLog()
      if let marker = self.disk.look(at: directory + "/" + LogFileName.emptyingMarker, durable: durable),
        let start = LogFileName.offset(inEmptyingMarker: String(decoding: marker.bytes, as: UTF8.self))
      {
        (log.startOffset, log.endOffset) = (start, start)
        return log
      }
      var segments = self.segments(in: directory, &state)[...]
      guard let first = segments.first else { return log }
      log.startOffset = first.offset
      log.endOffset = first.offset
      if lastSegmentOnly {
        // The last ones may be new, with nothing in them that would be left: then one before them holds the end.
        let last = segments.lastIndex { self.disk.look(at: $0.path, durable: durable)?.bytes.isEmpty == false }
        segments = segments[(last ?? segments.startIndex)...]
      }
      for file in segments {
        guard let look = self.disk.look(at: file.path, durable: durable) else { continue }
        if file.offset > log.endOffset, !lastSegmentOnly, !allowsGaps { return log }
        log.endOffset = max(log.endOffset, file.offset)
        let place = Place(path: file.path, isDurable: durable)
        // Taken out and put back, so that what is known is not copied when more comes.
        var segment = state.segments.removeValue(forKey: place) ?? Segment(edition: look.edition)
        if segment.edition != look.edition {
          let before = segment
          segment = Segment(edition: look.edition)
          if file.isSealed { Self.read(Self.unsealed(look.bytes), from: file.offset, &segment) }
          // What has rotted comes back from another replica, and counts until then.
          if file.isSealed, segment.byteCount == 0 { (segment.byteCount, segment.batches) = (before.byteCount, before.batches) }
        }
        // A sealed one is whole when it gets its name, and does not change.
        let isWhole: Bool
        if file.isSealed {
          if segment.byteCount == 0 { Self.read(Self.unsealed(look.bytes), from: file.offset, &segment) }
          isWhole = segment.byteCount > 0
        } else {
          Self.read(look.bytes, from: file.offset, &segment)
          isWhole = segment.byteCount == look.bytes.count
        }
        if let last = segment.batches.last { log.endOffset = last.nextOffset }
        log.batches = log.batches.isEmpty ? segment.batches : log.batches + segment.batches
        state.segments[place] = segment
        if !isWhole, !allowsGaps { return log }
      }
      return log
    }
  }

  /// Of a segment, as `read` has found it last.
  func lastBatch(readAt path: String) -> DiskLog.Batch? {
    self.state.withLock { $0.segments[Place(path: path, isDurable: false)]?.batches.last }
  }

  /// The partition's segments and how long each is, for a report.
  func describe(_ partition: TopicPartition, durable: Bool) -> String {
    self.state.withLock { state in
      self.logDirectories.flatMap { self.segments(in: "\($0)/\(partition)", &state) }.map { file in
        let name = file.path.split(separator: "/").last ?? ""
        return "\(name) \(self.disk.look(at: file.path, durable: durable).map { "\($0.bytes.count)" } ?? "none")"
      }.joined(separator: ", ")
    }
  }

  private func segments(in directory: String, _ state: inout State) -> [SegmentFile] {
    guard let edition = self.disk.edition(of: directory) else { return [] }
    if let known = state.directories[directory], known.edition == edition { return known.segments }
    var segments: [SegmentFile] = []
    // In their order, so that the sealed one comes behind the other while both are there: it counts.
    for name in self.disk.names(in: directory) {
      guard let (offset, kind) = LogFileName.parse(name), kind == .log || kind == .sealedLog else { continue }
      if segments.last?.offset == offset { segments.removeLast() }
      segments.append(SegmentFile(offset: offset, path: "\(directory)/\(name)", isSealed: kind == .sealedLog))
    }
    state.directories[directory] = Directory(edition: edition, segments: segments)
    return segments
  }

  /// What any zstd tool would make of the file: nothing, if it is damaged.
  private static func unsealed(_ contents: [UInt8]) -> [UInt8] {
    guard let tableByteCount = SeekTable.encodedByteCount(footer: Array(contents.suffix(SeekTable.footerByteCount))),
      let table = SeekTable(
        decoding: Array(contents.suffix(tableByteCount)),
        precededBy: Int64(contents.count - tableByteCount))
    else { return [] }
    let decoder = SeekableFrames()
    var bytes: [UInt8] = []
    contents.withUnsafeBytes { contents in
      for frame in table.frames {
        let input = UnsafeRawBufferPointer(rebasing: contents[Int(frame.position)...].prefix(frame.compressedByteCount))
        do throws(CompressionError) { try decoder.decompress(input, byteCount: frame.byteCount, into: &bytes) } catch {
          bytes = []
          return
        }
      }
    }
    return bytes
  }

  /// Reads on, up to where the bytes end or no whole and good batch follows. `start`: the offset at which the segment begins.
  private static func read(_ contents: [UInt8], from start: Offset, _ segment: inout Segment) {
    contents.withUnsafeBytes { bytes in
      while segment.byteCount < bytes.count {
        let rest = UnsafeRawBufferPointer(rebasing: bytes[segment.byteCount...])
        guard let header = BatchHeader(reading: rest), header.batchLength >= 49, header.totalByteCount <= rest.count,
          header.magic == 2
        else { return }
        let whole = UnsafeRawBufferPointer(rebasing: rest[..<header.totalByteCount])
        let covered = UnsafeRawBufferPointer(rebasing: whole[BatchHeader.crcCoverageStart...])
        guard CRC32C.checksum(covered) == header.crc else { return }
        // The checksum does not cover the offset: of a write that the power interrupted the rest may be there without it.
        guard header.baseOffset >= segment.batches.last?.nextOffset ?? start else { return }
        segment.batches.append(
          DiskLog.Batch(
            baseOffset: header.baseOffset, nextOffset: header.nextOffset, epoch: header.partitionLeaderEpoch,
            checksum: CRC32C.checksum(whole), byteCount: whole.count, timestamp: header.recordCount > 0 ? header.maxTimestamp : .none))
        segment.byteCount += header.totalByteCount
      }
    }
  }
}
