import Base
import Environment
import LogCore
import Model
import NIOCore
import Synchronization

/// Writes the entries of a write-ahead log back into their segments, before recovery reads those. A crash during it only repeats it.
///
/// Entries that cannot be written back wait in a file of their own. Only their partitions stay offline. All methods block.
final class WriteAheadReplay: Sendable {
  private typealias Entries = [TopicPartition: [WriteAheadEntry]]

  private let disk: any DiskPort
  private let names: DirectoryNames
  /// Held while their file is written.
  private let pending: Mutex<Entries>
  /// Synced entries are missing, so the replicas may be incomplete.
  let isDamaged: Bool

  /// Reads the entries. With `isOutdated`, it removes them instead.
  init(disk: any DiskPort, names: DirectoryNames, isOutdated: Bool, notices: inout [StorageNotice]) throws(StorageError) {
    (self.disk, self.names) = (disk, names)
    let all = LogDirectoryFile.writeAheadLogs + [LogDirectoryFile.pendingWriteAhead]
    if isOutdated, try onDisk({ () throws(DiskError) in try Self.removeFiles(names, named: all, on: disk) }) {
      notices.append(.writeAheadDiscarded(path: names.path))
    }
    let earlier = try Self.read([LogDirectoryFile.pendingWriteAhead], in: names.path, on: disk)
    var contents = try Self.read(LogDirectoryFile.writeAheadLogs, in: names.path, on: disk) ?? .init()
    // The pending file is replaced atomically and is never empty.
    if earlier?.entries.isEmpty == true { contents.isDamaged = true }
    if contents.isDamaged {
      notices.append(.writeAheadDamaged(path: names.path))
      try onDisk { () throws(DiskError) in _ = try Self.removeFiles(names, named: [LogDirectoryFile.synced], on: disk) }
    }
    self.isDamaged = contents.isDamaged
    // A partition is in both only after an interrupted start, and then with the same entries.
    let entries = Dictionary(grouping: contents.entries) { $0.partition }
    self.pending = Mutex(entries.merging(Dictionary(grouping: earlier?.entries ?? []) { $0.partition }) { own, _ in own })
  }

  private static func read(_ names: [String], in path: String, on disk: any DiskPort) throws(StorageError) -> WriteAheadFormat.Contents? {
    var files: [[UInt8]] = []
    for name in names {
      // One file of a pair is left by an interrupted creation or removal. The other may have revoked its entries.
      guard let bytes = try onDisk({ () throws(DiskError) in try SmallFile.read(path + "/" + name, on: disk) }) else { return nil }
      files.append(bytes)
    }
    if let contents = WriteAheadFormat.decode(files) { return contents }
    throw .invalidFile(
      path: path + "/" + names[0],
      reason: "the write-ahead log has an unknown format; start the Apus version that wrote it and stop it cleanly")
  }

  /// Replays what it can, and removes the write-ahead log once `makeDurable` has synced the file system.
  ///
  /// If `makeDurable` returns false, everything is repeated with a sync of each file.
  func run(in store: LogDirectory, makeDurable: (_ syncsEachFile: Bool) throws(StorageError) -> Bool) throws(StorageError) {
    let syncsEachFile = !store.trustsFileSystemSync
    var pending = self.restoreAll(in: store, synced: syncsEachFile)
    if try !makeDurable(syncsEachFile) {
      pending = self.restoreAll(in: store, synced: true)
      _ = try makeDurable(true)
    }
    try self.save(pending)
    self.pending.withLock { [pending] in $0 = pending }
    try onDisk { () throws(DiskError) in _ = try Self.removeFiles(self.names, on: self.disk) }
  }

  /// Returns the entries that have to wait.
  private func restoreAll(in store: LogDirectory, synced: Bool) -> Entries {
    var pending = self.pending.withLock { $0 }
    for partition in Array(pending.keys).ordered() {
      do {
        // It needs the entries when its files return.
        if try self.lostOffset(of: partition, in: store) != nil { continue }
        // Only the cluster metadata can tell which topic the directory belongs to. If it is gone, it may have been moved.
        guard let topicID = try store.topicID(of: partition) else { continue }
        try Self.restore(pending[partition, default: []], of: topicID, in: store, synced: synced)
        pending[partition] = nil
      } catch {
        // Opening the log tries again and reports the error.
      }
    }
    return pending
  }

