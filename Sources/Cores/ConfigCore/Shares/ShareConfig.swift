/// What share groups take from the broker's configuration.
public struct ShareConfig: Hashable, Sendable {
  /// For a group that sets nothing itself.
  public var groupDefaults: ShareGroupConfig
  public var membersMax: Int
  public var sessionsMax: Int
  public var pruneInterval: Duration
  public var loadBufferBytes: Int
  public var writeTimeout: Duration

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    self.groupDefaults = ShareGroupConfig(
      sessionTimeout: try reader.read(Keys.shares.sessionTimeoutMs), heartbeatInterval: try reader.read(Keys.shares.heartbeatIntervalMs),
      lockDuration: try reader.read(Keys.shares.recordLockDurationMs), deliveryLimit: try reader.read(Keys.shares.deliveryCountLimit),
      recordLocksMax: try reader.read(Keys.shares.partitionMaxRecordLocks))
    self.membersMax = try reader.read(Keys.shares.maxSize)
    self.sessionsMax = try reader.read(Keys.shares.maxShareSessions)
    self.pruneInterval = try reader.read(Keys.shares.stateTopicPruneIntervalMs)
    self.loadBufferBytes = try reader.read(Keys.shares.loadBufferSize)
    self.writeTimeout = try reader.read(Keys.shares.writeTimeoutMs)
  }
}
