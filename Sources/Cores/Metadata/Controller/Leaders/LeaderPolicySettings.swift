import Base
import ConfigCore

extension LeaderPolicy {
  /// The values of `Keys.leaderPolicy`.
  public struct Settings: Sendable {
    public var collectsReports: Bool = Keys.leaderPolicy.brokerLoadReportEnable.defaultValue
    public var detectsSlowBrokers: Bool = Keys.leaderPolicy.slowBrokerDetectionEnable.defaultValue
    public var detectionTime: Duration = Keys.leaderPolicy.slowBrokerDetectionMs.defaultValue
    public var latencyMinMicros: Int64 = Keys.leaderPolicy.slowBrokerMinLatencyMs.defaultValue.wholeMilliseconds * 1_000
    public var balancesLoad: Bool = Keys.leaderPolicy.balanceMode.defaultValue == "load"
    public var movesPerMinute: Int = Keys.leaderPolicy.balanceMaxMovesPerMinute.defaultValue
    /// See `ControllerUpkeep.Settings.balanceInterval`.
    public var balanceInterval: Duration? = .seconds(5)
    public var repair: RepairSettings = RepairSettings()
    public var mutant: LeaderPolicyMutant?

    public init() {}

    /// An invalid value falls back to the default. Only a controller that does not know the key can have stored one.
    public init(_ layers: BrokerConfigLayers, balanceInterval: Duration?) {
      let (reader, keys) = (BrokerConfigReader(layers: layers), Keys.leaderPolicy)
      func read<Value>(_ key: BrokerKey<Value>) -> Value { (try? reader.read(key)) ?? key.defaultValue }
      self.collectsReports = read(keys.brokerLoadReportEnable)
      self.detectsSlowBrokers = self.collectsReports && read(keys.slowBrokerDetectionEnable)
      self.detectionTime = read(keys.slowBrokerDetectionMs)
      self.latencyMinMicros = read(keys.slowBrokerMinLatencyMs).wholeMilliseconds * 1_000
      self.balancesLoad = read(keys.balanceMode).lowercased() == "load"
      self.movesPerMinute = read(keys.balanceMaxMovesPerMinute)
      self.balanceInterval = balanceInterval
      self.repair = RepairSettings(layers)
    }
  }
}
