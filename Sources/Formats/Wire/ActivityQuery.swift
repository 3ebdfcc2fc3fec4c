/// What the `Activity` field of DescribeCluster asks a broker for.
public enum ActivityQuery: Int8, Sendable {
  case brokerHistory = 1
  case topicHistory = 2
  case groupHistory = 3
  /// The latest sample of each busy topic.
  case topicRates = 4
  /// The latency and errors that clients have pushed.
  case applications = 5
}
