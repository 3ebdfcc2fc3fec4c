import Environment
import NIOCore
import PosixDisk
import Synchronization

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Objects as files below a root that several processes share. Every method blocks.
///
/// A writer changes names only while it holds the lock file, and syncs only while it does not. Readers take no lock.
final class ObjectDirectory: Sendable {
  /// The directory for the lock file and unfinished writes.
  static let workName: String = ".apus"
  private static let abandonedSeconds: Int = 600

  private let root: String
  private let work: String
  private let disk: PosixDisk = PosixDisk()
  /// 1 once the root has been seen, 2 once `work` has. An unmounted volume can leave an empty root behind.
  private let seenDepth: Atomic<Int> = Atomic(0)
  private let lastSweepTime: Atomic<Int> = Atomic(0)
  private let hasSyncedParents: Atomic<Bool> = Atomic(false)

  init(root: String) { (self.root, self.work) = (root, root + "/" + Self.workName) }

  static func components(_ key: String) -> [String] {
    key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
  }

  func read(_ key: String, range: Range<Int>?) throws -> StoredObject {
    let path: String = self.root + "/" + key
    let file: PosixFile?
    do { file = try self.disk.kind(of: path) == .file ? try self.disk.open(path, .read) : nil } catch {
      guard error.kind == .notFound else { throw error }
      file = nil
    }
    try self.checkRoot()
    guard let file else { throw ObjectStoreError(.notFound, "\(path) does not exist") }
    let size: Int = Int(try file.byteCount())
    let part: Range<Int> = range?.clamped(to: 0..<size) ?? 0..<size
    if let range, range.lowerBound >= size { throw ObjectStoreError(.corrupt, "\(path) is shorter than expected") }
    if part.count > StoredObject.byteCountMax { throw ObjectStoreError(.corrupt, "\(path) is too large: \(size) bytes") }
    let bytes: ByteBuffer = try file.bytes(in: part)
    return StoredObject(bytes, version: ObjectVersion(part.count == size ? S3Request.sha256(bytes) : ""))
  }

  func write(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition) throws -> ObjectVersion {
    try self.prepare()
    let temporary: String = "\(self.work)/\(UInt64.random(in: .min ... .max)).tmp"
    defer { unlink(temporary) }
    let file: PosixFile = try self.disk.open(temporary, .createNew)
    try bytes.withUnsafeReadableBytes { try file.write($0, at: 0) }
    try file.sync()
    let parents: [String] = Self.parents(of: key, below: self.root)
    try self.locked {
      guard try self.holds(condition, key) else { throw ObjectStoreError(.conflict, "another writer has changed \(self.root)/\(key)") }
      if let parent = parents.first { try self.disk.createDirectory(parent) }
      try self.disk.rename(temporary, to: self.root + "/" + key)
    }
    // Another writer may have created a parent, and not synced it yet.
    try self.sync(parents + [self.root])
    return ObjectVersion(S3Request.sha256(bytes))
  }

  /// Also removes the directories that this leaves empty.
  func delete(_ keys: [String]) throws {
    if try self.checkRoot() == 0 { return }
    try self.prepare()
    var changed: Set<String> = []
    for key in keys {
      try self.locked {
        do throws(DiskError) { try self.disk.removeFile(self.root + "/" + key) } catch { if error.kind != .notFound { throw error } }
        changed.insert(Self.parents(of: key, below: self.root).first { rmdir($0) != 0 && errno != ENOENT } ?? self.root)
      }
    }
    try self.sync(Array(changed))
  }

  /// The keys are in order, so the last one is the token.
  func list(_ directory: String, after token: String) throws -> ObjectPage {
    var keys: [String] = []
    try self.collect(directory, after: token, into: &keys)
    try self.checkRoot()
    return ObjectPage(keys: keys, nextToken: keys.count < ObjectPage.keyCountMax ? nil : keys.last)
  }

  private func collect(_ directory: String, after token: String, into keys: inout [String]) throws(DiskError) {
    var (names, limit): ([String], String?) = ([], nil)
    do {
      try self.disk.visitEntries(of: self.root + "/" + directory) { entry in
        let key: String = directory + entry.name
        if entry.kind == .directory, entry.name != Self.workName { return names.append(key + "/") }
        guard entry.kind == .file, key > token, limit.map({ key < $0 }) ?? true else { return }
        names.append(key)
        // A page needs only the first files.
        guard names.count % (2 * ObjectPage.keyCountMax) == 0 else { return }
        limit = names.filter { !$0.hasSuffix("/") }.sorted().dropFirst(ObjectPage.keyCountMax).first ?? limit
        if let limit { names.removeAll { $0 >= limit } }
      }
    } catch { if error.kind != .notFound { throw error } }
    for name in names.sorted() where keys.count < ObjectPage.keyCountMax {
      if !name.hasSuffix("/") {
        keys.append(name)
      } else if name > token || token.hasPrefix(name) {
        try self.collect(name, after: token, into: &keys)
      }
    }
  }

