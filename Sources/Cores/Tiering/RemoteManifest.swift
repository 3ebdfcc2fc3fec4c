import Base
import LogCore
import Model

/// Says which objects make up a partition's remote log. It is the only object of a partition that is ever replaced.
///
/// Older entries are in immutable pages, so an upload rewrites a bounded number of them. Deleted segments leave no entry.
///
/// Invariant: the segments follow each other without a gap, the first holds `startOffset`, and `epochs` covers them.
public struct RemoteManifest: Hashable, Sendable {
  public struct Page: Hashable, Sendable {
    public var id: UploadID
    /// Never empty. The stored page may begin with segments that were deleted since.
    public var segments: [RemoteSegment]

    public init(id: UploadID, segments: [RemoteSegment]) { (self.id, self.segments) = (id, segments) }
  }

  public static let objectName: String = "manifest"

  /// Unique to each write, so that a condition on an earlier version never holds again. Its epoch fences earlier leaders.
  public var revision: UploadID = UploadID(epoch: .unknown, nonce: 0)
  public var startOffset: Offset = .zero
  public var epochs: LeaderEpochCache = LeaderEpochCache()
  public var pages: [Page] = []
  public var recent: [RemoteSegment] = []
  /// Segments that an unclean election took out of the log. They may be the only copy of their records, and stay until retention ends.
  public var diverged: [RemoteSegment] = []
  /// Topics in other stores, as in `remote.restore.source`.
  public var sources: [String] = []
  /// The open transactions and the latest producers at the end. Nil if they are not known.
  public var producers: ProducerTable?
  /// The records below came from another cluster.
  public var restoredEnd: Offset = .zero
  /// It was uploaded from a log that had lost tombstones or markers below this offset.
  public var removedTombstonesEnd: Offset = .zero
  /// Its records below this offset may have replaced earlier values of their keys.
  public var compactedEnd: Offset = .zero
  /// Tiering was turned off, and the leader is about to empty it. No replica drops local records for it, even if tiering is on again.
  public var isWithdrawn: Bool = false
  /// It was uploaded as the backup of a compacted topic, so it may have values that compaction has removed since.
  public var isBackup: Bool = false
  /// See `PrefixGeneration`.
  public var generation: Int64 = 0
  /// Set if `UploadCheck` has found other records than the local ones from here on. It is not stored.
  var trustedEnd: Offset?

  public init() {}

  /// No leader has committed it. If it has segments, it was rebuilt from the objects.
  public var isUnwritten: Bool { self.revision.epoch == .unknown }
  /// Whether replicas may drop local records that it has.
  public var replacesLocalRecords: Bool { !self.isWithdrawn && !self.isBackup }
  /// An upload continues the producers before it, so it would forget their open transactions.
  var lacksProducers: Bool { self.producers == nil && !self.isEmpty }
  public var isEmpty: Bool { self.recent.isEmpty && self.pages.isEmpty }
  public var endOffset: Offset { (self.recent.last ?? self.pages.last?.segments.last)?.endOffset ?? self.startOffset }
  public var segments: FlattenSequence<[[RemoteSegment]]> { (self.pages.map { $0.segments } + [self.recent]).joined() }

  var segmentCount: Int { self.pages.reduce(self.recent.count) { $0 + $1.segments.count } }

  public var isConsistent: Bool {
    var next: Offset?
    for segment in self.segments {
      guard next.map({ $0 == segment.baseOffset }) ?? (segment.baseOffset <= self.startOffset),
        (0...self.sources.count).contains(Int(segment.source))
      else { return false }
      next = segment.endOffset
    }
    return self.startOffset >= .zero
  }

  public func segment(holding offset: Offset) -> RemoteSegment? {
    guard offset >= self.startOffset, offset < self.endOffset else { return nil }
    let page: Int = self.pages.partitionPoint { $0.segments[$0.segments.count - 1].endOffset > offset }
    let segments: [RemoteSegment] = page < self.pages.count ? self.pages[page].segments : self.recent
    return segments[segments.partitionPoint { $0.endOffset > offset }]
  }

  /// Whether it has the offsets of an upload that was set aside.
  public func isReplacement(_ segment: RemoteSegment) -> Bool {
    !self.diverged.contains { $0.id == segment.id }
      && self.diverged.contains { $0.baseOffset < segment.endOffset && segment.baseOffset < $0.endOffset }
  }

