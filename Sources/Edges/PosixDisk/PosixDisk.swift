import CPosix
import Dispatch
import Environment

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The operating system's file system behind the `DiskPort`.
public final class PosixDisk: DiskPort {
  public init() {}

  public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> PosixFile {
    let flags =
      switch mode {
      case .read: O_RDONLY
      case .readWrite: O_RDWR
      case .create: O_RDWR | O_CREAT
      case .createNew: O_RDWR | O_CREAT | O_EXCL
      }
    return PosixFile(fd: try Self.descriptor(path, flags), path: path)
  }

  private static func descriptor(_ path: String, _ flags: CInt) throws(DiskError) -> CInt {
    #if canImport(Glibc)
      let fd = uninterrupted { Glibc.open(path, flags | O_CLOEXEC, 0o644) }
    #elseif canImport(Musl)
      let fd = uninterrupted { Musl.open(path, flags | O_CLOEXEC, 0o644) }
    #else
      let fd = uninterrupted { Darwin.open(path, flags | O_CLOEXEC, 0o644) }
    #endif
    guard fd >= 0 else { throw lastError("open", path) }
    return fd
  }

  public func list(_ directory: String) throws(DiskError) -> [DirectoryEntry] {
    var entries: [DirectoryEntry] = []
    try self.visitEntries(of: directory) { entries.append($0) }
    return entries
  }

  /// Like `list`, for a directory that may be too large to keep in memory.
  public func visitEntries(of directory: String, _ visit: (DirectoryEntry) -> Void) throws(DiskError) {
    guard let stream = opendir(directory) else { throw lastError("list", directory) }
    defer { closedir(stream) }
    while true {
      errno = 0
      guard let entry = readdir(stream) else {
        if errno != 0 { throw lastError("list", directory) }
        return
      }
      let name = withUnsafePointer(to: &entry.pointee.d_name) { pointer in
        pointer.withMemoryRebound(to: CChar.self, capacity: 1) { String(cString: $0) }
      }
      if name == "." || name == ".." { continue }
      let kind: EntryKind? =
        switch CInt(entry.pointee.d_type) {
        case CInt(DT_REG): .file
        case CInt(DT_DIR): .directory
        case CInt(DT_UNKNOWN), CInt(DT_LNK): try self.kind(ofEntry: directory + "/" + name)
        default: .other
        }
      // An entry that vanished between the two calls is not there.
      if let kind { visit(DirectoryEntry(name: name, kind: kind)) }
    }
  }

  private func kind(ofEntry path: String) throws(DiskError) -> EntryKind? {
    if let kind = try self.kind(of: path) { return kind }
    return try self.placement(of: path) == .plain ? nil : .brokenLink
  }

  public func kind(of path: String) throws(DiskError) -> EntryKind? {
    var status = stat()
    guard stat(path, &status) == 0 else {
      if errno == ENOENT { return nil }
      throw lastError("stat", path)
    }
    return switch status.st_mode & S_IFMT {
    case S_IFREG: .file
    case S_IFDIR: .directory
    default: .other
    }
  }

  public func placement(of path: String) throws(DiskError) -> Placement {
    switch apus_placement(path) {
    case 0: return .plain
    case 1:
      var target = [CChar](repeating: 0, count: Int(PATH_MAX))
      let count = readlink(path, &target, Int(PATH_MAX))
      guard count >= 0 else { throw lastError("read the symbolic link", path) }
      return .link(target: String(decoding: target[..<count].map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self))
    case 2: return .mountPoint
    default:
      if errno == ENOENT { return .plain }
      throw lastError("stat", path)
    }
  }

  /// Whether this process may write to the file or directory.
  public func isWritable(_ path: String) -> Bool { access(path, W_OK) == 0 }

  /// Identifies the file system that holds `path`.
  public func device(of path: String) throws(DiskError) -> UInt64 {
    var status = stat()
    guard stat(path, &status) == 0 else { throw lastError("stat", path) }
    return UInt64(truncatingIfNeeded: status.st_dev)
  }

  public func byteCount(of path: String) throws(DiskError) -> Int64 {
    var status = stat()
    guard stat(path, &status) == 0 else { throw lastError("get the size of", path) }
    return Int64(status.st_size)
  }

  public func status(of path: String) throws(DiskError) -> FileStatus {
    var status = stat()
    guard stat(path, &status) == 0 else { throw lastError("get the size of", path) }
    #if os(Linux)
      let time = status.st_mtim
    #else
      let time = status.st_mtimespec
    #endif
    return FileStatus(
      byteCount: Int64(status.st_size), modificationTime: Int64(time.tv_sec) &* 1000 &+ Int64(time.tv_nsec) / 1_000_000,
      fileSystem: UInt64(truncatingIfNeeded: status.st_dev))
  }

