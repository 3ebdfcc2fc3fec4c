import Model

/// The settings in effect for one share group.
public struct ShareGroupConfig: Hashable, Sendable {
  public var sessionTimeout: Duration
  public var heartbeatInterval: Duration
  public var lockDuration: Duration
  public var deliveryLimit: Int
  public var recordLocksMax: Int
  public var allowsRenewal: Bool = true
  public var offsetReset: ShareOffsetReset = .latest
  public var isReadCommitted: Bool = false
  public var deadLetterTopic: String?
  public var copiesDeadLetters: Bool = false

  /// These settings, replaced by what the group sets itself.
  public func overridden(by values: ConfigValues) -> ShareGroupConfig {
    if values.pairs.isEmpty { return self }
    let keys: GroupKeys = Keys.group
    return ShareGroupConfig(
      sessionTimeout: keys.shareSessionTimeoutMs.value(in: values) ?? self.sessionTimeout,
      heartbeatInterval: keys.shareHeartbeatIntervalMs.value(in: values) ?? self.heartbeatInterval,
      lockDuration: keys.shareRecordLockDurationMs.value(in: values) ?? self.lockDuration,
      deliveryLimit: keys.shareDeliveryCountLimit.value(in: values) ?? self.deliveryLimit,
      recordLocksMax: keys.sharePartitionMaxRecordLocks.value(in: values) ?? self.recordLocksMax,
      allowsRenewal: keys.shareRenewAcknowledgeEnable.value(in: values) ?? true,
      offsetReset: keys.shareAutoOffsetReset.value(in: values).flatMap { ShareOffsetReset($0) } ?? .latest,
      isReadCommitted: keys.shareIsolationLevel.value(in: values) == "read_committed",
      deadLetterTopic: keys.deadLetterTopicName.value(in: values).flatMap { $0.isEmpty ? nil : $0 },
      copiesDeadLetters: keys.deadLetterCopyRecord.value(in: values) ?? false)
  }

  /// Checks what the declarations of the group keys cannot.
  static func validate(_ values: ConfigValues, over broker: BrokerConfigLayers) throws(ConfigError) {
    let reader: BrokerConfigReader = BrokerConfigReader(layers: broker)
    let (group, shares): (GroupKeys, ShareKeys) = (Keys.group, Keys.shares)
    let bounds: [(String, BrokerKey<Int>, BrokerKey<Int>)] = [
      (group.shareSessionTimeoutMs.name, shares.minSessionTimeoutMs, shares.maxSessionTimeoutMs),
      (group.shareHeartbeatIntervalMs.name, shares.minHeartbeatIntervalMs, shares.maxHeartbeatIntervalMs),
      (group.shareRecordLockDurationMs.name, shares.minRecordLockDurationMs, shares.maxRecordLockDurationMs),
      (group.shareDeliveryCountLimit.name, shares.minDeliveryCountLimit, shares.maxDeliveryCountLimit),
      (group.sharePartitionMaxRecordLocks.name, shares.minPartitionMaxRecordLocks, shares.maxPartitionMaxRecordLocks),
    ]
    for (name, minimum, maximum) in bounds {
      guard let text = values[name], let value = Int(trimmed(text)) else { continue }
      let (low, high): (Int, Int) = (try reader.read(minimum), try reader.read(maximum))
      if value < low { throw .invalid(name, text, "it must be at least \(minimum.name) (\(low))") }
      if value > high { throw .invalid(name, text, "it must be at most \(maximum.name) (\(high))") }
    }
    if let text = group.shareAutoOffsetReset.value(in: values), ShareOffsetReset(text) == nil {
      throw .invalid(group.shareAutoOffsetReset.name, text, "it must be earliest, latest or a duration such as by_duration:P1DT12H")
    }
    if let name = group.deadLetterTopicName.value(in: values), !name.isEmpty, let problem = Self.problem(withDeadLetterTopic: name) {
      throw .invalid(group.deadLetterTopicName.name, name, problem)
    }
  }

  private static func problem(withDeadLetterTopic name: String) -> String? {
    name.hasPrefix("__") ? "the name of a dead-letter topic must not start with __" : TopicName.problem(with: name)
  }
}
