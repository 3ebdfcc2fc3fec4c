import Environment
import LogCore
import Model

/// Keeps a `RemoteLogSummary` in a partition's directory. It is durable before the segments that it describes are deleted.
///
/// A log that is opened otherwise begins at its first segment. A tiered leader that did would delete its remote log. So without an intact
/// file, a tiered log trusts `log-start-offset-checkpoint`: a start that is too low loses nothing.
struct RemoteSummaryFile: Sendable {
  let directory: String
  let disk: any DiskPort

  /// Says only that there were records: a summary that ends beyond an empty log.
  static var lostLog: RemoteLogSummary {
    var summary: RemoteLogSummary = RemoteLogSummary(startingAt: .zero)
    summary.endOffset = Offset(1)
    return summary
  }

  private var path: String { self.directory + "/" + RemoteLogSummary.fileName }

  /// Blocks. The caller syncs the directory.
  func write(_ summary: RemoteLogSummary) throws(DiskError) { try SmallFile.replace(self.path, with: summary.text, on: self.disk) }

  /// Nil, with a notice, if the file is damaged.
  func read(report: inout RecoveryReport) throws(StorageError) -> RemoteLogSummary? {
    do throws(DiskError) {
      if let summary = try SmallFile.readText(self.path, on: self.disk).flatMap({ RemoteLogSummary(text: $0) }) { return summary }
    } catch {
      guard error.isUnreadable else { throw .disk(error) }
    }
    report.notices.append(.fileRebuilt(path: self.path, reason: "it is damaged"))
    return nil
  }
}
