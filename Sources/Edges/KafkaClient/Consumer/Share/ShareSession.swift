import Base
import Model
import Wire

/// A member's share session with one leader: it builds the requests, of which one is in flight at a time.
///
/// The session ends with its connection, and the leader then releases its records. Belongs to the client's event loop.
final class ShareSession: @unchecked Sendable {
  enum Activity { case idle, fetching, acknowledging }

  /// Tells it from the member's earlier sessions, and from those of other members.
  let id: UInt64 = .random(in: .min ... .max)
  let connection: BrokerConnection
  var activity: Activity = .idle
  /// The partitions of the next fetch, with their topic names.
  var wanted: [TopicIDPartition: String] = [:]
  var unsent: [ShareAcknowledgement] = []
  /// The partitions of the last fetch.
  private(set) var fetched: [TopicIDPartition: String] = [:]
  /// Of the next request. 0 opens the session.
  private(set) var epoch: Int32 = 0
  private let group: String
  private let member: String

  init(on connection: BrokerConnection, group: String, member: String) {
    (self.connection, self.group, self.member) = (connection, group, member)
  }

  private func takeEpoch() -> Int32 {
    defer { self.epoch = self.epoch == .max ? 1 : self.epoch + 1 }
    return self.epoch
  }

  /// Names only the partitions that were added or removed since the last fetch.
  func fetchRequest(_ configuration: ShareConsumerConfiguration, count: Int32, wait: Duration) -> ShareFetchRequest {
    var request: ShareFetchRequest = ShareFetchRequest(
      groupId: self.group, memberId: self.member, shareSessionEpoch: self.takeEpoch(), maxWaitMs: Int32(clamping: wait.wholeMilliseconds),
      minBytes: 1, maxBytes: Int32(clamping: configuration.byteCountMax), maxRecords: count, batchSize: count,
      shareAcquireMode: configuration.acquireMode.rawValue)
    for id in self.wanted.keys where self.fetched[id] == nil {
      let index: Int = request.topics.firstIndex { $0.topicId == id.topicID } ?? request.topics.count
      if index == request.topics.count { request.topics.append(.init(topicId: id.topicID)) }
      request.topics[index].partitions.append(.init(partitionIndex: id.partition.rawValue))
    }
    for id in self.fetched.keys where self.wanted[id] == nil {
      request.forgottenTopicsData.append(.init(topicId: id.topicID, partitions: [id.partition.rawValue]))
    }
    self.fetched = self.wanted
    return request
  }

  /// Empties `unsent`. The result is ordered by partition and offset, and has only the latest acknowledgement of each record.
  func takeUnsent() -> [ShareAcknowledgement] {
    let all: [ShareAcknowledgement] = self.unsent
    self.unsent = []
    var result: [ShareAcknowledgement] = []
    for each in all.ordered(by: { $0.delivery.id == $1.delivery.id ? $0.first < $1.first : $0.delivery.id < $1.delivery.id }) {
      if let previous = result.last, previous.delivery.id == each.delivery.id, previous.last >= each.first {
        // A late renewal must not replace the outcome.
        if each.type == .renew { continue }
        result.removeLast()
      }
      result.append(each)
    }
    return result
  }

  /// - Parameter acknowledgements: from `takeUnsent`. Without any, the request closes the session.
  func acknowledgeRequest(_ acknowledgements: [ShareAcknowledgement]) -> ShareAcknowledgeRequest {
    var request: ShareAcknowledgeRequest = ShareAcknowledgeRequest(
      groupId: self.group, memberId: self.member, shareSessionEpoch: acknowledgements.isEmpty ? -1 : self.takeEpoch())
    var batches: [ShareAcknowledgeRequest.AcknowledgementBatch] = []
    for (index, each) in acknowledgements.enumerated() {
      let (id, type): (TopicIDPartition, Int8) = (each.delivery.id, each.type?.rawValue ?? 0)
      if each.type == .renew { request.isRenewAck = true }
      if batches.last?.lastOffset == each.first &- 1, batches.last?.acknowledgeTypes.first == type {
        batches[batches.count - 1].lastOffset = each.last
      } else {
        batches.append(.init(firstOffset: each.first, lastOffset: each.last, acknowledgeTypes: [type]))
      }
      if index + 1 < acknowledgements.count, acknowledgements[index + 1].delivery.id == id { continue }
      if request.topics.last?.topicId != id.topicID { request.topics.append(.init(topicId: id.topicID)) }
      request.topics[request.topics.count - 1].partitions.append(
        .init(partitionIndex: id.partition.rawValue, acknowledgementBatches: batches))
      batches = []
    }
    return request
  }
}
