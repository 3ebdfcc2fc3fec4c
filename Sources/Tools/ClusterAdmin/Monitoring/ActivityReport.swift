import Base
import JSON
import KafkaClient
import Wire

/// The sum of the samples that several brokers took at one time. A value is nil if one of them does not know it.
struct ActivityPoint {
  let recordsIn, bytesIn, bytesOut, lag: Double?
  private(set) var produceCounts: [Int] = DurationHistogram().counts

  init(_ samples: [DescribeClusterResponse.ActivitySample]) {
    func sum(_ value: (DescribeClusterResponse.ActivitySample) -> Double) -> Double? {
      samples.allSatisfy { value($0) >= 0 } ? min(1e18, samples.reduce(0) { $0 + value($1) }) : nil
    }
    (self.recordsIn, self.bytesIn, self.bytesOut) = (sum { $0.recordsIn }, sum { $0.bytesIn }, sum { $0.bytesOut })
    self.lag = sum { Double($0.lag) }
    for sample in samples {
      for (index, count) in zip(self.produceCounts.indices, sample.produceCounts) { self.produceCounts[index] &+= Int(count) }
    }
  }

  static func json(_ value: Double?) -> JSONValue { value.map { QuotaReport.json(($0 * 1_000).rounded() / 1_000) } ?? .null }

  static func rates(_ point: ActivityPoint?) -> [(String, JSONValue)] {
    [("recordsInPerSecond", point?.recordsIn), ("bytesInPerSecond", point?.bytesIn), ("bytesOutPerSecond", point?.bytesOut)].map {
      ($0, Self.json($1))
    }
  }
}

/// The recent throughput, latency and lag of the cluster, a topic or a group.
enum ActivityReport {
  typealias Responses = MonitoringAdmin.Responses<DescribeClusterResponse>

  static func json(_ responses: Responses) -> JSONValue {
    let interval: Int64 = responses.received.map { Int64($0.response.sampleIntervalMs) }.max() ?? 0
    var byTime: [Int64: [Int32: DescribeClusterResponse.ActivitySample]] = [:]
    for (broker, response) in responses.received where interval > 0 {
      for sample in response.samples { byTime[sample.timeMs / interval * interval, default: [:]][broker] = sample }
    }
    var times: [Int64] = byTime.keys.sorted()
    // Some brokers may be about to take the latest sample.
    if times.count > 1, byTime[times[times.count - 1]]!.count < byTime[times[times.count - 2]]!.count { times.removeLast() }
    let points: [JSONValue] = times.map { time in
      let point: ActivityPoint = ActivityPoint(Array(byTime[time]!.values))
      let more: [(String, Double?)] = [
        ("brokers", Double(byTime[time]!.count)), ("lag", point.lag),
        ("produceP50Ms", DurationHistogram.quantile(0.5, of: point.produceCounts)),
        ("produceP99Ms", DurationHistogram.quantile(0.99, of: point.produceCounts)),
      ]
      return .object([("time", .integer(time))] + ActivityPoint.rates(point) + more.map { ($0, ActivityPoint.json($1)) })
    }
    return .object([
      ("intervalMs", .integer(interval)), ("points", .array(points)), ("warnings", .array(Self.warnings(responses).map(JSONValue.string))),
    ])
  }

  static func warnings(_ responses: Responses) -> [String] {
    let idle: [Int32] = responses.received.filter { $0.response.sampleIntervalMs <= 0 }.map { $0.broker }
    return responses.warnings + (idle.isEmpty ? [] : ["no samples from \(ClusterText.nodes(idle)); see console.history.interval.ms"])
  }
}

extension MonitoringAdmin.Responses {
  var warnings: [String] { self.missing.isEmpty ? [] : ["the figures lack \(ClusterText.nodes(self.missing)), which did not respond"] }
}
