import ConfigCore

// A value here applies to all topics. It must be valid in any combination with the others. If it lets a topic delete or rewrite records, or
// fails a client's request, `TopicPins` must override it for the topics of the other checkers.
extension ChangeTable {
  static func makeBrokerRows() -> [(name: String, row: Row)] {
    var table = Builder()
    Self.addTopicDefaults(to: &table)
    Self.addBrokerSettings(to: &table)
    Self.addListenerSettings(to: &table)
    Self.addUnusedSettings(to: &table)
    return table.rows
  }

  private static func addTopicDefaults(to table: inout Builder) {
    let topic: TopicKeys = Keys.topic
    table.add(names: [topic.minInSyncReplicas.brokerName, topic.flushPolicy.brokerName], .step)

    table.add(names: [topic.segmentBytes.brokerName], .values(["262144", "1048576"]))
    table.add(names: [topic.segmentMs.brokerName], .values(["3000", "20000"]))
    table.add(names: [topic.segmentJitterMs.brokerName], .values(["100", "1000"]))
    table.add(names: [topic.segmentIndexBytes.brokerName], .values(["1024", "65536"]))
    table.add(names: [topic.indexIntervalBytes.brokerName], .values(["0", "512", "16384"]))
    table.add(names: [topic.fileDeleteDelayMs.brokerName], .values(["500", "3000"]))
    table.add(names: [topic.segmentCompression.brokerName], .values(["none", "zstd"]))
    table.add(names: [topic.segmentZstdLevel.brokerName], .values(["-5", "3"]))
    table.add(names: [topic.segmentZstdFrameBytes.brokerName], .values(["1024", "4096"]))
    table.add(names: [topic.segmentZstdLagMs.brokerName], .values(["0", "300", "5000"]))
    table.add(
      names: [topic.compressionGzipLevel.brokerName, topic.compressionLz4Level.brokerName, topic.compressionZstdLevel.brokerName],
      .values(["1", "3"]))
    table.add(names: [topic.recordsValidation.brokerName], .values(["batch", "records"]))
    table.add(names: [topic.maxMessageBytes.brokerName], .values(["524288", "2097152"]))
    table.add(names: [topic.flushMessages.brokerName], .values(["5", "100"]))
    table.add(names: [topic.flushMs.brokerName], .values(["50", "1000"]))
    table.add(names: [topic.minCleanableDirtyRatio.brokerName], .values(["0.05", "0.6"]))
    table.add(names: [topic.remoteLogUploadIntervalMs.brokerName], .values(["500", "5000"]))

    table.add(names: [topic.messageTimestampBeforeMaxMs.brokerName], .harmless("It only rejects a batch before the append."))
    table.add(
      names: [
        topic.preallocate.brokerName, topic.maxDecompressedMessageBytes.brokerName, topic.remoteCopyLagBytes.brokerName,
        topic.remoteCopyLagMs.brokerName,
      ], .harmless(Self.noEffect))

    table.add(names: [topic.cleanupPolicy.brokerName], .values(["compact", "compact,delete"]))
    table.add(names: [topic.retentionMs.brokerName], .values(["2000", "1800000"]))
    table.add(names: [topic.retentionBytes.brokerName], .values(["4000"]))
    table.add(names: [topic.deleteRetentionMs.brokerName], .values(["0", "1000"]))
    table.add(names: [topic.minCompactionLagMs.brokerName], .values(["0", "5000"]))
    table.add(names: [topic.maxCompactionLagMs.brokerName], .values(["10000", "86400000"]))
    table.add(names: [topic.localRetentionMs.brokerName, topic.localRetentionBytes.brokerName], .values(["0", "1000"]))
    table.add(names: [topic.uncleanLeaderElectionEnable.brokerName, topic.segmentZstdRecompress.brokerName], .values(["false", "true"]))
    table.add(names: [topic.compressionType.brokerName], .values(["uncompressed", "gzip", "zstd"]))
    table.add(names: [topic.messageTimestampType.brokerName], .values(["CreateTime", "LogAppendTime"]))
    table.add(names: [topic.messageTimestampAfterMaxMs.brokerName], .values(["1000", "3600000"]))
    // The controller accepts more than one rack, and these names, only under the `racks` condition.
    table.add(names: [topic.minInSyncRacks.brokerName], .values(["1", "2", "3"]))
    table.add(names: [topic.leaderRacks.brokerName], .values(["", "a", "c,b"]))
  }

