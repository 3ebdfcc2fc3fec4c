/// The static settings of quota enforcement.
public struct QuotaConfig: Sendable, Hashable {
  /// `quota.window.size.seconds`: how much unused quota an account can save.
  public var window: Duration = .seconds(1)
  /// `quota.window.num`: for how many windows excess request time is remembered.
  public var windowCount: Int = 11
  /// `controller.quota.window.num` times `controller.quota.window.size.seconds`.
  public var mutationBurst: Duration = .seconds(11)
  public var connections: ConnectionQuotaConfig = ConnectionQuotaConfig()

  public init() {}
}

/// Connection limits from the broker configuration. The dictionaries are keyed by listener name.
public struct ConnectionQuotaConfig: Sendable, Hashable {
  /// `max.connection.creation.rate`. `Int32.max` means no limit.
  public var creationRate: Int = Int(Int32.max)
  public var listenerCreationRates: [String: Int] = [:]
  public var listenerConnectionsMax: [String: Int] = [:]

  public init() {}
}
