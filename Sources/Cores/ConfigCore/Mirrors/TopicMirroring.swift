import Model

/// The part of a topic's configuration that comes from a mirror. No config key sets it.
public struct TopicMirroring: Sendable, Hashable {
  /// The mirror that keeps the topic read-only. Nil after the promotion.
  public var mirror: String?
  public var isCopying: Bool
  public var truncationEpochs: [PartitionID: LeaderEpoch] = [:]
  /// A replica must truncate here before it leads.
  public var truncationOffsets: [PartitionID: Offset] = [:]
  /// They are not compacted, so that a resync deletes no more than its preview has listed.
  public var divergedPartitions: Set<PartitionID> = []
  /// Nil once the mirror is deleted.
  public var sourceClusterID: String?
  /// Where copying ended.
  public var copiedEnds: [PartitionID: Offset] = [:]
  /// While a copy has these limits, it leaves them to the source, and follows its log start offset. With other segments and another
  /// clock, it would delete records that the source still has.
  public var sourceRetention: Duration?
  public var sourceRetentionBytes: Int64?

  public init(mirror: String?, isCopying: Bool) { (self.mirror, self.isCopying) = (mirror, isCopying) }

  /// No client retries this code.
  public static func readOnlyError(topic: String, mirror: String) -> ApiError {
    ApiError(
      .policyViolation,
      "Topic '\(topic)' is a read-only copy of mirror '\(mirror)'. Change it on the source, or run `apus mirror promote \(mirror)`.")
  }
}