  private static func addBrokerSettings(to table: inout Builder) {
    let log: LogKeys = Keys.log
    table.add([log.cleanerEnable], .values(["false", "true"]))
    table.add([log.cleanerThreads], .values(["1", "2"]))
    table.add([log.cleanerBackoffMs], .values(["100", "3000"]))
    table.add([log.cleanerDedupeBufferSize], .values(["1048576", "2097152"]))
    table.add([log.cleanerIOBufferLoadFactor], .values(["0.1", "0.95"]))
    table.add([log.cleanerIOMaxBytesPerSecond], .values(["16384", "1048576"]))
    // One change can at most halve or double a thread count, and the nodes start with 1 to 3.
    table.add([log.numRecoveryThreadsPerDataDir, Keys.replication.numReplicaFetchers], .values(["1", "2"]))
    table.add([log.replicaAlterLogDirsIOMaxBytesPerSecond], .values(["65536", "1048576"]))
    table.add(
      [Keys.replication.leaderReplicationThrottledRate, Keys.replication.followerReplicationThrottledRate], .values(["65536", "1048576"]))

    let policy: LeaderPolicyKeys = Keys.leaderPolicy
    table.add([policy.slowBrokerDetectionEnable], .values(["false", "true"]))
    table.add([policy.slowBrokerDetectionMs], .values(["6000", "9000"]))
    table.add([policy.slowBrokerMinLatencyMs], .values(["25", "50"]))
    table.add([policy.balanceMode], .values(["count", "load"]))
    // `LeaderPolicyCheck` and `RackDrill` allow at most two.
    table.add([policy.balanceMaxMovesPerMinute, Keys.repair.maxPartitions], .values(["1", "2"]))

    let repair: RepairKeys = Keys.repair
    table.add([repair.maxFailedBrokers], .values(["1", "2"]))
    table.add([repair.throttledRate], .values(["262144", "10485760"]))
    table.add([repair.delayMs], .values(["-1", "300", "2000"]))
    // A scene fills a disk to 90%.
    table.add([repair.diskPercent], .values(["50", "95"]))
    table.add([Keys.cluster.racks], .harmless("It only decides whether a broker may register with a rack that is new to it."))
    table.add([Keys.node.cordonedLogDirs], .harmless("It only limits where new replicas are placed."))

    let tiering: TieringKeys = Keys.tiering
    table.add([tiering.copyMaxBytesPerSecond, tiering.fetchMaxBytesPerSecond], .values(["1048576", "10485760"]))
    table.add([tiering.listOffsetsRequestTimeoutMs], .values(["10000", "60000"]))
    table.add([tiering.claim], .elsewhere("The `recovery` load claims a prefix that two clusters dispute."))
    table.add([tiering.discardedTopics], .elsewhere("`SettingVarier` names live topics, whose objects must stay."))
    table.add([tiering.finishedRestore], .harmless("It only notes that users, quotas, group configs and ACLs were restored."))

    // Other producers could write duplicates, or leave a transaction hanging.
    table.add([Keys.requests.producerIDExpirationMs], .valuesOn(.defaultsWithoutIdempotence, ["1", "500", nil]))
    table.add([Keys.transactions.partitionVerificationEnable], .valuesOn(.defaultsWithoutTransactions, ["false", "false", "true"]))
    table.add([Keys.shares.deadLetterTopicPrefix], .values(["dlq", "other."]))
    table.add(
      [Keys.shares.deadLetterAutoCreate],
      .harmless("It only creates a missing dead-letter topic. Until that exists, the records stay unfinished."))
    table.add([Keys.cluster.usedSchemaIDs], .harmless("It only decides which ID the schema registry gives out after a loss of its topic."))
  }

