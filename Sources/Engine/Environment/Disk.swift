/// The file system as the storage engine sees it. Paths are absolute or relative to the process, separated by `/`.
///
/// What survives a loss of power, and nothing else: the contents of a file that were written before a `sync` that returned,
/// and the names in a directory as they were before a `syncDirectory` that returned. A crash of the process alone
/// (`kill -9`) loses nothing that was written.
///
/// A sync that failed is no better the second time: what it lost can still be read, and the next sync passes it over and returns. Only what
/// is written again is synced again.
public protocol DiskPort: AnyObject, Sendable {
  associatedtype File: DiskFile
  associatedtype Lock: Sendable

  func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> File
  /// The entries of a directory, without `.` and `..`, in no particular order.
  func list(_ directory: String) throws(DiskError) -> [DirectoryEntry]
  /// What stands at `path`, or nil.
  func kind(of path: String) throws(DiskError) -> EntryKind?
  /// The size of the file at `path` in bytes, without opening it.
  func byteCount(of path: String) throws(DiskError) -> Int64
  /// The size and modification time of the file at `path`, without opening it.
  func status(of path: String) throws(DiskError) -> FileStatus
  /// Whether `path` is a symbolic link or a mount point. A missing path is `.plain`.
  func placement(of path: String) throws(DiskError) -> Placement
  /// Creates the directory and those above it; no error if it is there.
  func createDirectory(_ path: String) throws(DiskError)
  /// Leaves access to the owner and the group only, as `chmod o=` does.
  func removeAccessForOthers(_ path: String) throws(DiskError)
  /// Replaces what stands at `to`, atomically.
  func rename(_ from: String, to: String) throws(DiskError)
  func removeFile(_ path: String) throws(DiskError)
  /// Removes a directory and all below it.
  func removeTree(_ path: String) throws(DiskError)
  /// Makes the names in a directory durable. Blocks.
  func syncDirectory(_ path: String) throws(DiskError)
  /// Whether `DiskFile.syncFileSystem` fails if anything could not be written: then it can stand for a `sync` of many files.
  var syncsFileSystemsSafely: Bool { get }
  /// The same for the file system that holds `path`: some hide errors on any kernel.
  func syncsFileSystemSafely(at path: String) -> Bool
  /// Takes an exclusive lock on the file (created if missing), held until the value is released.
  /// Throws `.locked` if another process has it.
  func lock(_ path: String) throws(DiskError) -> Lock
  /// The room of the file system that holds `path`.
  func space(at path: String) throws(DiskError) -> DiskSpace
  /// Where the file system is mounted that holds `path`, or would hold it. Nil if the disk cannot tell.
  func mountPoint(of path: String) -> String?
  /// Runs `body` with each number below `count`, several at one time where the disk can do with that. Blocks until all are done.
  func forEach(below count: Int, _ body: @Sendable (Int) -> Void)
}

extension DiskPort {
  public func forEach(below count: Int, _ body: @Sendable (Int) -> Void) { for number in 0..<count { body(number) } }
  public func syncsFileSystemSafely(at path: String) -> Bool { self.syncsFileSystemsSafely }
  /// For a disk that has no links and no mounts.
  public func placement(of path: String) throws(DiskError) -> Placement { .plain }
  public func mountPoint(of path: String) -> String? { nil }
  /// For a disk that has no users.
  public func removeAccessForOthers(_ path: String) throws(DiskError) {}
  /// For a disk that keeps no file times.
  public func status(of path: String) throws(DiskError) -> FileStatus {
    FileStatus(byteCount: try self.byteCount(of: path), modificationTime: nil)
  }
}

/// A file's size and modification time.
public struct FileStatus: Sendable, Hashable {
  public var byteCount: Int64
  /// In milliseconds since 1970; nil on a disk that keeps no file times.
  public var modificationTime: Int64?
  /// Identifies the file system that holds the file.
  public var fileSystem: UInt64

  public init(byteCount: Int64, modificationTime: Int64?, fileSystem: UInt64 = 0) {
    (self.byteCount, self.modificationTime, self.fileSystem) = (byteCount, modificationTime, fileSystem)
  }
}

/// How a name in a directory leads to its contents.
public enum Placement: Sendable, Hashable {
  case plain
  /// A symbolic link, whose target need not exist.
  case link(target: String)
  case mountPoint
}

/// The room of a file system, in bytes.
public struct DiskSpace: Sendable, Hashable {
  /// What it holds in all, used or not.
  public var totalByteCount: Int64
  /// What this process can still write. Less than what is free where the system keeps a reserve.
  public var usableByteCount: Int64

