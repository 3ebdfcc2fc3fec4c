import Metadata
import Model
import Records
import Shares
import Wire

/// The application's consumer group and share group. They move only when the drill says so, so their positions are known.
struct ApplicationGroups {
  struct Positions: Equatable {
    var committed: Int64
    /// The start offsets by partition, except those of 0.
    var queue: [Int32: Int64]
  }

  static let readers: String = "請求"
  static let workers: String = "workers"
  /// It never leaves its group.
  private static let member: String = "worker"

  private(set) var finishedJobs: Set<Int> = []

  static func positions(at site: SimSite) throws -> Positions {
    try site.ask(FindCoordinatorRequest(key: Self.readers), version: 3) { $0.errorCode }
    let starts: [(Int32, Int64)] = try Self.queue(at: site).map { ($0.partitionIndex, $0.startOffset) }.filter { $1 > 0 }
    return Positions(committed: try site.committed(Self.readers, Application.orders), queue: Dictionary(uniqueKeysWithValues: starts))
  }

  private static func queue(at site: SimSite) throws -> [DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition] {
    try site.ask(
      DescribeShareGroupOffsetsRequest(groups: [.init(groupId: Self.workers, topics: nil)]), expecting: [.none, .groupIdNotFound]
    ) {
      $0.groups[0].topics.first?.partitions.first { $0.errorCode != .none }?.errorCode ?? $0.groups[0].errorCode
    }.groups[0].topics.first?.partitions ?? []
  }

  /// The readers read everything, and the worker finishes some jobs of each partition.
  mutating func advance(at site: SimSite, jobCount: Int32 = 3) throws {
    try site.commit(site.offset(of: Application.orders, stable: true), group: Self.readers, topic: Application.orders.topic)
    let topic: TopicImage = try site.eventually("the queue does not exist") { site.image?.topic(Application.jobs.topic) }
    let join: ShareGroupHeartbeatRequest = .init(groupId: Self.workers, memberId: Self.member, subscribedTopicNames: [topic.name])
    try site.ask(join) { $0.assignment?.topicPartitions.first?.partitions.count == topic.partitions.count ? $0.errorCode : nil }
    for index in 0..<Int32(topic.partitions.count) { try self.work(on: index, of: topic.id, jobCount: jobCount, at: site) }
  }

  /// While no client writes.
  mutating func finishQueue(at site: SimSite) throws {
    try site.wait("the queue was not finished") {
      try self.advance(at: site, jobCount: 500)
      return try Self.queue(at: site).allSatisfy { $0.lag == 0 }
    }
  }

  private mutating func work(on index: Int32, of topic: KafkaUUID, jobCount: Int32, at site: SimSite) throws {
    var request: ShareFetchRequest = ShareFetchRequest(
      groupId: Self.workers, memberId: Self.member, shareSessionEpoch: 0, maxBytes: 1 << 20)
    (request.maxWaitMs, request.minBytes, request.maxRecords, request.batchSize) = (100, 1, jobCount, jobCount)
    request.topics = [.init(topicId: topic, partitions: [.init(partitionIndex: index)])]
    let response: ShareFetchResponse = try site.ask(request) { $0.responses.first?.partitions.first?.errorCode ?? $0.errorCode }
    guard let data = response.responses.first?.partitions.first, !data.acquiredRecords.isEmpty else { return }
    for record in QueueWorkload.records(data.records) ?? []
    where data.acquiredRecords.contains(where: { ($0.firstOffset...$0.lastOffset).contains(record.offset.rawValue) }) {
      self.finishedJobs.insert(Application.number(of: record))
    }
    (request.shareSessionEpoch, request.maxWaitMs) = (-1, 0)
    request.topics[0].partitions[0].acknowledgementBatches = data.acquiredRecords.map {
      .init(firstOffset: $0.firstOffset, lastOffset: $0.lastOffset, acknowledgeTypes: [Acknowledgement.Kind.accept.rawValue])
    }
    // Only the leader accepts it. If that fails, the jobs are delivered again.
    for _ in site.cluster.brokers { _ = site.askOnce(request) }
  }
}
