import Environment
import Raft
import Storage

/// `apus-metadata-committed` in the metadata log directory: the offset and epoch up to which this node knows its log to be committed.
///
/// It is overwritten in place and never synced. A value that is old or missing protects less of the log, and does no other harm.
struct CommittedOffsetFile: Sendable {
  let disk: any DiskPort
  let logDirectory: String
  var path: String { self.logDirectory + "/apus-metadata-committed" }

  func read() -> LogEnd? {
    guard let text = try? SmallFile.readText(self.path, on: self.disk) else { return nil }
    return SnapshotFiles.parse(String(text.prefix { $0.isNumber || $0 == "-" }) + SnapshotFiles.suffix)
  }

  func write(_ end: LogEnd) throws(DiskError) {
    try SmallFile.write(Array((SnapshotFiles.name(end) + "\n").utf8), to: try self.disk.open(self.path, .create), at: 0)
  }
}