  /// Replays the entries that still wait for a partition. Call it before the partition's files are used or replaced.
  ///
  /// `topicID` stands in for a missing `partition.metadata`.
  func finish(_ partition: TopicPartition, topicID: KafkaUUID? = nil, in store: LogDirectory) throws(StorageError) {
    try self.pending.withLock { pending throws(StorageError) in
      guard let entries = pending[partition] else { return }
      try Self.restore(entries, of: store.topicID(of: partition) ?? topicID, in: store, synced: true)
      try self.save(pending.filter { $0.key != partition })
      // An earlier attempt may have removed the file and failed to sync that.
      try onDisk { () throws(DiskError) in try self.names.sync() }
      pending[partition] = nil
    }
  }

  /// The first offset of the segments that were moved away, and that the entries may need: all of them, or one that no retention or
  /// compaction has removed. A deletion of the partition removes its checkpoints too.
  ///
  /// - Parameter expected: stands in for a missing `partition.metadata`.
  func lostOffset(of partition: TopicPartition, topicID expected: KafkaUUID? = nil, in store: LogDirectory) throws(StorageError) -> Offset?
  {
    guard let entries = self.pending.withLock({ $0[partition] }) else { return nil }
    let files: [(base: Offset, isSealed: Bool)] = try onDisk { () throws(DiskError) in
      guard try self.disk.kind(of: store.directory(of: partition)) != nil else { return [] }
      return try self.disk.list(store.directory(of: partition)).compactMap { entry in
        LogFileName.parse(entry.name).flatMap { base, kind in kind == .log || kind == .sealedLog ? (base, kind == .sealedLog) : nil }
      }
    }
    if files.allSatisfy(\.isSealed), store.checkpoints.highWatermark(of: partition) ?? .zero > .zero { return .zero }
    let bases: Set<Offset> = Set(files.map(\.base))
    let topicID: KafkaUUID? = try store.topicID(of: partition) ?? expected
    let homeless: [WriteAheadEntry] = entries.filter { $0.topicID == topicID && !bases.contains($0.segmentBaseOffset) }
    if homeless.isEmpty { return nil }
    guard let first = bases.min(), let last = bases.max() else { return .zero }
    let undeleted: Offset = min(first, try FirstSegmentFile.read(of: partition, in: store) ?? first)
    let recoveryPoint: Offset = store.checkpoints.recoveryPoint(of: partition)
    let gapsEnd: Offset = store.checkpoints.gapsEnd(of: partition)
    return homeless.filter { $0.segmentBaseOffset >= undeleted && $0.endOffset > ($0.segmentBaseOffset > last ? recoveryPoint : gapsEnd) }
      .map(\.segmentBaseOffset).min()
  }

  /// Whether the segments in `directory` already have every record that waits for the partition.
  func isContained(_ partition: TopicPartition, topicID: KafkaUUID, in directory: String) throws(StorageError) -> Bool {
    try onDisk { () throws(DiskError) in
      for entry in self.pending.withLock({ $0[partition] ?? [] }) where entry.topicID == topicID {
        let path: String = directory + "/" + LogFileName.name(entry.segmentBaseOffset, .log)
        guard try self.disk.kind(of: path) != nil else { return false }
        let stored: [UInt8] = try SmallFile.bytes(of: self.disk.open(path, .read), at: entry.position, count: entry.bytes.readableBytes)
        if !stored.elementsEqual(entry.bytes.readableBytesView) { return false }
      }
      return true
    }
  }

  /// Where the partition's waiting entries end.
  func end(of partition: TopicPartition) -> Offset { self.pending.withLock { $0[partition]?.map(\.endOffset).max() ?? .zero } }

  var partitions: [TopicPartition] { self.pending.withLock { Array($0.keys) }.ordered() }
  var isComplete: Bool { self.pending.withLock { $0.isEmpty } }

  func isPending(_ partition: TopicPartition) -> Bool { self.pending.withLock { $0[partition] != nil } }

  func isPending(_ partition: TopicPartition, of topicID: KafkaUUID) -> Bool {
    self.pending.withLock { $0[partition]?.contains { $0.topicID == topicID } ?? false }
  }

