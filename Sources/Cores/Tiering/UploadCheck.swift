import LogCore
import Model

/// Finds out whether the uploads that a replica did not make have its records.
///
/// Disks that were rolled back use offsets and leader epochs again, for other records, and that can look like any crash. So the replica
/// compares batches, from the last one that both logs seem to have, back to the first that is equal. That is normally the last one.
/// An upload also says how its transactions end. Those that are open after the equal batch must therefore end alike in both logs.
public struct UploadCheck: Sendable {
  /// Of comparing the last batches of a range.
  public struct Finding: Sendable {
    /// The batches from here on were looked at.
    public var start: Offset
    /// The batch that ends at `start` is equal.
    public var hasMatch: Bool
    public var hasDifference: Bool
    /// The local log does not know yet how all transactions below `start` end.
    public var isUndecided: Bool = false

    public init(start: Offset, hasMatch: Bool, hasDifference: Bool) {
      (self.start, self.hasMatch, self.hasDifference) = (start, hasMatch, hasDifference)
    }

    /// Moves `start` back to the first transaction that is open there, and that only one log aborts.
    ///
    /// - Parameter known: both logs have the records from here on.
    public mutating func compareAborts(local: [AbortedTransaction], remote: [AbortedTransaction], from known: Offset) {
      let open: [AbortedTransaction] = (local + remote).filter { $0.firstOffset < self.start && $0.lastOffset >= self.start }
      let counts: [ProducerID: Int] = Dictionary(open.map { ($0.producerID, 1) }, uniquingKeysWith: +)
      for abort in open where counts[abort.producerID] == 1 && abort.firstOffset >= known {
        (self.start, self.hasDifference) = (min(self.start, abort.firstOffset), true)
      }
    }
  }

  private struct Search: Sendable {
    let end: Offset
    var finding: Finding
    var lacksObjects: Bool = false
  }

  /// Local retention stops here.
  public private(set) var confirmedEnd: Offset = .zero
  /// See `RemoteManifest.trustedEnd`.
  private(set) var trustedEnd: Offset?
  /// Compaction has left no last batch to compare, or a rebuilt manifest may join different backups of a compacted log.
  private(set) var hasDoubt: Bool = false
  private var checkedEnd: Offset = .zero
  private var search: Search?
  /// The check is repeated when the last stable offset gets here.
  private var undecidedEnd: Offset?
  private var corruptReadCount: Int = 0

  public init() {}

  public func isDue(_ manifest: RemoteManifest, _ log: LogLineage) -> Bool {
    self.search != nil || manifest.matchingEnd(of: log) > max(self.checkedEnd, log.localStart, manifest.startOffset)
  }

  /// The offsets to compare, which are in one segment. Nil when the check is complete.
  mutating func next(_ manifest: RemoteManifest, _ log: LogLineage) -> Range<Offset>? {
    // The log was truncated, so a difference proves nothing.
    if let search = self.search, search.end > manifest.matchingEnd(of: log) { self.search = nil }
    guard self.isDue(manifest, log) else { return nil }
    let (start, end): (Offset, Offset) = (max(log.localStart, manifest.startOffset), manifest.matchingEnd(of: log))
    let search: Search = self.search.take() ?? Search(end: end, finding: Finding(start: end, hasMatch: false, hasDifference: false))
    let found: Finding = search.finding
    // A replica has restored records only from their objects.
    if !found.hasMatch, found.start > start, let segment = manifest.segment(holding: found.start + -1), !segment.isRestored {
      self.search = search
      return max(start, segment.baseOffset)..<found.start
    }
    (self.checkedEnd, self.hasDoubt) = (search.end, found.start < search.end || manifest.isUnwritten)
    self.confirmedEnd = !found.hasDifference && !search.lacksObjects ? search.end : found.hasMatch ? found.start : .zero
    self.undecidedEnd = found.isUndecided ? found.start : nil
    if found.isUndecided { self.confirmedEnd = .zero }
    // The log may have grown meanwhile.
    guard found.hasDifference else { return self.next(manifest, log) }
    self.trustedEnd = found.start
    return nil
  }

  mutating func note(_ finding: Finding) {
    let differs: Bool = finding.hasDifference || self.search?.finding.hasDifference == true
    self.search?.finding = finding
    self.search?.finding.hasDifference = differs
    self.corruptReadCount = 0
  }

  mutating func noteStable(upTo offset: Offset) {
    if let end = self.undecidedEnd, end <= offset { (self.checkedEnd, self.undecidedEnd) = (.zero, nil) }
  }

  /// Returns whether the check goes on without these offsets. The audit replaces missing objects, and corrupt ones count as different.
  ///
  /// - Parameter isResuming: the store can have later records than the log, which a difference would set aside.
  mutating func skips(_ offsets: Range<Offset>, after fault: TieringFault, isResuming: Bool) -> Bool {
    self.corruptReadCount = fault.kind == .corrupt ? self.corruptReadCount + 1 : 0
    guard fault.kind == .missing || self.corruptReadCount == 8 else { return false }
    self.search?.lacksObjects = true
    self.note(Finding(start: offsets.lowerBound, hasMatch: false, hasDifference: fault.kind == .corrupt && !isResuming))
    return true
  }

  /// Keeps what still holds.
  mutating func noteLoad(of manifest: RemoteManifest, after old: RemoteManifest?) {
    if self.search != nil || self.trustedEnd != nil, manifest.revision == old?.revision, manifest.endOffset == old?.endOffset { return }
    let last: Offset = self.checkedEnd + -1
    let isKept: Bool = manifest.segment(holding: last).map { $0.id == old?.segment(holding: last)?.id } ?? false
    if !isKept || self.search != nil || self.confirmedEnd < self.checkedEnd { self = UploadCheck() }
  }

  mutating func noteCommit(of manifest: RemoteManifest, after old: RemoteManifest) {
    let end: Offset = manifest.endOffset
    if manifest.segment(holding: end + -1)?.id != old.segment(holding: end + -1)?.id {
      (self.checkedEnd, self.confirmedEnd, self.hasDoubt) = (end, end, false)
    }
    (self.checkedEnd, self.confirmedEnd) = (min(self.checkedEnd, end), min(self.confirmedEnd, end))
    (self.trustedEnd, self.search) = (manifest.trustedEnd, nil)
  }
}
