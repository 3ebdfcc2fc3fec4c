import AccessControl
import Model
import Wire

extension KafkaAdmin {
  /// The topics on the broker that this client is pinned to. Unlike `describeLogDirectories`, it tolerates a failed directory.
  package func hostedTopics() async throws(KafkaError) -> [String] {
    let response = try await self.cluster.retrying("describe log directories") { () throws(KafkaError) in
      try await self.cluster.send(DescribeLogDirsRequest(topics: nil), to: .any)
    }
    if response.errorCode != .none { throw KafkaError(response.errorCode, about: "log directories", needs: .describe) }
    return response.results.flatMap { $0.topics.map(\.name) }
  }
}
