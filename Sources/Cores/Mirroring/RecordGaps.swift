import Metadata
import Model

/// The differences between a copy and its source that neither the lag nor the fault of a partition shows.
public enum RecordGaps {
  /// The kind of `partitions` in a DescribeMirrors response. Unlike other gaps, it still matters after the promotion.
  public static let partitionsKind: String = "partitions"

  /// For a topic that is paused or promoted, and so does not follow the source's partition count.
  public static func partitions(of topic: TopicImage, _ mirrored: MirroredTopic, source: SourceCluster) -> StateGap? {
    let copied: Int = mirrored.state == .promoted ? mirrored.partitions.count : topic.partitions.count
    guard let other = source.topics[topic.name], other.isSame(as: mirrored.sourceTopicID), other.leaders.count > copied else { return nil }
    let detail: String = "has \(other.leaders.count) partitions on the source, and nothing was copied from partition \(copied) on"
    return StateGap(.records, detail, topic: topic.name)
  }

  /// For a mirror that is paused, or that has failed to create some topics.
  public static func topics(of plan: TopicPlan, image: MetadataImage, isPaused: Bool = true) -> StateGap? {
    let missing: [String] = (plan.followed + plan.failed).filter { image.topicID($0) == nil }
    let cause: String = isPaused ? "the mirror is paused" : "the mirror has a problem"
    return missing.isEmpty ? nil : StateGap(.records, "\(cause), and nothing was copied from \(TopicPlan.list(missing))")
  }

  /// One for each compacted topic that has copied the source's gaps, and perhaps not yet the records that caused them.
  public static func missingValues(in copies: [(copier: PartitionCopier, end: Offset)]) -> [StateGap] {
    var partitions: [String: [PartitionID]] = [:]
    for (copier, end) in copies where copier.assignment.state == .copying && copier.lag.mayLackValues(endingAt: end) {
      partitions[copier.assignment.name.topic, default: []].append(copier.assignment.name.partition)
    }
    return partitions.sorted { $0.key < $1.key }.map { topic, indexes in
      let list: String = indexes.sorted().map { "\($0)" }.joined(separator: ", ")
      let detail: String = "is compacted and not known to have caught up, so keys can be missing or old in partition \(list)"
      return StateGap(.records, detail, topic: topic)
    }
  }

  /// A stored divergence becomes the partition's fault only once the source has responded.
  public static func divergence(of copier: PartitionCopier, end: Offset) -> StateGap? {
    let assignment: CopyAssignment = copier.assignment
    guard assignment.state == .copying, let kind = copier.fault?.kind, kind != .diverged, !assignment.stored.isTruncating,
      let first = assignment.stored.divergingOffset, first < end
    else { return nil }
    let detail: String = "has offsets \(first) to \(end + -1) in partition \(assignment.name.partition) that the source did not have"
    return StateGap(.records, detail, topic: assignment.name.topic)
  }
}
