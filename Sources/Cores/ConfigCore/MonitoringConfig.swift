/// The settings of `MonitoringKeys`.
public struct MonitoringConfig: Hashable, Sendable {
  public var servesKafkaNames: Bool
  public var seriesMax: Int
  public var offersTelemetry: Bool
  public var telemetryByteCountMax: Int
  /// Nil if no history is kept.
  public var historyInterval: Duration?

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    let keys: MonitoringKeys = Keys.monitoring
    (self.servesKafkaNames, self.seriesMax) = (try reader.read(keys.kafkaNamesEnable), try reader.read(keys.seriesMax))
    (self.offersTelemetry, self.telemetryByteCountMax) = (try reader.read(keys.telemetryEnable), try reader.read(keys.telemetryMaxBytes))
    let interval: Duration = try reader.read(keys.historyIntervalMs)
    self.historyInterval = interval > .zero ? max(interval, .milliseconds(100)) : nil
  }
}
