let leaderPolicyConfigs: [ConfigDefinition] = [
  .broker(
    "broker.load.report.enable", .boolean, "true",
    "Whether the controller asks brokers for their load and latencies. Demotions and load balancing need it. Specific to Apus."),
  ConfigDefinition(
    "slow.broker.detection.enable", .boolean, "true", isDynamic: true,
    "Whether the controller demotes a broker or log directory that is much slower than its peers. Specific to Apus."),
  ConfigDefinition(
    "slow.broker.detection.ms", .int, "6000", .atLeast(2_000), isDynamic: true,
    "How long a broker must be slow before it is demoted, in milliseconds. Recovery takes twice as long. Specific to Apus."),
  ConfigDefinition(
    "slow.broker.min.latency.ms", .int, "25", .atLeast(1), isDynamic: true,
    "A latency below this value never counts as slow, in milliseconds. Specific to Apus."),
  ConfigDefinition(
    "leader.balance.mode", .string, "count", .oneOf(["count", "load"]), isDynamic: true,
    "With count, the preferred replicas lead. With load, the controller also evens out bytes and requests. Specific to Apus."),
  ConfigDefinition(
    "leader.balance.max.moves.per.minute", .int, "30", .range(1...1_000), isDynamic: true,
    "How many leaders the controller moves per minute to even out load. Specific to Apus."),
]

extension LeaderPolicy {
  /// The values of `leaderPolicyConfigs`.
  public struct Settings: Sendable {
    public var collectsReports: Bool = true
    public var detectsSlowBrokers: Bool = true
    public var detectionTime: Duration = .seconds(6)
    public var latencyMinMicros: Int64 = 25_000
    public var balancesLoad: Bool = false
    public var movesPerMinute: Int = 30
    /// See `ControllerUpkeep.Settings.balanceInterval`.
    public var balanceInterval: Duration? = .seconds(5)
    public var mutant: LeaderPolicyMutant?

    public init() {}

    /// An invalid value falls back to the default. Only a controller that does not know the key can have stored one.
    public init(_ layers: BrokerConfigLayers, balanceInterval: Duration?) {
      let reader = BrokerConfigReader(layers: layers)
      self.collectsReports = (try? reader.boolean("broker.load.report.enable")) ?? true
      self.detectsSlowBrokers = self.collectsReports && (try? reader.boolean("slow.broker.detection.enable")) ?? true
      if let time = try? reader.duration("slow.broker.detection.ms"), time >= .seconds(2) { self.detectionTime = time }
      if let latency = try? reader.int("slow.broker.min.latency.ms"), latency > 0 { self.latencyMinMicros = Int64(latency) * 1_000 }
      self.balancesLoad = reader.text("leader.balance.mode")?.lowercased() == "load"
      if let count = try? reader.int("leader.balance.max.moves.per.minute"), (1...1_000).contains(count) { self.movesPerMinute = count }
      self.balanceInterval = balanceInterval
    }
  }
}
