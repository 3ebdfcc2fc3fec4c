import Broker
import ConfigCore
import Console
import Observability

/// Assembles the text of `/metrics`, and bounds the series of each metric.
struct MetricsPage: Sendable {
  private let node: NodeMetrics
  private let lag: ConsoleBackend.LagMetrics
  private let registry: NodeRegistry?
  private let kafkaNames: KafkaNodeMetrics?

  init(_ node: NodeMetrics, registry: NodeRegistry?, lag: @escaping ConsoleBackend.LagMetrics) {
    (self.node, self.registry, self.lag) = (node, registry, lag)
    self.kafkaNames = node.broker.config.monitoring.servesKafkaNames ? KafkaNodeMetrics(node.broker, node.server) : nil
  }

  func text(by detail: ConsoleSource.Detail) async -> String {
    let (broker, measures): (Broker, BrokerMeasures) = (self.node.broker, self.node.broker.measures)
    var families: [MetricFamily] = await self.node.families(by: detail, measures)
    if let kafkaNames {
      families += await kafkaNames.families(translating: families, measures)
      families += KafkaTopicMetrics(broker, measures).families
    }
    if detail == .topic || detail == .partition { families += TopicTrafficMetrics(broker, measures).families }
    families += self.lag(detail == .partition, self.kafkaNames != nil) + ClientMetrics.families(broker.telemetryMeasures)
    families += self.registry?.families ?? []
    var omitted: MetricFamily = .init("apus_metrics_omitted_series", .gauge, "Series that metrics.series.max left out of this scrape.")
    for index in families.indices {
      let count: Int = families[index].limit(to: broker.config.monitoring.seriesMax)
      if count > 0 { omitted.add(Double(count), ("metric", families[index].name)) }
    }
    return PrometheusText.render(families + [omitted])
  }
}
