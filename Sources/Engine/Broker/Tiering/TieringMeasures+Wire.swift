import Base
import LogCore
import Model
import RemoteLog
import Storage
import Synchronization
import Tiering
import Wire

extension TieringMeasures {
  /// - Parameter wanted: nil for all. Partitions that are resuming, or have a fault or a lag, are described in any case.
  func describe(_ wanted: Set<TopicPartition>?, into response: inout DescribeLogDirsResponse, partition: (TopicPartition) -> Partition?) {
    response.remoteStore = .init(url: self.url, faultKind: self.fault?.kind.rawValue ?? "", fault: self.fault?.message ?? "")
    response.remoteStore.disputeId = self.disputeID
    response.remoteStore.unknownTopics = self.unknownTopics.map { .init(name: $0.name, topicId: $0.topicId) }
    response.remoteStore.unknownPartitionCount = Int32(clamping: self.unvisitedCount)
    // Without a partition, because their sizes are not known.
    if self.isForked { response.remoteStore.losses = self.untieredTopics.map { .init(topic: $0, partitionIndex: -1) } }
    for (name, var status) in self.partitions {
      // The status is as old as a task interval. Since then, a resync may have replaced records that were uploaded.
      if status.isLeader, let partition = partition(name) {
        let (log, deletesAll, remote): (LogLineage, Bool, RemotePartition?) = partition.state.withLock {
          ($0.log.lineage, $0.log.config.deletesRemoteLog, $0.tiering.remote)
        }
        let manifest: RemoteManifest? = deletesAll || status.hold == .resuming ? remote?.manifest : remote?.checkedManifest(for: log)
        (status.logEndOffset, status.uploadedEnd) = (log.end, manifest?.matchingEnd(of: log))
        if status.hold != .resuming, let manifest, let loss = self.loss(of: name, manifest, log, deletesAll: deletesAll) {
          response.remoteStore.losses.append(loss)
        }
      }
      if status.isLeader, status.uploadedEnd == nil { response.remoteStore.unknownPartitionCount += 1 }
      if status.isLeader, let end = status.uploadedEnd { response.remoteStore.pendingCount &+= max(0, status.logEndOffset - end) }
      let diverged: Int64 = status.isLeader ? status.divergedCount : 0
      guard wanted?.contains(name) != false || status.fault != nil || status.lagByteCount > 0 || status.hold == .resuming || diverged > 0
      else { continue }
      response.tieredReplicas.append(
        .init(
          topic: name.topic, partitionIndex: name.partition.rawValue, isLeader: status.isLeader,
          logStartOffset: status.logStartOffset.rawValue, localStartOffset: status.localStartOffset.rawValue,
          logEndOffset: status.logEndOffset.rawValue, uploadedEndOffset: status.uploadedEnd?.rawValue ?? -1,
          segmentCount: Int32(clamping: status.segmentCount), size: status.byteCount, storedSize: status.storedByteCount,
          lagBytes: status.lagByteCount, lagMs: status.lagStart.map { (self.now - $0).wholeMilliseconds } ?? 0, hold: status.hold.rawValue,
          faultKind: status.fault?.kind.rawValue ?? "", fault: status.fault?.message ?? "", divergedCount: diverged))
    }
  }

  private func loss(
    of name: TopicPartition, _ manifest: RemoteManifest, _ log: LogLineage, deletesAll: Bool
  ) -> DescribeLogDirsResponse.Loss? {
    let (deleted, later): (Int64, Int64) = manifest.losses(to: log, deletesAll: deletesAll)
    var unserved: Int64 = later
    // A forced claim of the other cluster may have set aside records that this one no longer has locally.
    for segment in manifest.diverged where self.isForked {
      unserved &+= max(0, min(segment.endOffset, log.localStart) - max(segment.baseOffset, log.start))
    }
    if deleted == 0, unserved == 0 { return nil }
    return .init(topic: name.topic, partitionIndex: name.partition.rawValue, deletedCount: deleted, unservedCount: unserved)
  }
}
