import LogCore
import Model

/// Extends a lost or outdated manifest from the objects themselves, for a leader whose remote records it no longer reaches.
///
/// Every upload holds committed records, even an abandoned one. It belongs to this log if its last batch has the epoch that the log has
/// at that offset.
public struct ManifestRebuild: Sendable {
  private var base: RemoteManifest
  private let log: LogLineage
  private var uploads: [UploadID: RemoteSegment] = [:]
  /// The next one is last.
  private var candidates: [RemoteSegment]?
  private var found: [RemoteSegment] = []

  /// Nil if there is no gap, or if an unclean election explains it.
  public init?(_ stored: RemoteManifest?, _ log: LogLineage) {
    (self.base, self.log) = (stored ?? RemoteManifest(), log)
    self.base.advanceStart(to: log.start)
    guard self.base.diverged.isEmpty, self.base.endOffset < log.localStart,
      self.base.isEmpty || self.base.matchingEnd(of: log) == self.base.endOffset
    else { return nil }
  }

  private var endOffset: Offset { self.found.last?.endOffset ?? self.base.endOffset }

  /// Takes a page of the listing.
  public mutating func note(_ names: [String]) {
    for name in names {
      guard let id = UploadID(objectName: name), let offset = RemoteSegment.baseOffset(objectName: name),
        self.base.isEmpty || offset >= self.base.endOffset
      else { continue }
      self.uploads[id, default: RemoteSegment(id: id, offsets: offset..<offset)].partCount += 1
    }
  }

  /// The upload whose last part is to be read next.
  public mutating func next() -> RemoteSegment? {
    if self.candidates == nil {
      self.candidates = self.uploads.values.sorted { ($0.baseOffset, $0.id.nonce) > ($1.baseOffset, $1.id.nonce) }
    }
    let end: Offset = self.endOffset
    return self.candidates?.popLast().flatMap { $0.baseOffset <= end ? $0 : nil }
  }

  /// - Parameter lastEpoch: of the segment's last batch.
  public mutating func add(_ segment: RemoteSegment, lastEpoch: LeaderEpoch) {
    guard segment.endOffset > self.endOffset, segment.endOffset <= self.log.end,
      self.log.epochs.epoch(at: Offset(segment.endOffset.rawValue - 1)) == lastEpoch
    else { return }
    if var last = self.found.popLast(), segment.baseOffset > max(last.baseOffset, self.base.startOffset) {
      last.endOffset = segment.baseOffset
      self.found.append(last)
    }
    self.found.append(segment)
  }

  /// Nil unless the gap is closed.
  public var result: RemoteManifest? {
    var manifest: RemoteManifest = self.base
    manifest.append(self.found, epochs: self.log.epochs)
    return manifest.endOffset >= self.log.localStart ? manifest : nil
  }
}