  private func holds(_ condition: WriteCondition, _ key: String) throws -> Bool {
    if condition == .always { return true }
    if try self.disk.kind(of: self.root + "/" + key) == nil { return condition == .absent }
    return try condition != .absent && condition == .version(self.read(key, range: nil).version)
  }

  /// Returns the depth that exists, as in `seenDepth`.
  @discardableResult private func checkRoot() throws -> Int {
    let seen: Int = self.seenDepth.load(ordering: .acquiring)
    let depth: Int = try self.disk.kind(of: self.work) != nil ? 2 : self.disk.kind(of: self.root) != nil ? 1 : 0
    if depth < seen { throw ObjectStoreError(.misconfigured, "\(self.root) has disappeared or was emptied; check that it is mounted") }
    self.seenDepth.max(depth, ordering: .releasing)
    return depth
  }

  /// Creates the root, and removes the temporary files of writers that crashed.
  private func prepare() throws {
    let depth: Int = try self.checkRoot()
    if depth < 2 {
      try self.disk.createDirectory(self.work)
      // It may belong to another user.
      if depth == 0 { try? self.disk.removeAccessForOthers(self.root) }
      try self.checkRoot()
    }
    // Also if they exist: whoever created them may have failed here.
    if !self.hasSyncedParents.load(ordering: .acquiring) {
      for parent in Self.parents(of: self.root, below: "") {
        do { try self.disk.syncDirectory(parent) } catch { if error.kind != .permissionDenied, error.kind != .readOnly { throw error } }
      }
      self.hasSyncedParents.store(true, ordering: .releasing)
    }
    let now: Int = time(nil)
    guard abs(now - self.lastSweepTime.load(ordering: .relaxed)) > Self.abandonedSeconds else { return }
    self.lastSweepTime.store(now, ordering: .relaxed)
    for entry in try self.disk.list(self.work) where entry.name.hasSuffix(".tmp") {
      let path: String = self.work + "/" + entry.name
      if let changed = try? self.disk.status(of: path).modificationTime, now - Int(changed / 1_000) > Self.abandonedSeconds { unlink(path) }
    }
  }

  /// Polls, so that a frozen process with the lock does not hold the workers for ever.
  private func locked(_ body: () throws -> Void) throws {
    let file: PosixFile = try self.disk.open(self.work + "/lock", .create)
    let (descriptor, deadline): (CInt, NIODeadline) = (file.descriptor ?? -1, .now() + .seconds(10))
    defer { withExtendedLifetime(file) { _ = flock(descriptor, LOCK_UN) } }
    while flock(descriptor, LOCK_EX | LOCK_NB) != 0 {
      let number: CInt = errno
      guard number == EWOULDBLOCK || number == EINTR, NIODeadline.now() < deadline else {
        throw DiskError(number == EWOULDBLOCK ? .locked : .io, operation: "lock", path: self.work + "/lock", errno: number)
      }
      usleep(1_000)
    }
    try body()
  }

  /// The change is visible already, so a failure leaves the outcome open.
  private func sync(_ directories: [String]) throws(ObjectStoreError) {
    for path in directories {
      do { try self.disk.syncDirectory(path) } catch { if error.kind != .notFound { throw ObjectStoreError(.unavailable, "\(error)") } }
    }
  }

  /// The deepest first.
  private static func parents(of key: String, below root: String) -> [String] {
    var paths: [String] = []
    for name in Self.components(key).dropLast() { paths.insert((paths.first ?? root) + "/" + name, at: 0) }
    return paths
  }
}

extension PosixFile {
  /// Fewer bytes if the file ends earlier.
  func bytes(in range: Range<Int>) throws(DiskError) -> ByteBuffer {
    var (buffer, failure): (ByteBuffer, DiskError?) = (ByteBuffer(), nil)
    buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: range.count) { space in
      do throws(DiskError) { return try self.read(into: .init(rebasing: space[..<range.count]), at: Int64(range.lowerBound)) } catch {
        failure = error
        return 0
      }
    }
    if let failure { throw failure }
    return buffer
  }
}
