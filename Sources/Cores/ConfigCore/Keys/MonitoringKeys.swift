/// The keys for metrics, client telemetry and the console's plots.
public final class MonitoringKeys: KeyGroup {
  public let kafkaNamesEnable: BrokerKey<Bool> = .init(
    "metrics.kafka.names.enable", .boolean, "false", kafka: .lacks,
    "Whether /metrics also serves the kafka_* series of the JMX exporter and of kafka_exporter.")
  public let seriesMax: BrokerKey<Int> = .init(
    "metrics.series.max", .int, "20000", .atLeast(100), kafka: .lacks,
    "The maximum number of series of one metric in a scrape. apus_metrics_omitted_series counts the rest.")
  public let telemetryEnable: BrokerKey<Bool> = .init(
    "telemetry.enable", .boolean, "true", kafka: .lacks,
    "Whether clients are offered the telemetry APIs (KIP-714) while the cluster has a client metrics subscription.")
  public let telemetryMaxBytes: BrokerKey<Int> = .init(
    "telemetry.max.bytes", .int, "1048576", .atLeast(1), kafka: .has,
    "The maximum size of the metrics in one push. After decompression they may be 8 times as large.")
  public let historyIntervalMs: BrokerKey<Duration> = .init(
    "console.history.interval.ms", .int, "15000", .atLeast(0), kafka: .lacks,
    "How often a broker with a console samples throughput, latency and lag. It keeps 240 samples in memory. 0 disables it.")
}
