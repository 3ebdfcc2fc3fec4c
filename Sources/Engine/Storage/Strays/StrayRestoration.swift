import Base
import Environment
import LogCore
import Model

/// Makes strays the logs of their partitions, in the open log directories of one stopped node. All methods block.
///
/// It deletes no record: a replaced log becomes a stray. After a crash, the partition has its old log or the restored one, or stays offline
/// until the restore is repeated.
public struct StrayRestoration {
  /// The partition that gets a stray's records.
  public struct Target: Sendable {
    public let partition: TopicPartition
    public let topicID: KafkaUUID
    public let leaderEpoch: LeaderEpoch

    public init(partition: TopicPartition, topicID: KafkaUUID, leaderEpoch: LeaderEpoch) {
      (self.partition, self.topicID, self.leaderEpoch) = (partition, topicID, leaderEpoch)
    }
  }

  /// What `restore` did.
  public struct Outcome: Sendable {
    /// The records were copied, and the stray still exists.
    public var wasCopied: Bool
    /// The new paths of the replaced logs.
    public var newStrays: [String] = []
    public var firstOpenTransactionOffset: Offset?
    public var notices: [StorageNotice] = []
  }

  private static var reserveByteCount: Int64 { 64 << 20 }
  private let stores: [LogDirectory]
  private let disk: any DiskPort

  public init(_ stores: [LogDirectory], on disk: any DiskPort) throws(StorageError) {
    self.stores = stores
    self.disk = disk
    // A crash after the last rename leaves the marker of a restore that is complete.
    for store in stores {
      for partition in try Self.unfinished(in: store) {
        if try !self.homes(of: partition).isEmpty { try Self.mark(partition, isUnfinished: false, in: store) }
      }
    }
  }

  /// Completes what a crash left unfinished in the stray and in the current log. Call it before they are examined.
  ///
  /// - Parameter replaces: `restore` may give up records that wait in the write-ahead log for missing segments, and that the stray lacks.
  public func prepare(stray: String, for target: Target, replaces: Bool = false) throws(StorageError) {
    var paths = [stray]
    for store in self.stores {
      _ = try store.locate(target.partition)
      if try store.replay.lostOffset(of: target.partition, topicID: target.topicID, in: store) == nil {
        try store.replay.finish(target.partition, topicID: target.topicID, in: store)
      } else if !replaces, try !store.replay.isContained(target.partition, topicID: target.topicID, in: stray) {
        throw .offline(
          path: store.directory(of: target.partition),
          reason: "its last records are only in the write-ahead log. Move its files back there and start the node, or give those "
            + "records up with --stray and --replace")
      }
    }
    paths += try self.homes(of: target.partition).map { $0.directory(of: target.partition) }
    for path in paths {
      try onDisk { () throws(DiskError) in _ = try SwapFiles(directory: path, disk: self.disk).recoveredEntries() }
    }
  }

  /// Renames the stray if it can serve as it is. Otherwise, copies its intact batches and leaves it unchanged.
  ///
  /// - Parameter store: the log directory that holds the stray; nil if it is outside the node's directories.
  public func restore(
    _ stray: StoredLog, in store: LogDirectory?, as target: Target, now: Timestamp, generator: inout some RandomNumberGenerator
  ) throws(StorageError) -> Outcome {
    let isForeign = StoredLog.topicID(at: stray.path, on: self.disk) != target.topicID
    let homes = try self.homes(of: target.partition)
    // Recovery would truncate a damaged log at its first corrupt batch.
    var outcome = Outcome(wasCopied: store == nil || isForeign || stray.isDamaged || stray.latestEpoch > target.leaderEpoch)
    // The first directory may hold only the metadata log.
    let home = (outcome.wasCopied ? homes.first ?? store : store) ?? self.stores[self.stores.count - 1]
    var source = stray.path
    if outcome.wasCopied { source = try self.copy(stray, to: home, for: target) }
    do throws(StorageError) {
      if !homes.isEmpty { for each in self.stores { try Self.mark(target.partition, isUnfinished: true, in: each) } }
      for each in self.stores { try each.replay.finish(target.partition, topicID: target.topicID, in: each) }
      for each in homes {
        if let path = try self.setAside(target.partition, in: each, generator: &generator) { outcome.newStrays.append(path) }
      }
      try self.install(source, as: target.partition, in: home, gapsEnd: stray.gapsEnd)
      for each in self.stores { try Self.mark(target.partition, isUnfinished: false, in: each) }
      try self.recover(target, in: home, forgetsProducers: isForeign, now: now, &outcome)
    } catch {
      for each in self.stores { each.noteFailure() }
      throw error
    }
    return outcome
  }

  private func homes(of partition: TopicPartition) throws(StorageError) -> [LogDirectory] {
    var homes: [LogDirectory] = []
    for store in self.stores {
      if try onDisk({ () throws(DiskError) in try self.disk.kind(of: store.directory(of: partition)) }) != nil { homes.append(store) }
    }
    return homes
  }