  /// Replays the entries of a partition whose directory an operator has moved to another log directory.
  func handOver(_ partition: TopicPartition, topicID: KafkaUUID?, from store: LogDirectory, to target: LogDirectory) throws(StorageError) {
    let recoveryPoint: Offset = store.checkpoints.recoveryPoint(of: partition)
    let unsynced: [WriteAheadEntry] = self.pending.withLock { $0[partition] ?? [] }.filter { $0.endOffset > recoveryPoint }
    if try Self.restore(unsynced, of: target.topicID(of: partition) ?? topicID, in: target, synced: true) { return }
    // The move may be unfinished. Opening the log decides that.
    try target.replay.pending.withLock { pending throws(StorageError) in
      try target.replay.save(pending.merging([partition: unsynced]) { _, moved in moved })
      pending[partition] = unsynced
    }
  }

  /// Drops the entries of logs that are gone, and not wanted.
  func discardDeleted(in store: LogDirectory, isWanted: (TopicPartition) -> Bool) throws(StorageError) {
    try self.pending.withLock { pending throws(StorageError) in
      let kept: Entries = pending.filter { isWanted($0.key) || store.checkpoints.lists($0.key) }
      if kept.count < pending.count { try self.save(kept) }
      pending = kept
    }
  }

  /// Call it when every partition was opened or is gone.
  func discardPending() throws(StorageError) {
    try self.pending.withLock { pending throws(StorageError) in
      if !pending.isEmpty { try self.save([:]) }
      pending = [:]
    }
  }

  private func save(_ pending: Entries) throws(StorageError) {
    try onDisk { () throws(DiskError) in
      if pending.isEmpty {
        try Self.removeFiles(self.names, named: [LogDirectoryFile.pendingWriteAhead], on: self.disk)
        return
      }
      let entries = Array(pending.keys).ordered().flatMap { pending[$0, default: []] }
      var file = WriteAheadFormat.header(generation: 1)
      file.writeImmutableBuffer(WriteAheadFormat.block(generation: 1, sequence: 1, entries: entries, revocations: []))
      try SmallFile.replace(self.names.path + "/" + LogDirectoryFile.pendingWriteAhead, with: Array(buffer: file), on: self.disk)
      try self.names.sync()
    }
  }

  /// The entries are those of one partition. Returns false if a segment is missing.
  @discardableResult
  private static func restore(
    _ entries: [WriteAheadEntry], of topicID: KafkaUUID?, in store: LogDirectory, synced: Bool
  ) throws(StorageError) -> Bool {
    guard let partition = entries.first?.partition, !store.makes(.skipsWriteAheadReplay) else { return true }
    var hasAllSegments: Bool = true
    let recoveryPoint = store.checkpoints.recoveryPoint(of: partition)
    let bySegment = Dictionary(grouping: entries.filter { $0.topicID == topicID && $0.endOffset > recoveryPoint }) { $0.segmentBaseOffset }
    for base in Array(bySegment.keys).ordered() {
      let path = store.directory(of: partition) + "/" + LogFileName.name(base, .log)
      guard try onDisk({ () throws(DiskError) in try store.disk.kind(of: path) }) != nil else {
        try ExternalPartitions.rejectBrokenLink(path, on: store.disk)
        // A segment's name is durable before its first entry, so a missing one was deleted or moved away: see `lostOffset`.
        hasAllSegments = false
        continue
      }
      try onDisk { () throws(DiskError) in
        let status = try store.disk.status(of: path)
        let file = try store.disk.open(path, .readWrite)
        for entry in bySegment[base, default: []] { try file.write(entry.bytes, at: entry.position) }
        if let modificationTime = status.modificationTime { file.setModificationTime(modificationTime) }
        if synced || !store.covers(status) { try file.sync() }
      }
    }
    return hasAllSegments
  }

  /// Returns whether there were any.
  @discardableResult
  static func removeFiles(
    _ directory: DirectoryNames, named names: [String] = LogDirectoryFile.writeAheadLogs, on disk: any DiskPort
  ) throws(DiskError) -> Bool {
    var hasRemoved = false
    for path in names.map({ directory.path + "/" + $0 }) where try disk.kind(of: path) != nil {
      try disk.removeFile(path)
      hasRemoved = true
    }
    if hasRemoved { try directory.sync() }
    return hasRemoved
  }
}