  public func createDirectory(_ path: String) throws(DiskError) {
    if mkdir(path, 0o755) == 0 { return }
    switch errno {
    case EEXIST:
      guard try self.kind(of: path) == .directory else {
        throw DiskError(.notADirectory, operation: "create the directory", path: path, errno: EEXIST)
      }
    case ENOENT:
      guard let slash = path.lastIndex(of: "/"), slash > path.startIndex else { throw lastError("create the directory", path) }
      try self.createDirectory(String(path[..<slash]))
      guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw lastError("create the directory", path) }
    default:
      throw lastError("create the directory", path)
    }
  }

  public func removeAccessForOthers(_ path: String) throws(DiskError) {
    var status = stat()
    guard stat(path, &status) == 0, status.st_mode & 0o7 == 0 || chmod(path, status.st_mode & 0o7770) == 0 else {
      throw lastError("change the permissions of", path)
    }
  }

  public func rename(_ from: String, to: String) throws(DiskError) {
    #if canImport(Glibc)
      let result = Glibc.rename(from, to)
    #elseif canImport(Musl)
      let result = Musl.rename(from, to)
    #else
      let result = Darwin.rename(from, to)
    #endif
    guard result == 0 else { throw lastError("rename to \(to) the file", from) }
  }

  public func removeFile(_ path: String) throws(DiskError) {
    guard unlink(path) == 0 else { throw lastError("remove", path) }
  }

  public func removeTree(_ path: String) throws(DiskError) {
    // A symbolic link goes itself, never what it points to.
    var status = stat()
    if lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFLNK { return try self.removeFile(path) }
    for entry in try self.list(path) {
      let child = path + "/" + entry.name
      if entry.kind == .directory { try self.removeTree(child) } else { try self.removeFile(child) }
    }
    guard rmdir(path) == 0 else { throw lastError("remove the directory", path) }
  }

  public func syncDirectory(_ path: String) throws(DiskError) {
    let fd = try Self.descriptor(path, O_RDONLY | O_DIRECTORY)
    defer { _ = close(fd) }
    guard uninterrupted({ fsync(fd) }) == 0 else {
      // Some file systems (network, FUSE) have nothing to sync in a directory and say so.
      if errno == EINVAL { return }
      throw lastError("sync the directory", path)
    }
  }

  public func forEach(below count: Int, _ body: @Sendable (Int) -> Void) {
    DispatchQueue.concurrentPerform(iterations: count, execute: body)
  }

  public var syncsFileSystemsSafely: Bool { Self.tellsOfFailedWrites }

  public func syncsFileSystemSafely(at path: String) -> Bool {
    self.syncsFileSystemsSafely && FileSystemType(at: path)?.reportsSyncErrors == true
  }

  /// Linux reports writeback errors since 5.8, and errors of the journal commit and the cache flush since 5.17. macOS reports none.
  private static let tellsOfFailedWrites: Bool = {
    #if os(Linux)
      var system = utsname()
      guard uname(&system) == 0 else { return false }
      let release = withUnsafeBytes(of: &system.release) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
      let numbers = release.split(separator: ".").prefix(2).compactMap { Int($0) }
      return numbers.count == 2 && (numbers[0], numbers[1]) >= (5, 17)
    #else
      return false
    #endif
  }()

  public func lock(_ path: String) throws(DiskError) -> PosixLock {
    let fd = try Self.descriptor(path, O_RDWR | O_CREAT)
    // Linux keeps the two kinds of lock apart. Earlier Apus versions use flock, and Kafka uses fcntl.
    let needsRecordLock = FileSystemType(at: path)?.emulatesFlock != true
    guard uninterrupted({ flock(fd, LOCK_EX | LOCK_NB) }) == 0, !needsRecordLock || uninterrupted({ apus_lock_records(fd) }) == 0 else {
      let error = lastError("lock", path)
      _ = close(fd)
      throw error
    }
    return PosixLock(fd: fd)
  }

  public func space(at path: String) throws(DiskError) -> DiskSpace {
    var (total, usable): (Int64, Int64) = (0, 0)
    guard apus_space(path, &total, &usable) == 0 else { throw lastError("get the free space of", path) }
    return DiskSpace(totalByteCount: total, usableByteCount: usable)
  }
}

/// A file lock (flock and fcntl), held until the last reference goes or the process ends, however it ends.
public final class PosixLock: Sendable {
  private let fd: CInt
  init(fd: CInt) { self.fd = fd }
  deinit { _ = close(self.fd) }
}
