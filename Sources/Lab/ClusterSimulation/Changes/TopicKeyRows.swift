import ConfigCore

extension ChangeTable {
  static func makeTopicRows() -> [(name: String, row: Row)] {
    let topic: TopicKeys = Keys.topic
    var table = Builder()
    table.add([topic.minInSyncReplicas, topic.minInSyncRacks, topic.flushPolicy, topic.uncleanLeaderElectionEnable], .step)
    table.add([topic.cleanupPolicy, topic.retentionMs, topic.retentionBytes, topic.deleteRetentionMs, topic.minCompactionLagMs], .step)
    table.add([topic.messageTimestampType, topic.retentionFromArrival], .step)

    table.add([topic.segmentBytes], .values(["512", "2048", "16384"]))
    table.add([topic.internalSegmentBytes], .values(["1024", "4096"]))
    table.add([topic.segmentMs], .values(["300", "2000", "20000"]))
    table.add([topic.segmentJitterMs], .values(["100", "1000"]))
    table.add([topic.segmentIndexBytes], .values(["48", "1024"]))
    table.add([topic.indexIntervalBytes], .values(["0", "256", "4096"]))
    table.add([topic.fileDeleteDelayMs], .values(["0", "500", "5000"]))
    table.add([topic.segmentCompression], .values(["none", "zstd"]))
    table.add([topic.segmentZstdLevel], .values(["-5", "1", "3"]))
    table.add([topic.segmentZstdFrameBytes], .values(["1024", "4096"]))
    table.add([topic.segmentZstdLagMs], .values(["0", "300", "5000"]))
    // The leader compresses a batch once and keeps its timestamps, so all replicas store the same bytes.
    table.add([topic.compressionType], .values(["uncompressed", "gzip", "snappy", "lz4", "zstd"]))
    table.add([topic.compressionGzipLevel, topic.compressionLz4Level, topic.compressionZstdLevel], .values(["1", "3"]))
    table.add([topic.segmentZstdRecompress], .values(["false", "true"]))
    table.add([topic.messageTimestampAfterMaxMs], .values(["1000", "3600000"]))
    table.add([topic.recordsValidation], .values(["batch", "records"]))
    table.add([topic.maxMessageBytes], .values(["1024", "2097152"]))
    table.add([topic.flushMessages], .values(["1", "5", "100"]))
    table.add([topic.flushMs], .values(["0", "50", "1000"]))
    table.add([topic.minCleanableDirtyRatio], .values(["0.01", "0.5"]))
    // The controller rejects a value below `min.compaction.lag.ms`.
    table.add([topic.maxCompactionLagMs], .values(["10000", "86400000"]))
    table.add(
      [topic.leaderReplicationThrottledReplicas, topic.followerReplicationThrottledReplicas], .values(["*", "0:1,0:2", "0:3,0:4"]))
    // The controller accepts these racks only under the `racks` condition.
    table.add([topic.leaderRacks], .values(["", "a", "c,b"]))
    table.add([topic.remoteLogUploadIntervalMs], .values(["-1", "0", "1500"]))

    table.add([topic.localRetentionMs, topic.localRetentionBytes], .valuesOn(.tieredTopic, ["-2", "0", "700", nil, nil]))
    table.add([topic.errorsDeadletterqueueGroupEnable], .valuesOn(.deadLetterTopic, ["false", "true"]))

    table.add(
      [topic.remoteStorageEnable, topic.remoteLogDeleteOnDisable], .elsewhere("The `recovery` load turns tiering off and on again."))
    table.add([topic.remoteLogCopyDisable], .elsewhere("The `tiered-storage` condition sets it between the elections of `unclean`."))
    table.add([topic.remoteRestoreSource, topic.remoteRestorePartitions], .elsewhere("The `recovery` load restores topics from a backup."))

    table.add(
      [topic.keySchemaValidation, topic.keySchemaSubjects, topic.valueSchemaValidation, topic.valueSchemaSubjects],
      .harmless("It only rejects a batch before the append."))
    table.add([topic.messageTimestampBeforeMaxMs], .harmless("It only rejects a batch before the append."))
    table.add([topic.preallocate], .harmless("Segments grow as they are written, whatever the value."))
    table.add([topic.maxDecompressedMessageBytes, topic.remoteCopyLagBytes, topic.remoteCopyLagMs], .harmless(Self.noEffect))
    table.add(
      [topic.messageDownconversionEnable, topic.messageFormatVersion, topic.messageTimestampDifferenceMaxMs], .harmless(Self.noEffect))
    return table.rows
  }
}
