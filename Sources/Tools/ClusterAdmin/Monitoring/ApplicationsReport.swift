import CommandSupport
import JSON
import KafkaClient
import Telemetry
import Wire

/// The latency and errors that applications have pushed to any broker (KIP-714), by client ID.
package struct ApplicationsReport: TableReport {
  private struct Row {
    var clientID: String
    /// One for each broker.
    var parts: [DescribeClusterResponse.Application]

    var instanceCount: Int64 { self.parts.reduce(0) { $0 + Int64($1.instanceCount) } }
    var age: Int64 { self.parts.map { $0.ageMs }.min() ?? 0 }
    var software: [String] { Set(self.parts.flatMap { $0.software }).sorted() }
    var points: [ClientPoint] {
      ClientPoint.merged(self.parts.flatMap { $0.metrics }.map { ClientPoint(ClientSeries($0.name, isCounter: $0.isCounter), $0.value) })
    }
  }

  private let rows: [Row]
  package let warnings: [String]

  package init(_ admin: KafkaAdmin) async throws {
    let responses: ActivityReport.Responses = try await MonitoringAdmin(admin).activity(.applications)
    let all: [DescribeClusterResponse.Application] = responses.received.flatMap { $0.response.applications }
    self.rows = Dictionary(grouping: all) { $0.clientId }.map { Row(clientID: $0, parts: $1) }.sorted { $0.clientID < $1.clientID }
    self.warnings = responses.warnings
  }

  package var json: JSONValue { .array(self.rows.map(Self.json)) }

  private static func json(_ row: Row) -> JSONValue {
    let points: [ClientPoint] = row.points
    let latencies: [(String, JSONValue)] = Dictionary(grouping: ClientSignals.latencies(in: points)) { $0.operation }.map {
      operation, stats in
      (operation, .object(stats.map { ($0.stat, ActivityPoint.json($0.milliseconds)) }))
    }
    return .object([
      ("clientId", .string(row.clientID)), ("instances", .integer(row.instanceCount)),
      ("software", .array(row.software.map(JSONValue.string))),
      ("hosts", .array(Set(row.parts.flatMap { $0.hosts }).sorted().map(JSONValue.string))), ("ageMs", .integer(row.age)),
      ("latencyMs", .object(latencies.sorted { $0.0 < $1.0 })),
      ("events", .object(ClientSignals.events(in: points).map { ($0, ActivityPoint.json($1)) })),
    ])
  }

  package var lines: [String] {
    let titles: [String] = ["INSTANCES", "PRODUCE-MS", "FETCH-MS", "COMMIT-MS", "ERRORS", "RETRIES", "CONNECTS", "AGE"]
    var table: TextTable = TextTable([("CLIENT-ID", .left)] + titles.map { ($0, .right) } + [("SOFTWARE", .left)])
    for row in self.rows {
      let (latencies, events) = (ClientSignals.latencies(in: row.points), ClientSignals.events(in: row.points))
      func latency(_ name: String) -> String {
        latencies.filter { $0.operation.hasSuffix(name) }.map { ActivityPoint.json(($0.milliseconds * 10).rounded() / 10).text }.joined(
          separator: "/")
      }
      func count(_ names: String...) -> String {
        let counts: [Double] = events.filter { names.contains($0.event) }.map { $0.count }
        return counts.isEmpty ? "" : ActivityPoint.json(counts.reduce(0, +)).text
      }
      let cells: [String] = [
        row.clientID, "\(row.instanceCount)", latency("produce"), latency("fetch"), latency("commit"),
        count("record_error", "failed_authentication"), count("record_retry"), count("connection"),
        Readable.age(row.age),
        row.software.joined(separator: ", "),
      ]
      table.add(cells.map { $0.isEmpty ? "-" : $0 })
    }
    return self.rows.isEmpty ? [] : table.lines
  }
}
