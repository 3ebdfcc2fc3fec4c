import Base
import Environment
import Wire

/// What each kind of listener serves, and so what ApiVersions lists there: an API is here when every listed version works, and not
/// before. Clients use whatever is listed.
final class RouteTable<Env: Environment>: Sendable {
  private typealias Entry = Route<Env>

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

  subscript(key: Int16) -> Route<Env>? { self.byKey.indices.contains(Int(key)) ? self.byKey[Int(key)] : nil }

  func served(on role: ListenerRole) -> [Route<Env>] { self.entries.filter { $0.isServed(on: role) } }

  /// In the order of the ApiVersions response. A handler's arguments are the role's APIs, the request context and the request.
  private static func makeEntries() -> [Entry] {
    [
      // Kafka 4 tells 0 as well, though it refuses v0 to v2: librdkafka takes a higher minimum for a broker without produce (KIP-896).
      Entry(ProduceRequest.self, advertisedMin: 0, broker: { $0.produce.handleProduce($1, $2) }),
      Entry(FetchRequest.self, broker: { $0.fetch.handleFetch($1, $2) }, controller: { $0.raft.handleFetch($1, $2) }),
      Entry(ListOffsetsRequest.self, broker: { $0.offsets.handleListOffsets($1, $2) }),
      Entry(MetadataRequest.self, broker: { $0.topicMetadata.handleMetadata($1, $2) }),
      Entry(OffsetCommitRequest.self, broker: { $0.committedOffsets.handleOffsetCommit($1, $2) }),
      Entry(OffsetFetchRequest.self, broker: { $0.committedOffsets.handleOffsetFetch($1, $2) }),
      Entry(FindCoordinatorRequest.self, broker: { $0.findCoordinator.handleFindCoordinator($1, $2) }),
      Entry(JoinGroupRequest.self, broker: { $0.classicGroups.handleJoinGroup($1, $2) }),
      Entry(HeartbeatRequest.self, broker: { $0.classicGroups.handleHeartbeat($1, $2) }),
      Entry(LeaveGroupRequest.self, broker: { $0.classicGroups.handleLeaveGroup($1, $2) }),
      Entry(SyncGroupRequest.self, broker: { $0.classicGroups.handleSyncGroup($1, $2) }),
      Entry(DescribeGroupsRequest.self, broker: { $0.groupAdmin.handleDescribeGroups($1, $2) }),
      Entry(ListGroupsRequest.self, broker: { $0.groupAdmin.handleListGroups($1, $2) }),
      Entry(
        ApiVersionsRequest.self, broker: { $0.common.apiVersions.handleApiVersions($1, $2) },
        controller: { $0.common.apiVersions.handleApiVersions($1, $2) }),
      Entry(
        forwarding: CreateTopicsRequest.self, timeoutMs: { $0.timeoutMs }, intercept: { $0.topicCreator.intercept($1, $2) },
        controller: { $0.topics.handleCreateTopics($1, $2) }),
      Entry(forwarding: DeleteTopicsRequest.self, timeoutMs: { $0.timeoutMs }, controller: { $0.topics.handleDeleteTopics($1, $2) }),
      Entry(DeleteRecordsRequest.self, broker: { $0.deleteRecords.handleDeleteRecords($1, $2) }),
      Entry(InitProducerIdRequest.self, broker: { $0.initProducerID.handleInitProducerId($1, $2) }),
      Entry(OffsetForLeaderEpochRequest.self, broker: { $0.offsets.handleOffsetForLeaderEpoch($1, $2) }),
      Entry(AddPartitionsToTxnRequest.self, broker: { $0.transactions.handleAddPartitionsToTxn($1, $2) }),
      Entry(AddOffsetsToTxnRequest.self, broker: { $0.transactions.handleAddOffsetsToTxn($1, $2) }),
      Entry(EndTxnRequest.self, broker: { $0.transactions.handleEndTxn($1, $2) }),
      Entry(WriteTxnMarkersRequest.self, broker: { $0.markerWriter.handleWriteTxnMarkers($1, $2) }),
      Entry(TxnOffsetCommitRequest.self, broker: { $0.txnOffsetCommit.handleTxnOffsetCommit($1, $2) }),
      Entry(
        DescribeConfigsRequest.self, broker: { $0.common.configs.handleDescribeConfigs($1, $2) },
        controller: { $0.handleDescribeConfigs($1, $2) }),
      Entry(forwarding: AlterConfigsRequest.self, controller: { $0.alterConfigs.handleAlterConfigs($1, $2) }),
      Entry(AlterReplicaLogDirsRequest.self, broker: { $0.logDirs.handleAlterReplicaLogDirs($1, $2) }),
      Entry(DescribeLogDirsRequest.self, broker: { $0.logDirs.handleDescribeLogDirs($1, $2) }),
      Entry(
        forwarding: CreatePartitionsRequest.self, timeoutMs: { $0.timeoutMs }, controller: { $0.topics.handleCreatePartitions($1, $2) }),
      Entry(DeleteGroupsRequest.self, broker: { $0.groupAdmin.handleDeleteGroups($1, $2) }),
      Entry(
        forwarding: ElectLeadersRequest.self, timeoutMs: { $0.timeoutMs }, controller: { $0.partitionAdmin.handleElectLeaders($1, $2) }),
      Entry(
        forwarding: IncrementalAlterConfigsRequest.self, intercept: { $0.alterLoggers.intercept($1, $2) },
        controller: { $0.alterConfigs.handleIncrementalAlterConfigs($1, $2) }),
      Entry(
        forwarding: AlterPartitionReassignmentsRequest.self, timeoutMs: { $0.timeoutMs },
        controller: { $0.partitionAdmin.handleAlterPartitionReassignments($1, $2) }),
      Entry(
        forwarding: ListPartitionReassignmentsRequest.self, timeoutMs: { $0.timeoutMs },
        controller: { $0.partitionAdmin.handleListPartitionReassignments($1, $2) }),
      Entry(OffsetDeleteRequest.self, broker: { $0.committedOffsets.handleOffsetDelete($1, $2) }),
      Entry(VoteRequest.self, controller: { $0.raft.handleVote($1, $2) }),
      Entry(BeginQuorumEpochRequest.self, controller: { $0.raft.handleBeginQuorumEpoch($1, $2) }),
      Entry(EndQuorumEpochRequest.self, controller: { $0.raft.handleEndQuorumEpoch($1, $2) }),
      Entry(forwarding: DescribeQuorumRequest.self, controller: { $0.quorumAdmin.handleDescribeQuorum($1, $2) }),
      Entry(AlterPartitionRequest.self, controller: { $0.replicaState.handleAlterPartition($1, $2) }),
      Entry(forwarding: UpdateFeaturesRequest.self, timeoutMs: { $0.timeoutMs }, controller: { $0.features.handleUpdateFeatures($1, $2) }),
      Entry(EnvelopeRequest.self, controller: { $0.handleEnvelope($1, $2) }),
      // Of Apus: tools read the metadata log from any node.
      Entry(
        FetchSnapshotRequest.self, broker: { $0.common.metadataLog.handleSnapshotFetch($1, $2) },
        controller: { $0.raft.handleFetchSnapshot($1, $2) }),
      Entry(
        DescribeClusterRequest.self, broker: { $0.cluster.handleDescribeCluster($1, $2) },
        controller: { $0.cluster.handleDescribeCluster($1, $2) }),
      Entry(DescribeProducersRequest.self, broker: { $0.transactionAdmin.handleDescribeProducers($1, $2) }),
      Entry(BrokerRegistrationRequest.self, controller: { $0.registrations.handleBrokerRegistration($1, $2) }),
      Entry(BrokerHeartbeatRequest.self, controller: { $0.heartbeats.handleBrokerHeartbeat($1, $2) }),
      Entry(forwarding: UnregisterBrokerRequest.self, controller: { $0.registrations.handleUnregisterBroker($1, $2) }),
      Entry(DescribeTransactionsRequest.self, broker: { $0.transactionAdmin.handleDescribeTransactions($1, $2) }),
      Entry(ListTransactionsRequest.self, broker: { $0.transactionAdmin.handleListTransactions($1, $2) }),
      Entry(AllocateProducerIdsRequest.self, controller: { $0.registrations.handleAllocateProducerIds($1, $2) }),
      Entry(ListConfigResourcesRequest.self, broker: { $0.common.configs.handleListConfigResources($1, $2) }),
      Entry(ConsumerGroupHeartbeatRequest.self, broker: { $0.consumerGroups.handleConsumerGroupHeartbeat($1, $2) }),
      Entry(ConsumerGroupDescribeRequest.self, broker: { $0.consumerGroups.handleConsumerGroupDescribe($1, $2) }),
      Entry(ControllerRegistrationRequest.self, controller: { $0.registrations.handleControllerRegistration($1, $2) }),
      Entry(AssignReplicasToDirsRequest.self, controller: { $0.replicaState.handleAssignReplicasToDirs($1, $2) }),
      Entry(DescribeTopicPartitionsRequest.self, broker: { $0.topicMetadata.handleDescribeTopicPartitions($1, $2) }),
      Entry(forwarding: AddRaftVoterRequest.self, controller: { $0.quorumAdmin.handleAddRaftVoter($1, $2) }),
      Entry(forwarding: RemoveRaftVoterRequest.self, controller: { $0.quorumAdmin.handleRemoveRaftVoter($1, $2) }),
      Entry(UpdateRaftVoterRequest.self, controller: { $0.raft.handleUpdateRaftVoter($1, $2) }),
      Entry(GetReplicaLogInfoRequest.self, isPrivate: true, broker: { $0.replicaLogInfo.handleGetReplicaLogInfo($1, $2) }),
    ]
  }
}
