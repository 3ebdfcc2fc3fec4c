import Auditing
import ConfigCore
import Environment
import FoundationEssentials
import PosixDisk
import Storage
import Synchronization

/// The audit files of one node. Every method blocks. Only the lock stays open, so an operator may move or delete the others.
final class AuditFiles: Sendable {
  private static let sizesName: String = "audit.sizes"
  private static let sizesByteCount: Int = 256

  let directory: String
  let rotation: AuditRotation
  /// A log directory that has vanished must not come back empty.
  private let mayRecreateDirectory: Bool
  private let disk: PosixDisk = PosixDisk()
  private let heldLock: Mutex<PosixLock?> = Mutex(nil)
  /// The bytes that each kind's files hold unless somebody else has changed them. `audit.sizes` keeps them across restarts.
  private let sizes: Mutex<[AuditKind: Int64]> = Mutex([:])

  init(_ config: BrokerConfig) {
    self.directory = config.audit.directory ?? config.metadataLogDirectory
    let ancestors: [String] = (config.logDirectories + [config.metadataLogDirectory]).map { AuditFiles.absolute($0) }
    let path: String = AuditFiles.absolute(self.directory)
    self.mayRecreateDirectory = !ancestors.contains { path.hasPrefix($0) }
    self.rotation = AuditRotation(fileByteCount: config.audit.fileByteCount, fileCount: config.audit.fileCount)
  }

  /// Ends with a slash.
  private static func absolute(_ path: String) -> String { URL(filePath: path).resolvingSymlinksInPath().path + "/" }

  /// Returns false if the directory has never had an audit log.
  func loadSizes() -> Bool {
    guard let bytes = try? SmallFile.read(self.path(Self.sizesName), on: self.disk, byteCountMax: Int64(Self.sizesByteCount)) else {
      return false
    }
    let words: [Substring] = String(decoding: bytes, as: UTF8.self).split(separator: " ")
    for (kind, word) in zip(AuditKind.allCases, words) { self.sizes.withLock { $0[kind] = Int64(word) } }
    return true
  }

  /// By how many bytes somebody else has changed the kind's files. Negative if lines were removed.
  func sizeDifference(_ kind: AuditKind) throws(DiskError) -> Int64 {
    var total: Int64 = 0
    for name in self.rotation.names(kind) { total += try self.byteCount(name) }
    let expected: Int64 = self.sizes.withLock { $0[kind] ?? 0 }
    return total &- expected
  }

  /// A failure to save the sizes must not cost a line.
  func adjustSize(_ kind: AuditKind, by difference: Int64) {
    if difference == 0 { return }
    self.sizes.withLock { $0[kind, default: 0] &+= difference }
    let sizes: [AuditKind: Int64] = self.sizes.withLock { $0 }
    var bytes: [UInt8] = []
    for each in AuditKind.allCases { bytes += "\(sizes[each] ?? 0) ".utf8 }
    bytes += [UInt8](repeating: UInt8(ascii: " "), count: Self.sizesByteCount - bytes.count)
    guard let file: PosixFile = try? self.disk.open(self.path(Self.sizesName), .create) else { return }
    try? SmallFile.write(bytes, to: file, at: 0)
  }

  /// Throws only if another node holds the lock. Other faults show when a line is written.
  func lock() throws(DiskError) {
    do {
      let lock: PosixLock = try self.disk.lock(self.path("audit.lock"))
      self.heldLock.withLock { $0 = lock }
    } catch {
      if error.kind == .locked { throw error }
    }
  }

  func prepare() throws(DiskError) {
    if try self.disk.kind(of: self.directory) == nil { try self.disk.createDirectory(self.directory) }
    try self.lock()
    _ = try self.disk.open(self.path(self.rotation.names(.node)[0]), .create)
  }

  /// Removes from `lines` those that it has written.
  func append(_ lines: inout ArraySlice<[UInt8]>, to kind: AuditKind) throws(DiskError) {
    let path: String = self.path(self.rotation.names(kind)[0])
    if self.mayRecreateDirectory, try self.disk.kind(of: self.directory) == nil { try self.prepare() }
    while !lines.isEmpty {
      let file: PosixFile = try self.disk.open(path, .create)
      let end: Int64 = try file.byteCount()
      if end == 0 { try self.disk.removeAccessForOthers(path) }
      // A crash may have torn the last line.
      var bytes: [UInt8] = [UInt8(ascii: "\n")]
      if end == 0 { bytes = [] } else if try SmallFile.bytes(of: file, at: end - 1, count: 1) == bytes { bytes = [] }
      let count: Int = self.rotation.fittingCount(lines, byteCount: Int(end) + bytes.count)
      if count == 0 {
        for (from, to) in self.rotation.renames(kind) where try self.disk.kind(of: self.path(from)) != nil {
          let replaced: Int64 = try self.byteCount(to)
          try self.disk.rename(self.path(from), to: self.path(to))
          self.adjustSize(kind, by: -replaced)
        }
        continue
      }
      for line in lines.prefix(count) { bytes += line }
      do { try SmallFile.write(bytes, to: file, at: end) } catch {
        try? file.truncate(to: end)
        throw error
      }
      self.adjustSize(kind, by: Int64(bytes.count))
      // Clients cause the other kinds at any rate, and their syncs would compete with those of the partitions.
      if kind == .changes || kind == .node {
        try file.sync()
        if end == 0 { try self.disk.syncDirectory(self.directory) }
      }
      lines.removeFirst(count)
    }
  }

  /// The newest first. Later writes and rotations do not change what they hold up to `byteCount`.
  func snapshot(_ kind: AuditKind) throws(DiskError) -> [(file: PosixFile, byteCount: Int)] {
    var files: [(file: PosixFile, byteCount: Int)] = []
    for name in self.rotation.names(kind) where try self.disk.kind(of: self.path(name)) == .file {
      let file: PosixFile = try self.disk.open(self.path(name), .read)
      files.append((file, Int(try file.byteCount())))
    }
    return files
  }

  private func byteCount(_ name: String) throws(DiskError) -> Int64 {
    guard try self.disk.kind(of: self.path(name)) == .file else { return 0 }
    return try self.disk.byteCount(of: self.path(name))
  }

  private func path(_ name: String) -> String { "\(self.directory)/\(name)" }
}
