import AuditedRequests
import Auditing
import Testing
import Wire

@Suite struct AuditedApisTests {
  private let reads: [ApiKey] = [
    .listOffsets, .offsetFetch, .findCoordinator, .describeGroups, .listGroups, .apiVersions, .offsetForLeaderEpoch, .describeAcls,
    .describeConfigs, .describeLogDirs, .describeDelegationToken, .listPartitionReassignments, .describeClientQuotas,
    .describeUserScramCredentials, .describeQuorum, .fetchSnapshot, .describeCluster, .describeProducers, .describeTransactions,
    .listTransactions, .consumerGroupDescribe, .listConfigResources, .describeTopicPartitions, .shareGroupDescribe, .streamsGroupDescribe,
    .describeShareGroupOffsets, .describeMirrors, .verifyMirror,
  ]
  /// As logins, topic access, automatic creations or the request inside.
  private let recordedOtherwise: [ApiKey] = [.saslHandshake, .saslAuthenticate, .produce, .fetch, .shareFetch, .metadata, .envelope]
  private let ofApplications: [ApiKey] = [
    .joinGroup, .heartbeat, .syncGroup, .addPartitionsToTxn, .addOffsetsToTxn, .endTxn, .txnOffsetCommit, .consumerGroupHeartbeat,
    .getTelemetrySubscriptions, .pushTelemetry, .shareGroupHeartbeat, .shareAcknowledge, .streamsGroupHeartbeat,
  ]
  private let betweenNodes: [ApiKey] = [
    .leaderAndIsr, .stopReplica, .updateMetadata, .controlledShutdown, .vote, .beginQuorumEpoch, .endQuorumEpoch, .alterPartition,
    .brokerRegistration, .brokerHeartbeat, .allocateProducerIds, .controllerRegistration, .assignReplicasToDirs, .updateRaftVoter,
    .initializeShareGroupState, .readShareGroupState, .writeShareGroupState, .deleteShareGroupState, .readShareGroupStateSummary,
    .getReplicaLogInfo,
  ]

  @Test func everyApiIsClassified() {
    let exempt: [ApiKey] = self.reads + self.recordedOtherwise + self.ofApplications + self.betweenNodes
    for key in ApiKey.allCases {
      let (found, expected): (ApiKey?, ApiKey?) = (AuditedApis.request(key)?.apiKey, exempt.contains(key) ? nil : key)
      #expect(found == expected, "add \(key.name) either to AuditedApis or to a list above")
      if found != nil { #expect(AuditOperations.isKnown(key.name), "add \(key.name) to AuditOperations") }
    }
  }
}
