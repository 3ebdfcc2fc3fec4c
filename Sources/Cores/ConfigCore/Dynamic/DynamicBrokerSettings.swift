/// The current values of the dynamic configs that the broker reads where it uses them.
public struct DynamicBrokerSettings: Sendable, Hashable {
  public var producerIDExpiration: Duration
  public var verifiesPartitions: Bool
  public var replicaFetchers: Int?
  public var recoveryThreads: Int
  /// In bytes per second. Infinite means no limit.
  public var replicaMoveRate: Double
  public var remoteCopyRate: Double
  public var remoteFetchRate: Double
  public var remoteListOffsetsTimeout: Duration
  public var repair: RepairSettings

  /// `config` is the static configuration, which applies where `layers` has no valid dynamic value.
  public init(_ layers: BrokerConfigLayers, over config: BrokerConfig) {
    let reader = BrokerConfigReader(layers: layers)
    func dynamic<Value>(_ key: BrokerKey<Value>) -> Value? {
      (layers.dynamicBroker[key.name] ?? layers.dynamicDefault[key.name]) == nil ? nil : try? reader.read(key)
    }
    func count(_ key: BrokerKey<Int>) -> Int? { dynamic(key).map { min(max($0, 1), DynamicBrokerConfig.threadCountMax) } }
    self.producerIDExpiration = dynamic(Keys.requests.producerIDExpirationMs) ?? config.producerIDExpiration
    self.verifiesPartitions = (try? reader.read(Keys.transactions.partitionVerificationEnable)) ?? config.transactions.verifiesPartitions
    self.replicaFetchers = count(Keys.replication.numReplicaFetchers) ?? config.replicaFetchers
    self.recoveryThreads = count(Keys.log.numRecoveryThreadsPerDataDir) ?? config.recoveryThreads
    let rate = dynamic(Keys.log.replicaAlterLogDirsIOMaxBytesPerSecond)
    self.replicaMoveRate = rate.map { $0 == .max ? .infinity : Double(max($0, 1)) } ?? config.replicaMoveRate
    func remoteRate(_ key: BrokerKey<Int>) -> Double { (try? reader.read(key)).flatMap { $0 == .max ? nil : Double($0) } ?? .infinity }
    self.remoteCopyRate = remoteRate(Keys.tiering.copyMaxBytesPerSecond)
    self.remoteFetchRate = remoteRate(Keys.tiering.fetchMaxBytesPerSecond)
    let timeout = Keys.tiering.listOffsetsRequestTimeoutMs
    self.remoteListOffsetsTimeout = (try? reader.read(timeout)) ?? timeout.defaultValue
    self.repair = RepairSettings(layers)
  }
}
