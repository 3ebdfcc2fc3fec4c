import Base
import Environment
import LogCore
import Model

/// Gives checkpoints to a log that an operator has moved or copied. They belong to the log directory and stay behind. Without them, deleted
/// records would return, and a recovery would cut a compacted log at its first gap. All methods block.
///
/// Invariant: checkpoints in another directory are the log's own if the controller knows it to be there, or if its present directory has
/// none. `claim` keeps that true.
public struct MovedLog {
  private let partition: TopicPartition
  private let store: LogDirectory
  private let others: [LogDirectory]

  /// - Parameter others: the node's other log directories that are online.
  public init(_ partition: TopicPartition, in store: LogDirectory, others: [LogDirectory]) {
    (self.partition, self.store, self.others) = (partition, store, others)
  }

  private var path: String { self.store.directory(of: self.partition) }
  /// Empty until the checkpoints are found. It then holds them while they are taken over, which takes several writes.
  private var marker: String { self.path + "/" + LogFileName.movedMarker }

  /// Marks the logs that have no checkpoints in a directory which was closed cleanly, or has no checkpoint files. An interrupted start
  /// would remove both signs. It does not throw, because a full disk must not keep the other logs offline.
  static func markUnlisted(in store: LogDirectory) {
    guard store.wasClosedCleanly || !store.checkpoints.hadFiles else { return }
    for entry in (try? store.disk.list(store.path)) ?? [] where entry.kind == .directory {
      // Without the files, only a `CheckpointCopy` can list a log, and that says nothing of its gaps.
      guard let partition = LogFileName.partition(ofDirectory: entry.name),
        !store.checkpoints.hadFiles || !store.checkpoints.lists(partition),
        partition.topic != TopicName.clusterMetadata, (try? store.topicID(of: partition)) != nil
      else { continue }
      let log: MovedLog = MovedLog(partition, in: store, others: [])
      if (try? store.disk.kind(of: log.marker)) == nil { try? log.writeMarker([]) }
    }
  }

  /// Whether `settle` may have work to do.
  public func isUnsettled() throws(StorageError) -> Bool { try self.readMarker() != nil || !self.store.checkpoints.lists(self.partition) }

  /// Call it before the log is opened.
  ///
  /// - Parameter assigned: the directory where the controller knows the log to be.
  /// - Parameter isForeign: that directory is gone, or the log was missing.
  /// - Parameter isSource: false for a directory that has had another topic of this name.
  public func settle(
    topicID: KafkaUUID?, assigned: LogDirectory? = nil, isForeign: Bool = false, isCompacted: Bool = false,
    isSource: (LogDirectory) -> Bool = { _ in true }
  ) throws(StorageError) -> StorageNotice? {
    if self.partition.topic == TopicName.clusterMetadata { return nil }
    let marked: [Offset?]? = try self.readMarker()
    var (entries, notice): ([Offset?]?, StorageNotice?) = (marked?.isEmpty == false ? marked : nil, nil)
    if entries == nil {
      let homes: [LogDirectory] = try self.formerHomes().filter(isSource)
      let isListed: Bool = self.store.checkpoints.lists(self.partition)
      // This directory may have been offline when an earlier log left it.
      let last: LogDirectory? = homes.first { $0 === assigned && $0.checkpoints.lists(self.partition) }
      if let source = last ?? (isListed ? nil : homes.first) {
        _ = self.store.beginOpening(self.partition)
        try source.replay.handOver(self.partition, topicID: topicID, from: source, to: self.store)
        // The checkpoints vouch for the files, and `mv` does not sync what it copies.
        if !self.store.syncFileSystem() { try onDisk { () throws(DiskError) in try self.store.syncFiles(of: self.partition) } }
        (entries, notice) = (source.checkpoints.entries(of: self.partition), .checkpointsMoved(path: self.path, from: source.path))
      } else if !isListed || marked != nil,
        let gapsEnd = try self.gapsEndIfForeign(isKnown: isForeign || marked != nil, isCompacted: isCompacted)
      {
        let known: [Offset?] = self.store.checkpoints.entries(of: self.partition)
        entries = zip(CheckpointStore.entries(ofForeignLogWithGapsBelow: gapsEnd), known).map { $0 ?? $1 }
        notice = .checkpointsMissing(path: self.path)
      }
      if let entries { try self.writeMarker(entries) }
    }
    if let entries {
      // The log is recovered then, even if this directory was closed cleanly.
      _ = self.store.beginOpening(self.partition)
      try self.store.checkpoints.replace(self.partition, with: entries)
    }
    try self.claim(from: assigned)
    guard entries != nil || marked != nil else { return nil }
    try onDisk { () throws(DiskError) in
      try self.store.disk.removeFile(self.marker)
      try self.store.disk.syncDirectory(self.path)
    }
    return notice
  }

