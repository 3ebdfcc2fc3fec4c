import Model

/// A second copy of a manifest's `diverged` segments, in an object of its own. It is written after the commit that changes them.
///
/// After a rollback of the disks, their offsets and epochs can fit the log. Only this list then keeps them out of a manifest that is
/// rebuilt, or that somebody puts back.
public struct SetAsideList: Hashable, Sendable {
  public static let objectName: String = "set-aside"

  /// The stored form. Its `recent` segments are the beginnings of diverged ones that are still in the log.
  public private(set) var content: RemoteManifest = RemoteManifest()

  public init(of manifest: RemoteManifest = RemoteManifest()) {
    (self.content.revision, self.content.generation, self.content.diverged) = (manifest.revision, manifest.generation, manifest.diverged)
    let ids: Set<UploadID> = Set(manifest.diverged.map { $0.id })
    if !ids.isEmpty { self.content.recent = manifest.segments.filter { ids.contains($0.id) } }
  }

  /// From which offset on each upload is set aside.
  var cuts: [UploadID: Offset] {
    Dictionary(self.content.diverged.map { ($0.id, $0.baseOffset) } + self.content.recent.map { ($0.id, $0.endOffset) }) { $1 }
  }

  /// Changes only a manifest that is older than this list.
  public func applied(to stored: RemoteManifest) -> RemoteManifest {
    let cuts: [UploadID: Offset] = self.cuts
    if cuts.isEmpty { return stored }
    let cut: Offset? = stored.segments.first { $0.endOffset > cuts[$0.id] ?? $0.endOffset }.flatMap { cuts[$0.id] }
    let isOlder: Bool = (stored.generation, stored.revision.epoch) < (self.content.generation, self.content.revision.epoch)
    guard cut != nil || isOlder else { return stored }
    var manifest: RemoteManifest = stored
    let removed: [RemoteSegment] = cut.map { manifest.truncate(to: $0) } ?? []
    manifest.diverged = (stored.diverged + removed).filter { cuts[$0.id] == nil && !$0.isRestored } + self.content.diverged
    return manifest
  }
}
