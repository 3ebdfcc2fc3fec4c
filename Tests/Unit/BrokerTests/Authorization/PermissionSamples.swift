import AccessControl
import Broker
import Model
import NIOCore
import Wire

/// A request that names real resources, and the least permissions that Kafka requires for it, in the order of its checks.
struct PermissionSample {
  let request: any ApiRequest
  let grants: [Grant]
  let key: ApiKey
  let versions: ClosedRange<Int16>
  /// Nil: every kind of listener that serves the API.
  let role: ListenerRole?
  /// The error of a denial, if it is not that of the resource type.
  let error: ErrorCode?

  init<Request: ApiRequest>(
    _ request: Request, _ grants: Grant..., versions: ClosedRange<Int16>? = nil, role: ListenerRole? = nil, error: ErrorCode? = nil
  ) {
    (self.request, self.grants, self.key) = (request, grants, Request.apiKey)
    (self.versions, self.role, self.error) = (versions ?? Request.supportedVersions, role, error)
  }
}

extension AuthorizedNode {
  func samples() throws -> [PermissionSample] {
    try self.dataSamples() + self.groupSamples() + self.transactionSamples() + self.configSamples() + self.clusterSamples()
      + self.shareSamples()
  }

  private func dataSamples() throws -> [PermissionSample] {
    let (topic, id) = (Self.topic, self.topicID)
    var follower = fetchRequest(topic, from: 0, topicID: id)
    (follower.replicaId, follower.replicaState.replicaId) = (2, 2)
    let view = fetchRequest(TopicName.clusterMetadata, from: 0, topicID: .metadataTopic)
    var replica = view
    (replica.replicaId, replica.replicaState.replicaId) = (2, 2)
    // Not a client's form, although it names no replica.
    var unnamed = view
    (unnamed.clusterId, unnamed.sessionEpoch) = (self.node.broker.clusterID, 1)
    return [
      .init(produceRequest(topic, try batch(["new"]), topicID: id), .topic(.write)),
      .init(produceRequest("missing", try batch(["new"])), .topic(.write, "missing"), versions: 3...12),
      .init(fetchRequest(topic, from: 0, topicID: id), .topic(.read), role: .broker),
      .init(fetchRequest("missing", from: 0), .topic(.read, "missing"), versions: 4...12, role: .broker),
      .init(follower, .cluster(.clusterAction), role: .broker, error: .topicAuthorizationFailed),
      .init(view, .cluster(.clusterAction)),
      .init(replica, .cluster(.clusterAction), role: .controller),
      .init(unnamed, .cluster(.clusterAction), role: .controller),
      .init(FetchSnapshotRequest(replicaId: -1), .cluster(.clusterAction)),
      .init(FetchSnapshotRequest(replicaId: 2), .cluster(.clusterAction)),
      .init(ListOffsetsRequest(replicaId: -1, topics: [.init(name: topic, partitions: [.init(timestamp: -1)])]), .topic(.describe)),
      .init(
        ListOffsetsRequest(replicaId: 2, topics: [.init(name: topic, partitions: [.init(timestamp: -1)])]), .cluster(.clusterAction),
        error: .topicAuthorizationFailed),
      .init(OffsetForLeaderEpochRequest(topics: [.init(topic: topic, partitions: [.init()])]), .topic(.describe)),
      .init(MetadataRequest(topics: nil)),
      .init(MetadataRequest(topics: [.init(name: topic)]), .topic(.describe)),
      .init(MetadataRequest(topics: [.init(topicId: id, name: nil)]), .topic(.describe), versions: 12...13),
      .init(MetadataRequest(topics: [.init(name: "new")]), .topic(.describe, "new"), .topic(.create, "new")),
      .init(DescribeTopicPartitionsRequest(responsePartitionLimit: 1)),
      .init(DescribeTopicPartitionsRequest(topics: [.init(name: topic)]), .topic(.describe)),
      .init(DescribeProducersRequest(topics: [.init(name: topic, partitionIndexes: [0])]), .topic(.read)),
      .init(DeleteRecordsRequest(topics: [.init(name: topic, partitions: [.init(offset: 1)])], timeoutMs: 1_000), .topic(.delete)),
      .init(
        CreateTopicsRequest(topics: [.init(name: "new", numPartitions: 1, replicationFactor: 1)]), .topic(.create, "new"),
        .topic(.describeConfigs, "new")),
      .init(CreatePartitionsRequest(topics: [.init(name: topic, count: 2, assignments: nil)], timeoutMs: 1_000), .topic(.alter)),
      .init(DeleteTopicsRequest(topics: [.init(topicId: id)], topicNames: [topic], timeoutMs: 1_000), .topic(.delete)),
    ]
  }

