import CommandSupport
import JSON
import Tiering
import Wire

/// A partition's remote log, as its leader saw it at the last task interval or request to the store.
package final class TieredPartition: Sendable {
  private let report: DescribeLogDirsResponse.TieredReplica

  init(_ report: DescribeLogDirsResponse.TieredReplica) { self.report = report }

  var localStart: Int64 { self.report.localStartOffset }
  /// Negative until the manifest is read.
  var uploadedEnd: Int64 { self.report.uploadedEndOffset }
  var fault: String? { self.report.fault.isEmpty ? nil : self.report.fault }
  var isResuming: Bool { self.report.hold == TieringStatus.Hold.resuming.rawValue }
  private var hasManifest: Bool { self.report.uploadedEndOffset >= 0 }

  /// An estimate of the bytes that are no longer local. Nil until the manifest is read.
  var remoteOnlyByteCount: Int64? {
    let (start, end) = (self.report.logStartOffset, self.report.uploadedEndOffset)
    if self.localStart <= start { return 0 }
    guard start >= 0, end >= self.localStart else { return nil }
    return Int64(exactly: (Double(self.report.size) * Double(self.localStart - start) / Double(end - start)).rounded())
  }

  /// Why the oldest local segment is still on disk.
  private var reason: String {
    switch TieringStatus.Hold(rawValue: self.report.hold) {
    case .localRetention: "is within local retention"
    case .copyDisabled: "stays because uploads are disabled"
    case .openTransaction: "waits for an open transaction"
    case .uploadPending: "waits for its upload"
    case .deletionPending: "is uploaded and about to be deleted"
    case .compacted: "stays: the store has a backup"
    case .resuming: "none: not served until the remote log is read"
    case nil: self.report.hold
    }
  }

  /// Nil until the manifest is read.
  private var pendingCount: Int64? { self.hasManifest ? max(0, self.report.logEndOffset &- self.report.uploadedEndOffset) : nil }

  private var lagText: String {
    if self.report.lagBytes > 0 { return Self.lag(self.report.lagBytes, milliseconds: self.report.lagMs) }
    return self.pendingCount.map { $0 == 0 ? "none" : "\(ClusterText.counted(Int($0), "record")), not due" } ?? "unknown"
  }

  static func lag(_ byteCount: Int64, milliseconds: Int64) -> String {
    byteCount > 0 ? "\(Readable.bytes(byteCount)) for \(HistoryWords.duration(milliseconds: milliseconds))" : "none"
  }

  /// A table and the faults, for the partitions of one topic.
  package static func lines(_ partitions: [TieredPartition]) -> [String] {
    var table = TextTable([
      ("PARTITION", .right), ("LOCAL START", .right), ("UPLOADED END", .right), ("REMOTE SIZE", .right), ("UPLOAD LAG", .right),
      ("OLDEST LOCAL SEGMENT", .left),
    ])
    var faults: [String: [String]] = [:]
    for partition in partitions {
      let (report, isKnown) = (partition.report, partition.hasManifest)
      table.add([
        "\(report.partitionIndex)", "\(report.localStartOffset)", isKnown ? "\(report.uploadedEndOffset)" : "-",
        isKnown ? Readable.bytes(report.size) : "-", partition.lagText, partition.reason,
      ])
      if !report.fault.isEmpty { faults[report.fault, default: []].append("\(report.topic)-\(report.partitionIndex)") }
    }
    return table.lines + faults.map { "tiered storage fails for \(ClusterText.some($1)): \($0)" }.sorted()
  }

  var json: JSONValue {
    func known(_ value: Int64) -> JSONValue { self.hasManifest ? .integer(value) : .null }
    func text(_ value: String) -> JSONValue { value.isEmpty ? .null : .string(value) }
    let report = self.report
    return .object([
      ("localStartOffset", .integer(report.localStartOffset)), ("uploadedEndOffset", known(report.uploadedEndOffset)),
      ("remoteSegments", known(Int64(report.segmentCount))), ("remoteSize", known(report.size)), ("storedSize", known(report.storedSize)),
      ("lagBytes", .integer(report.lagBytes)), ("lagMs", .integer(report.lagMs)), ("hold", .string(report.hold)),
      ("pendingRecords", ClusterText.json(self.pendingCount)), ("lagText", .string(self.lagText)),
      ("holdText", .string(self.reason)), ("faultKind", text(report.faultKind)), ("fault", text(report.fault)),
    ])
  }
}
