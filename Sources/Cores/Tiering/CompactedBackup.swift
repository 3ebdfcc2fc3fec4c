import Base
import LogCore
import Model

/// Decides what a leader uploads of a compacted log.
///
/// A *pass* uploads the new records, or the whole log, and one commit then makes it the backup. Compaction waits meanwhile. So a backup
/// always gives the table that the log gave at its end offset. The whole log is uploaded only if
/// - compaction has removed a tombstone or a marker that is not uploaded,
/// - the backup is twice as large as the log, or consists of too many small uploads,
/// - the topic has become tiered, or
/// - the backup is damaged, belongs to another history, or has objects in another cluster's prefix.
struct CompactedBackup: Sendable {
  enum Step {
    case upload(Range<Offset>)
    case commit(RemoteManifest)
  }

  let epoch: LeaderEpoch
  private let mutant: TieringMutant?
  /// The manifest so far, where the pass ends, and when it began.
  private(set) var pass: (manifest: RemoteManifest, end: Offset, time: Timestamp)?
  private var needsWholeLog: Bool
  /// Uploads of records that the log does not have.
  private var diverged: [RemoteSegment] = []
  /// The pass adds to the stored records.
  private var isIncremental: Bool = false
  /// `LocalLog.removalCount` when the pass began.
  private var removalCount: Int64 = 0
  /// `LocalLog.compactedEnd` when the pass began.
  private var compactedEnd: Offset = .zero

  init(epoch: LeaderEpoch, _ stored: RemoteManifest, _ log: LocalLog, mutant: TieringMutant?) {
    self.mutant = mutant
    let common: Offset = stored.matchingEnd(of: log.lineage)
    (self.epoch, self.needsWholeLog) = (epoch, common < stored.endOffset || !stored.sources.isEmpty)
    if !log.isCopy { self.diverged = stored.segments.filter { $0.endOffset > common && !$0.isRestored } }
  }

  /// - Parameter dueEnd: see `UploadSchedule`.
  mutating func next(_ stored: RemoteManifest, _ log: LocalLog, dueEnd: Offset) -> Step? {
    // A round that began before the pass can still remove tombstones.
    if log.removalCount != self.removalCount || self.isIncremental && self.missesTombstones(stored, log) { self.pass = nil }
    if log.config.uploads?.copies != true { self.pass = nil } else if self.pass == nil { self.begin(stored, log, dueEnd: dueEnd) }
    self.pass?.manifest.advanceStart(to: log.lineage.start)
    guard let (manifest, end, _) = self.pass else { return log.config.uploads?.copies == true ? nil : self.deletion(stored, log) }
    guard manifest.endOffset < end else {
      // If the commit fails, the manifest is read again, and this value is replaced.
      (self.pass, self.needsWholeLog, self.diverged) = (nil, false, [])
      var next: RemoteManifest = manifest
      let isWhole: Bool = !self.isIncremental || stored.isEmpty || stored.endOffset <= log.lineage.start
      if isWhole { next.removedTombstonesEnd = min(log.removedTombstonesEnd, end) }
      next.compactedEnd = max(next.compactedEnd, min(log.compactedEnd, end))
      next.isBackup = !isWhole || log.config.backup != nil || log.compactedEnd != self.compactedEnd
      return .commit(next)
    }
    // Each local segment takes at least one block of an upload.
    let limit: Offset? = log.segments.lazy.map { $0.baseOffset }.filter { $0 > manifest.endOffset }.dropFirst(64).first
    return .upload(manifest.endOffset..<min(end, limit ?? end))
  }

  /// A paused backup still gives up the records that the log has deleted, unless it is of another history.
  private func deletion(_ stored: RemoteManifest, _ log: LocalLog) -> Step? {
    var next: RemoteManifest = stored
    next.advanceStart(to: log.lineage.start)
    return stored.matchingEnd(of: log.lineage) < stored.endOffset || stored.isEmpty || next == stored ? nil : .commit(next)
  }

  private mutating func begin(_ stored: RemoteManifest, _ log: LocalLog, dueEnd: Offset) {
    let (end, stable): (Offset, Offset) = (max(stored.endOffset, log.lineage.start), log.lastStableOffset)
    // A new leader may not know yet what is committed. Below `compactedEnd`, a key can have neither its old value nor its new one.
    guard stable >= min(stored.matchingEnd(of: log.lineage), log.lineage.end), stable >= log.compactedEnd else { return }
    (self.removalCount, self.compactedEnd) = (log.removalCount, log.compactedEnd)
    let size: Int64 = log.byteCount(below: log.lineage.end)
    let isBloated: Bool = stored.segments.reduce(0) { $0 + $1.byteCount } > 2 * size + (64 << 10)
    let isScattered: Bool = stored.segmentCount > 256 + log.segments.count + Int(size >> 20)
    let becomesRemoteLog: Bool = log.config.backup == nil && stored.mayHaveReplacedValues(of: log)
    self.isIncremental = !(self.needsWholeLog || isBloated || isScattered || becomesRemoteLog || self.missesTombstones(stored, log))
    if !self.isIncremental {
      var empty: RemoteManifest = RemoteManifest()
      (empty.diverged, empty.restoredEnd) = (stored.diverged + self.diverged, stored.restoredEnd)
      self.pass = (empty, stable, log.uploadTime)
    } else if end < min(dueEnd, stable) || stored.startOffset < log.lineage.start {
      self.pass = (stored, stable, log.uploadTime)
    }
  }

  private func missesTombstones(_ stored: RemoteManifest, _ log: LocalLog) -> Bool {
    stored.missesTombstones(of: log.lineage, removedBelow: min(log.removedTombstonesEnd, log.lastStableOffset))
      && !self.mutant.is(.missesTombstones)
  }

  mutating func noteUploaded(_ segments: [RemoteSegment], epochs: LeaderEpochCache, producers: ProducerTable?) {
    guard let time = self.pass?.time else { return }
    var dated: [RemoteSegment] = segments
    for index in dated.indices { dated[index].uploadTime = time }
    self.pass?.manifest.append(dated, epochs: epochs, producers: producers)
  }

  /// Compaction must not wait for a store that is down.
  mutating func abandonPass() { self.pass = nil }

  mutating func noteMissingObjects() { self.needsWholeLog = true }
}