  private func shareSamples() -> [PermissionSample] {
    let (topic, id, group) = (Self.topic, self.topicID, "queue")
    let read = Grant(operation: .read, type: .group, name: group)
    let describe = Grant(operation: .describe, type: .group, name: group)
    let state: [any ApiRequest] = [
      InitializeShareGroupStateRequest(groupId: group, topics: [.init(topicId: id, partitions: [.init()])]),
      ReadShareGroupStateRequest(groupId: group, topics: [.init(topicId: id, partitions: [.init()])]),
      WriteShareGroupStateRequest(groupId: group, topics: [.init(topicId: id, partitions: [.init()])]),
      DeleteShareGroupStateRequest(groupId: group, topics: [.init(topicId: id, partitions: [.init()])]),
      ReadShareGroupStateSummaryRequest(groupId: group, topics: [.init(topicId: id, partitions: [.init()])]),
    ]
    var samples: [PermissionSample] = [
      .init(FindCoordinatorRequest(keyType: 2, coordinatorKeys: ["\(group):\(id):0"]), .cluster(.clusterAction), versions: 6...6),
      .init(ShareGroupHeartbeatRequest(groupId: group, memberId: "m", subscribedTopicNames: [topic]), read, .topic(.describe)),
      .init(ShareGroupDescribeRequest(groupIds: [group]), describe),
      .init(ShareFetchRequest(groupId: group, memberId: "m", topics: [.init(topicId: id, partitions: [.init()])]), read, .topic(.read)),
      .init(ShareAcknowledgeRequest(groupId: group, memberId: "m"), read),
      .init(
        DescribeShareGroupOffsetsRequest(groups: [.init(groupId: group, topics: [.init(topicName: topic, partitions: [0])])]), describe,
        .topic(.describe)),
      .init(AlterShareGroupOffsetsRequest(groupId: group, topics: [.init(topicName: topic, partitions: [.init()])]), read, .topic(.read)),
      .init(DeleteShareGroupOffsetsRequest(groupId: group), Grant(operation: .delete, type: .group, name: group)),
    ]
    for request in state { samples.append(PermissionSample(request, .cluster(.clusterAction))) }
    return samples
  }

  private func groupSamples() -> [PermissionSample] {
    let (topic, id, group) = (Self.topic, self.topicID, Self.group)
    let offsets = OffsetFetchRequest(
      groupId: group, topics: [.init(name: topic, partitionIndexes: [0])],
      groups: [.init(groupId: group, topics: [.init(name: topic, topicId: id, partitionIndexes: [0])])])
    let heartbeat = ConsumerGroupHeartbeatRequest(
      groupId: group, memberId: "m", rebalanceTimeoutMs: 1_000, subscribedTopicNames: [topic], topicPartitions: [])
    return [
      .init(FindCoordinatorRequest(key: group, coordinatorKeys: [group]), .group(.describe)),
      .init(Self.commit([topic], offset: 7, id: id), .group(.read), .topic(.read)),
      .init(offsets, .group(.describe), .topic(.describe)),
      .init(OffsetDeleteRequest(groupId: group, topics: [.init(name: topic, partitions: [.init()])]), .group(.delete), .topic(.read)),
      .init(JoinGroupRequest(groupId: group, sessionTimeoutMs: 10_000, protocolType: "p", protocols: [.init(name: "a")]), .group(.read)),
      .init(SyncGroupRequest(groupId: group), .group(.read)),
      .init(HeartbeatRequest(groupId: group), .group(.read)),
      .init(LeaveGroupRequest(groupId: group), .group(.read)),
      .init(DescribeGroupsRequest(groups: [group]), .group(.describe)),
      .init(ListGroupsRequest()),
      .init(DeleteGroupsRequest(groupsNames: [group]), .group(.delete)),
      .init(heartbeat, .group(.read), .topic(.describe)),
      .init(ConsumerGroupDescribeRequest(groupIds: [group]), .group(.describe)),
    ]
  }

