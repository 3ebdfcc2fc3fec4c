/// Kafka's API keys by the names of Apache Kafka 4.4, those that it no longer serves included, and those of `apusOnly`.
///
/// Which of them a node serves, and in which versions, is the node's to say (ApiVersions).
public enum ApiKey: Int16, Sendable, Hashable, CaseIterable {
  case produce = 0
  case fetch = 1
  case listOffsets = 2
  case metadata = 3
  case leaderAndIsr = 4
  case stopReplica = 5
  case updateMetadata = 6
  case controlledShutdown = 7
  case offsetCommit = 8
  case offsetFetch = 9
  case findCoordinator = 10
  case joinGroup = 11
  case heartbeat = 12
  case leaveGroup = 13
  case syncGroup = 14
  case describeGroups = 15
  case listGroups = 16
  case saslHandshake = 17
  case apiVersions = 18
  case createTopics = 19
  case deleteTopics = 20
  case deleteRecords = 21
  case initProducerId = 22
  case offsetForLeaderEpoch = 23
  case addPartitionsToTxn = 24
  case addOffsetsToTxn = 25
  case endTxn = 26
  case writeTxnMarkers = 27
  case txnOffsetCommit = 28
  case describeAcls = 29
  case createAcls = 30
  case deleteAcls = 31
  case describeConfigs = 32
  case alterConfigs = 33
  case alterReplicaLogDirs = 34
  case describeLogDirs = 35
  case saslAuthenticate = 36
  case createPartitions = 37
  case createDelegationToken = 38
  case renewDelegationToken = 39
  case expireDelegationToken = 40
  case describeDelegationToken = 41
  case deleteGroups = 42
  case electLeaders = 43
  case incrementalAlterConfigs = 44
  case alterPartitionReassignments = 45
  case listPartitionReassignments = 46
  case offsetDelete = 47
  case describeClientQuotas = 48
  case alterClientQuotas = 49
  case describeUserScramCredentials = 50
  case alterUserScramCredentials = 51
  case vote = 52
  case beginQuorumEpoch = 53
  case endQuorumEpoch = 54
  case describeQuorum = 55
  case alterPartition = 56
  case updateFeatures = 57
  case envelope = 58
  case fetchSnapshot = 59
  case describeCluster = 60
  case describeProducers = 61
  case brokerRegistration = 62
  case brokerHeartbeat = 63
  case unregisterBroker = 64
  case describeTransactions = 65
  case listTransactions = 66
  case allocateProducerIds = 67
  case consumerGroupHeartbeat = 68
  case consumerGroupDescribe = 69
  case controllerRegistration = 70
  case getTelemetrySubscriptions = 71
  case pushTelemetry = 72
  case assignReplicasToDirs = 73
  case listConfigResources = 74
  case describeTopicPartitions = 75
  case shareGroupHeartbeat = 76
  case shareGroupDescribe = 77
  case shareFetch = 78
  case shareAcknowledge = 79
  case addRaftVoter = 80
  case removeRaftVoter = 81
  case updateRaftVoter = 82
  case initializeShareGroupState = 83
  case readShareGroupState = 84
  case writeShareGroupState = 85
  case deleteShareGroupState = 86
  case readShareGroupStateSummary = 87
  case streamsGroupHeartbeat = 88
  case streamsGroupDescribe = 89
  case describeShareGroupOffsets = 90
  case alterShareGroupOffsets = 91
  case deleteShareGroupOffsets = 92
  case getReplicaLogInfo = 93
  case unregisterController = 94
  case alterMirror = 1000
  case describeMirrors = 1001
  case verifyMirror = 1002

  /// Other brokers may use these numbers for something else.
  public static let apusOnly: [ApiKey] = [.getReplicaLogInfo, .alterMirror, .describeMirrors, .verifyMirror]

  /// The first version with compact lengths and tagged fields (KIP-482), in the message and in its header; nil if none has them.
  public var firstFlexibleVersion: Int16? {
    switch self {
    case .alterPartitionReassignments, .listPartitionReassignments, .describeUserScramCredentials, .alterUserScramCredentials, .vote,
      .describeQuorum, .alterPartition, .updateFeatures, .envelope, .fetchSnapshot, .describeCluster, .describeProducers,
      .brokerRegistration, .brokerHeartbeat, .unregisterBroker, .describeTransactions, .listTransactions, .allocateProducerIds,
      .consumerGroupHeartbeat, .consumerGroupDescribe, .controllerRegistration, .getTelemetrySubscriptions, .pushTelemetry,
      .assignReplicasToDirs, .listConfigResources, .describeTopicPartitions, .shareGroupHeartbeat, .shareGroupDescribe, .shareFetch,
      .shareAcknowledge, .addRaftVoter, .removeRaftVoter, .updateRaftVoter, .initializeShareGroupState, .readShareGroupState,
      .writeShareGroupState, .deleteShareGroupState, .readShareGroupStateSummary, .streamsGroupHeartbeat, .streamsGroupDescribe,
      .describeShareGroupOffsets, .alterShareGroupOffsets, .deleteShareGroupOffsets, .getReplicaLogInfo, .unregisterController,
      .alterMirror, .describeMirrors, .verifyMirror: 0
    case .writeTxnMarkers, .incrementalAlterConfigs, .describeClientQuotas, .alterClientQuotas, .beginQuorumEpoch, .endQuorumEpoch: 1
    case .stopReplica, .deleteRecords, .initProducerId, .describeAcls, .createAcls, .deleteAcls, .alterConfigs, .alterReplicaLogDirs,
      .describeLogDirs, .saslAuthenticate, .createPartitions, .createDelegationToken, .renewDelegationToken, .expireDelegationToken,
      .describeDelegationToken, .deleteGroups, .electLeaders: 2
    case .controlledShutdown, .findCoordinator, .listGroups, .apiVersions, .addPartitionsToTxn, .addOffsetsToTxn, .endTxn,
      .txnOffsetCommit: 3
    case .leaderAndIsr, .heartbeat, .leaveGroup, .syncGroup, .deleteTopics, .offsetForLeaderEpoch, .describeConfigs: 4
    case .describeGroups, .createTopics: 5
    case .listOffsets, .updateMetadata, .offsetFetch, .joinGroup: 6
    case .offsetCommit: 8
    case .produce, .metadata: 9
    case .fetch: 12
    case .saslHandshake, .offsetDelete: nil
    }
  }

  /// Whether `version` of this API is flexible.
  public func isFlexible(_ version: Int16) -> Bool { self.firstFlexibleVersion.map { version >= $0 } ?? false }

  /// Kafka's name: `OffsetForLeaderEpoch`.
  public var name: String {
    let name = String(describing: self)
    return name.prefix(1).uppercased() + name.dropFirst()
  }
}
