import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import Storage
import Synchronization
import Wire

/// Keeps a `MirrorTask` for each mirror in the metadata, and reports their progress.
final class MirrorManager: Sendable {
  let context: MirrorContext
  /// Nil unless the broker serves.
  private let tasks: Mutex<[MirrorTask]?> = Mutex(nil)
  private let isUpdating: Atomic<Bool> = Atomic(false)

  init(_ context: MirrorContext) { self.context = context }

  func task(_ id: KafkaUUID) -> MirrorTask? { self.tasks.withLock { $0?.first { $0.id == id } } }

  func start() {
    self.tasks.withLock { $0 = [] }
    if !self.context.image.mirrors.links.isEmpty { self.update() }
  }

  func apply(_ update: MetadataUpdate) {
    guard update.delta.mirrorsChanged || !update.image.mirrors.links.isEmpty else { return }
    self.context.peers.apply(update)
    if update.delta.mirrorsChanged || !update.delta.changedConfigs.isEmpty || !update.changedTopics.isEmpty
      || !update.delta.removedTopics.isEmpty
    {
      self.update()
    }
  }

  func stop() {
    for task in self.tasks.withLock({ $0.take() }) ?? [] { task.source.close() }
    self.context.peers.close()
  }

  private func update() {
    if self.isUpdating.exchange(true, ordering: .acquiringAndReleasing) { return }
    self.context.node.environment.submit(to: .mirroring(worker: 0)) {
      self.isUpdating.store(false, ordering: .sequentiallyConsistent)
      guard let old = self.tasks.withLock({ $0 }) else { return }
      let new: [MirrorTask] = self.context.image.mirrors.links.compactMap { link in
        old.first { $0.source.serves(link) }
          ?? (try? MirrorSettings(link.configs)).map {
            MirrorTask(link, $0, context: self.context) { [weak self] in self?.describe() ?? .init() }
          }
      }
      let current: [MirrorTask] = self.tasks.withLock { tasks in
        tasks = tasks.map { _ in new }
        return tasks ?? []
      }
      for task in old + new where !current.contains(where: { $0 === task }) { task.source.close() }
      for task in current { task.metadataChanged() }
    }
  }

  /// By mirror.
  var copiedByteCounts: [(name: String, count: UInt64)] {
    self.context.image.mirrors.links.map { ($0.name, self.task($0.id)?.fetcher.machine.copiedByteCount ?? 0) }
  }

  func describe() -> DescribeMirrorsResponse {
    let image: MetadataImage = self.context.image
    var response: DescribeMirrorsResponse = DescribeMirrorsResponse(
      metadataOffset: image.offset.rawValue,
      offsetsPartitionCount: Int32(image.topic(InternalTopic.offsets.rawValue)?.partitions.count ?? 0))
    var rows: [KafkaUUID: [MirrorStatus.Partition]] = [:]
    for link in image.mirrors.links {
      response.mirrors.append(
        .init(
          name: link.name, sourceClusterId: link.sourceClusterID, configs: link.configs.pairs.map { .init(name: $0.name, value: $0.value) })
      )
      guard let task = self.task(link.id) else { continue }
      task.describe(into: &response.mirrors[response.mirrors.count - 1])
      let reversed: Set<String> = task.reversedTopics
      var stale: Set<String> = []
      var copies: [(copier: PartitionCopier, end: Offset)] = []
      let time: Timestamp = self.context.node.environment.wallClock()
      for copier in task.fetcher.machine.partitions {
        guard var row = self.row(copier) else { continue }
        if reversed.contains(copier.assignment.name.topic) { row.lagRecords = -1 }
        rows[copier.assignment.key.topicID, default: []].append(row)
        copies.append((copier, Offset(row.highWatermark)))
        if copier.assignment.state == .copying, !row.isCopying, row.highWatermark > 0, row.lagMs != 0,
          copier.lag.exceeds(tombstoneRetentionMs: copier.assignment.tombstoneRetentionMs, time: time)
        {
          stale.insert(copier.assignment.name.topic)
        }
      }
      let gaps: [StateGap] = copies.compactMap(RecordGaps.divergence) + RecordGaps.missingValues(in: copies)
      response.mirrors[response.mirrors.count - 1].gaps += gaps.map {
        .init(kind: $0.kind.rawValue, topic: $0.topic, detail: $0.detail)
      }
      if stale.isEmpty { continue }
      response.mirrors[response.mirrors.count - 1].problems.append(
        "The lag of \(TopicPlan.list(stale.ordered())) is above delete.retention.ms, so deleted keys can remain here")
    }
    response.topics = image.mirrors.topics.compactMap { mirrored in
      guard let topic = image.topic(mirrored.topicID) else { return nil }
      return .init(
        name: topic.name, topicId: topic.id, mirrorName: image.mirrors.link(mirrored.linkID)?.name ?? "",
        sourceTopicId: mirrored.sourceTopicID, copyEpoch: mirrored.copyEpoch,
        state: mirrored.state.rawValue, partitionCount: Int32(topic.partitions.count),
        promotions: mirrored.partitions.compactMap { mirrored.state == .promoted ? $0.promotion : nil }.map {
          .init(
            copiedEnd: $0.copiedEnd.rawValue, sourceEnd: $0.sourceEnd.rawValue, completeTimeMs: $0.completeTime.rawValue,
            abortedCount: $0.abortedCount)
        }, partitions: rows[topic.id] ?? [])
    }
    return response
  }

  /// After a promotion, the lag is what the source has received since.
  private func row(_ copier: PartitionCopier) -> MirrorStatus.Partition? {
    let (assignment, lag, environment): (CopyAssignment, CopyLag, any Environment) = (
      copier.assignment, copier.lag, self.context.node.environment
    )
    guard let partition = self.context.partition(assignment.key), partition.refusalToSpeak() == nil else { return nil }
    let (start, stable, end): (Offset, Offset?, Offset) = partition.withAttachedLog {
      ($0.log.logStartOffset, try? $0.lastStableOffset(), $0.highWatermark)
    }
    let copiedEnd: Offset = assignment.stored.promotion?.copiedEnd ?? min(end, assignment.stored.divergingOffset ?? end)
    var row: MirrorStatus.Partition = .init(
      partitionIndex: assignment.key.partition.rawValue, leaderId: partition.node.rawValue, leaderEpoch: assignment.leaderEpoch.rawValue,
      isCopying: copier.isCopying, logStartOffset: start.rawValue, lastStableOffset: (stable ?? .unknown).rawValue,
      highWatermark: end.rawValue, sourceStart: lag.sourceStart.rawValue, sourceEnd: lag.sourceEnd.rawValue)
    let gap: Offset = assignment.state == .copying ? assignment.stored.evidence.gapOffset : .unknown
    let cause: String = "the copy was more than delete.retention.ms behind at offset \(gap), so deleted keys can remain here"
    if let fault = copier.fault ?? (gap == .unknown ? nil : MirrorFault(.tombstonesMissed, cause, resyncOffset: .zero)) {
      (row.fault, row.faultMessage) = (fault.kind.rawValue, String(fault.description.prefix(2_000)))
      (row.resyncOffset, row.resyncEmptiesLog) = ((fault.resyncOffset ?? .unknown).rawValue, fault.resyncEmptiesLog)
    }
    if let time = lag.measuredAt { row.sourceEndAgeMs = (environment.now() - time).wholeMilliseconds }
    if assignment.state == .copying {
      row.lagMs = lag.milliseconds(after: copiedEnd, now: environment.now(), time: environment.wallClock()) ?? -1
    }
    row.lagRecords = lag.records(after: copiedEnd) ?? -1
    return row
  }
}
