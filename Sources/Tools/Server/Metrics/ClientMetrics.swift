import Broker
import Model
import Observability
import Telemetry

/// What clients have pushed to this broker (KIP-714). Their metric names become label values, so they cannot pose as the broker's own.
enum ClientMetrics {
  static func families(_ measures: TelemetryMeasures) -> [MetricFamily] {
    if measures.pushCounts.isEmpty { return [] }
    var pushes: MetricFamily = .init("apus_client_pushes_total", .counter, "PushTelemetry requests, by the error of the response.")
    var instances: MetricFamily = .init("apus_client_instances", .gauge, "Client instances that push to this broker.")
    var latencies: MetricFamily = .init("apus_client_latency_seconds", .gauge, "Latency as the clients measure it, in seconds.")
    var events: MetricFamily = .init("apus_client_events_total", .counter, "Errors, retries and new connections that the clients count.")
    var gauges: MetricFamily = .init("apus_client_metric_value", .gauge, "Any other gauge that the clients push, in their unit.")
    var counters: MetricFamily = .init("apus_client_metric_total", .counter, "Any other sum that the clients push, in their unit.")
    for (code, count) in measures.pushCounts { pushes.add(Double(count), ("error", "\(code)")) }
    for application in measures.applications {
      let client: (name: String, value: String) = ("client_id", application.clientID)
      let signals: [ClientPoint] = application.points.filter { ClientSignals.includes($0.series) }
      instances.add(Double(application.instances.count), client)
      for (operation, stat, milliseconds) in ClientSignals.latencies(in: signals) {
        latencies.add(milliseconds / 1_000, client, ("operation", operation), ("stat", stat))
      }
      for (event, count) in ClientSignals.events(in: signals) { events.add(count, client, ("event", event)) }
      for point in application.points where !ClientSignals.includes(point.series) {
        let series: ClientSeries = point.series
        let labels: [(name: String, value: String)] =
          [client, ("metric", series.name)]
          + [("topic", series.topic), ("partition", series.partition), ("broker", series.node)].filter { !$1.isEmpty }
        if series.isCounter { counters.add(point.value, labels: labels) } else { gauges.add(point.value, labels: labels) }
      }
    }
    let dropped: MetricFamily = .init(
      "apus_client_dropped_points_total", .counter, "Pushed values that exceeded the broker's limits.", measures.droppedPointCount)
    return [pushes, instances, latencies, events, gauges, counters, dropped]
  }
}
