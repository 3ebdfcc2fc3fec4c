import Base
import Model

/// Between the classic protocol and the one whose coordinator assigns.
public enum GroupMigration: String, Hashable, Sendable, CaseIterable {
  case disabled, upgrade, downgrade, bidirectional

  var allowsUpgrade: Bool { self == .upgrade || self == .bidirectional }
  var allowsDowngrade: Bool { self == .downgrade || self == .bidirectional }
}

/// What a group coordinator takes from the broker's configuration.
public struct GroupSettings: Hashable, Sendable {
  /// `group.initial.rebalance.delay.ms`: how long the first members of an empty group wait for more.
  public var initialRebalanceDelay = Duration.seconds(3)
  /// `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
  public var sessionTimeouts = Duration.seconds(6)...Duration.seconds(1_800)
  /// `group.max.size`: members of one group.
  public var membersMax = Int(Int32.max)
  /// `group.consumer.session.timeout.ms`, of groups whose coordinator assigns.
  public var consumerSession = Duration.seconds(45)
  /// `group.consumer.max.size`.
  public var consumersMax = Int(Int32.max)
  /// `group.consumer.assignors`: the first is for groups whose members name none.
  public var assignors = Assignor.allCases
  /// `group.consumer.migration.policy`: whether a group may change its protocol while consumers are in it.
  public var migration = GroupMigration.bidirectional
  /// `group.share.session.timeout.ms` and `group.share.max.size`.
  public var shareSession: Duration = .seconds(45)
  public var shareMembersMax: Int = 200
  /// `offset.metadata.max.bytes`: what may be stored beside an offset.
  public var offsetMetadataByteCountMax = 4_096
  /// `offsets.retention.minutes`: how long the offsets of a group are kept that nobody is in.
  public var offsetRetention = Duration.seconds(7 * 86_400)
  /// `offsets.retention.check.interval.ms`.
  public var offsetRetentionCheckInterval = Duration.seconds(600)
  /// What the metadata and assignments of one group may come to, since all of it is one record.
  public var groupByteCountMax = 16 << 20

  public init() {}
}
