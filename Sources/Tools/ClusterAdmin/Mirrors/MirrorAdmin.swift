import CommandSupport
import KafkaClient
import Mirrors
import Model
import Wire

/// Requests about one mirror.
package struct MirrorAdmin: Sendable {
  package let name: String
  package let admin: KafkaAdmin

  package init(_ name: String, _ admin: KafkaAdmin) { (self.name, self.admin) = (name, admin) }

  /// `topics` keeps only the topics of these names, which must exist. An empty list keeps all.
  package func status(of topics: [String] = [], refreshing: Bool = false) async throws -> MirrorStatus {
    let all: [MirrorStatus] = try await MirrorReport(self.admin, refreshing: refreshing ? self.name : "").mirrors
    guard var status = all.first(where: { $0.link.name == self.name }) else { throw MirrorReport.unknown(self.name, among: all) }
    if let missing = Set(topics).subtracting(status.topics.map { $0.name }).min() {
      throw CommandFailure("topic '\(missing)' does not belong to mirror '\(self.name)'")
    }
    if !topics.isEmpty { status.topics.removeAll { !topics.contains($0.name) } }
    return status
  }

  /// The status after every broker has looked at the source again, or after five seconds.
  package func freshStatus(of topics: [String] = []) async throws -> MirrorStatus {
    let start: ContinuousClock.Instant = .now
    while true {
      let elapsed: Duration = .now - start
      let status: MirrorStatus = try await self.status(of: topics, refreshing: true)
      if elapsed > .seconds(5) || status.link.roundAgeMs >= 0 && .milliseconds(status.link.roundAgeMs) < elapsed { return status }
      try await Task.sleep(for: .milliseconds(150))
    }
  }

  /// For each partition that has offsets which the promoted site never got: its topic and index, the first of them and their number.
  package func uncopiedOffsets(of reversals: [AlterMirrorRequest.Topic]) async throws -> [[String]] {
    let described: [TopicDescription] = try await self.admin.describeTopics(reversals.map { $0.name }).map { try $0.get() }
    let counts: [String: Int] = Dictionary(described.map { ($0.name, $0.partitions.count) }) { $1 }
    var copied: [(id: KafkaClient.TopicPartition, end: Int64)] = []
    for topic in reversals {
      // The promoted site has nothing of a partition that was added here later.
      for index in 0..<max(topic.partitions.count, counts[topic.name] ?? 0) {
        let end: Int64 = index < topic.partitions.count ? topic.partitions[index].divergingOffset : 0
        copied.append((.init(topic: topic.name, partition: Int32(index)), end))
      }
    }
    let ends: [KafkaClient.TopicPartition: Int64?] = try await self.admin
      .listOffsets(Dictionary(copied.map { ($0.id, .latest) }) { $1 }, waitsForLeaders: false).mapValues { try? $0.get().offset }
    return copied.compactMap { id, first in
      let count: Int64? = ends[id]?.map { $0 - first }
      return count ?? 1 > 0 ? [id.topic, "\(id.partition)", "\(first)", count.map { "\($0)" } ?? "unknown"] : nil
    }
  }

  @discardableResult package func send(_ request: AlterMirrorRequest) async throws -> AlterMirrorResponse {
    let response: AlterMirrorResponse = try await self.admin.cluster.retrying("change mirror \(self.name)") { () throws(KafkaError) in
      let response: AlterMirrorResponse = try await self.admin.cluster.send(request, to: .any)
      if response.errorCode == .none { return response }
      throw KafkaError(response.errorCode, response.errorMessage, about: "mirror \(self.name)")
    }
    let errors: [String] = response.topicErrors.filter { !$0.isEmpty }
    if !errors.isEmpty { throw CommandFailure(errors.prefix(5).joined(separator: " ")) }
    return response
  }

  package func send(_ operation: MirrorOperation, topics: [AlterMirrorRequest.Topic]) async throws {
    for first in stride(from: 0, to: topics.count, by: 200) {
      try await self.send(AlterMirrorRequest(operation, self.name, topics: Array(topics[first...].prefix(200))))
    }
  }
}
