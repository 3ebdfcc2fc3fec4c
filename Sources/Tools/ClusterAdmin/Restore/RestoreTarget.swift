import CommandSupport
import ConfigCore
import KafkaClient
import Tiering
import Wire

/// The cluster that a restore goes into.
package struct RestoreTarget {
  /// The brokers that accept new replicas.
  let brokerCount: Int
  let racks: [String]
  /// The cluster previews its own backup.
  private(set) var isSource: Bool = false
  /// The cluster takes topics that it does not know back from its own prefix.
  private(set) var takesBack: Bool = false
  private(set) var topicDefaults: ConfigValues = [:]
  /// Of one broker.
  private var configs: [String: String] = [:]

  /// Throws if the cluster cannot serve topics from `source`, or would write there.
  package init(_ admin: KafkaAdmin, source: StoreURL, topics: [String], isPreview: Bool) async throws {
    let brokers = try await admin.liveBrokers()
    guard let first = brokers.first else { throw CommandFailure("no broker is alive; see `apus cluster status`") }
    for broker in brokers {
      let store = try await admin.storage(of: broker).remoteStore
      if store.url.isEmpty {
        throw CommandFailure(
          "tiered storage is off on broker \(broker); set remote.log.storage.system.enable=true, and remote.storage.url to a new prefix")
      }
      let isOwn: Bool = store.url == "\(source)" && store.faultKind != TieringFault.Kind.sharedPrefix.rawValue
      if isOwn, !topics.isEmpty, !isPreview || topics.allSatisfy(store.unknownTopics.map { $0.name }.contains) {
        self.takesBack = true
      } else if isPreview, store.url == "\(source)", store.faultKind != TieringFault.Kind.sharedPrefix.rawValue {
        self.isSource = true
      } else if (store.url + "/").hasPrefix("\(source)/") {
        throw CommandFailure(
          "broker \(broker) has remote.storage.url=\(store.url), which is \(store.url == "\(source)" ? "" : "inside ")the source's prefix; "
            + "give this cluster a prefix outside it")
      }
      if store.faultKind == TieringFault.Kind.sharedPrefix.rawValue { throw CommandFailure("broker \(broker): \(store.fault)") }
    }
    let placements = try await BrokerPlacement.byBroker(admin)
    self.brokerCount = max(1, brokers.count { placements[$0]?.ban == nil })
    self.racks = try await RackLayout(admin).names
    for entry in try await admin.describeConfigs(.broker(first)) where entry.value != "" { self.configs[entry.name] = entry.value }
    var layers: BrokerConfigLayers = BrokerConfigLayers(staticConfig: StaticConfig())
    for (name, value) in self.configs { layers.dynamicBroker[name] = value }
    self.topicDefaults = CarriedConfigs.defaults(layers)
  }

  /// Adds the brokers' settings where neither `given` nor the environment has one.
  package func completing(_ given: S3Config) -> S3Config {
    func fallback(_ key: String, unless variables: String...) -> String? {
      Process.environment.contains { variables.contains($0.name) && !$0.value.isEmpty } ? nil : self.configs[key]
    }
    var config = given
    config.endpoint = given.endpoint ?? fallback(Keys.tiering.s3Endpoint.name, unless: "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
    config.region = given.region ?? fallback(Keys.tiering.s3Region.name, unless: "AWS_REGION", "AWS_DEFAULT_REGION")
    config.addressingStyle = self.configs[Keys.tiering.s3AddressingStyle.name].flatMap { .init(rawValue: $0.lowercased()) } ?? .auto
    return config
  }

  var finishedRestore: String? { self.configs[Keys.tiering.finishedRestore.name] }
  var minInSyncReplicas: Int64 { self.number(Keys.topic.minInSyncReplicas.name) ?? 1 }
  var minInSyncRacks: Int64? { self.number(RackLayout.minimumKey) }
  var retentionBytes: Int64? { self.topicDefaults[Keys.topic.retentionBytes.name].flatMap { Int64($0) } }
  var retentionMs: Int64? { self.topicDefaults[Keys.topic.retentionMs.name].flatMap { Int64($0) } }

  private func number(_ key: String) -> Int64? { self.configs[key].flatMap { Int64($0) } }
}
