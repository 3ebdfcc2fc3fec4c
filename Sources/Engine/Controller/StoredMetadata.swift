import Metadata
import MetadataRecords
import Model
import NIOCore
import Raft
import Storage
import Synchronization

/// The metadata records that a node had when it stopped, committed or not. It must not have joined the quorum yet.
public struct StoredMetadata {
  private let quorum: RaftDriver

  public init(_ quorum: RaftDriver) { self.quorum = quorum }

  /// Passes the latest snapshot's records, and then the log's. Blocks.
  public func read(_ body: (MetadataChange) -> Void) throws {
    var start: Offset = .zero
    if let latest: LogEnd = try self.quorum.snapshots.list().last {
      start = Offset(latest.index.rawValue)
      let values: [ByteBuffer] = try self.quorum.snapshotRecords(endOffset: start, epoch: LeaderEpoch(latest.term.rawValue))
      for value in values { body(try MetadataChange(decoding: value)) }
    }
    let end: Offset = self.quorum.state.withLock { $0.log.logEndOffset }
    try self.quorum.read(from: start, upTo: end) { (_, value) throws(MetadataRecordError) in body(try MetadataChange(decoding: value)) }
  }
}
