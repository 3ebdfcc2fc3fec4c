import Model
import NIOCore
import Wire

/// The earliest and the latest offset of a partition.
package struct OffsetRange: Hashable, Sendable {
  package var start: Int64
  package var end: Int64

  package init(start: Int64, end: Int64) { (self.start, self.end) = (start, end) }
}

/// Lists the offset ranges of many partitions. While leaders stay the same, that takes one round trip to all of them at once.
package struct OffsetRanges: Sendable {
  /// A partition that is missing, denied or without a leader appears in neither `ranges` nor `unreachable`.
  package private(set) var ranges: [TopicPartition: OffsetRange] = [:]
  /// The partitions that could not be asked for, because of `failure`.
  package private(set) var unreachable: Set<TopicPartition> = []
  package private(set) var failure: KafkaError?

  package init(of partitions: [TopicPartition], _ admin: KafkaAdmin) async {
    if partitions.isEmpty { return }
    await self.askKnownLeaders(partitions, admin)
    var left: [TopicPartition] = partitions.filter { self.ranges[$0] == nil }
    if left.isEmpty { return }
    // With new metadata, the leaders that respond are done before the retries below, which end at the first that does not.
    if (try? await admin.refresh(Set(left.map(\.topic)).sorted())) != nil { await self.askKnownLeaders(left, admin) }
    left.removeAll { self.ranges[$0] != nil }
    if left.isEmpty { return }
    do throws(KafkaError) {
      let ends = try await admin.listOffsets(Dictionary(left.map { ($0, .latest) }) { $1 }, waitsForLeaders: false).compactMapValues {
        try? $0.get().offset
      }
      let starts = ends.isEmpty ? [:] : try await admin.listOffsets(ends.mapValues { _ in .earliest }, waitsForLeaders: false)
      for (partition, end) in ends { self.ranges[partition] = OffsetRange(start: (try? starts[partition]?.get().offset) ?? 0, end: end) }
    } catch {
      (self.unreachable, self.failure) = (Set(left), error)
    }
  }

  /// Asks the leaders in the cached metadata, once.
  private mutating func askKnownLeaders(_ partitions: [TopicPartition], _ admin: KafkaAdmin) async {
    let (cluster, timeoutMs) = (admin.cluster, admin.timeoutMs)
    let results = try? await cluster.onLoop { () -> EventLoopFuture<[Result<(ListOffsetsResponse, ListOffsetsResponse), any Error>]> in
      let byLeader = Dictionary(grouping: partitions) { cluster.metadata.partition($0.partition, of: $0.topic)?.leader ?? -1 }
      let futures = byLeader.filter { $0.key >= 0 }.map { leader, led in
        let topics = KafkaAdmin.grouped(led)
        // A request can name a partition only once.
        let (earliest, latest) = (Self.request(.earliest, topics, timeoutMs), Self.request(.latest, topics, timeoutMs))
        return cluster.connection(to: ClusterClient.Target.node(leader)).flatMap { $0.send(earliest).and($0.send(latest)) }
      }
      return EventLoopFuture.whenAllComplete(futures, on: cluster.eventLoop)
    }
    for case .success(let (earliest, latest)) in results ?? [] {
      let starts: [TopicPartition: Int64] = Self.offsets(in: earliest)
      for (partition, end) in Self.offsets(in: latest) {
        if let start = starts[partition] { self.ranges[partition] = OffsetRange(start: start, end: end) }
      }
    }
  }

  private static func request(
    _ spec: OffsetSpec, _ topics: [(topic: String, partitions: [TopicPartition])], _ timeoutMs: Int32
  ) -> ListOffsetsRequest {
    var request = ListOffsetsRequest(replicaId: -1, timeoutMs: timeoutMs)
    request.topics = topics.map { topic, partitions in
      .init(name: topic, partitions: partitions.map { .init(partitionIndex: $0.partition, timestamp: spec.wireValue) })
    }
    return request
  }

  private static func offsets(in response: ListOffsetsResponse) -> [TopicPartition: Int64] {
    var offsets: [TopicPartition: Int64] = [:]
    for topic in response.topics {
      for listed in topic.partitions where listed.errorCode == .none {
        offsets[TopicPartition(topic: topic.name, partition: listed.partitionIndex)] = listed.offset
      }
    }
    return offsets
  }
}