  /// Returns the path of the copy. It has the name of a deleted partition, so a start removes an interrupted one.
  private func copy(_ stray: StoredLog, to store: LogDirectory, for target: Target) throws(StorageError) -> String {
    let path = store.path + "/" + LogFileName.deletedDirectory(target.partition, id: target.topicID)
    try onDisk { () throws(DiskError) in if try self.disk.kind(of: path) != nil { try self.disk.removeTree(path) } }
    guard try store.space().usableByteCount - Self.reserveByteCount >= stray.batchByteCount else {
      throw .disk(DiskError(.noSpace, operation: "copy \(stray.batchByteCount) bytes to", path: store.path))
    }
    do throws(StorageError) {
      try StrayCopy.run(from: stray.path, to: path, topicID: target.topicID, leaderEpoch: target.leaderEpoch, on: self.disk)
    } catch {
      try? self.disk.removeTree(path)
      throw error
    }
    return path
  }

  /// Returns the log's new path, or nil if it never had a record. The next start then removes it.
  private func setAside(
    _ partition: TopicPartition, in store: LogDirectory, generator: inout some RandomNumberGenerator
  ) throws(StorageError) -> String? {
    let log = try StoredLog(at: store.directory(of: partition), on: self.disk)
    let isUnused = log.endOffset == .zero && !log.isDamaged && !log.hasUnrelatedFiles
    let name =
      isUnused
      ? LogFileName.deletedDirectory(partition, id: .random(using: &generator))
      : LogFileName.strayDirectory(partition, id: generator.next())
    try store.settleWriteAhead(of: partition)
    try onDisk { () throws(DiskError) in
      try self.disk.rename(log.path, to: store.path + "/" + name)
      try store.syncNames()
    }
    try store.checkpoints.forget(partition)
    return isUnused ? nil : store.path + "/" + name
  }

  /// The checkpoints come first: those of the replaced log would hide records, or vouch for indexes that nobody has checked.
  private func install(_ source: String, as partition: TopicPartition, in store: LogDirectory, gapsEnd: Offset) throws(StorageError) {
    try store.checkpoints.replace(partition, with: CheckpointStore.entries(ofForeignLogWithGapsBelow: gapsEnd))
    try onDisk { () throws(DiskError) in
      let marker: String = "\(source)/\(LogFileName.replacedMarker)"
      if try self.disk.kind(of: marker) != nil { try self.disk.removeFile(marker) }
      try self.disk.rename(source, to: store.directory(of: partition))
      try store.syncNames()
    }
  }

  /// Rebuilds the indexes, the leader epochs and the producer state.
  private func recover(
    _ target: Target, in store: LogDirectory, forgetsProducers: Bool, now: Timestamp, _ outcome: inout Outcome
  ) throws(StorageError) {
    var report = RecoveryReport(topicPartition: target.partition, wasClean: false, recoveryPoint: .zero)
    var log = try PartitionLog.open(
      in: store, topicPartition: target.partition, topicID: target.topicID, config: LogConfig(), now: now, forcesRecovery: true,
      report: &report)
    var producers = try log.producerTable()
    outcome.notices = report.notices
    outcome.firstOpenTransactionOffset = producers.firstOpenTransactionOffset
    store.noteHighWatermark(log.logEndOffset, of: target.partition)
    try log.closeCleanly()
    try store.syncEverything()
    guard forgetsProducers, !producers.isEmpty else { return }
    // The log may come from another cluster. A new producer with one of its IDs would have its first batches taken for duplicates.
    _ = producers.expire(now: Timestamp(.max), after: .zero)
    let path = log.directory + "/" + LogFileName.name(log.logEndOffset, .producerSnapshot)
    let (snapshot, directory) = (ProducerSnapshot.encode(producers), log.directory)
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(path, with: snapshot, on: self.disk)
      try self.disk.syncDirectory(directory)
    }
  }

  // MARK: Interrupted restores

  /// Throws if a restore has set the partition's log aside and not replaced it. A new log would give out its offsets again.
  static func requireFinished(_ partition: TopicPartition, in store: LogDirectory) throws(StorageError) {
    guard try self.unfinished(in: store).contains(partition) else { return }
    throw .offline(
      path: store.directory(of: partition),
      reason: "`apus storage restore` was interrupted; stop the node and run it again, or delete the file \(LogDirectoryFile.restoring) "
        + "in each log directory to start an empty log")
  }

  private static func unfinished(in store: LogDirectory) throws(StorageError) -> [TopicPartition] {
    let path = store.path + "/" + LogDirectoryFile.restoring
    return try onDisk { () throws(DiskError) -> [TopicPartition] in
      guard try store.disk.kind(of: path) != nil, let text = try SmallFile.readText(path, on: store.disk) else { return [] }
      return LogDirectoryFile.partitions(in: text)
    }
  }

  private static func mark(_ partition: TopicPartition, isUnfinished: Bool, in store: LogDirectory) throws(StorageError) {
    let old = try self.unfinished(in: store)
    guard isUnfinished || old.contains(partition) else { return }
    let new = old.filter { $0 != partition } + (isUnfinished ? [partition] : [])
    let path = store.path + "/" + LogDirectoryFile.restoring
    try onDisk { () throws(DiskError) in
      if new.isEmpty {
        try store.disk.removeFile(path)
      } else {
        try SmallFile.replace(path, with: LogDirectoryFile.text(partitions: new), on: store.disk)
      }
      try store.syncNames()
    }
  }
}
