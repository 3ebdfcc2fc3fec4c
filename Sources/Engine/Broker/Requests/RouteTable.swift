import AccessControl
import Base
import Environment
import Wire

/// What each kind of listener serves, and so what ApiVersions lists there: an API is here when every listed version works, and not
/// before. Clients use whatever is listed.
final class RouteTable: Sendable {
  private typealias Entry = Route

  private let entries: [Entry]
  private let byKey: [Entry?]

  init() {
    self.entries = Self.makeEntries()
    var byKey = [Entry?](repeating: nil, count: Int(self.entries.map { $0.key.rawValue }.max() ?? 0) + 1)
    for entry in self.entries {
      invariant(byKey[Int(entry.key.rawValue)] == nil, "an API has two routes")
      byKey[Int(entry.key.rawValue)] = entry
    }
    self.byKey = byKey
  }

  subscript(key: Int16) -> Route? { self.byKey.indices.contains(Int(key)) ? self.byKey[Int(key)] : nil }

  func served(on role: ListenerRole) -> [Route] { self.entries.filter { $0.isServed(on: role) } }

  /// In the order of the ApiVersions response. A handler's arguments are the role's APIs, the request context and the request.
  private static func makeEntries() -> [Entry] {
    [
      // Kafka 4 tells 0 as well, though it refuses v0 to v2: librdkafka takes a higher minimum for a broker without produce (KIP-896).
      Entry(
        ProduceRequest.self, requires: .inHandler("WRITE on the transactional ID if a batch is transactional; WRITE on each topic"),
        advertisedMin: 0, broker: { $0.handleProduce($1, $2) }),
      Entry(
        FetchRequest.self, requires: .inHandler("Consumers: READ on each topic. Replicas: CLUSTER_ACTION on the cluster"),
        broker: { $0.handleFetch($1, $2) }, controller: { $0.raft.handleFetch($1, $2) }),
      Entry(ListOffsetsRequest.self, requires: .inHandler("DESCRIBE on each topic"), broker: { $0.offsets.handleListOffsets($1, $2) }),
      Entry(
        MetadataRequest.self, requires: .inHandler("DESCRIBE on each topic; to create one automatically, CREATE on it or on the cluster"),
        broker: { $0.handleMetadata($1, $2) }),
      Entry(
        OffsetCommitRequest.self, requires: .group(.read, { $0.groupId }, inHandler: "READ on each topic"),
        broker: { $0.committedOffsets.handleOffsetCommit($1, $2) }),
      Entry(
        OffsetFetchRequest.self, requires: .inHandler("DESCRIBE on each group; DESCRIBE on each topic"),
        broker: { $0.committedOffsets.handleOffsetFetch($1, $2) }),
      Entry(
        FindCoordinatorRequest.self,
        requires: .inHandler("DESCRIBE on each group or transactional ID. Share coordinators: CLUSTER_ACTION on the cluster"),
        broker: { $0.findCoordinator.handleFindCoordinator($1, $2) }),
      Entry(JoinGroupRequest.self, requires: .group(.read, { $0.groupId }), broker: { $0.classicGroups.handleJoinGroup($1, $2) }),
      Entry(HeartbeatRequest.self, requires: .group(.read, { $0.groupId }), broker: { $0.classicGroups.handleHeartbeat($1, $2) }),
      Entry(LeaveGroupRequest.self, requires: .group(.read, { $0.groupId }), broker: { $0.classicGroups.handleLeaveGroup($1, $2) }),
      Entry(SyncGroupRequest.self, requires: .group(.read, { $0.groupId }), broker: { $0.classicGroups.handleSyncGroup($1, $2) }),
      Entry(
        DescribeGroupsRequest.self, requires: .inHandler("DESCRIBE on each group"), broker: { $0.groupAdmin.handleDescribeGroups($1, $2) }),
      Entry(
        ListGroupsRequest.self, requires: .inHandler("DESCRIBE on the cluster or on each group"),
        broker: { $0.groupAdmin.handleListGroups($1, $2) }),
      Entry(SaslHandshakeRequest.self, requires: .open, broker: { SaslApis.reject($1, $2) }, controller: { SaslApis.reject($1, $2) }),
      Entry(
        ApiVersionsRequest.self, requires: .open, broker: { $0.handleApiVersions($1, $2) },
        controller: { $0.common.apiVersions.handleApiVersions($1, $2) }),
      Entry(
        forwarding: CreateTopicsRequest.self,
        requires: .inHandler("CREATE on the cluster or on each topic; DESCRIBE_CONFIGS on a topic to see its configs"),
        timeoutMs: { $0.timeoutMs }, intercept: { $0.topicCreator.intercept($1, $2) },
        controller: { $0.topics.handleCreateTopics($1, $2) }),
      Entry(
        forwarding: DeleteTopicsRequest.self, requires: .inHandler("DELETE on the cluster or on each topic"), timeoutMs: { $0.timeoutMs },
        controller: { $0.topics.handleDeleteTopics($1, $2) }),
      Entry(
        DeleteRecordsRequest.self, requires: .inHandler("DELETE on each topic"), broker: { $0.deleteRecords.handleDeleteRecords($1, $2) }),
      Entry(
        InitProducerIdRequest.self,
        requires: .inHandler("WRITE on the transactional ID. Without one: IDEMPOTENT_WRITE on the cluster or WRITE on any topic"),
        broker: { $0.initProducerID.handleInitProducerId($1, $2) }),
      Entry(
        OffsetForLeaderEpochRequest.self, requires: .inHandler("CLUSTER_ACTION on the cluster or DESCRIBE on each topic"),
        broker: { $0.offsets.handleOffsetForLeaderEpoch($1, $2) }),
      Entry(
        AddPartitionsToTxnRequest.self,
        requires: .inHandler("WRITE on the transactional ID and on each topic. From version 4: CLUSTER_ACTION on the cluster"),
        broker: { $0.transactions.handleAddPartitionsToTxn($1, $2) }),
      Entry(
        AddOffsetsToTxnRequest.self, requires: .transaction(id: { $0.transactionalId }, group: { $0.groupId }),
        broker: { $0.transactions.handleAddOffsetsToTxn($1, $2) }),
      Entry(EndTxnRequest.self, requires: .transaction(id: { $0.transactionalId }), broker: { $0.transactions.handleEndTxn($1, $2) }),
      Entry(
        WriteTxnMarkersRequest.self, requires: .cluster(.clusterAction, or: .alter),
        broker: { $0.markerWriter.handleWriteTxnMarkers($1, $2) }),
      Entry(
        TxnOffsetCommitRequest.self,
        requires: .transaction(id: { $0.transactionalId }, group: { $0.groupId }, inHandler: "READ on each topic"),
        broker: { $0.txnOffsetCommit.handleTxnOffsetCommit($1, $2) }),
      Entry(
        DescribeAclsRequest.self, requires: .cluster(.describe), broker: { $0.common.securityDescribe.handleDescribeAcls($1, $2) },
        controller: { $0.handleDescribeAcls($1, $2) }),
      Entry(forwarding: CreateAclsRequest.self, requires: .cluster(.alter), controller: { $0.securityAlter.handleCreateAcls($1, $2) }),
      Entry(forwarding: DeleteAclsRequest.self, requires: .cluster(.alter), controller: { $0.securityAlter.handleDeleteAcls($1, $2) }),
      Entry(
        DescribeConfigsRequest.self, requires: .inHandler("DESCRIBE_CONFIGS on each topic or group, or on the cluster for other resources"),
        broker: { $0.common.configs.handleDescribeConfigs($1, $2) }, controller: { $0.handleDescribeConfigs($1, $2) }),
      Entry(
        forwarding: AlterConfigsRequest.self,
        requires: .inHandler("ALTER_CONFIGS on each topic or group, or on the cluster for other resources"),
        intercept: { $0.localConfigs.intercept($1, $2) }, controller: { $0.alterConfigs.handleAlterConfigs($1, $2) }),
      Entry(AlterReplicaLogDirsRequest.self, requires: .cluster(.alter), broker: { $0.logDirs.handleAlterReplicaLogDirs($1, $2) }),
      Entry(DescribeLogDirsRequest.self, requires: .cluster(.describe), broker: { $0.logDirs.handleDescribeLogDirs($1, $2) }),
      Entry(SaslAuthenticateRequest.self, requires: .open, broker: { SaslApis.reject($1, $2) }, controller: { SaslApis.reject($1, $2) }),
      Entry(
        forwarding: CreatePartitionsRequest.self, requires: .inHandler("ALTER on each topic"), timeoutMs: { $0.timeoutMs },
        controller: { $0.topics.handleCreatePartitions($1, $2) }),
      Entry(
        forwarding: CreateDelegationTokenRequest.self, requires: .inHandler("For another owner: CREATE_TOKENS on that user"),
        intercept: { DelegationTokenPermissions.rejects($1, $2, checksTypes: true) }, controller: { $0.tokens.handleCreate($1, $2) }),
      Entry(
        forwarding: RenewDelegationTokenRequest.self, requires: .inHandler("None, but only the owner and the renewers may"),
        intercept: { DelegationTokenPermissions.rejects($1, $2) }, controller: { $0.tokens.handleRenew($1, $2) }),
      Entry(
        forwarding: ExpireDelegationTokenRequest.self, requires: .inHandler("None, but only the owner and the renewers may"),
        intercept: { DelegationTokenPermissions.rejects($1, $2) }, controller: { $0.tokens.handleExpire($1, $2) }),
      Entry(
        DescribeDelegationTokenRequest.self,
        requires: .inHandler("For the tokens of others: DESCRIBE on each delegation token, or DESCRIBE_TOKENS on its owner"),
        broker: { $0.common.describeTokens.handleDescribe($1, $2) }, controller: { $0.common.describeTokens.handleDescribe($1, $2) }),
      Entry(DeleteGroupsRequest.self, requires: .inHandler("DELETE on each group"), broker: { $0.groupAdmin.handleDeleteGroups($1, $2) }),
      Entry(
        forwarding: ElectLeadersRequest.self, requires: .cluster(.alter), timeoutMs: { $0.timeoutMs },
        controller: { $0.partitionAdmin.handleElectLeaders($1, $2) }),
      Entry(
        forwarding: IncrementalAlterConfigsRequest.self,
        requires: .inHandler("As AlterConfigs. Log levels on a controller listener: CLUSTER_ACTION on the cluster"),
        intercept: { $0.localConfigs.intercept($1, $2) }, controller: { $0.alterConfigs.handleIncrementalAlterConfigs($1, $2) }),
      Entry(
        forwarding: AlterPartitionReassignmentsRequest.self, requires: .cluster(.alter), timeoutMs: { $0.timeoutMs },
        controller: { $0.partitionAdmin.handleAlterPartitionReassignments($1, $2) }),
      Entry(
        forwarding: ListPartitionReassignmentsRequest.self, requires: .cluster(.describe), timeoutMs: { $0.timeoutMs },
        controller: { $0.partitionAdmin.handleListPartitionReassignments($1, $2) }),
      Entry(
        OffsetDeleteRequest.self, requires: .group(.delete, { $0.groupId }, inHandler: "READ on each topic"),
        broker: { $0.committedOffsets.handleOffsetDelete($1, $2) }),
      Entry(
        DescribeClientQuotasRequest.self, requires: .cluster(.describeConfigs),
        broker: { $0.common.securityDescribe.handleDescribeClientQuotas($1, $2) }),
      Entry(
        forwarding: AlterClientQuotasRequest.self, requires: .cluster(.alterConfigs),
        controller: { $0.securityAlter.handleAlterClientQuotas($1, $2) }),
      Entry(
        DescribeUserScramCredentialsRequest.self, requires: .cluster(.describe),
        broker: { $0.common.securityDescribe.handleDescribeUserScramCredentials($1, $2) },
        controller: { $0.handleDescribeUserScramCredentials($1, $2) }),
      Entry(
        forwarding: AlterUserScramCredentialsRequest.self, requires: .cluster(.alter),
        controller: { $0.securityAlter.handleAlterUserScramCredentials($1, $2) }),
      Entry(VoteRequest.self, requires: .cluster(.clusterAction), controller: { $0.raft.handleVote($1, $2) }),
      Entry(BeginQuorumEpochRequest.self, requires: .cluster(.clusterAction), controller: { $0.raft.handleBeginQuorumEpoch($1, $2) }),
      Entry(EndQuorumEpochRequest.self, requires: .cluster(.clusterAction), controller: { $0.raft.handleEndQuorumEpoch($1, $2) }),
      Entry(
        forwarding: DescribeQuorumRequest.self, requires: .cluster(.describe), controller: { $0.quorumAdmin.handleDescribeQuorum($1, $2) }),
      Entry(AlterPartitionRequest.self, requires: .cluster(.clusterAction), controller: { $0.replicaState.handleAlterPartition($1, $2) }),
      Entry(
        forwarding: UpdateFeaturesRequest.self, requires: .cluster(.alter), timeoutMs: { $0.timeoutMs },
        controller: { $0.features.handleUpdateFeatures($1, $2) }),
      Entry(EnvelopeRequest.self, requires: .cluster(.clusterAction), controller: { $0.handleEnvelope($1, $2) }),
      // Of Apus: tools read the metadata log from any node.
      Entry(
        FetchSnapshotRequest.self, requires: .inHandler("Clients: as for the metadata log. Replicas: CLUSTER_ACTION on the cluster"),
        broker: { $0.common.metadataLog.handleSnapshotFetch($1, $2) }, controller: { $0.raft.handleFetchSnapshot($1, $2) }),
      Entry(
        DescribeClusterRequest.self,
        requires: .inHandler(
          "Broker listeners: none; for rates and client metrics, DESCRIBE on the cluster, topic or group. "
            + "Controller listeners and the audit log: ALTER on the cluster"),
        broker: { $0.handleDescribeCluster($1, $2) }, controller: { $0.cluster.handleDescribeCluster($1, $2) }),
      Entry(
        DescribeProducersRequest.self, requires: .inHandler("READ on each topic"),
        broker: { $0.transactionAdmin.handleDescribeProducers($1, $2) }),
      Entry(
        BrokerRegistrationRequest.self, requires: .cluster(.clusterAction),
        controller: { $0.registrations.handleBrokerRegistration($1, $2) }),
      Entry(BrokerHeartbeatRequest.self, requires: .cluster(.clusterAction), controller: { $0.heartbeats.handleBrokerHeartbeat($1, $2) }),
      Entry(
        forwarding: UnregisterBrokerRequest.self, requires: .cluster(.alter),
        controller: { $0.registrations.handleUnregisterBroker($1, $2) }),
      Entry(
        DescribeTransactionsRequest.self, requires: .inHandler("DESCRIBE on each transactional ID; DESCRIBE on each topic"),
        broker: { $0.transactionAdmin.handleDescribeTransactions($1, $2) }),
      Entry(
        ListTransactionsRequest.self, requires: .inHandler("DESCRIBE on each transactional ID"),
        broker: { $0.transactionAdmin.handleListTransactions($1, $2) }),
      Entry(
        AllocateProducerIdsRequest.self, requires: .cluster(.clusterAction),
        controller: { $0.registrations.handleAllocateProducerIds($1, $2) }),
      Entry(GetTelemetrySubscriptionsRequest.self, requires: .open, broker: { $0.telemetry.handleGetSubscriptions($1, $2) }),
      Entry(PushTelemetryRequest.self, requires: .open, broker: { $0.telemetry.handlePush($1, $2) }),
      Entry(
        ListConfigResourcesRequest.self, requires: .cluster(.describeConfigs),
        broker: { $0.common.configs.handleListConfigResources($1, $2) }),
      Entry(
        ConsumerGroupHeartbeatRequest.self, requires: .group(.read, { $0.groupId }, inHandler: "DESCRIBE on each subscribed topic"),
        broker: { $0.consumerGroups.handleConsumerGroupHeartbeat($1, $2) }),
      Entry(
        ConsumerGroupDescribeRequest.self, requires: .inHandler("DESCRIBE on each group; DESCRIBE on each topic"),
        broker: { $0.consumerGroups.handleConsumerGroupDescribe($1, $2) }),
      Entry(
        ControllerRegistrationRequest.self, requires: .cluster(.clusterAction),
        controller: { $0.registrations.handleControllerRegistration($1, $2) }),
      Entry(
        AssignReplicasToDirsRequest.self, requires: .cluster(.clusterAction),
        controller: { $0.replicaState.handleAssignReplicasToDirs($1, $2) }),
      Entry(
        DescribeTopicPartitionsRequest.self, requires: .inHandler("DESCRIBE on each topic"),
        broker: { $0.topicPartitions.handleDescribeTopicPartitions($1, $2) }),
      Entry(
        ShareGroupHeartbeatRequest.self, requires: .group(.read, { $0.groupId }, inHandler: "DESCRIBE on each subscribed topic"),
        broker: { $0.shares.groups.handleHeartbeat($1, $2) }),
      Entry(
        ShareGroupDescribeRequest.self, requires: .inHandler("DESCRIBE on each group; DESCRIBE on each topic"),
        broker: { $0.shares.groups.handleDescribe($1, $2) }),
      Entry(
        ShareFetchRequest.self, requires: .group(.read, { $0.groupId ?? "" }, inHandler: "READ on each topic"),
        broker: { $0.handleShareFetch($1, $2) }),
      Entry(
        ShareAcknowledgeRequest.self, requires: .group(.read, { $0.groupId ?? "" }, inHandler: "READ on each topic"),
        broker: { $0.shares.fetch.handleShareAcknowledge($1, $2) }),
      Entry(forwarding: AddRaftVoterRequest.self, requires: .cluster(.alter), controller: { $0.quorumAdmin.handleAddRaftVoter($1, $2) }),
      Entry(
        forwarding: RemoveRaftVoterRequest.self, requires: .cluster(.alter), controller: { $0.quorumAdmin.handleRemoveRaftVoter($1, $2) }),
      Entry(UpdateRaftVoterRequest.self, requires: .cluster(.clusterAction), controller: { $0.raft.handleUpdateRaftVoter($1, $2) }),
      Entry(InitializeShareGroupStateRequest.self, requires: .cluster(.clusterAction), broker: { $0.shares.handleState($1, $2) }),
      Entry(ReadShareGroupStateRequest.self, requires: .cluster(.clusterAction), broker: { $0.shares.handleState($1, $2) }),
      Entry(WriteShareGroupStateRequest.self, requires: .cluster(.clusterAction), broker: { $0.shares.handleState($1, $2) }),
      Entry(DeleteShareGroupStateRequest.self, requires: .cluster(.clusterAction), broker: { $0.shares.handleState($1, $2) }),
      Entry(ReadShareGroupStateSummaryRequest.self, requires: .cluster(.clusterAction), broker: { $0.shares.handleSummary($1, $2) }),
      Entry(
        DescribeShareGroupOffsetsRequest.self, requires: .inHandler("DESCRIBE on each group; DESCRIBE on each topic"),
        broker: { $0.shares.describeOffsets.handle($1, $2) }),
      Entry(
        AlterShareGroupOffsetsRequest.self, requires: .group(.read, { $0.groupId }, inHandler: "READ on each topic"),
        broker: { $0.shares.groups.handleAlterOffsets($1, $2) }),
      Entry(
        DeleteShareGroupOffsetsRequest.self, requires: .group(.delete, { $0.groupId }, inHandler: "READ on each topic"),
        broker: { $0.shares.groups.handleDeleteOffsets($1, $2) }),
      Entry(
        GetReplicaLogInfoRequest.self, requires: .cluster(.clusterAction),
        broker: { $0.replicaLogInfo.handleGetReplicaLogInfo($1, $2) }),
      Entry(
        forwarding: AlterMirrorRequest.self, requires: .inHandler("ALTER on the cluster. Brokers: CLUSTER_ACTION on the cluster"),
        intercept: { $0.mirrors.intercept($1, $2) }, controller: { $0.mirrors.handle($1, $2) }),
      Entry(DescribeMirrorsRequest.self, requires: .cluster(.describe, or: .clusterAction), broker: { $0.mirrors.handleDescribe($1, $2) }),
      Entry(VerifyMirrorRequest.self, requires: .cluster(.alter), broker: { $0.mirrors.handleVerify($1, $2) }),
      Entry(
        forwarding: UnregisterControllerRequest.self, requires: .cluster(.alter),
        controller: { $0.registrations.handleUnregisterController($1, $2) }),
    ]
  }
}