  /// Throws if an unfinished move has taken records out of the log's directory, whichever of the two directories this is.
  ///
  /// - Parameter assigned: the directory where the controller knows the log to be. The broker itself has put it there.
  /// - Parameter swappedPaths: these had another disk in the last run. One that is back has an old log, beside the copy that replaced it.
  public func requireWhole(topicID: KafkaUUID, assigned: LogDirectory?, swappedPaths: [String]) throws(StorageError) {
    for other in self.others where (try? other.disk.kind(of: other.directory(of: self.partition))) != nil {
      let pair: [LogDirectory] = [self.store, other]
      // A directory that remembers the partition was its home once, so its log may just be old.
      let homes: [LogDirectory] = pair.filter { $0.checkpoints.lists(self.partition) || $0.namesTopic(topicID, of: self.partition) }
      guard homes.count == 1, let target = pair.first(where: { $0 !== homes[0] }), target !== assigned,
        !swappedPaths.contains(homes[0].path),
        pair.allSatisfy({ Self.mayHoldLog(of: topicID, try? $0.owner(of: self.partition)) }),
        try self.lacksFiles(homes[0], of: target)
      else { continue }
      throw Self.split(self.path, from: other.directory(of: self.partition))
    }
  }

  private static func mayHoldLog(of topicID: KafkaUUID, _ owner: LogDirectory.Owner?) -> Bool {
    if case .topic(let stored)? = owner { stored == topicID } else { owner != nil }
  }

  public static func split(_ path: String, from other: String) -> StorageError {
    .offline(
      path: path,
      reason: "it is also in \(other), with other files. Stop the node. If a move was interrupted, finish it in the same direction. If "
        + "one of the two is an old copy, move that out of its log directory, and do not merge them")
  }

  /// Whether `source` still has files, but lacks a segment or a transaction index of undeleted records that `target` has.
  private func lacksFiles(_ source: LogDirectory, of target: LogDirectory) throws(StorageError) -> Bool {
    func names(in store: LogDirectory) throws(StorageError) -> [String] {
      try onDisk { () throws(DiskError) in try store.disk.list(store.directory(of: self.partition)).map(\.name) }
    }
    let (own, moved): ([String], [String]) = (try names(in: source), try names(in: target))
    let files: [(offset: Offset, kind: LogFileName.Kind)] = own.compactMap { LogFileName.parse($0) }
    let bases: Set<Offset> = Set(files.filter { $0.kind == .log || $0.kind == .sealedLog }.map(\.offset))
    let indexed: Set<Offset> = Set(files.filter { $0.kind == .transactionIndex }.map(\.offset))
    let start: Offset = source.checkpoints.logStartOffset(of: self.partition)
    let undeleted: Offset = bases.filter { $0 <= start }.max() ?? .zero
    return !own.isEmpty
      && moved.compactMap { LogFileName.parse($0) }.contains { file in
        guard file.offset >= undeleted else { return false }
        if file.kind == .transactionIndex { return !indexed.contains(file.offset) }
        return (file.kind == .log || file.kind == .sealedLog) && !bases.contains(file.offset)
      }
  }

  /// Removes what the other directories remember of the partition. Call it after a log is created.
  ///
  /// - Parameter assigned: it throws if that directory keeps its entries, which the next start would take over.
  /// - Parameter isAnyOffline: a log directory cannot be written, or is gone.
  public func claim(from assigned: LogDirectory?, isAnyOffline: Bool = false) throws(StorageError) {
    var isRemembered: Bool = isAnyOffline
    for other in self.others {
      do throws(StorageError) {
        try other.settleWriteAhead(of: self.partition)
        if other.checkpoints.lists(self.partition) || other.checkpoints.isStillWritten(self.partition) {
          try other.checkpoints.forget(self.partition)
        }
      } catch {
        if other === assigned { throw error }
        isRemembered = true
      }
    }
    guard isRemembered, !self.store.checkpoints.lists(self.partition) else { return }
    try self.store.checkpoints.replace(self.partition, with: self.store.checkpoints.entries(of: self.partition))
  }

  private func formerHomes() throws(StorageError) -> [LogDirectory] {
    var homes: [LogDirectory] = []
    for other in self.others where other.checkpoints.lists(self.partition) || other.replay.isPending(self.partition) {
      if try onDisk({ () throws(DiskError) in try other.disk.kind(of: other.directory(of: self.partition)) }) == nil { homes.append(other) }
    }
    return homes
  }

  /// Nil if the log may be new. After a crash, such a log has no checkpoints either, and a gap between its segments is a loss.
  private func gapsEndIfForeign(isKnown: Bool, isCompacted: Bool) throws(StorageError) -> Offset? {
    guard isKnown || isCompacted, try self.store.owner(of: self.partition) != .unknown else { return nil }
    let log: StoredLog = try StoredLog(at: self.path, on: self.store.disk)
    return log.endOffset > .zero && (isKnown || log.hasInnerGaps && !log.isDamaged) ? log.gapsEnd : nil
  }

  private func readMarker() throws(StorageError) -> [Offset?]? {
    let text: String? = try onDisk { () throws(DiskError) -> String? in
      guard try self.store.disk.kind(of: self.marker) != nil else { return nil }
      return try SmallFile.readText(self.marker, on: self.store.disk)
    }
    guard let numbers: [Int64] = text?.split(whereSeparator: \.isWhitespace).compactMap({ Int64($0) }) else { return nil }
    guard numbers.isEmpty || numbers.count == CheckpointStore.entryCount else {
      throw .invalidFile(path: self.marker, reason: "expected \(CheckpointStore.entryCount) offsets")
    }
    return numbers.map { $0 < 0 ? nil : Offset($0) }
  }

  private func writeMarker(_ entries: [Offset?]) throws(StorageError) {
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(self.marker, with: entries.map { "\($0?.rawValue ?? -1)\n" }.joined(), on: self.store.disk)
      try self.store.disk.syncDirectory(self.path)
    }
  }
}
