import Base
import Model

/// Compares a listing of a partition's objects with its manifest, page by page.
public struct ObjectAudit: Sendable {
  /// Of the next page.
  var token: String?
  private(set) var hasSeenManifest: Bool = false
  private var unseenCounts: [UploadID: Int32]

  public init(_ manifest: RemoteManifest) { self.unseenCounts = manifest.objectCounts }
  public init(_ segments: [RemoteSegment]) { self.unseenCounts = Dictionary(segments.map { ($0.id, $0.partCount) }) { $1 } }

  /// Returns the objects that no manifest can come to name. Those of a later leader are its own business.
  public mutating func orphans(among names: [String], upTo epoch: LeaderEpoch) -> [String] {
    names.filter { name in
      if name == RemoteManifest.objectName { self.hasSeenManifest = true }
      guard let id = UploadID(objectName: name) else { return false }
      guard let count = self.unseenCounts[id] else { return id.epoch <= epoch }
      self.unseenCounts[id] = count - 1
      return false
    }
  }

  public func isMissing(_ id: UploadID) -> Bool { self.unseenCounts[id] ?? 0 > 0 }
}

/// When to list objects again, in task intervals: soon at first, since a write that timed out can still arrive, and then ever less often.
public struct SweepSchedule: Hashable, Sendable {
  private var remaining: Int = 0
  private var pause: Int = 2

  /// A day at the default interval.
  private static var pauseMax: Int { 2_880 }

  public init() {}

  public var isDue: Bool { self.remaining == 0 }

  public mutating func tick() { self.remaining = max(0, self.remaining - 1) }

  public mutating func noteSwept() {
    self.pause = ExponentialBackoff.doubled(self.pause, upTo: Self.pauseMax)
    self.remaining = self.pause
  }
}
