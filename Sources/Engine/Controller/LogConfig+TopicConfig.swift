import ConfigCore
import LogCore

extension LogConfig {
  /// What a topic's configuration means for the log of a partition.
  ///
  /// - Parameter segmentJitter: this log's own, at most `segment.jitter.ms`.
  public init(_ config: TopicConfig, segmentJitter: Duration = .zero, producerIDExpiration: Duration) {
    let (compacts, deletes) = (config.cleanupPolicy.contains(.compact), config.cleanupPolicy.contains(.delete))
    self.init(
      segmentBytes: config.segmentBytes,
      // What is in the active segment is never compacted.
      segmentAge: compacts ? min(config.segmentAge, config.maxCompactionLag) : config.segmentAge, segmentJitter: segmentJitter,
      segmentIndexBytes: config.segmentIndexBytes, indexIntervalBytes: config.indexIntervalBytes,
      retentionBytes: deletes ? config.retentionBytes : nil, retentionAge: deletes ? config.retention : nil,
      compaction: compacts
        ? CompactionConfig(
          minDirtyRatio: config.minCleanableDirtyRatio, minLag: config.minCompactionLag, maxLag: config.maxCompactionLag,
          deleteRetention: config.deleteRetention) : nil,
      sealing: config.sealsSegments ? SealingConfig(config) : nil, fileDeleteDelay: config.fileDeleteDelay,
      producerIDExpiration: producerIDExpiration, holdsUnsyncedFiles: config.flushPolicy == .fsync)
    self.retainsFromArrival = config.retainsFromArrival
    self.timestampAfterMaxMs = config.timestampAfterMax.exactMilliseconds
    if self.retentionAge == config.mirroring?.sourceRetention { self.retentionAge = nil }
    if self.retentionBytes == config.mirroring?.sourceRetentionBytes { self.retentionBytes = nil }
    self.deletesRemoteLog = !config.isTiered && config.deletesRemoteOnDisable
    self.restoredPartitionCount = config.restoredPartitionCount < 0 ? .max : config.restoredPartitionCount
    if config.isBackedUp {
      self.backup = LogTiering(
        localBytes: nil, localAge: nil, copies: !config.remoteCopyIsDisabled, uploadInterval: config.remoteUploadInterval,
        restoreSource: config.restoreSource)
    }
    guard config.isTiered else { return }
    // A broker's static default escapes the controller's validation.
    self.compaction = nil
    self.tiering = LogTiering(
      localBytes: config.localRetentionBytes, localAge: config.localRetention, copies: !config.remoteCopyIsDisabled,
      uploadInterval: config.remoteUploadInterval, restoreSource: config.restoreSource)
  }
}

extension SealingConfig {
  fileprivate init(_ config: TopicConfig) {
    self.init(
      level: config.sealingLevel, frameByteCount: config.sealingFrameBytes,
      // The decompressed batches would count toward the limit, on every replica that copies them.
      recompresses: config.sealingRecompresses && config.retentionBytes == nil,
      lag: config.sealingLag,
      // A file takes whole blocks of the disk, so that a small one hardly shrinks.
      segmentByteCountMin: min(16 << 10, 4 * Int64(config.sealingFrameBytes)))
  }
}
