import Environment
import LogCore
import Model

/// Something that was found or repaired and that the operator should read in the log. Never fatal.
public enum StorageNotice: Hashable, Sendable, CustomStringConvertible {
  case tailTruncated(path: String, keptByteCount: Int64, removedByteCount: Int64, defect: RecoveryScan.Defect)
  case segmentRemoved(path: String, reason: String)
  case indexRebuilt(path: String, reason: String)
  case fileRebuilt(path: String, reason: String)
  case checkpointRestored(path: String)
  case snapshotDiscarded(path: String, reason: String)
  /// The log ends before a point that had been synced.
  case syncedDataMissing(path: String, recoveryPoint: Offset, logEndOffset: Offset)
  /// The files of some segments are gone, and the log goes on without them.
  case segmentsMissing(path: String, offsets: Range<Offset>)
  /// What had been synced is damaged there. It stays, and cannot be read.
  case syncedDataDamaged(path: String, position: Int64, offsets: Range<Offset>, defect: RecoveryScan.Defect)
  case strangeEntry(path: String, reason: String)
  case checkpointsMoved(path: String, from: String)
  case checkpointsMissing(path: String)
  case writeAheadDiscarded(path: String)
  case writeAheadDamaged(path: String)
  case fileSystemSyncFailed(path: String, cause: DiskError)
  /// A deleted partition directory was a symbolic link.
  case linkTargetKept(path: String, target: String)

  public static let strayAdvice: String =
    "this stray partition may be the only copy of its records; `apus storage strays` checks it, and `apus storage restore` restores it"

  public var description: String {
    switch self {
    case .tailTruncated(let path, let kept, let removed, let defect):
      "\(path): \(defect); removed \(removed) bytes after byte \(kept)"
    case .segmentRemoved(let path, let reason): "\(path): segment removed, \(reason)"
    case .indexRebuilt(let path, let reason): "\(path): index rebuilt, \(reason)"
    case .fileRebuilt(let path, let reason): "\(path): rebuilt from the log, \(reason)"
    case .checkpointRestored(let path): "\(path): missing or corrupt, and restored from its copy"
    case .snapshotDiscarded(let path, let reason): "\(path): producer snapshot discarded, \(reason)"
    case .segmentsMissing(let path, let offsets):
      "\(path): the segments of offsets \(offsets.lowerBound) to \(offsets.upperBound + -1) are missing, and their records are lost"
    case .syncedDataMissing(let path, let point, let end):
      "\(path): the log ends at offset \(end), though it was synced to disk up to \(point): the device lost data or the files were changed"
    case .syncedDataDamaged(let path, let position, let offsets, let defect):
      "\(path): corrupt at byte \(position), \(defect): offsets \(offsets.lowerBound) to \(offsets.upperBound + -1) cannot be read"
    case .writeAheadDamaged(let path):
      "\(path): the write-ahead log has a corrupt block; replicas here may lack recent records until they catch up with their leaders"
    case .writeAheadDiscarded(let path):
      "\(path): outdated write-ahead log removed, because a broker without one has used the directory since"
    case .fileSystemSyncFailed(let path, let cause):
      "\(path): \(cause). The error can be another program's, so each log is synced separately until the next restart; check the disk"
    case .checkpointsMoved(let path, let source): "\(path): the log was moved here, so its checkpoints were taken over from \(source)"
    case .checkpointsMissing(let path):
      "\(path): the log has no checkpoints, so all of it is checked; records that were deleted from its first segment can be read again"
    case .linkTargetKept(let path, let target):
      "\(path): removed the symbolic link of a deleted replica; its files remain in \(target)"
    case .strangeEntry(let path, let reason): "\(path): ignored, \(reason)"
    }
  }
}

/// What opening a partition's log found and did.
public struct RecoveryReport: Hashable, Sendable {
  public var topicPartition: TopicPartition
  /// The log was closed cleanly, so that nothing had to be checked.
  public var wasClean: Bool
  /// The recovery point the scan began from.
  public var recoveryPoint: Offset
  /// Bytes whose checksums were verified.
  public var scannedByteCount: Int64 = 0
  /// Bytes cut off the end of a segment or lying in segments that were removed.
  public var removedByteCount: Int64 = 0
  public var logEndOffset: Offset = .zero
  public var notices: [StorageNotice] = []
  /// Of a sealed segment that recovery could not read in full.
  var damagedSealedOffsets: Range<Offset>?

  /// Some offsets among which recovery has skipped synced records.
  var damagedOffsets: Range<Offset>? {
    for case .syncedDataDamaged(_, _, let offsets, _) in self.notices { return offsets }
    return self.damagedSealedOffsets
  }

  /// Whether anything was checked, cut or repaired. After a `kill -9` thousands of logs may need none of it.
  public var isWorthTelling: Bool { self.scannedByteCount > 0 || self.removedByteCount > 0 || !self.notices.isEmpty }

  public init(topicPartition: TopicPartition, wasClean: Bool, recoveryPoint: Offset) {
    (self.topicPartition, self.wasClean, self.recoveryPoint) = (topicPartition, wasClean, recoveryPoint)
  }
}
