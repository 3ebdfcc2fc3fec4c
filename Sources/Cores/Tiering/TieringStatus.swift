import Base
import LogCore
import Model

/// What keeps tiered storage from working.
public struct TieringFault: Error, Hashable, Sendable {
  public enum Kind: String, CaseIterable, Hashable, Sendable {
    case unavailable, throttled, denied, misconfigured, corrupt
    /// Objects or records that the store should have are not there.
    case missing
    /// Another broker wrote first. That is normal around a leader change.
    case conflict
    /// The prefix belongs to another cluster.
    case sharedPrefix = "shared_prefix"
    /// No broker that has used the prefix has confirmed this new one.
    case unconfirmed
    /// The local log cannot be read or changed.
    case localDisk = "local_disk"
  }

  public var kind: Kind
  public var message: String

  public init(_ kind: Kind, _ message: String) { (self.kind, self.message) = (kind, message) }

  public static func missing(_ offsets: Range<Offset>) -> TieringFault {
    TieringFault(
      .missing,
      "the object store lacks records from offset \(offsets.lowerBound) to \(offsets.upperBound.rawValue - 1), which are no longer local. "
        + "Check remote.storage.url or put the objects and their manifest back. To give up these and all earlier objects, "
        + "delete the records before offset \(offsets.upperBound) with apus topic delete-records")
  }
}

/// One replica's view of its remote log, for operators.
public struct TieringStatus: Hashable, Sendable {
  /// Why the oldest local segment is still on disk.
  public enum Hold: String, CaseIterable, Hashable, Sendable {
    /// It is within `local.retention.ms` and `local.retention.bytes`.
    case localRetention = "local_retention"
    case copyDisabled = "copy_disabled"
    /// It reaches past the last stable offset.
    case openTransaction = "open_transaction"
    case uploadPending = "upload_pending"
    /// It is uploaded, and goes with the next task interval.
    case deletionPending = "deletion_pending"
    /// The store has a backup of it.
    case compacted
    /// The partition is not served until its manifest is read.
    case resuming
  }

  public var isLeader: Bool
  public var logStartOffset: Offset
  public var localStartOffset: Offset
  public var logEndOffset: Offset
  /// The first offset that is not uploaded; nil until the manifest is read. A follower reads it only when it needs it.
  public var uploadedEnd: Offset?
  public var segmentCount: Int = 0
  public var byteCount: Int64 = 0
  public var storedByteCount: Int64 = 0
  /// A leader's records that are due for upload, and since when.
  public var lagByteCount: Int64 = 0
  public var lagStart: Instant?
  /// Offsets that the store has, and that the log lost in an unclean election.
  public var divergedCount: Int64
  public var hold: Hold
  public var fault: TieringFault?

  init(_ log: LocalLog, _ manifest: RemoteManifest?, _ schedule: UploadSchedule?, fault: TieringFault?) {
    (self.isLeader, self.fault) = (log.role != .follower, fault)
    (self.logStartOffset, self.localStartOffset, self.logEndOffset) = (log.lineage.start, log.lineage.localStart, log.lineage.end)
    self.uploadedEnd = manifest?.matchingEnd(of: log.lineage)
    self.divergedCount = manifest?.diverged.reduce(0) { $0 &+ ($1.endOffset - $1.baseOffset) } ?? 0
    for segment in (manifest ?? RemoteManifest()).segments {
      self.segmentCount += 1
      self.byteCount += segment.byteCount
      self.storedByteCount += segment.storedByteCount
    }
    let (uploaded, oldestEnd): (Offset, Offset) = (self.uploadedEnd ?? log.lineage.start, log.offsets(ofSegment: 0).upperBound)
    if let schedule, self.isLeader {
      self.lagByteCount = max(0, log.byteCount(below: schedule.dueEnd(log)) - log.byteCount(below: uploaded))
      self.lagStart = schedule.lagStart
    }
    self.hold =
      if case .resuming = log.role {
        .resuming
      } else if log.config.uploads?.copies != true {
        .copyDisabled
      } else if log.config.backup != nil {
        .compacted
      } else if log.localRetentionEnd == .zero {
        .localRetention
      } else if oldestEnd <= uploaded {
        .deletionPending
      } else if oldestEnd > log.lastStableOffset {
        .openTransaction
      } else {
        .uploadPending
      }
  }
}
