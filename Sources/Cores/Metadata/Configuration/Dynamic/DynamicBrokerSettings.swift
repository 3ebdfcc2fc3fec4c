/// The current values of the dynamic configs that the broker reads where it uses them.
public struct DynamicBrokerSettings: Sendable, Hashable {
  public var producerIDExpiration: Duration
  public var verifiesPartitions: Bool
  public var replicaFetchers: Int
  public var recoveryThreads: Int
  /// In bytes per second. Infinite means no limit.
  public var replicaMoveRate: Double

  /// `config` is the static configuration, which applies where `layers` has no valid dynamic value.
  public init(_ layers: BrokerConfigLayers, over config: BrokerConfig) {
    let reader = BrokerConfigReader(layers: layers)
    func number(_ name: String) -> Int? { (layers.dynamicBroker[name] ?? layers.dynamicDefault[name]) == nil ? nil : try? reader.int(name) }
    func count(_ name: String) -> Int? { number(name).map { min(max($0, 1), DynamicBrokerConfig.threadCountMax) } }
    self.producerIDExpiration = number("producer.id.expiration.ms").map { .milliseconds($0) } ?? config.producerIDExpiration
    self.verifiesPartitions = (try? reader.boolean("transaction.partition.verification.enable")) ?? config.transactions.verifiesPartitions
    self.replicaFetchers = count("num.replica.fetchers") ?? config.replicaFetchers
    self.recoveryThreads = count("num.recovery.threads.per.data.dir") ?? config.recoveryThreads
    let rate = number("replica.alter.log.dirs.io.max.bytes.per.second")
    self.replicaMoveRate = rate.map { $0 == .max ? .infinity : Double(max($0, 1)) } ?? config.replicaMoveRate
  }
}
