/// The values of `Keys.repair`.
public struct RepairSettings: Sendable, Hashable {
  /// Nil: repairs are off.
  public var delay: Duration?
  public var partitionsMax: Int = Keys.repair.maxPartitions.defaultValue
  public var failedBrokersMax: Int = Keys.repair.maxFailedBrokers.defaultValue
  public var diskPercent: Int = Keys.repair.diskPercent.defaultValue
  public var bytesPerSecond: Int64 = Keys.repair.throttledRate.defaultValue

  /// A nearly full disk is emptied to this, and no other is filled beyond it. The gap keeps replicas from moving back and forth.
  public var targetPercent: Int { self.diskPercent - 5 }

  public init() {}

  public init(_ layers: BrokerConfigLayers) {
    let (reader, keys): (BrokerConfigReader, RepairKeys) = (BrokerConfigReader(layers: layers), Keys.repair)
    func read<Value>(_ key: BrokerKey<Value>) -> Value { (try? reader.read(key)) ?? key.defaultValue }
    let delay: Duration = read(keys.delayMs)
    self.delay = delay < .zero ? nil : delay
    (self.partitionsMax, self.failedBrokersMax) = (read(keys.maxPartitions), read(keys.maxFailedBrokers))
    (self.diskPercent, self.bytesPerSecond) = (read(keys.diskPercent), read(keys.throttledRate))
  }
}
