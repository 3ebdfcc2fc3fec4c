import Environment
import LogCore

/// Small files that are read and replaced as a whole.
public enum SmallFile {
  /// No file of this kind comes near this size; one that does is not ours, and is not read into memory.
  public static let byteCountMax: Int64 = 256 << 20

  /// The contents, or nil if there is no such file.
  ///
  /// - Parameter byteCountMax: a larger one is refused.
  public static func read(_ path: String, on disk: any DiskPort, byteCountMax: Int64 = Self.byteCountMax) throws(DiskError) -> [UInt8]? {
    do throws(DiskError) {
      let file = try disk.open(path, .read)
      let byteCount = try file.byteCount()
      guard byteCount <= byteCountMax else { throw DiskError(.io, operation: "read the whole of", path: path) }
      return try self.bytes(of: file, at: 0, count: Int(byteCount))
    } catch {
      if error.kind == .notFound { return nil }
      throw error
    }
  }

  public static func readText(_ path: String, on disk: any DiskPort) throws(DiskError) -> String? {
    try self.read(path, on: disk).map { String(decoding: $0, as: UTF8.self) }
  }

  /// `count` bytes from `position`; fewer at the end of the file.
  public static func bytes(of file: any DiskFile, at position: Int64, count: Int) throws(DiskError) -> [UInt8] {
    var failure: DiskError?
    let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
      do throws(DiskError) {
        initialized = try file.read(into: UnsafeMutableRawBufferPointer(buffer), at: position)
      } catch {
        failure = error
      }
    }
    if let failure { throw failure }
    return bytes
  }

  public static func write(_ bytes: [UInt8], to file: any DiskFile, at position: Int64) throws(DiskError) {
    var failure: DiskError?
    bytes.withUnsafeBytes { buffer in
      do throws(DiskError) { try file.write(buffer, at: position) } catch { failure = error }
    }
    if let failure { throw failure }
  }

  /// Puts `bytes` in the place of what stands at `path`: after a crash it is the old or the new, whole. The new name is
  /// durable once the directory is synced, which is left to the caller.
  public static func replace(_ path: String, with bytes: [UInt8], on disk: any DiskPort, synced: Bool = true) throws(DiskError) {
    let temporary = path + LogFileName.temporarySuffix
    let file = try disk.open(temporary, .create)
    try file.truncate(to: 0)
    try self.write(bytes, to: file, at: 0)
    if synced { try file.sync() }
    try disk.rename(temporary, to: path)
  }

  /// The first half of a `replace` whose sync is shared with other files. `install` may follow once the temporary file is durable.
  static func stage(_ path: String, with bytes: [UInt8], on disk: any DiskPort) throws(DiskError) {
    let temporary = path + LogFileName.temporarySuffix
    // Only a leftover is truncated: ext4 starts the writeback of a truncated file when it is closed.
    do throws(DiskError) { return try self.write(bytes, to: disk.open(temporary, .createNew), at: 0) } catch {
      guard error.kind == .alreadyExists else { throw error }
    }
    let file = try disk.open(temporary, .readWrite)
    try file.truncate(to: 0)
    try self.write(bytes, to: file, at: 0)
  }

  /// Returns whether there was a file.
  static func remove(_ path: String, on disk: any DiskPort) throws(DiskError) -> Bool {
    guard try disk.kind(of: path) != nil else { return false }
    try disk.removeFile(path)
    return true
  }

  static func install(_ path: String, on disk: any DiskPort) throws(DiskError) {
    try disk.rename(path + LogFileName.temporarySuffix, to: path)
  }

  public static func replace(_ path: String, with text: String, on disk: any DiskPort) throws(DiskError) {
    try self.replace(path, with: Array(text.utf8), on: disk)
  }
}
