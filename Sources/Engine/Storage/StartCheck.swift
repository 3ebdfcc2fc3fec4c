import LogCore
import Model

/// How much a log that is being opened has to show that it has lost no segment. Each case includes the ones before it.
public enum StartCheck: Comparable, Sendable {
  /// It continues with the segments that it has.
  case none
  /// It must have the segment that its `FirstSegmentFile` names.
  case noted
  /// As the leader, it would make others delete what it lacks. If it came without checkpoints, it may be a piece of a log.
  case replicated
  /// Somebody has put it into this log directory, and it can be copied again. It may be a piece even with checkpoints.
  case relocated

  /// Blocks.
  ///
  /// - Parameter notedBase: from the `FirstSegmentFile`.
  func missingOffsets(
    of partition: TopicPartition, in store: LogDirectory, files: DirectoryContents, notedBase: Offset?
  ) throws(StorageError) -> Range<Offset>? {
    guard self != .none, !files.isBeingEmptied, let base = files.logs.first else { return nil }
    let start: Offset = store.checkpoints.logStartOffset(of: partition)
    if let expected = notedBase.map({ max($0, start) }), expected < base { return expected..<base }
    // A piece of a log has nothing that says where the log began.
    guard self >= .replicated, !files.hasFirstSegmentFile, !files.hasSegmentList else { return nil }
    let expectsNotes: Bool = self == .relocated && FirstSegmentFile.kept(for: partition, in: store) != nil
    if !files.hasRemoteSummary, start < base {
      if expectsNotes { return start..<base }
      if try Self.lacksCheckpoints(partition, in: store) { return start..<base }
    }
    guard expectsNotes, files.logs.count > 1 else { return nil }
    let gap: Range<Offset>? = try StoredLog(at: store.directory(of: partition), on: store.disk).lastGapBetweenSegments
    return gap.flatMap { $0.upperBound > start ? $0 : nil }
  }

  /// Whether the log came without its checkpoints, and no operator has accepted it.
  private static func lacksCheckpoints(_ partition: TopicPartition, in store: LogDirectory) throws(StorageError) -> Bool {
    guard store.checkpoints.lists(partition) else { return try store.owner(of: partition) == .unknown }
    return store.checkpoints.hasUnknownGaps(partition) && store.checkpoints.highWatermark(of: partition) == nil
  }
}