  /// Up to where the remote log has the records of a replica with these epochs. At least `log.start`.
  ///
  /// Two logs that share an epoch are equal up to where the first of them leaves it.
  public func matchingEnd(of log: LogLineage) -> Offset {
    min(self.endOfSharedEpochs(with: log), max(log.localStart, self.trustedEnd ?? Offset(.max)))
  }

  /// Up to where it can stand for a replica's local records. A part of a compacted log can lack both values of a key.
  public func usableEnd(for log: LogLineage) -> Offset {
    let end: Offset = self.matchingEnd(of: log)
    return end < min(self.compactedEnd, self.endOffset) && log.start == log.localStart ? log.start : end
  }

  /// Whether it may have values whose tombstones compaction removed before they were uploaded. The whole log has to replace it then.
  func missesTombstones(of log: LogLineage, removedBelow end: Offset) -> Bool {
    !self.isEmpty && log.start == log.localStart && log.start < self.endOffset && self.endOffset < min(end, log.end)
  }

  /// Whether it may have values that the log's compaction has removed. A remote log would serve them, and count them toward its size.
  func mayHaveReplacedValues(of log: LocalLog) -> Bool {
    self.isBackup && !self.isEmpty && log.lineage.start == log.lineage.localStart
      && log.lineage.start < min(log.compactedEnd, self.endOffset)
  }

  private func endOfSharedEpochs(with log: LogLineage) -> Offset {
    var end: Offset = self.endOffset
    for entry in self.epochs.entries.reversed() {
      if let local = log.epochs.endOffset(for: entry.epoch, logEndOffset: log.end), local.epoch == entry.epoch,
        entry.epoch >= log.epochs.entries[0].epoch
      {
        return max(log.start, min(end, local.endOffset))
      }
      end = entry.startOffset
    }
    // A replica that has lost the epochs of its remote records has nothing to contradict them with.
    return log.epochs.epoch(at: log.start) == nil ? max(log.start, min(self.endOffset, log.localStart)) : log.start
  }

  /// How many of its offsets a leader with this log deletes, and how many more it does not have.
  public func losses(to log: LogLineage, deletesAll: Bool) -> (deleted: Int64, unserved: Int64) {
    let start: Offset = deletesAll ? self.endOffset : min(max(log.start, self.startOffset), self.endOffset)
    let unplaced: Int64 = self.isUnwritten ? self.diverged.reduce(0) { $0 &+ ($1.endOffset - $1.baseOffset) } : 0
    return (start - self.startOffset, unplaced &+ max(0, self.endOffset - max(start, self.matchingEnd(of: log))))
  }

  // MARK: - Changes

  /// Forgets the records below `offset`.
  public mutating func advanceStart(to offset: Offset) {
    self.startOffset = max(self.startOffset, offset)
    let start: Offset = self.startOffset
    self.pages.removeAll { $0.segments.last?.endOffset ?? .zero <= start }
    if let first = self.pages.first?.segments.first, first.endOffset <= start { self.pages[0].segments.removeAll { $0.endOffset <= start } }
    self.recent.removeAll { $0.endOffset <= start }
    if self.isEmpty {
      (self.epochs, self.sources, self.producers) = (LeaderEpochCache(), [], nil)
    } else {
      self.epochs.truncate(toStart: start)
    }
  }

  /// For a leader that has not read the store since an unclean election, and has none of its records. Its log start offset may be of an
  /// abandoned history, so it deletes no upload. Nil for any other leader.
  func setAsideIfUnrelated(to log: LocalLog) -> RemoteManifest? {
    let start: Offset = log.lineage.start
    guard !self.isEmpty, self.revision.epoch < log.uncleanChoiceEpoch, self.startOffset < start, start == log.lineage.localStart,
      self.matchingEnd(of: log.lineage) == start, !log.isCopy, !log.config.deletesRemoteLog
    else { return nil }
    var wanted: RemoteManifest = self
    let removed: [RemoteSegment] = wanted.truncate(to: .zero)
    wanted.diverged += removed.filter { !$0.isRestored }
    (wanted.startOffset, wanted.trustedEnd) = (start, nil)
    return wanted
  }

