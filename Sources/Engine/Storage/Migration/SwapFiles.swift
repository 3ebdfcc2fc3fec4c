import Environment
import LogCore
import Model

/// Replaces segments with Kafka's `*.swap` files, so that either broker can finish the replacement after a crash. All methods block.
///
/// Each step is synced before the next, because a power loss may keep any subset of the unsynced renames.
struct SwapFiles {
  private static var indexKinds: [LogFileName.Kind] { [.offsetIndex, .timeIndex, .transactionIndex] }

  let directory: String
  let disk: any DiskPort
  /// Of an open log, which has to learn of a failed sync.
  var gate: SnapshotGate? = nil

  func path(_ base: Offset, _ kind: LogFileName.Kind = .log, _ suffix: String = SwapRecovery.suffix) -> String {
    self.directory + "/" + LogFileName.name(base, kind) + suffix
  }

  /// Makes the `*.cleaned` files at `base` count.
  func commit(_ base: Offset) throws(DiskError) {
    try self.sync()
    try self.rename(base, Self.indexKinds, from: LogFileName.cleanedSuffix, to: SwapRecovery.suffix)
    try self.rename(base, [.log], from: LogFileName.cleanedSuffix, to: SwapRecovery.suffix)
  }

  /// Gives committed files their final names, once the other replaced segments are removed.
  func install(_ base: Offset) throws(DiskError) {
    try self.sync()
    // While the log has its swap name, recovery removes every index that has a final name.
    try self.rename(base, [.log], from: SwapRecovery.suffix, to: "")
    for kind in Self.indexKinds { try self.disk.rename(self.path(base, kind), to: self.path(base, kind, "")) }
  }

  /// Undoes `commit`, or any part of it. Does nothing after `install`.
  func revoke(_ base: Offset) throws(DiskError) {
    let cleaned = self.path(base, .log, LogFileName.cleanedSuffix)
    do throws(DiskError) { try self.disk.rename(self.path(base), to: cleaned) } catch { if error.kind != .notFound { throw error } }
    guard try self.disk.kind(of: cleaned) != nil else { return }
    try self.sync()
    for kind in Self.indexKinds { try SegmentReplacement.remove(self.path(base, kind), self.disk) }
  }

  /// Finishes or discards the swaps among the directory's `names`. Returns whether there were any.
  func recover(_ names: [String]) throws(DiskError) -> Bool {
    guard let plan = SwapRecovery(names) else { return false }
    // The process that renamed them may not have synced that.
    try self.sync()
    var obsolete = plan.incomplete
    for base in plan.segments {
      obsolete += plan.replaced(by: base, end: try SegmentOutline(self.disk.open(self.path(base), .read), baseOffset: base).nextOffset)
    }
    for name in obsolete { try SegmentReplacement.remove(self.directory + "/" + name, self.disk) }
    try self.sync()
    for base in plan.segments { try self.rename(base, [.log], from: SwapRecovery.suffix, to: "") }
    for name in plan.indexes {
      try self.disk.rename(self.directory + "/" + name, to: self.directory + "/" + name.dropLast(SwapRecovery.suffix.count))
    }
    try self.sync()
    return true
  }

  /// Finishes the interrupted replacements of both brokers, and lists the directory.
  func recoveredEntries() throws(DiskError) -> [DirectoryEntry] {
    var entries = try self.disk.list(self.directory)
    if try self.recover(entries.map { $0.name }) { entries = try self.disk.list(self.directory) }
    let hasChanged = try SegmentReplacement.finishAll(entries.map { $0.name }, in: self.directory, on: self.disk)
    return hasChanged ? try self.disk.list(self.directory) : entries
  }

  private func rename(_ base: Offset, _ kinds: [LogFileName.Kind], from: String, to: String) throws(DiskError) {
    for kind in kinds { try self.disk.rename(self.path(base, kind, from), to: self.path(base, kind, to)) }
    try self.sync()
  }

  private func sync() throws(DiskError) {
    guard let gate else { return try self.disk.syncDirectory(self.directory) }
    try gate.syncing { () throws(DiskError) in try self.disk.syncDirectory(self.directory) }
  }
}
