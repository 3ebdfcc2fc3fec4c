/// The client metrics that show an application's latency and errors. Java and librdkafka use the same names, but librdkafka counts no
/// errors: there, new connections are the sign of failures.
public enum ClientSignals {
  /// Each has the series `.avg` and `.max`, in milliseconds.
  private static let latencies: [(operation: String, name: String)] = [
    ("produce", "producer.request.latency"), ("queue", "producer.record.queue.time"), ("throttle", "producer.produce.throttle.time"),
    ("fetch", "consumer.fetch.manager.fetch.latency"), ("share_fetch", "consumer.share.fetch.manager.fetch.latency"),
    ("commit", "consumer.coordinator.commit.latency"), ("rebalance", "consumer.coordinator.rebalance.latency"),
  ]
  private static let counters: [(event: String, names: [String])] = [
    ("record_error", ["producer.record.error.total"]), ("record_retry", ["producer.record.retry.total"]),
    ("buffer_exhausted", ["producer.buffer.exhausted.total"]), ("failed_rebalance", ["consumer.coordinator.failed.rebalance.total"]),
    ("failed_authentication", ["producer.failed.authentication.total", "consumer.failed.authentication.total"]),
    ("connection", ["producer.connection.creation.total", "consumer.connection.creation.total"]),
  ]

  /// The `metrics` of a subscription that collects just these.
  public static var prefixes: [String] {
    (Self.latencies.map { $0.name } + Self.counters.flatMap { $0.names }).map { ClientSeries.namePrefix + $0 }
  }

  public static func includes(_ series: ClientSeries) -> Bool { !series.hasAttributes && Self.names.contains(series.name) }

  private static let names: Set<String> = Set(
    Self.latencies.flatMap { [$0.name + ".avg", $0.name + ".max"] } + Self.counters.flatMap { $0.names })

  public static func latencies(in points: [ClientPoint]) -> [(operation: String, stat: String, milliseconds: Double)] {
    Self.latencies.flatMap { operation, name in
      ["avg", "max"].compactMap { stat in
        let series: ClientSeries = ClientSeries("\(name).\(stat)")
        return points.first { $0.series == series }.map { (operation, stat, $0.value) }
      }
    }
  }

  public static func events(in points: [ClientPoint]) -> [(event: String, count: Double)] {
    Self.counters.compactMap { event, names in
      let found: [ClientPoint] = points.filter { !$0.series.hasAttributes && names.contains($0.series.name) }
      return found.isEmpty ? nil : (event, found.reduce(0) { $0 + $1.value })
    }
  }
}
