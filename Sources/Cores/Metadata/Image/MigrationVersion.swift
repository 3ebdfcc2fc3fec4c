import Model

/// Levels of the feature `apus.migration.version`. `apus migrate finalize` sets level 1 in a cluster that came from Kafka.
///
/// Kafka does not start with an unknown feature, so the level also keeps it away from segments that it cannot read.
public enum MigrationVersion {
  public static let feature: String = "apus.migration.version"
  public static let finalized: Int16 = 1
  public static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...finalized)
}

/// Kafka's features for group protocols. A node must list them to register in a cluster that has them enabled.
public enum GroupFeatures {
  /// KIP-848. Apus needs it only while the cluster is adopted.
  public static let consumer: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: "group.version", versions: 0...1)
  /// KIP-932, and at level 2 KIP-1191. Apus needs it only while the cluster is adopted.
  public static let share: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: "share.version", versions: 0...2)
  /// Apus keeps the level, but does not serve the protocol.
  static let streams: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: "streams.version", versions: 0...1)
}

extension MetadataImage {
  /// The cluster came from Kafka and is not finalized. No node may write anything that Kafka cannot read.
  public var isAdopted: Bool { self.hasKafkaOrigin && !self.features.contains { KafkaCompatibility.isApusFeature($0.name) } }

  public var allowsConsumerGroupProtocol: Bool { !self.isAdopted || self.featureLevel(GroupFeatures.consumer.name) != nil }

  public var allowsShareGroups: Bool { !self.isAdopted || self.featureLevel(GroupFeatures.share.name) != nil }
  /// Before level 2, Kafka cannot read the state of a record that waits for its dead letter.
  public var allowsDeadLetters: Bool { !self.isAdopted || self.featureLevel(GroupFeatures.share.name) ?? 0 >= 2 }

  /// The levels in effect, in the order of their names. A cluster that is not adopted serves both group protocols without a record.
  public var effectiveFeatures: [(name: String, level: Int16)] {
    let stored: [(name: String, level: Int16)] = self.features.map { ($0.name, $0.level) }
    guard self.metadataVersion > 0, !self.isAdopted else { return stored }
    let implied: [String] = [GroupFeatures.consumer.name, GroupFeatures.share.name].filter { self.featureLevel($0) == nil }
    return (stored + implied.map { ($0, 1) }).sorted { $0.name < $1.name }
  }

  /// The reasons why the migration cannot be finalized now. A removed controller may keep its registration, so only voters count.
  public func finalizeBlockers(voters: [NodeID]) -> [String] {
    func blocker(_ node: String, isKafka: Bool, _ features: [BrokerRegistration.FeatureRange]) -> String? {
      if features.contains(where: { $0.name == MigrationVersion.feature }) { return nil }
      return "\(node) is registered as \(isKafka ? "Kafka" : "an older Apus")"
    }
    let brokers = self.brokers.compactMap { blocker("broker \($0.nodeID)", isKafka: $0.isKafka, $0.features) }
    return brokers
      + voters.compactMap { id in
        // A single voter without a controller listener never registers.
        guard let controller = self.controller(id) else { return voters.count > 1 ? "controller \(id) has not registered" : nil }
        return blocker("controller \(id)", isKafka: controller.isKafka, controller.features)
      }
  }

  func checkKafkaMayRegister() throws(ApiError) {
    if self.isAdopted { return }
    throw ApiError(.unsupportedVersion, "A Kafka node cannot join a cluster that Apus created or finalized. See `apus migrate export`.")
  }
}
