import Auditing
import Environment
import PosixDisk
import Storage

/// The audit files of one node. Every method blocks. No file stays open, so an operator may move or delete any of them.
struct AuditFiles: Sendable {
  let directory: String
  let rotation: AuditRotation
  private let disk: PosixDisk = PosixDisk()

  func prepare() throws(DiskError) {
    if try self.disk.kind(of: self.directory) == nil { try self.disk.createDirectory(self.directory) }
    _ = try self.disk.open(self.path(self.rotation.names(.node)[0]), .create)
  }

  /// Removes from `lines` those that it has written.
  func append(_ lines: inout ArraySlice<[UInt8]>, to kind: AuditKind) throws(DiskError) {
    let path: String = self.path(self.rotation.names(kind)[0])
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
          try self.disk.rename(self.path(from), to: self.path(to))
        }
        continue
      }
      for line in lines.prefix(count) { bytes += line }
      do { try SmallFile.write(bytes, to: file, at: end) } catch {
        try? file.truncate(to: end)
        throw error
      }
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

  private func path(_ name: String) -> String { "\(self.directory)/\(name)" }
}
