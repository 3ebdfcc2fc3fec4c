import Base
import LogCore
import Model

/// Decides which of a leader's records are due for upload: closed segments, what local retention wants to delete, and whatever has waited
/// for `remote.log.upload.interval.ms`. The active segment is not rolled for that.
struct UploadSchedule: Sendable {
  /// The records below are due wherever they are.
  private var overdueEnd: Offset = .zero
  /// No record above `overdueEnd` was waiting before.
  private var waitingSince: Instant
  /// The upload lag, as the end of the due records at some earlier times. Oldest first.
  private var marks: [(end: Offset, time: Instant)] = []
  let epoch: LeaderEpoch

  private static var markCountMax: Int { 16 }

  /// Nobody knows how long the records of earlier leaders and processes have waited.
  init(epoch: LeaderEpoch, _ log: LocalLog, now: Instant) {
    (self.epoch, self.waitingSince) = (epoch, now)
    guard log.config.uploads?.uploadInterval != nil else { return }
    let epochStart: Offset = log.lineage.epochs.entries.last?.startOffset ?? .zero
    // The log may have been truncated since it was opened, so `inheritedEnd` can lie inside a batch.
    self.overdueEnd = log.inheritedEnd > epochStart ? log.lineage.end : epochStart
  }

  mutating func update(_ log: LocalLog, uploadedEnd: Offset, now: Instant) {
    if log.lastStableOffset <= max(uploadedEnd, self.overdueEnd) {
      self.waitingSince = now
    } else if let interval = log.config.uploads?.uploadInterval, now - self.waitingSince >= interval {
      (self.overdueEnd, self.waitingSince) = (log.lastStableOffset, now)
    }
    self.overdueEnd = max(self.overdueEnd, log.localRetentionEnd)
    guard self.dueEnd(log) > self.marks.last?.end ?? uploadedEnd else { return }
    if self.marks.count == Self.markCountMax {
      self.marks = stride(from: 0, to: self.marks.count, by: 2).map { (self.marks[$0 + 1].end, self.marks[$0].time) }
    }
    self.marks.append((self.dueEnd(log), now))
  }

  mutating func noteUploaded(upTo end: Offset, _ log: LocalLog) {
    self.marks.removeAll { $0.end <= end || log.config.uploads?.copies != true }
  }

  /// Since when the oldest record that is not uploaded has been due.
  var lagStart: Instant? { self.marks.first?.time }

  /// It can be above the last stable offset.
  func dueEnd(_ log: LocalLog) -> Offset {
    log.config.uploads?.copies == true ? max(self.overdueEnd, log.segments[log.segments.count - 1].baseOffset) : .zero
  }

  /// The next uploads, each within one local segment, so that retention keeps the granularity of `segment.bytes`.
  func ranges(from start: Offset, upTo stableEnd: Offset, _ log: LocalLog, countMax: Int) -> [Range<Offset>] {
    var ranges: [Range<Offset>] = []
    let end: Offset = min(self.dueEnd(log), stableEnd)
    for index in log.segments.indices where ranges.count < countMax && start < end {
      let whole: Range<Offset> = log.offsets(ofSegment: index)
      let range: Range<Offset> = whole.clamped(to: start..<end)
      // A closed segment that is not stable yet soon will be.
      if !range.isEmpty, whole.upperBound <= end || range.lowerBound < self.overdueEnd { ranges.append(range) }
    }
    return ranges
  }
}
