import Auditing
import Wire

/// Which APIs the audit log records. `AuditedApisTests` fails for an API that is neither here nor in its lists of exemptions.
public enum AuditedApis {
  /// Applications also send some of these requests, and must not displace the changes.
  public static func kind(_ key: ApiKey) -> AuditKind {
    key == .initProducerId ? .access : key == .offsetCommit || key == .leaveGroup ? .offsets : .changes
  }

  public static func request(_ key: ApiKey) -> (any AuditedRequest.Type)? {
    switch key {
    case .addRaftVoter: AddRaftVoterRequest.self
    case .alterClientQuotas: AlterClientQuotasRequest.self
    case .alterConfigs: AlterConfigsRequest.self
    case .alterMirror: AlterMirrorRequest.self
    case .alterPartitionReassignments: AlterPartitionReassignmentsRequest.self
    case .alterReplicaLogDirs: AlterReplicaLogDirsRequest.self
    case .alterShareGroupOffsets: AlterShareGroupOffsetsRequest.self
    case .alterUserScramCredentials: AlterUserScramCredentialsRequest.self
    case .createAcls: CreateAclsRequest.self
    case .createDelegationToken: CreateDelegationTokenRequest.self
    case .createPartitions: CreatePartitionsRequest.self
    case .createTopics: CreateTopicsRequest.self
    case .deleteAcls: DeleteAclsRequest.self
    case .deleteGroups: DeleteGroupsRequest.self
    case .deleteRecords: DeleteRecordsRequest.self
    case .deleteShareGroupOffsets: DeleteShareGroupOffsetsRequest.self
    case .deleteTopics: DeleteTopicsRequest.self
    case .electLeaders: ElectLeadersRequest.self
    case .expireDelegationToken: ExpireDelegationTokenRequest.self
    case .incrementalAlterConfigs: IncrementalAlterConfigsRequest.self
    case .initProducerId: InitProducerIdRequest.self
    case .leaveGroup: LeaveGroupRequest.self
    case .offsetCommit: OffsetCommitRequest.self
    case .offsetDelete: OffsetDeleteRequest.self
    case .removeRaftVoter: RemoveRaftVoterRequest.self
    case .renewDelegationToken: RenewDelegationTokenRequest.self
    case .unregisterBroker: UnregisterBrokerRequest.self
    case .unregisterController: UnregisterControllerRequest.self
    case .updateFeatures: UpdateFeaturesRequest.self
    case .writeTxnMarkers: WriteTxnMarkersRequest.self
    default: nil
    }
  }
}
