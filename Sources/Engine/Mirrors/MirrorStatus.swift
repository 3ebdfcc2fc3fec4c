import Base
import ConfigCore
import Metadata
import Mirroring
import Model
import Wire

/// One mirror, merged from the DescribeMirrors responses of all brokers.
public struct MirrorStatus: Sendable {
  public typealias Topic = DescribeMirrorsResponse.Topic
  public typealias Partition = DescribeMirrorsResponse.Partition

  /// With the problems and groups of all brokers.
  public private(set) var link: DescribeMirrorsResponse.Link
  /// In name order, each with all its partitions in order.
  public var topics: [Topic]
  public let rounds: PromotionMachine.Rounds

  /// The broker with the newest metadata says which mirrors and topics exist.
  public static func all(_ responses: [DescribeMirrorsResponse]) -> [MirrorStatus] {
    guard let newest = responses.max(by: { $0.metadataOffset < $1.metadataOffset }) else { return [] }
    return newest.mirrors.map { MirrorStatus($0, newest, responses) }
  }

  private init(_ link: DescribeMirrorsResponse.Link, _ newest: DescribeMirrorsResponse, _ responses: [DescribeMirrorsResponse]) {
    let views: [DescribeMirrorsResponse.Link] = responses.flatMap { $0.mirrors }.filter { $0.name == link.name }
    self.link = link
    self.link.problems = Set(views.flatMap { $0.problems }).ordered()
    self.link.gaps = views.flatMap { $0.gaps }
    self.link.notes = Set(views.flatMap { $0.notes }).ordered()
    self.link.groupsWithOwnOffsets = Set(views.flatMap { $0.groupsWithOwnOffsets }).ordered()
    self.link.roundAgeMs = views.contains { $0.roundAgeMs < 0 } ? -1 : views.map { $0.roundAgeMs }.max() ?? -1
    self.link.groupCount = views.reduce(0) { $0 &+ $1.groupCount }
    let isWhole: Bool =
      self.link.roundAgeMs >= 0 && Set(views.flatMap { $0.offsetsPartitions }).count >= newest.offsetsPartitionCount
    self.rounds = .init(
      age: isWhole ? .milliseconds(self.link.roundAgeMs) : nil, unsettledTopics: Set(views.flatMap { $0.unsettledTopics }),
      groupsWithOwnOffsets: self.link.groupsWithOwnOffsets)
    var led: [TopicIDPartition: Partition] = [:]
    // A topic is not reported as promoted while some broker still rejects writes.
    let readOnly: Set<KafkaUUID> = Set(
      responses.flatMap { $0.topics }.filter { $0.promotions.isEmpty && !$0.partitions.isEmpty }.map { $0.topicId })
    for topic in responses.flatMap({ $0.topics }) where topic.mirrorName == link.name {
      for partition in topic.partitions {
        let key: TopicIDPartition = TopicIDPartition(topic.topicId, PartitionID(partition.partitionIndex))
        if partition.leaderEpoch > led[key]?.leaderEpoch ?? -1 { led[key] = partition }
      }
    }
    self.topics = newest.topics.filter { $0.mirrorName == link.name }.ordered { $0.name < $1.name }.map { topic in
      var topic: Topic = topic
      if !topic.promotions.isEmpty, readOnly.contains(topic.topicId) {
        (topic.state, topic.promotions) = (MirroredTopic.State.promoting.rawValue, [])
      }
      topic.partitions = (0..<max(0, topic.partitionCount)).map { index in
        led[TopicIDPartition(topic.topicId, PartitionID(index))]
          ?? Partition(
            partitionIndex: index, fault: MirrorFault.Kind.localUnavailable.rawValue, faultMessage: "no leader here has responded")
      }
      return topic
    }
  }

  public subscript(key: MirrorSettings.Key) -> String? { self.link.configs.first { $0.name == key.rawValue }?.value }
  public var isPaused: Bool { self[.paused] == "true" }

  /// What is not carried for `topics`.
  public var gaps: [StateGap] {
    let names: Set<String> = Set(self.topics(in: .copying).map { $0.name })
    return self.link.gaps.filter { $0.topic.isEmpty ? !names.isEmpty : names.contains($0.topic) }.map {
      StateGap(ApplicationState(rawValue: $0.kind) ?? .records, $0.detail, topic: $0.topic)
    }
  }

  /// The copies whose own retention has deleted records that the source still has.
  public var lateStarts: [StateGap] {
    self.topics(in: .copying).compactMap { topic in
      let rows: [Partition] = topic.partitions.filter { $0.sourceStart >= 0 && $0.logStartOffset > $0.sourceStart }
      let ranges: [String] = rows.map { "\($0.sourceStart) to \($0.logStartOffset - 1) of partition \($0.partitionIndex)" }
      return rows.isEmpty ? nil : StateGap(.records, "has lost offsets to its retention here: \(TopicPlan.list(ranges))", topic: topic.name)
    }
  }

  /// One line for each of `topics` in this state of which the source has more partitions.
  public func uncopiedPartitions(in state: MirroredTopic.State) -> [String] {
    let names: Set<String> = Set(self.topics(in: state).map { $0.name })
    return self.link.gaps.filter { $0.kind == RecordGaps.partitionsKind && names.contains($0.topic) }.map { "\($0.topic) \($0.detail)" }
  }

  public func topics(in state: MirroredTopic.State) -> [Topic] { self.topics.filter { $0.state == state.rawValue } }

  /// The input of `PromotionMachine`.
  public var progress: [PromotionMachine.Partition] {
    self.topics(in: .copying).flatMap { topic in
      topic.partitions.map { row in
        var partition: PromotionMachine.Partition = .init(TopicPartition(topic.name, PartitionID(row.partitionIndex)))
        if !row.isCopying { partition.problem = row.fault.isEmpty ? "not yet compared with the source" : row.faultMessage }
        (partition.end, partition.lastStableOffset) = (Offset(row.highWatermark), Offset(row.lastStableOffset))
        (partition.sourceEnd, partition.sourceEndAge) = (Offset(row.sourceEnd), .milliseconds(row.sourceEndAgeMs))
        return partition
      }
    }
  }

  /// The topics of a request that truncates every partition which needs it.
  public func resyncs(isPrepared: Bool = false) -> [AlterMirrorRequest.Topic] {
    self.topics(in: .copying).compactMap { topic in
      let partitions: [AlterMirrorRequest.Partition] = topic.partitions.filter { $0.resyncOffset >= 0 }.map {
        .init(partitionIndex: $0.partitionIndex, leaderEpoch: $0.leaderEpoch, divergingOffset: $0.resyncOffset)
      }
      return partitions.isEmpty ? nil : .init(topicId: topic.topicId, name: topic.name, partitions: partitions, isPrepared: isPrepared)
    }
  }

  /// The topics of a request that reverses all that can be.
  public var reversals: [AlterMirrorRequest.Topic] {
    self.link.reversibleTopics.map { topic in
      .init(
        topicId: topic.topicId, sourceTopicId: topic.sourceTopicId, sourceCopyEpoch: topic.sourceCopyEpoch, name: topic.name,
        partitions: topic.copiedEnds.enumerated().map { .init(partitionIndex: Int32($0), divergingOffset: $1) })
    }
  }
}
