import Base
import Environment
import LogCore
import Metadata
import MetadataRecords
import Model
import NIOCore
import Raft
import Records
import Storage

/// Reads the metadata files of a log directory without recovering or changing them.
struct MetadataFiles {
  /// The place of an invalid batch.
  struct Damage: CustomStringConvertible {
    var path: String
    var position: Int64
    var description: String { "\(self.path) has an incomplete or corrupt batch at byte \(self.position)" }
  }

  let logDirectory: String
  let snapshots: SnapshotFiles
  var disk: any DiskPort { self.snapshots.disk }
  var directory: String { self.snapshots.directory }

  init(_ logDirectory: String, on disk: any DiskPort) {
    self.logDirectory = logDirectory
    self.snapshots = SnapshotFiles(disk: disk, directory: "\(logDirectory)/\(TopicName.clusterMetadata)-0")
  }

  func path(_ base: Offset, _ kind: LogFileName.Kind = .log) -> String { self.directory + "/" + LogFileName.name(base, kind) }

  /// The base offsets, ascending.
  func segments() throws(DiskError) -> [Offset] {
    try self.disk.list(self.directory).compactMap { LogFileName.parse($0.name) }.filter { $0.kind == .log }.map { $0.offset }.ordered()
  }

  /// The features and SCRAM users that `kafka-storage.sh format` chose for a new cluster. Empty if it did not format this directory.
  func formattedRecords() throws(MetadataLogError) -> [MetadataChange] {
    // Kafka 4.4 writes them to the snapshot at offset 0 (KIP-1170), where earlier versions have at most the voters.
    let records = try self.formattedRecords(in: self.snapshots.path(.zero), mayBeEmpty: true)
    return records.isEmpty ? try self.formattedRecords(in: self.logDirectory + "/" + MigrationFile.bootstrap, mayBeEmpty: false) : records
  }

  private func formattedRecords(in path: String, mayBeEmpty: Bool) throws(MetadataLogError) -> [MetadataChange] {
    do {
      guard let bytes = try SmallFile.read(path, on: self.disk) else { return [] }
      let records = try MetadataRecordReader.values(in: ByteBuffer(bytes: bytes)).map { try MetadataChange(decoding: $0) }
      if records.isEmpty, mayBeEmpty { return [] }
      let image = try MetadataImage(clusterID: "", snapshot: records, offset: .zero)
      if image.metadataVersion == 0 { throw MetadataLogError("it has no metadata.version") }
      return records
    } catch { throw MetadataLogError("\(path) is invalid: \(error)") }
  }

  /// Calls `body` for each batch of a file, up to the first invalid one.
  ///
  /// - Returns: the position of that batch; nil if the file ends after a valid batch, or continues with preallocated zeros.
  func forEachBatch(in path: String, _ body: (RecordBatchView) throws -> Void) throws -> Int64? {
    let file = try self.disk.open(path, .read)
    let byteCount = try file.byteCount()
    var position: Int64 = 0
    while position < byteCount {
      let head = try SmallFile.bytes(of: file, at: position, count: BatchHeader.byteCount)
      if head.allSatisfy({ $0 == 0 }) { return nil }
      guard let header = head.withUnsafeBytes({ BatchHeader(reading: $0) }),
        Int64(header.totalByteCount) <= min(byteCount - position, SmallFile.byteCountMax)
      else { return position }
      var batches = BatchSequence(
        ByteBuffer(bytes: try SmallFile.bytes(of: file, at: position, count: max(header.totalByteCount, 1 << 20))))
      let start = position
      while let batch = try? batches.next() {
        try body(batch)
        position += Int64(batch.header.totalByteCount)
      }
      if position == start { return position }
    }
    return nil
  }

  /// Whether a valid batch follows within 1 MiB, or a later segment has data. An interrupted write leaves neither.
  func continues(after damage: Damage) throws -> Bool {
    let bytes = try SmallFile.bytes(of: try self.disk.open(damage.path, .read), at: damage.position, count: 1 << 20)
    var rest = ByteBuffer(bytes: bytes)
    let magicPosition = 16
    for start in bytes.indices.dropLast(BatchHeader.byteCount) where bytes[start + magicPosition] == 2 {
      rest.moveReaderIndex(to: start)
      var batches = BatchSequence(rest.slice())
      // At the start, it is a batch that a running broker has completed since.
      if (try? batches.next()) != nil { return start > 0 }
    }
    return try self.segments().map { self.path($0) }.contains { try $0 > damage.path && self.disk.byteCount(of: $0) > 0 }
  }

  /// Replays the latest snapshot and the log after it, as far as recovery would keep that log.
  ///
  /// - Returns: also the place of the first invalid batch, if there is one.
  func replay() throws -> (replay: MetadataReplay, damage: Damage?) {
    var replay = MetadataReplay()
    guard try self.disk.kind(of: self.directory) != nil else { return (replay, nil) }
    _ = try self.snapshots.initialQuorum()
    _ = try QuorumStateFile(disk: self.disk, directory: self.directory).read()
    let snapshot = try self.snapshots.list().last ?? .zero
    let start = Offset(snapshot.index.rawValue)
    if snapshot != .zero {
      _ = try self.snapshots.summary(of: snapshot)
      replay = try MetadataReplay(snapshot: [try self.snapshots.contents(of: snapshot)], endOffset: start)
    }
    let segments = try self.segments()
    if let first = segments.first, first > start {
      throw MetadataLogError("the log starts at offset \(first), and no snapshot covers the offsets from \(start)")
    }
    // A crash can leave a log that the leader's snapshot was about to replace, or a gap after an unsynced segment.
    var isDiscarded = false
    for base in segments[(segments.lastIndex { $0 < start } ?? 0)...] {
      let damage = try self.forEachBatch(in: self.path(base)) { batch in
        let header = batch.header
        let endsSnapshot = header.baseOffset < start && header.nextOffset >= start
        if endsSnapshot && header.partitionLeaderEpoch.rawValue != snapshot.term.rawValue { isDiscarded = true }
        if header.baseOffset > replay.endOffset { isDiscarded = true }
        if !isDiscarded { try replay.append(batch) }
      }
      if let damage { return (replay, Damage(path: self.path(base), position: damage)) }
    }
    return (replay, nil)
  }
}
