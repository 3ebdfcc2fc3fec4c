/// What is set for one consumer group alone (the GROUP resource): how its members report where the coordinator assigns.
public struct GroupOverrides: Sendable {
  private static let (heartbeat, session) = (Keys.group.consumerHeartbeatIntervalMs.name, Keys.group.consumerSessionTimeoutMs.name)

  public let heartbeatInterval: Duration?
  public let sessionTimeout: Duration?

  /// Values that were checked when they were set.
  public init(_ values: ConfigValues) {
    self.heartbeatInterval = Keys.group.consumerHeartbeatIntervalMs.value(in: values)
    self.sessionTimeout = Keys.group.consumerSessionTimeoutMs.value(in: values)
  }

  /// - Parameter broker: has what holds for all groups.
  public static func validate(_ values: ConfigValues, over broker: BrokerConfigLayers) throws(ConfigError) {
    for pair in values.pairs {
      guard let definition = ConfigRegistry.groupConfig(pair.name) else {
        throw ConfigError(pair.name, "Unknown group config name: \(pair.name)")
      }
      if case .unsupported = definition.status {
        throw .invalid(pair.name, pair.value, "it would have no effect, as this version does not support Streams groups")
      }
      try definition.validate(pair.value)
    }
    func milliseconds(_ name: String, or key: BrokerKey<Duration>) -> Int64? {
      (values[name] ?? broker.value(key.name)).flatMap { Int64(trimmed($0)) }
    }
    let pairs = [
      (Self.heartbeat, Keys.groups.consumerHeartbeatIntervalMs, Self.session, Keys.groups.consumerSessionTimeoutMs),
      (Keys.group.shareHeartbeatIntervalMs.name, Keys.shares.heartbeatIntervalMs, Keys.group.shareSessionTimeoutMs.name,
        Keys.shares.sessionTimeoutMs),
    ]
    for (heartbeatName, heartbeatKey, sessionName, sessionKey) in pairs {
      let name = values[heartbeatName] == nil ? sessionName : heartbeatName
      guard let value = values[name], let heartbeat = milliseconds(heartbeatName, or: heartbeatKey),
        let session = milliseconds(sessionName, or: sessionKey), heartbeat >= session
      else { continue }
      throw .invalid(name, value, "\(heartbeatName) (\(heartbeat)) must be less than \(sessionName) (\(session))")
    }
    try ShareGroupConfig.validate(values, over: broker)
  }
}
