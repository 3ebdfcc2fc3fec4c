import Environment
import LogCore
import Model

/// The leader epochs of a log, and whether its `leader-epoch-checkpoint` is behind them.
///
/// Every change sets `isUnwritten`. Only a checkpoint that wrote the current epochs clears it.
struct LeaderEpochHistory: Sendable {
  private(set) var cache: LeaderEpochCache
  private(set) var isUnwritten: Bool = false

  /// - Parameter cache: what the file says.
  init(_ cache: LeaderEpochCache = LeaderEpochCache()) { self.cache = cache }

  mutating func begin(_ epoch: LeaderEpoch, at offset: Offset) {
    if self.cache.assign(epoch, startOffset: offset) { self.isUnwritten = true }
  }

  /// A batch is appended to a log that ended at `logEndOffset`.
  mutating func noteBatch(of epoch: LeaderEpoch, at baseOffset: Offset, logEndOffset: Offset) {
    // A leader that wrote nothing in its epoch, and follows now, gets records of earlier epochs where its own was to begin.
    if epoch < self.cache.latestEpoch ?? .unknown { self.truncate(toEnd: logEndOffset) }
    if epoch > self.cache.latestEpoch ?? .unknown { self.begin(epoch, at: baseOffset) }
  }

  mutating func truncate(toEnd offset: Offset) { if self.cache.truncate(toEnd: offset) { self.isUnwritten = true } }
  mutating func truncate(toStart offset: Offset) { if self.cache.truncate(toStart: offset) { self.isUnwritten = true } }
  mutating func replace(with cache: LeaderEpochCache) { (self.cache, self.isUnwritten) = (cache, true) }

  mutating func moveStarts(to starts: [LeaderEpoch: Offset]) {
    var moved: LeaderEpochCache = LeaderEpochCache()
    for entry in self.cache.entries { moved.assign(entry.epoch, startOffset: starts[entry.epoch] ?? entry.startOffset) }
    self.replace(with: moved)
  }

  // MARK: The file

  /// What the next checkpoint has to write; nil if nothing.
  var unwrittenText: String? { self.isUnwritten ? self.cache.checkpointText : nil }

  /// The file is in doubt, whether or not the epochs change.
  mutating func requireWrite() { self.isUnwritten = true }

  mutating func noteWritten(_ text: String?) { if text == self.cache.checkpointText { self.isUnwritten = false } }

  /// Replaces the file now. The next checkpoint still writes it. Blocks.
  func write(in directory: String, on disk: any DiskPort, synced: Bool = true) throws(DiskError) {
    try SmallFile.replace(Self.path(in: directory), with: Array(self.cache.checkpointText.utf8), on: disk, synced: synced)
  }

  /// Nil, with a notice, if the file is damaged.
  ///
  /// - Parameter isExpected: a checkpoint has covered records, so a missing or empty file is damaged too. Without their epochs, a diverged
  ///   log would pass for the leader's.
  static func read(
    in directory: String, on disk: any DiskPort, isExpected: Bool, report: inout RecoveryReport
  ) throws(StorageError) -> LeaderEpochCache? {
    let path = Self.path(in: directory)
    do throws(DiskError) {
      var cache: LeaderEpochCache? = LeaderEpochCache()
      if let text = try SmallFile.readText(path, on: disk) { cache = LeaderEpochCache(checkpointText: text) }
      if let cache, !cache.entries.isEmpty || !isExpected { return cache }
      let reason: String = cache == nil ? "it is not a leader epoch checkpoint of version 0" : "it is missing or empty"
      report.notices.append(.fileRebuilt(path: path, reason: reason))
    } catch {
      guard error.isUnreadable else { throw .disk(error) }
      report.notices.append(.fileRebuilt(path: path, reason: "\(error)"))
    }
    return nil
  }

  private static func path(in directory: String) -> String { directory + "/" + LogFileName.leaderEpochCheckpoint }
}
