import Model

extension BrokerRegistration {
  /// Whether Apache Kafka made this registration.
  public var isKafka: Bool { isKafkaRegistration(self.features) }
}

extension ControllerRegistration {
  /// Whether Apache Kafka made this registration.
  public var isKafka: Bool { isKafkaRegistration(self.features) }
}

extension MetadataImage {
  /// Whether the last registration of any broker came from Kafka. That broker may be stopped.
  public var hasKafkaBrokers: Bool { self.brokers.contains { $0.isKafka } }

  /// Whether one of these controllers last registered as Kafka. The registration of a removed voter stays, and does not count.
  public func hasKafkaController(among voters: [NodeID]) -> Bool { voters.contains { self.controller($0)?.isKafka == true } }
}

/// Kafka supports `metadata.version` from level 7 (3.3-IV3) or lower. Apus 0.1.0 starts at 23, and later versions have an `apus.` feature.
private func isKafkaRegistration(_ features: [BrokerRegistration.FeatureRange]) -> Bool {
  features.contains { $0.name == MetadataVersion.feature && $0.versions.lowerBound <= 7 }
    && !features.contains { $0.name.hasPrefix("apus.") }
}
