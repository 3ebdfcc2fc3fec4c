import CommandSupport
import ConfigCore
import KafkaClient

/// `apus consume --share --from-beginning`: makes a new group start at the earliest offset, and never changes an existing one.
///
/// It sets the group config. Setting offsets could rewind a group that another worker has just started.
enum ShareStart {
  private static let key: String = Keys.group.shareAutoOffsetReset.name

  static func useEarliest(for group: String, _ partitions: [TopicPartition], _ admin: KafkaAdmin) async throws {
    // The group is read before its config, because a concurrent worker sets the config before it creates the group.
    var existing: GroupDescription?
    do { existing = try await admin.describeGroup(group) } catch { if error.code != .groupIdNotFound { throw error } }
    if let existing {
      guard existing.isShareGroup else { throw CommandFailure("group \(group) is not a share group") }
      let offsets: [TopicPartition: SharePartitionOffsets] = try await admin.shareGroups.offsets(group)
      if partitions.allSatisfy({ offsets[$0]?.startOffset != nil }) { return }
    }
    let current: ConfigEntry? = try await admin.describeConfigs(in: .group(group), names: [Self.key]).first
    if current?.value != "earliest" {
      guard existing == nil, current?.source ?? .defaultValue == .defaultValue else {
        throw CommandFailure(
          "group \(group) has \(Self.key)=\(current?.value ?? "latest"): change it with `apus group config`, or omit --from-beginning")
      }
      try await admin.alterConfigs(in: .group(group), [Self.key: .set("earliest")], validateOnly: false)
      StandardError.line("Note: set \(Self.key)=earliest for the new group \(group)")
    }
    try await Self.waitForBrokers(group, admin)
  }

  /// A leader that does not have the config yet would start at the end.
  private static func waitForBrokers(_ group: String, _ admin: KafkaAdmin) async throws {
    let deadline: ContinuousClock.Instant = .now + admin.cluster.configuration.operationTimeout
    for broker in try await admin.liveBrokers() {
      while try await admin.describeConfigs(in: .group(group, at: broker), names: [Self.key]).first?.value != "earliest" {
        if ContinuousClock.now > deadline { throw CommandFailure("broker \(broker) has not applied \(Self.key)=earliest") }
        try await Task.sleep(for: .milliseconds(20))
      }
    }
  }
}