  public init(totalByteCount: Int64, usableByteCount: Int64) {
    (self.totalByteCount, self.usableByteCount) = (totalByteCount, usableByteCount)
  }
}

/// An open file. All calls may come from any thread; positions are explicit, so nobody shares a cursor.
/// The descriptor is closed when the last reference goes.
public protocol DiskFile: AnyObject, Sendable {
  /// The file's size in bytes.
  func byteCount() throws(DiskError) -> Int64
  /// Writes all of `bytes` at `position`. Into the page cache only: durable after `sync`.
  func write(_ bytes: UnsafeRawBufferPointer, at position: Int64) throws(DiskError)
  /// Writes `head` and then `body` as one piece at `position` (one system call): a patched batch header and the bytes after it.
  func write(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, at position: Int64) throws(DiskError)
  /// Reads up to `buffer.count` bytes from `position`; fewer only at the end of the file.
  func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(DiskError) -> Int
  func truncate(to byteCount: Int64) throws(DiskError)
  /// Makes everything written before the call durable, and the size with it. Blocks: only on a work lane.
  func sync() throws(DiskError)
  /// Has the disk begin to write `range`. A hint that makes nothing durable: the next `sync` reports a failure. May block.
  func startWriteback(_ range: Range<Int64>)
  /// Makes everything durable that was written to the file system which holds this file, contents and names. For many files at once that
  /// is quicker than a `sync` of each. Of what could not be written it knows from the file's opening on, so that the file has to be
  /// opened before anything is written that counts. Blocks.
  func syncFileSystem() throws(DiskError)
  /// Whether reading `range` is expected not to wait for the device. Does not wait itself.
  func isCached(_ range: Range<Int64>) -> Bool
  /// The descriptor for `sendfile`, where there is one. Nil in simulation.
  var descriptor: CInt? { get }
  /// Sets the modification time, in milliseconds since 1970. Best effort: only the file's owner may, and a later time loses no data.
  func setModificationTime(_ time: Int64)
}

extension DiskFile {
  /// For a disk that keeps no file times.
  public func setModificationTime(_ time: Int64) {}
}

extension DiskFile {
  public func isCached(_ range: Range<Int64>) -> Bool { true }
  public func startWriteback(_ range: Range<Int64>) {}
}

/// What `open` does with a file that is there, or is not.
public enum OpenMode: Sendable, Hashable {
  /// Must exist; reads only.
  case read
  /// Must exist.
  case readWrite
  /// Created empty if missing.
  case create
  /// Must not exist.
  case createNew
}

/// What a name in a directory stands for.
public enum EntryKind: Sendable, Hashable {
  case file, directory, other
  /// A symbolic link whose target does not exist. Only `list` reports it.
  case brokenLink
}

/// One name in a directory.
public struct DirectoryEntry: Sendable, Hashable {
  public var name: String
  public var kind: EntryKind
  public init(name: String, kind: EntryKind) { (self.name, self.kind) = (name, kind) }
}

/// What went wrong with which path. `errno` is the system's number, 0 in simulation.
public struct DiskError: Error, Hashable, Sendable, CustomStringConvertible {
  public enum Kind: Hashable, Sendable {
    case notFound, alreadyExists, noSpace, readOnly, permissionDenied, locked, tooManyOpenFiles, notADirectory
    /// A mount point cannot be renamed or removed.
    case mountPoint
    /// The device or the file system failed (EIO and anything not listed). After a failed `sync` nothing
    /// written since the last good one may be trusted.
    case io
  }
  public var kind: Kind
  public var operation: String
  public var path: String
  public var errno: Int32
  public init(_ kind: Kind, operation: String, path: String, errno: Int32 = 0) {
    (self.kind, self.operation, self.path, self.errno) = (kind, operation, path, errno)
  }

  /// The call did nothing for want of a descriptor: it may go through later, and no data is in doubt.
  public var isTransient: Bool { self.kind == .tooManyOpenFiles }
  /// The device could not read what is there.
  public var isUnreadable: Bool { self.kind == .io && self.operation == "read" }

  public var description: String {
    let reason =
      switch self.kind {
      case .notFound: "no such file or directory"
      case .alreadyExists: "already exists"
      case .noSpace: "no space left on the device"
      case .readOnly: "the file system is read-only"
      case .permissionDenied: "permission denied"
      case .locked: "locked by another process"
      case .tooManyOpenFiles: "too many open files (raise the limit with ulimit -n)"
      case .notADirectory: "not a directory"
      case .mountPoint: "it is a mount point; unmount it first"
      case .io: self.errno == 0 ? "input/output error" : "error \(self.errno)"
      }
    return "cannot \(self.operation) \(self.path): \(reason)"
  }
}
