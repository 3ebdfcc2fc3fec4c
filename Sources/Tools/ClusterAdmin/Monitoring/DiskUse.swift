import JSON
import KafkaClient
import Model
import Wire

/// How full each log directory is, and which topics fill it.
enum DiskUse {
  private static let topicCountMax: Int = 10

  static func json(_ responses: MonitoringAdmin.Responses<DescribeLogDirsResponse>) -> JSONValue {
    let rows: [JSONValue] = responses.received.flatMap { broker, response in
      response.results.sorted { $0.logDir < $1.logDir }.map { Self.json($0, broker: broker) }
    }
    return .object([("rows", .array(rows)), ("warnings", .array(responses.warnings.map(JSONValue.string)))])
  }

  private static func json(_ directory: DescribeLogDirsResponse.DescribeLogDirsResult, broker: Int32) -> JSONValue {
    let sizes: [(topic: String, size: Int64)] = directory.topics.map { ($0.name, $0.partitions.reduce(0) { $0 &+ $1.partitionSize }) }
    let largest: [JSONValue] = sizes.sorted { $0.size > $1.size }.prefix(Self.topicCountMax).map {
      .object([("topic", .string($0)), ("size", .integer($1))])
    }
    let isCordoned: Bool = directory.isCordoned || directory.earlyIsCordoned
    let state: String = directory.errorCode != .none ? "failed" : directory.isFull ? "full" : isCordoned ? "cordoned" : "online"
    let replicaCount: Int = directory.topics.reduce(0) { $0 + $1.partitions.count }
    func known(_ count: Int64) -> JSONValue { count < 0 ? .null : .integer(count) }
    return .object([
      ("broker", .integer(Int64(broker))), ("path", .string(directory.logDir)), ("state", .string(state)),
      ("totalBytes", known(directory.totalBytes)), ("usableBytes", known(directory.usableBytes)),
      ("replicas", .integer(Int64(replicaCount))),
      ("size", .integer(sizes.reduce(0) { $0 &+ $1.size })), ("largestTopics", .array(largest)),
    ])
  }
}
