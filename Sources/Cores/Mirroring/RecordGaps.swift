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