  private func transactionSamples() throws -> [PermissionSample] {
    let (topic, group, id, producer) = (Self.topic, Self.group, Self.transaction, self.producerID)
    let records = try batch(["new"], producer: producer, epoch: 0, sequence: 0, isTransactional: true)
    var produce = produceRequest(topic, records, topicID: self.topicID)
    produce.transactionalId = id
    let markers = WriteTxnMarkersRequest(markers: [.init(producerId: producer, topics: [.init(name: topic, partitionIndexes: [0])])])
    let commit = TxnOffsetCommitRequest(
      transactionalId: id, groupId: group, producerId: producer,
      topics: [.init(name: topic, topicId: self.topicID, partitions: [.init(committedOffset: 7)])])
    return [
      .init(produce, .transaction(.write), .topic(.write)),
      .init(FindCoordinatorRequest(key: id, keyType: 1, coordinatorKeys: [id]), .transaction(.describe), versions: 1...6),
      .init(InitProducerIdRequest(transactionalId: id, transactionTimeoutMs: 1_000), .transaction(.write)),
      .init(InitProducerIdRequest(transactionalId: nil), .cluster(.idempotentWrite)),
      .init(InitProducerIdRequest(transactionalId: nil), .topic(.write), error: .clusterAuthorizationFailed),
      .init(self.addPartitions([topic]), .transaction(.write), .topic(.write), versions: 0...3),
      .init(AddPartitionsToTxnRequest(transactions: [.init(transactionalId: id)]), .cluster(.clusterAction), versions: 4...5),
      .init(AddOffsetsToTxnRequest(transactionalId: id, producerId: producer, groupId: group), .transaction(.write), .group(.read)),
      .init(commit, .transaction(.write), .group(.read), .topic(.read)),
      .init(EndTxnRequest(transactionalId: id, producerId: producer), .transaction(.write)),
      .init(markers, .cluster(.clusterAction)),
      .init(markers, .cluster(.alter)),
      .init(DescribeTransactionsRequest(transactionalIds: [id]), .transaction(.describe)),
      .init(ListTransactionsRequest()),
    ]
  }

  private func configSamples() -> [PermissionSample] {
    let loggers = IncrementalAlterConfigsRequest(resources: [.init(resourceType: 8, resourceName: "1")])
    var samples: [PermissionSample] = [
      .init(loggers, .cluster(.alterConfigs), role: .broker),
      .init(loggers, .cluster(.clusterAction), role: .controller),
      .init(DescribeConfigsRequest(resources: [.init(resourceType: 8, resourceName: "1")]), .cluster(.describeConfigs)),
      .init(ListConfigResourcesRequest(), .cluster(.describeConfigs)),
    ]
    let resources: [(Int8, String, Grant)] = [
      (2, Self.topic, .topic(.alterConfigs)), (32, Self.group, .group(.alterConfigs)), (4, "1", .cluster(.alterConfigs)),
      (16, "metrics", .cluster(.alterConfigs)),
    ]
    for (type, name, alter) in resources {
      let describe = Grant(operation: .describeConfigs, type: alter.type, name: alter.name)
      // Only topics have this key. For the others, authorization must come before validation.
      let (key, value) = ("retention.ms", "86400000")
      samples += [
        .init(DescribeConfigsRequest(resources: [.init(resourceType: type, resourceName: name)]), describe),
        .init(
          AlterConfigsRequest(resources: [.init(resourceType: type, resourceName: name, configs: [.init(name: key, value: value)])]),
          alter),
        .init(
          IncrementalAlterConfigsRequest(resources: [
            .init(resourceType: type, resourceName: name, configs: [.init(name: key, value: value)])
          ]), alter),
      ]
    }
    return samples
  }

