import LogCore
import Model

/// Tells a cluster's own manifests from those of another history.
///
/// A cluster that starts from old disks uses offsets and leader epochs again, for other records, so equal epochs prove nothing there. Its
/// claim of the prefix therefore begins a generation. Each leader then keeps of an older manifest only what is from before the fork.
public struct PrefixGeneration: Hashable, Sendable {
  /// The number while that claim is outstanding.
  public static let unclaimed: Int64 = .max

  public var number: Int64
  /// The log was opened with no record from after the fork.
  public var wasOpenedAtFork: Bool

  public init(number: Int64 = 0, wasOpenedAtFork: Bool = false) { (self.number, self.wasOpenedAtFork) = (number, wasOpenedAtFork) }

  /// See `RemoteManifest.trustedEnd`.
  ///
  /// - Parameter written: the revision of this replica's last commit, whatever its outcome.
  func trustedEnd(of manifest: RemoteManifest, _ log: LocalLog, written: UploadID?) -> Offset? {
    var inherited: Offset {
      min(log.inheritedEnd, log.lineage.epochs.endOffset(for: log.inheritedEpoch, logEndOffset: log.lineage.end)?.endOffset ?? .zero)
    }
    if manifest.generation < self.number { return manifest.revision == written ? Offset(.max) : self.wasOpenedAtFork ? inherited : .zero }
    // A snapshot of running brokers can be rolled back without a dispute. Somebody else has then written in this leader's epoch.
    guard let epoch = log.role.epoch, log.inheritedEpoch < epoch, manifest.revision.epoch >= epoch, written?.epoch != epoch else {
      return nil
    }
    return inherited
  }
}
