import Base
import Environment
import Model
import Replication
import Storage
import Synchronization

/// What a broker's operator watches, at one moment: gathered when somebody asks, at a cost that grows with the partitions here.
public struct BrokerMeasures: Sendable {
  public struct Partition: Sendable {
    public var name: TopicPartition
    public var isLeader: Bool
    /// As the leader counts; of a follower 0.
    public var inSyncCount: Int
    public var replicaCount: Int
    public var isUnderMinInSync: Bool
    public var logStartOffset: Offset
    public var highWatermark: Offset
    public var logEndOffset: Offset
    public var byteCount: Int64
    /// On the disk, where sealed segments are smaller.
    public var storedByteCount: Int64
    public var isAtMinInSync: Bool = false

    public var isUnderReplicated: Bool { self.isLeader && self.inSyncCount < self.replicaCount }
  }

  public struct LogDirectory: Sendable {
    public var path: String
    public var hasFailed: Bool
    /// Nil if the disk does not say.
    public var totalByteCount: Int64?
    public var usableByteCount: Int64?
    public var flushDurations: DurationHistogram
    public var writeAheadByteCount: Int
    public var commitLatencies: [CommitStage: DurationHistogram]
  }

  public var partitions: [Partition]
  /// Partitions that belong here and could not be opened.
  public var offlineCount: Int
  /// Logs that wait to be created or deleted.
  public var pendingLogCount: Int
  public var directories: [LogDirectory]
  public var traffic: TrafficMeasures
  /// Fetches that wait for records.
  public var waitingFetchCount: Int
}

extension BrokerMeasures.Partition {
  init(_ partition: Partition) {
    self = partition.state.withLock { state in
      let leads = state.replica.isActiveLeader
      return BrokerMeasures.Partition(
        name: partition.topicPartition, isLeader: leads, inSyncCount: leads ? state.replica.leader.inSyncCount : 0,
        replicaCount: state.replica.leader.replicaCount, isUnderMinInSync: leads && state.replica.leader.isUnderMinInSync,
        logStartOffset: state.log.logStartOffset, highWatermark: state.highWatermark, logEndOffset: state.log.logEndOffset,
        byteCount: state.log.byteCount, storedByteCount: state.log.storedByteCount,
        isAtMinInSync: leads && state.replica.leader.inSyncCount == state.replica.leader.minInSyncReplicas)
    }
  }
}

extension ServedDirectory {
  var measures: BrokerMeasures.LogDirectory {
    let space = try? self.store.space()
    return BrokerMeasures.LogDirectory(
      path: self.path, hasFailed: self.health.hasFailed, totalByteCount: space?.totalByteCount, usableByteCount: space?.usableByteCount,
      flushDurations: self.syncer.durations, writeAheadByteCount: self.syncer.writeAheadByteCount,
      commitLatencies: self.commitLatencies.histograms)
  }
}
