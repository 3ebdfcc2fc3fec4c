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
import Wire

/// Rewrites the metadata log and snapshots of a stopped node so that Kafka starts on them.
///
/// Nothing is appended, because a stopped node does not know what is committed. Records are replaced one for one, by a rule that
/// is the same on every node. Each file is replaced atomically and any mix of old and new files replays, so a killed run can be repeated.
public enum MetadataExport {
  /// The log must be recovered and closed, and the directory locked. Blocks.
  ///
  /// - Returns: the changes to the current metadata, one per line.
  public static func run(logDirectory: String, on disk: any DiskPort) throws(MetadataLogError) -> [String] {
    let files = MetadataFiles(logDirectory, on: disk)
    do {
      guard try disk.kind(of: files.directory) != nil else { return [] }
      let image = try files.replay().replay.image
      let level: Int16 = image.exportLevel
      for base in try files.segments() { try Self.rewriteSegment(base, files, level) }
      let snapshots = try files.snapshots.list()
      // Only where share groups were used, because an older Kafka does not start with the feature.
      let shares: Bool = image.topicID(InternalTopic.shareState.rawValue) != nil && Self.lacksShareVersion(image)
      for id in snapshots { try Self.rewriteSnapshot(id, files, level, shares) }
      if snapshots.isEmpty { try Self.writeFirstSnapshot(files, level, shares) }
      try disk.syncDirectory(files.directory)
      return Self.notes(for: image, level, shares)
    } catch { throw MetadataLogError("cannot export \(files.directory): \(error)") }
  }

  private static func lacksShareVersion(_ image: MetadataImage) -> Bool {
    image.metadataVersion > 0 && image.featureLevel(GroupFeatures.share.name) == nil
  }

  private static func notes(for image: MetadataImage, _ level: Int16, _ shares: Bool) -> [String] {
    var notes: [String] = image.hasKafkaOrigin || image.metadataVersion == 0 ? [] : ["enabled the feature \(GroupFeatures.consumer.name)"]
    if shares, Self.lacksShareVersion(image) { notes.append("enabled the feature \(GroupFeatures.share.name) (Kafka 4.1 or later)") }
    for change in MetadataSnapshot(image) {
      if let note = KafkaCompatibility.replacement(for: change, level: level)?.note, note != notes.last { notes.append(note) }
    }
    return notes
  }

  private static func rewriteSegment(_ base: Offset, _ files: MetadataFiles, _ level: Int16) throws {
    let (path, disk, workspace) = (files.path(base), files.disk, RecordWorkspace())
    var needsRewrite = false
    let damage = try files.forEachBatch(in: path) { if !needsRewrite { needsRewrite = try Self.rewritten($0, workspace, level) != nil } }
    if let damage { throw MetadataLogError("\(path) has an incomplete or corrupt batch at byte \(damage)") }
    guard needsRewrite else { return }
    let temporary = path + LogFileName.temporarySuffix
    let file = try disk.open(temporary, .create)
    try file.truncate(to: 0)
    var position: Int64 = 0
    _ = try files.forEachBatch(in: path) { batch in
      let bytes = try Self.rewritten(batch, workspace, level) ?? batch.bytes
      try SmallFile.write(Array(buffer: bytes), to: file, at: position)
      position += Int64(bytes.readableBytes)
    }
    try file.sync()
    // Batches move, so the indexes must be gone first. Kafka and Apus both rebuild them.
    for index in [files.path(base, .offsetIndex), files.path(base, .timeIndex)] where try disk.kind(of: index) != nil {
      try disk.removeFile(index)
    }
    try disk.syncDirectory(files.directory)
    try disk.rename(temporary, to: path)
  }

  /// Nil if Kafka accepts the batch as it is.
  private static func rewritten(_ batch: RecordBatchView, _ workspace: RecordWorkspace, _ level: Int16) throws -> ByteBuffer? {
    let (header, isControl) = (batch.header, batch.header.attributes.isControl)
    var builder = RecordBatchBuilder(
      .init(baseOffset: header.baseOffset, leaderEpoch: header.partitionLeaderEpoch, isControl: isControl), capacity: header.totalByteCount)
    var records = try batch.records(using: workspace.decompressor)
    var isChanged = false
    while let record = try records.next() {
      var value = record.value ?? ByteBuffer()
      if !isControl, let replacement = KafkaCompatibility.replacement(for: try MetadataChange(decoding: value), level: level) {
        (value, isChanged) = (replacement.change.encoded, true)
      } else if isControl, let key = record.key, case .leaderChange(let old) = try ControlRecord(key: key, value: value), old.version > 0 {
        // Apus 0.1.0 wrote version 1 in a dynamic quorum.
        (value, isChanged) = (ControlEntry.leaderChange(old).record.encodedValue, true)
      }
      try builder.append(timestamp: record.timestamp, key: record.key, value: value)
    }
    return isChanged ? try builder.finish(using: workspace.compressor) : nil
  }

  private static func rewriteSnapshot(_ id: LogEnd, _ files: MetadataFiles, _ level: Int16, _ shares: Bool) throws {
    let summary = try files.snapshots.summary(of: id)
    let image = try MetadataReplay(snapshot: [try files.snapshots.contents(of: id)], endOffset: Offset(id.index.rawValue)).image
    if Self.notes(for: image, level, shares).isEmpty { return }
    let time = try files.snapshots.timestamp(of: id) ?? .none
    let records: [ByteBuffer] = Self.records(of: image, level, shares)
    let contents = try SnapshotEncoder.contents(id, summary.voters ?? .empty, summary.version, records, now: time)
    _ = try files.snapshots.write(contents, as: id)
  }

  /// Only a snapshot has room for added records. This one ends with the cluster's bootstrap batch, which is the same on every node.
  private static func writeFirstSnapshot(_ files: MetadataFiles, _ level: Int16, _ shares: Bool) throws {
    var replay = MetadataReplay()
    var (voters, version) = (VoterSet.empty, KRaftVersion.staticVoters)
    var last: BatchHeader?
    for base in try files.segments() where replay.image.metadataVersion == 0 {
      _ = try files.forEachBatch(in: files.path(base)) { batch in
        guard replay.image.metadataVersion == 0 else { return }
        try replay.append(batch)
        last = batch.header
        for control in batch.header.attributes.isControl ? try EntryScan.contents(of: batch).controls : [] {
          if case .voters(let set) = control.entry { voters = set }
          if case .kraftVersion(let level) = control.entry { version = level }
        }
      }
    }
    guard let last, replay.image.metadataVersion > 0, !replay.image.hasKafkaOrigin || shares else { return }
    let id = LogEnd(term: Term(last.partitionLeaderEpoch.rawValue), index: LogIndex(last.nextOffset.rawValue))
    let contents = try SnapshotEncoder.contents(id, voters, version, Self.records(of: replay.image, level, shares), now: last.maxTimestamp)
    _ = try files.snapshots.write(contents, as: id)
  }

  private static func records(of image: MetadataImage, _ level: Int16, _ shares: Bool) -> [ByteBuffer] {
    var changes = MetadataSnapshot(image).map { KafkaCompatibility.replacement(for: $0, level: level)?.change ?? $0 }
    if !image.hasKafkaOrigin { changes += [.featureLevel(name: GroupFeatures.consumer.name, level: 1), .kafkaOrigin] }
    if shares, Self.lacksShareVersion(image) { changes.append(.featureLevel(name: GroupFeatures.share.name, level: 1)) }
    let version = image.metadataVersion
    return changes.map { $0.encoded(metadataVersion: version) }
  }
}