  private func clusterSamples() -> [PermissionSample] {
    let topic = Self.topic
    let acl = CreateAclsRequest.AclCreation(
      resourceType: 2, resourceName: "*", principal: "User:*", host: "*", operation: 2, permissionType: 3)
    let key = ByteBuffer(repeating: 1, count: 32)
    let alter: [any ApiRequest] = [
      CreateAclsRequest(creations: [acl]),
      DeleteAclsRequest(filters: [.init(resourceTypeFilter: 2, resourceNameFilter: topic, operation: 1, permissionType: 1)]),
      AlterUserScramCredentialsRequest(upsertions: [.init(name: "u", mechanism: 1, iterations: 4_096, salt: key, saltedPassword: key)]),
      AlterReplicaLogDirsRequest(dirs: [.init(path: "/data", topics: [.init(name: topic, partitions: [0])])]),
      ElectLeadersRequest(topicPartitions: [.init(topic: topic, partitions: [0])]),
      AlterPartitionReassignmentsRequest(topics: [.init(name: topic, partitions: [.init(replicas: [1])])]),
      UpdateFeaturesRequest(), UnregisterBrokerRequest(brokerId: 1), AddRaftVoterRequest(), RemoveRaftVoterRequest(),
      UnregisterControllerRequest(controllerId: 9),
    ]
    let describe: [any ApiRequest] = [
      DescribeAclsRequest(), DescribeUserScramCredentialsRequest(), DescribeLogDirsRequest(topics: nil),
      ListPartitionReassignmentsRequest(), DescribeQuorumRequest(),
    ]
    let deletion = TestNode.frame(DeleteTopicsRequest(topics: [.init(name: topic)], timeoutMs: 1_000))
    let nodesOnly: [any ApiRequest] = [
      VoteRequest(), BeginQuorumEpochRequest(), EndQuorumEpochRequest(), UpdateRaftVoterRequest(), AlterPartitionRequest(brokerId: 1),
      BrokerRegistrationRequest(brokerId: 2, clusterId: self.node.broker.clusterID), BrokerHeartbeatRequest(brokerId: 1, wantFence: true),
      AllocateProducerIdsRequest(brokerId: 1), ControllerRegistrationRequest(), AssignReplicasToDirsRequest(brokerId: 1),
      GetReplicaLogInfoRequest(topicPartitions: [.init(topicId: self.topicID, partitions: [0])]),
      EnvelopeRequest(requestData: deletion, requestPrincipal: anonymousPrincipalData, clientHostAddress: ByteBuffer(bytes: [1, 1, 1, 1])),
    ]
    let tokens: [any ApiRequest] = [
      CreateDelegationTokenRequest(), RenewDelegationTokenRequest(), ExpireDelegationTokenRequest(), DescribeDelegationTokenRequest(),
    ]
    let quota = AlterClientQuotasRequest.EntryData(
      entity: [.init(entityType: "user", entityName: "u")], ops: [.init(key: "producer_byte_rate", value: 1)])
    var samples: [PermissionSample] = [
      .init(AlterClientQuotasRequest(entries: [quota]), .cluster(.alterConfigs)),
      .init(DescribeClientQuotasRequest(), .cluster(.describeConfigs)),
      .init(DescribeClusterRequest(), role: .broker),
      .init(DescribeClusterRequest(activity: ActivityQuery.applications.rawValue), .cluster(.describe), role: .broker),
      .init(AlterMirrorRequest(name: "m"), .cluster(.alter)),
      .init(AlterMirrorRequest(name: "m", operation: 18), .cluster(.clusterAction)),
      .init(DescribeMirrorsRequest(), .cluster(.describe)),
      .init(VerifyMirrorRequest(), .cluster(.alter)),
      .init(GetTelemetrySubscriptionsRequest()),
      .init(PushTelemetryRequest(), error: .invalidRequest),
      .init(DescribeClusterRequest(endpointType: 2), .cluster(.alter), role: .controller),
      .init(ApiVersionsRequest(clientSoftwareName: "apus", clientSoftwareVersion: "0")),
      .init(SaslHandshakeRequest(), error: .illegalSaslState),
      .init(SaslAuthenticateRequest(), error: .illegalSaslState),
    ]
    for request in alter { samples.append(PermissionSample(request, .cluster(.alter))) }
    for request in describe { samples.append(PermissionSample(request, .cluster(.describe))) }
    for request in nodesOnly { samples.append(PermissionSample(request, .cluster(.clusterAction))) }
    for request in tokens { samples.append(PermissionSample(request, error: .delegationTokenAuthDisabled)) }
    return samples
  }
}

/// `User:ANONYMOUS` in an envelope, as Apus 0.1.0 sends it.
let anonymousPrincipalData: ByteBuffer = ByteBuffer(string: "\0\0\u{5}User\u{A}ANONYMOUS\0\0")
