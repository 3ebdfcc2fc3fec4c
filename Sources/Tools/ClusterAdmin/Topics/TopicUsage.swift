import CommandSupport
import JSON
import KafkaClient
import Wire

/// The size and the current rates of topics.
package struct TopicUsage: TableReport {
  private let topics: [TopicDescription]
  /// Of each partition's largest local replica.
  private var sizes: [String: [Int32: Int64]] = [:]
  /// Nil if the brokers report none.
  private var rates: [String: ActivityPoint]?
  package private(set) var warnings: [String] = []

  package init(_ topics: [TopicDescription], _ admin: KafkaAdmin) async {
    self.topics = topics
    do throws(KafkaError) {
      for topic in try await MonitoringAdmin(admin).storage().received.flatMap({ $0.response.results }).flatMap({ $0.topics }) {
        self.sizes[topic.name, default: [:]].merge(topic.partitions.map { ($0.partitionIndex, $0.partitionSize) }, uniquingKeysWith: max)
      }
    } catch { self.warnings.append("sizes are not shown: \(error)") }
    do throws(KafkaError) {
      let activity: MonitoringAdmin.Responses<DescribeClusterResponse> = try await MonitoringAdmin(admin).activity(.topicRates)
      guard activity.received.contains(where: { $0.response.sampleIntervalMs > 0 }) else { return }
      self.rates = Dictionary(grouping: activity.received.flatMap { $0.response.samples }) { $0.topic }.mapValues(ActivityPoint.init)
      self.warnings += ActivityReport.warnings(activity)
    } catch { self.warnings.append("rates are not shown: \(error)") }
  }

  /// Nil unless every partition's is known.
  private func size(of topic: TopicDescription) -> Int64? {
    self.sizes[topic.name].flatMap { $0.count < topic.partitions.count ? nil : $0.values.reduce(0, &+) }
  }

  private func rates(of topic: TopicDescription) -> ActivityPoint? { self.rates.map { $0[topic.name] ?? ActivityPoint([]) } }

  package var json: JSONValue {
    .array(
      self.topics.map {
        .object(Self.summary($0) + [("size", ClusterText.json(self.size(of: $0)))] + ActivityPoint.rates(self.rates(of: $0)))
      })
  }

  static func summary(_ topic: TopicDescription) -> [(String, JSONValue)] {
    [
      ("topic", .string(topic.name)), ("id", ClusterText.json(topic.id)), ("internal", .bool(topic.isInternal)),
      ("partitions", .integer(Int64(topic.partitions.count))),
      ("replicationFactor", .integer(Int64(topic.partitions.map { $0.replicas.count }.max() ?? 0))),
    ]
  }

  package var lines: [String] {
    var table: TextTable = TextTable([("TOPIC", .left)] + ["PARTITIONS", "SIZE", "RECORDS/S", "IN/S", "OUT/S"].map { ($0, .right) })
    func bytes(_ rate: Double?) -> String { rate.map { Readable.bytes(Int64($0)) } ?? "-" }
    for topic in self.topics {
      let rates: ActivityPoint? = self.rates(of: topic)
      table.add([
        topic.name, "\(topic.partitions.count)", self.size(of: topic).map(Readable.bytes) ?? "-",
        rates?.recordsIn.map { Readable.fixed($0, 1) } ?? "-", bytes(rates?.bytesIn), bytes(rates?.bytesOut),
      ])
    }
    return self.topics.isEmpty ? [] : table.lines
  }
}