  private static func addListenerSettings(to table: inout Builder) {
    let row: Row = .harmless("It only decides which connections are accepted, and as whom. The network faults cut and reset connections.")
    let network: NetworkKeys = Keys.network
    table.add([network.listeners, network.listenerSecurityProtocolMap], row)
    table.add([network.maxConnections, network.maxConnectionsPerIP, network.maxConnectionsPerIPOverrides], row)
    table.add([Keys.access.maxConnectionCreationRate, Keys.access.principalBuilderClass], row)
    table.add(names: ["listener.name.*"], row)

    let ssl: SSLKeys = Keys.ssl
    table.add([ssl.keystoreLocation, ssl.keystoreType, ssl.keystorePassword, ssl.keystoreKey, ssl.keystoreCertificateChain], row)
    table.add([ssl.truststoreLocation, ssl.truststoreType, ssl.truststorePassword, ssl.truststoreCertificates], row)
    table.add([ssl.certificateLocation, ssl.keyLocation, ssl.keyPassword, ssl.caLocation], row)
    table.add([ssl.protocolVersion, ssl.enabledProtocols, ssl.cipherSuites, ssl.clientAuth, ssl.engineFactoryClass], row)
    table.add([Keys.sasl.enabledMechanisms, Keys.sasl.jaasConfig, Keys.sasl.kerberosPrincipalToLocalRules], row)
  }

  private static func addUnusedSettings(to table: inout Builder) {
    let row: Row = .harmless(Self.noEffect)
    // Only the static value of these is used.
    let sasl: SASLKeys = Keys.sasl
    table.add([Keys.network.numNetworkThreads, Keys.access.configProviders, Keys.ssl.endpointIdentificationAlgorithm], row)
    table.add([sasl.mechanismInterBrokerProtocol, sasl.kerberosServiceName, sasl.kerberosMinTimeBeforeRelogin], row)
    table.add([sasl.kerberosTicketRenewWindowFactor, sasl.kerberosTicketRenewJitter], row)
    table.add(names: ["config.providers.*"], row)

    let unused: UnusedKeys = Keys.unused
    table.add([unused.backgroundThreads, unused.numIOThreads, unused.logCleanerIOBufferSize, unused.metricReporters], row)
    table.add([unused.remoteFetchMaxWaitMs, unused.remoteLogIndexFileCacheTotalSizeBytes, unused.remoteLogReaderThreads], row)
    table.add([unused.remoteLogManagerCopierThreadPoolSize, unused.remoteLogManagerExpirationThreadPoolSize], row)
    table.add([unused.remoteLogManagerFollowerThreadPoolSize, unused.saslKerberosKinitCmd], row)
    table.add([unused.saslLoginRefreshBufferSeconds, unused.saslLoginRefreshMinPeriodSeconds], row)
    table.add([unused.saslLoginRefreshWindowFactor, unused.saslLoginRefreshWindowJitter], row)
    table.add([unused.sslKeymanagerAlgorithm, unused.sslTrustmanagerAlgorithm], row)
    table.add([unused.sslProvider, unused.sslSecureRandomImplementation], row)
    table.add(names: ["rsm.config.*", "rlmm.config.*", "follower.fetch.last.tiered.offset.enable"], row)
    table.add(names: ["group.consumer.assignment.interval.ms", "group.consumer.assignor.offload.enable"], row)
    table.add(names: ["group.share.assignment.interval.ms", "group.share.assignor.offload.enable"], row)
    table.add(names: ["group.streams.assignment.interval.ms", "group.streams.assignor.offload.enable"], row)
    table.add(names: ["group.coordinator.cached.buffer.max.bytes", "share.coordinator.cached.buffer.max.bytes"], row)
  }
}