  /// Forgets the records from `offset` on, and returns the segments that have any.
  mutating func truncate(to offset: Offset) -> [RemoteSegment] {
    while let last = self.pages.last?.segments.last, last.endOffset > offset {
      self.recent = self.pages.removeLast().segments + self.recent
    }
    let removed: [RemoteSegment] = self.recent.filter { $0.endOffset > offset }
    if !removed.isEmpty { self.producers = nil }
    self.recent.removeAll { $0.baseOffset >= offset }
    if self.endOffset > offset, !self.recent.isEmpty { self.recent[self.recent.count - 1].cut(at: offset) }
    self.epochs.truncate(toEnd: offset)
    self.advanceStart(to: self.startOffset)
    return removed
  }

  /// Only the latest producers can still retry a batch, and the manifest must stay small.
  mutating func append(_ segments: [RemoteSegment], epochs: LeaderEpochCache, producers: ProducerTable? = nil) {
    self.producers = producers.map { table in
      let entries: [ProducerEntry] = table.sortedEntries.sorted { $0.lastOffset > $1.lastOffset }
      let kept: [ProducerEntry] = entries.prefix(64) + entries.dropFirst(64).filter { $0.transactionFirstOffset != nil }
      return ProducerTable(entries: kept, endOffset: segments.last?.endOffset ?? self.endOffset)
    }
    var added: LeaderEpochCache = epochs
    added.truncate(toStart: self.endOffset)
    self.recent += segments
    if !segments.isEmpty { self.trustedEnd = nil }
    added.truncate(toEnd: self.endOffset)
    for entry in added.entries { self.epochs.assign(entry.epoch, startOffset: entry.startOffset) }
  }

  /// Moves full pages out of `recent`.
  mutating func paginate(segmentCount: Int, newID: () -> UploadID) {
    let full: Int = self.recent.count - self.recent.count % segmentCount
    for first in stride(from: 0, to: full, by: segmentCount) {
      self.pages.append(Page(id: newID(), segments: Array(self.recent[first..<first + segmentCount])))
    }
    if full > 0 { self.recent = Array(self.recent[full...]) }
  }

  /// The manifest of a new partition that reads this one's objects at `source`. Leader epochs begin again, so all its records get epoch 0.
  func restored(from source: String) -> RemoteManifest {
    var copy: RemoteManifest = RemoteManifest()
    copy.startOffset = self.startOffset
    if self.isEmpty { return copy }
    copy.sources = [source] + self.sources
    (copy.producers, copy.restoredEnd) = (self.producers, self.endOffset)
    copy.recent = Array(self.segments)
    for index in copy.recent.indices { copy.recent[index].source += 1 }
    copy.epochs.assign(LeaderEpoch(0), startOffset: self.startOffset)
    return copy
  }

  /// The store of a segment's objects; nil for the partition's own.
  public func source(of segment: RemoteSegment) -> String? { segment.isRestored ? self.sources[Int(segment.source) - 1] : nil }

  var summary: RemoteLogSummary {
    var summary: RemoteLogSummary = RemoteLogSummary(startingAt: self.startOffset)
    (summary.endOffset, summary.epochs) = (self.endOffset, self.epochs)
    summary.maxTimestamp = self.segments.reduce(.none) { max($0, $1.retentionTime) }
    return summary
  }

  // MARK: - Objects

  /// How many objects each of the partition's own uploads has.
  var objectCounts: [UploadID: Int32] {
    var counts: [UploadID: Int32] = Dictionary(minimumCapacity: self.pages.count + self.segmentCount + self.diverged.count)
    for page in self.pages { counts[page.id] = 1 }
    for segment in self.segments where !segment.isRestored { counts[segment.id] = segment.partCount }
    for segment in self.diverged { counts[segment.id] = segment.partCount }
    return counts
  }

  /// At most about `countMax` names of own objects that `successor` does not need.
  func objectNames(droppedBy successor: RemoteManifest, countMax: Int) -> [String] {
    if (self.pages, self.recent, self.diverged) == (successor.pages, successor.recent, successor.diverged) { return [] }
    let kept: [UploadID: Int32] = successor.objectCounts
    var names: [String] = self.pages.filter { kept[$0.id] == nil }.map { $0.id.pageName }
    func add(_ segment: RemoteSegment) {
      guard names.count < countMax, !segment.isRestored, kept[segment.id] == nil else { return }
      names += (0..<segment.partCount).map { segment.name(ofPart: $0) }
    }
    for segment in self.segments { add(segment) }
    for segment in self.diverged { add(segment) }
    return names
  }
}
