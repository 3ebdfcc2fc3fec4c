import Environment
import LogCore
import Synchronization

/// Syncs the whole file system of a log directory.
///
/// Such a sync reports the write errors of every program, once, and does not say which file they hit. After an error it therefore no longer
/// counts, and callers sync their own files instead.
final class FileSystemSync: Sendable {
  /// As in `FileStatus.fileSystem`.
  let id: UInt64
  /// Open from before the first write, because errors are reported only from then on.
  private let anchor: any DiskFile
  private let errors: SyncErrorLatch = SyncErrorLatch()
  private let trusted: Atomic<Bool>
  private let unreportedFailure: Mutex<DiskError?> = Mutex(nil)

  init(of directory: String, on disk: any DiskPort) throws(DiskError) {
    let path = directory + "/" + LogDirectoryFile.lock
    let anchor = try disk.open(path, .create)
    let id = try disk.status(of: path).fileSystem
    let isTrusted = try disk.placement(of: path) == .plain && disk.syncsFileSystemSafely(at: directory)
    self.anchor = anchor
    self.id = id
    self.trusted = Atomic(isTrusted)
  }

  /// Whether a sync that succeeds proves that every file is durable.
  var isTrusted: Bool { self.trusted.load(ordering: .acquiring) }

  /// Returns true if every file is known to be durable. Blocks.
  func sync() -> Bool {
    do throws(DiskError) {
      try self.errors.run { () throws(DiskError) in try self.anchor.syncFileSystem() }
      return self.isTrusted
    } catch {
      if !error.isTransient, self.trusted.exchange(false, ordering: .acquiringAndReleasing) {
        self.unreportedFailure.withLock { $0 = error }
      }
      return false
    }
  }

  /// Returns the error that ended the trust, once.
  func takeFailure() -> DiskError? { self.unreportedFailure.withLock { $0.take() } }
}
