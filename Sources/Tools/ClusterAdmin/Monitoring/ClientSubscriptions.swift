import Base
import CommandSupport
import ConfigCore
import JSON
import KafkaClient
import Telemetry

/// The client metrics subscriptions of a cluster (KIP-714).
package struct ClientSubscriptions: TableReport {
  package static let defaultName: String = "default"
  package static let defaultInterval: Duration = .seconds(30)

  private var rows: [(name: String, metrics: String, interval: String, match: String)] = []
  package let warnings: [String] = []

  package init(_ admin: KafkaAdmin) async throws {
    for name in try await MonitoringAdmin(admin).subscriptions() {
      let (configs, keys): ([ConfigEntry], ClientMetricsKeys) = (
        try await admin.describeConfigs(in: .clientMetrics(name)), Keys.clientMetrics
      )
      func value(_ key: String) -> String { configs.first { $0.name == key }?.value ?? "" }
      self.rows.append((name, value(keys.metrics.name), value(keys.intervalMs.name), value(keys.match.name)))
    }
  }

  /// When a new subscription takes effect.
  package static func advice(isFirst: Bool) -> String {
    isFirst
      ? "This is the cluster's first subscription. Running clients push only after a restart."
      : "Running clients notice within a minute, and push after one more interval."
  }

  /// Creates or replaces one. Without `metrics`, it collects latency and errors.
  package static func set(
    _ name: String, metrics: [String], interval: Duration, match: [String], validateOnly: Bool = false, _ admin: KafkaAdmin
  ) async throws {
    for prefix in metrics where prefix != "*" && (prefix.contains("*") || prefix.hasPrefix("producer") || prefix.hasPrefix("consumer")) {
      throw CommandFailure("no metric begins with '\(prefix)': use * alone, or a prefix such as \(ClientSeries.namePrefix)producer.")
    }
    let keys: ClientMetricsKeys = Keys.clientMetrics
    let changes: [String: ConfigChange] = [
      keys.metrics.name: .set((metrics.isEmpty ? ClientSignals.prefixes : metrics).joined(separator: ",")),
      keys.intervalMs.name: .set(String(interval.wholeMilliseconds)),
      keys.match.name: match.isEmpty ? .delete : .set(match.joined(separator: ",")),
    ]
    try await admin.alterConfigs(in: .clientMetrics(name), changes, validateOnly: validateOnly)
  }

  package static func delete(_ name: String, validateOnly: Bool = false, _ admin: KafkaAdmin) async throws {
    guard try await MonitoringAdmin(admin).subscriptions().contains(name) else {
      throw CommandFailure("there is no subscription '\(name)'")
    }
    let keys: ClientMetricsKeys = Keys.clientMetrics
    let changes: [String: ConfigChange] = [keys.metrics.name: .delete, keys.intervalMs.name: .delete, keys.match.name: .delete]
    try await admin.alterConfigs(in: .clientMetrics(name), changes, validateOnly: validateOnly)
  }

  package var json: JSONValue {
    func list(_ text: String) -> JSONValue { .array(text.split(separator: ",").map { .string(String($0)) }) }
    return .array(
      self.rows.map {
        .object([
          ("name", .string($0.name)), ("metrics", list($0.metrics)), ("intervalMs", ClusterText.json(Int64($0.interval))),
          ("match", list($0.match)),
        ])
      })
  }

  package var lines: [String] {
    var table: TextTable = TextTable([("NAME", .left), ("INTERVAL-MS", .right), ("MATCH", .left), ("METRICS", .left)])
    let usual: String = ClientSignals.prefixes.joined(separator: ",")
    for row in self.rows {
      table.add([
        row.name, row.interval, row.match.isEmpty ? "all clients" : row.match, row.metrics == usual ? "latency and errors" : row.metrics,
      ])
    }
    return self.rows.isEmpty ? [] : table.lines
  }
}
