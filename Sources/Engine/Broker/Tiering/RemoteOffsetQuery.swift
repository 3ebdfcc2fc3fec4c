import LogCore
import Model
import RemoteLog
import Tiering

/// The part of a ListOffsets query that concerns the remote log, as of the moment when the local part was answered.
struct RemoteOffsetQuery: Sendable {
  let remote: RemotePartition
  let log: LogLineage
  let remoteMaxTimestamp: Timestamp
  let end: Offset

  /// The store is being asked, and the query has to be repeated.
  static var pending: ErrorCode { .requestTimedOut }

  /// Nil if the local result stands. Blocks for a search.
  func run(_ query: OffsetQuery, local: ListedOffset?) -> Result<ListedOffset, ErrorCode.Refusal>? {
    do throws(RemoteWait) { return try self.find(query, local: local).map { .success($0) } } catch {
      return .failure(.init(code: error == .pending ? Self.pending : .kafkaStorageError))
    }
  }

  private func find(_ query: OffsetQuery, local: ListedOffset?) throws(RemoteWait) -> ListedOffset? {
    let found: RemoteSearch.Found?
    switch query {
    case .latest, .earliest, .earliestLocal: return nil
    case .latestTiered, .earliestPendingUpload:
      let end: Offset = try RemoteReader(self.remote, log: self.log).uploadedEnd
      let offset: Offset = query == .latestTiered ? Offset(end.rawValue - 1) : end
      return offset < self.log.start ? nil : ListedOffset(offset: offset, leaderEpoch: self.log.epochs.epoch(at: offset) ?? .unknown)
    case .time(let timestamp): found = try self.search(from: timestamp)?.first(notOlderThan: timestamp)
    case .maxTimestamp:
      guard let floor = local.map({ max($0.timestamp, Timestamp(0)) }) else { return nil }
      found = try self.search(from: floor)?.newest(notOlderThan: floor)
    }
    return found.map { ListedOffset(timestamp: $0.timestamp, offset: $0.offset, leaderEpoch: $0.leaderEpoch) }
  }

  /// A search for recent records does not depend on the store.
  private func search(from timestamp: Timestamp) throws(RemoteWait) -> RemoteSearch? {
    timestamp > self.remoteMaxTimestamp ? nil : try RemoteSearch(RemoteReader(self.remote, log: self.log), upTo: self.end)
  }
}
