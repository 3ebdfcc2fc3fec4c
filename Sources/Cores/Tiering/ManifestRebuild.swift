import LogCore
import Model

/// Makes a manifest from the objects themselves, if there is none, or if it no longer reaches the leader's remote records.
///
/// Every upload holds committed records, even an abandoned one. It belongs to this log if its last batch has the epoch that the log has
/// at that offset. The others may be the only copy of records from before a rollback of the disks, so they are set aside.
public struct ManifestRebuild: Sendable {
  private var base: RemoteManifest
  private let log: LogLineage
  private var uploads: [UploadID: RemoteSegment] = [:]
  /// The next one is last.
  private var candidates: [RemoteSegment]?
  private var found: [RemoteSegment] = []
  private var unused: [RemoteSegment] = []
  private let cuts: [UploadID: Offset]

  /// Nil for a manifest without a gap, or with one that an unclean election explains.
  public init?(_ stored: RemoteManifest?, _ log: LogLineage, setAside: SetAsideList = SetAsideList()) {
    (self.base, self.log, self.cuts) = (setAside.applied(to: stored ?? RemoteManifest()), log, setAside.cuts)
    self.base.advanceStart(to: log.start)
    guard let stored else { return }
    guard stored.diverged.isEmpty || stored.diverged != self.base.diverged, self.hasGap,
      self.base.isEmpty || self.base.matchingEnd(of: log) == self.base.endOffset
    else { return nil }
  }

  /// Some records are neither local nor in the manifest.
  public var hasGap: Bool { self.endOffset < self.log.localStart }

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
    let end: Offset = self.hasGap ? self.endOffset : Offset(.max)
    return self.candidates?.popLast().flatMap { $0.baseOffset <= end ? $0 : nil }
  }

  /// - Parameter lastEpoch: of the segment's last batch.
  public mutating func add(_ upload: RemoteSegment, lastEpoch: LeaderEpoch) {
    var segment: RemoteSegment = upload
    segment.cut(at: self.cuts[upload.id] ?? upload.endOffset)
    guard segment.baseOffset <= self.endOffset, segment.endOffset > self.endOffset, segment.endOffset <= self.log.end,
      self.cuts[upload.id] != nil || self.log.epochs.epoch(at: Offset(segment.endOffset.rawValue - 1)) == lastEpoch
    else { return self.unused.append(upload) }
    if let last = self.found.last, segment.baseOffset > max(last.baseOffset, self.base.startOffset) {
      self.found[self.found.count - 1].cut(at: segment.baseOffset)
    } else if let last = self.found.popLast() {
      self.unused.append(last)
    }
    self.found.append(segment)
  }

  /// Nil if a gap remains, or if there are no uploads.
  public var result: RemoteManifest? {
    if self.hasGap || self.uploads.isEmpty { return nil }
    var manifest: RemoteManifest = self.base
    let listed: Set<UploadID> = Set(manifest.diverged.map { $0.id })
    manifest.append(self.found, epochs: self.log.epochs)
    manifest.diverged += self.unused.filter { !listed.contains($0.id) && $0.endOffset > max($0.baseOffset, self.log.start) }
    return manifest
  }
}
