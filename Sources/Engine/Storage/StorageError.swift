import Environment
import LogCore
import Model

/// Why a log or a log directory could not do what was asked. `errorCode` is what a Kafka client is told.
public enum StorageError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The disk refused. The log is as it was before the call.
  case disk(DiskError)
  /// The log was taken out of service by an earlier error: nothing can be appended, and only what is known to be durable read.
  case offline(path: String, reason: String)
  /// The offset is not in `logStartOffset...logEndOffset`.
  case offsetOutOfRange(requested: Offset, logStartOffset: Offset, logEndOffset: Offset)
  case producer(ProducerRefusal)
  /// A batch that no segment may hold (`segment.bytes`).
  case batchTooLarge(byteCount: Int, limit: Int)
  /// A batch that is not what its sender says. Nothing was appended.
  case invalidBatch(reason: String)
  /// A replicated batch that does not go on where the log ends.
  case unexpectedOffset(Offset, expected: Offset)
  /// Stored bytes that are not what was written.
  case corrupt(path: String, position: Int64, reason: String)
  /// The partition's directory or log is there already, or is not.
  case alreadyExists(path: String)
  case notFound(path: String)
  /// The log ends before records that were synced to it: its files were removed, truncated or replaced by an old copy.
  case incomplete(path: String, logEndOffset: Offset, syncedOffset: Offset)
  /// The files of the log's first segments, or of later ones, were lost, or removed by hand.
  case startMissing(path: String, offsets: Range<Offset>)
  /// Another process has the log directory.
  case directoryInUse(path: String)
  case wrongCluster(path: String, found: String, expected: String)
  case wrongNode(path: String, found: NodeID, expected: NodeID)
  /// The log directory is not the one that belongs at its path. `reason` continues the sentence "log directory PATH".
  case unusableDirectory(path: String, reason: String)
  /// A small file (meta.properties and its like) that cannot be understood.
  case invalidFile(path: String, reason: String)

  /// Nothing was done and nothing is in doubt; the same call may go through in a moment.
  public var isTransient: Bool { if case .disk(let error) = self { error.isTransient } else { false } }
  /// A file or directory was not where the log has its own.
  public var isNotFound: Bool { if case .disk(let error) = self { error.kind == .notFound } else { false } }

  /// A log that could not be opened for this may be opened later, with nobody repairing a file: the disk refused a call and did nothing.
  /// Where it failed (`.io`) it may have lost what it was given, and a sync that is repeated would not tell.
  public var canPass: Bool { if case .disk(let error) = self { error.kind != .io } else { false } }

  /// The file whose bytes are not what was written, and what is wrong with it. A sector that cannot be read is as lost as one that is
  /// wrong.
  var damage: (path: String, reason: String)? {
    switch self {
    case .corrupt(let path, _, let reason): (path, reason)
    case .disk(let error) where error.isUnreadable: (error.path, "part of the file is unreadable")
    default: nil
    }
  }
  public var damagedFile: String? { self.damage?.path }

  public var errorCode: ErrorCode {
    switch self {
    case .disk, .offline, .alreadyExists, .notFound, .incomplete, .directoryInUse, .wrongCluster, .wrongNode, .unusableDirectory,
      .invalidFile, .startMissing:
      .kafkaStorageError
    case .offsetOutOfRange: .offsetOutOfRange
    case .producer(.invalidProducerEpoch): .invalidProducerEpoch
    case .producer(.outOfOrderSequence), .producer(.unknownProducer): .outOfOrderSequenceNumber
    case .producer(.invalidTransactionState): .invalidTxnState
    case .producer(.coordinatorFenced): .transactionCoordinatorFenced
    case .batchTooLarge: .recordListTooLarge
    case .invalidBatch, .corrupt: .corruptMessage
    case .unexpectedOffset: .unknownServerError
    }
  }

  public var description: String {
    switch self {
    case .disk(let error): error.description
    case .offline(let path, let reason): "the log \(path) is offline: \(reason)"
    case .offsetOutOfRange(let requested, let start, let end):
      "offset \(requested) is out of range: the log begins at \(start) and ends at \(end)"
    case .producer(.invalidProducerEpoch(let id, let got, let current)):
      "producer \(id) is fenced by a newer instance: it sent epoch \(got), the current epoch is \(current)"
    case .producer(.outOfOrderSequence(let id, let got, let last)):
      "producer \(id) sent out-of-order sequence \(got) after \(last)"
    case .producer(.unknownProducer(let id, let got)): "unknown producer \(id) started at sequence \(got)"
    case .producer(.invalidTransactionState(let id)): "producer \(id) sent a non-transactional batch during an open transaction"
    case .producer(.coordinatorFenced(let id, let got, let current)):
      "the transaction marker for producer \(id) has stale coordinator epoch \(got); the current epoch is \(current)"
    case .batchTooLarge(let byteCount, let limit):
      "a batch of \(byteCount) bytes exceeds segment.bytes=\(limit)"
    case .invalidBatch(let reason): "invalid record batch: \(reason)"
    case .unexpectedOffset(let got, let expected): "a replicated batch begins at offset \(got), but the log ends at \(expected)"
    case .corrupt(let path, let position, let reason): "\(path) is corrupt at byte \(position): \(reason)"
    case .alreadyExists(let path): "\(path) already exists"
    case .notFound(let path): "there is no log at \(path)"
    case .incomplete(let path, let end, let synced): "the log in \(path) ends at offset \(end), but had reached offset \(synced)"
    case .startMissing(let path, let offsets):
      "the log in \(path) lacks the segments of offsets \(offsets.lowerBound) to \(offsets.upperBound + -1). It is copied again if the "
        + "broker starts while another one leads the partition"
    case .directoryInUse(let path):
      "log directory \(path) is used by another process: stop it, or start with another data directory"
    case .wrongCluster(let path, let found, let expected):
      "log directory \(path) belongs to cluster \(found), not to \(expected): check cluster.id, or use another data directory"
    case .wrongNode(let path, let found, let expected):
      "log directory \(path) belongs to node \(found), but node.id is \(expected): check node.id, or use another data directory"
    case .unusableDirectory(let path, let reason): "log directory \(path) \(reason)"
    case .invalidFile(let path, let reason): "cannot parse \(path): \(reason)"
    }
  }
}

/// Runs disk calls where storage errors are thrown.
@inline(__always)
func onDisk<Result>(_ body: () throws(DiskError) -> Result) throws(StorageError) -> Result {
  do { return try body() } catch { throw .disk(error) }
}
