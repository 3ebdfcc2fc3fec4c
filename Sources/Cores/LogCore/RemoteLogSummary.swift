import Model

/// What a replica remembers of the records that are only in the object store: enough to replicate and to lead while the store is down.
public struct RemoteLogSummary: Hashable, Sendable {
  public static let fileName: String = "apus-remote-log"

  /// The log start offset.
  public var startOffset: Offset
  /// The base offset of the first local segment.
  public var endOffset: Offset
  /// No record below `endOffset` is newer.
  public var maxTimestamp: Timestamp = .none
  /// Those that begin below `endOffset`.
  public var epochs: LeaderEpochCache = LeaderEpochCache()

  /// No record is remote.
  public init(startingAt offset: Offset) { (self.startOffset, self.endOffset) = (offset, offset) }

  /// A checkpoint file: three named values, and then the epochs as in `leader-epoch-checkpoint`.
  public var text: String {
    let values: [String] = ["start \(self.startOffset)", "end \(self.endOffset)", "timestamp \(self.maxTimestamp.rawValue)"]
    return CheckpointText.text(of: values + self.epochs.entries.map { "\($0.epoch) \($0.startOffset)" })
  }

  public init?(text: String) {
    guard let rows = CheckpointText.rows(of: text, columnCount: 2), rows.prefix(3).map({ $0[0] }) == ["start", "end", "timestamp"],
      let start = Int64(rows[0][1]), let end = Int64(rows[1][1]), let timestamp = Int64(rows[2][1]), min(start, end) >= 0,
      max(start, end) < 1 << 62,
      timestamp >= -1
    else { return nil }
    (self.startOffset, self.endOffset, self.maxTimestamp) = (Offset(start), Offset(end), Timestamp(timestamp))
    for row in rows[3...] {
      guard let epoch = Int32(row[0]), let offset = Int64(row[1]), self.epochs.assign(LeaderEpoch(epoch), startOffset: Offset(offset))
      else {
        return nil
      }
    }
  }
}
