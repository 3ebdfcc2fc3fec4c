import Base
import Environment
import Raft
import Storage

/// `apus-metadata-committed` in the metadata log directory: the offset and epoch up to which this node knows its log to be committed.
///
/// It is overwritten in place and never synced. A value that is old or missing protects less of the log, and does no other harm. One that
/// is too high would stop the node, and a torn write of 762 over 759 can leave 769. So a second line has a checksum.
struct CommittedOffsetFile: Sendable {
  let disk: any DiskPort
  let logDirectory: String
  var path: String { self.logDirectory + "/apus-metadata-committed" }

  func read() -> LogEnd? { (try? SmallFile.readText(self.path, on: self.disk)).flatMap(Self.parse) }

  /// `apus-metadata-peers` is an empty file beside it. It says that the committed log has other voters, which no configuration need name.
  private var peersPath: String { self.logDirectory + "/apus-metadata-peers" }
  var hasDynamicPeers: Bool { (try? self.disk.kind(of: self.peersPath)) != nil }

  func write(hasDynamicPeers: Bool) throws(DiskError) {
    if hasDynamicPeers { _ = try self.disk.open(self.peersPath, .create) } else { try self.disk.removeFile(self.peersPath) }
  }

  func write(_ end: LogEnd) throws(DiskError) {
    try SmallFile.write(Array(Self.text(of: end).utf8), to: try self.disk.open(self.path, .create), at: 0)
  }

  /// Always of the same length, so that it covers the text before.
  static func text(of end: LogEnd) -> String {
    let name: String = SnapshotFiles.name(end)
    let checksum: String = String(Array(name.utf8).withUnsafeBytes { CRC32C.checksum($0) }, radix: 16)
    return "\(name)\n\(String(repeating: "0", count: 8 - checksum.count))\(checksum)\n"
  }

  /// Version 0.2.0 writes and reads only the first line.
  static func parse(_ text: String) -> LogEnd? {
    let name: String = String(text.prefix { $0.isNumber || $0 == "-" })
    return SnapshotFiles.parse(name + SnapshotFiles.suffix).flatMap { text == Self.text(of: $0) || text == name + "\n" ? $0 : nil }
  }
}
