/// The names of the operations that lines can have.
public enum AuditOperations {
  /// `apus audit` rejects a filter that matches none of these, so add each new operation.
  public static let names: [String] = [
    "AddPartitions", "AddRaftVoter", "AlterClientQuotas", "AlterConfigs", "AlterMirror", "AlterPartitionReassignments",
    "AlterReplicaLogDirs", "AlterShareGroupOffsets", "AlterUserScramCredentials", "AutoCreateTopic", "CancelDecommission", "ChangePassword",
    "ConfigureTopic", "CreateAcl", "CreateAcls", "CreateDelegationToken", "CreatePartitions", "CreateTopic", "CreateTopics", "CreateUser",
    "DeleteAcl", "DeleteAcls", "DeleteGroup", "DeleteGroups", "DeleteOffsets", "DeleteRecords", "DeleteSchemaContext",
    "DeleteSchemaVersion", "DeleteShareGroupOffsets", "DeleteSubject", "DeleteSubjectConfig", "DeleteSubjectMode", "DeleteTopic",
    "DeleteTopics", "DeleteUser", "ElectLeader", "ElectLeaders", "ElectUncleanLeaders", "EmptyTopic", "EndMaintenance",
    "ExpireDelegationToken", "Fetch", "IncrementalAlterConfigs", "InitProducerId", "LeaveGroup", "LinesDropped", "LinesRemoved", "Login",
    "Metadata", "OffsetCommit", "OffsetCommitsOmitted", "OffsetDelete", "Produce", "Reauthenticate", "RegisterSchema", "RemoveRaftVoter",
    "RenewDelegationToken", "ResendRecord", "ResetOffsets", "SetQuotas", "SetSubjectConfig", "SetSubjectMode", "ShareFetch", "Start",
    "StartDecommission", "StartMaintenance", "StartUnaudited", "Stop", "Subscribe", "UnregisterBroker", "UnregisterController",
    "Unsubscribe", "UpdateFeatures", "WriteTxnMarkers",
  ]

  /// What the commands and the console call these requests.
  private static let aliases: [String: String] = [
    "OffsetCommit": "resetoffsets", "OffsetCommitsOmitted": "resetoffsets", "AlterShareGroupOffsets": "resetoffsets",
    "OffsetDelete": "deleteoffsets", "DeleteShareGroupOffsets": "deleteoffsets",
  ]

  /// The operations whose lines a search without `--kind` would miss.
  private static let byKind: [(kind: AuditKind, names: [String])] = [
    (.logins, ["Login", "Reauthenticate"]), (.access, ["Fetch", "InitProducerId", "Metadata", "Produce", "ShareFetch"]),
    (.node, ["LinesDropped", "LinesRemoved", "Start", "StartUnaudited", "Stop"]),
  ]

  /// The kinds, beyond the default ones, that have lines for `filter`.
  public static func furtherKinds(for filter: String) -> [AuditKind] {
    Self.byKind.filter { !filter.isEmpty && $0.names.contains { Self.matches($0, filter: filter) } }.map { $0.kind }
  }

  public static func isKnown(_ filter: String) -> Bool { Self.names.contains { Self.matches($0, filter: filter) } }

  /// Ignores case, hyphens and underscores.
  static func matches(_ name: String, filter: String) -> Bool {
    let part: String = filter.lowercased().filter { $0 != "-" && $0 != "_" }
    return part.isEmpty || name.lowercased().contains(part) || Self.aliases[name, default: ""].contains(part)
  }
}
