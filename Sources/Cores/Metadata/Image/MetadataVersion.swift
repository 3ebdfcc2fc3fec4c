import Model

/// Levels of the feature `metadata.version`: which records the metadata log may hold, and in which versions.
public enum MetadataVersion {
  public static let feature = "metadata.version"
  /// 3.7-IV2, the oldest with log directory ids (KIP-858).
  public static let minimum: Int16 = 17
  /// 4.0-IV1, the oldest whose partition records have an ELR (KIP-966). Only a cluster that came from Kafka can be below it.
  public static let eligibleLeaderReplicas: Int16 = 23
  /// 4.2-IV1. A new cluster begins with it, so that earlier releases of Apus can join and Kafka 4.2 can take over.
  public static let initial: Int16 = 29
  /// 4.3-IV0, from which on a broker's registration lists its cordoned log directories (KIP-1066).
  public static let cordonedDirectories: Int16 = 30
  /// 4.4-IV1, from which on the host of an ACL may be a CIDR range (KIP-1276).
  public static let aclHostRanges: Int16 = 32
  /// 4.4-IV2, from which on a controller can be unregistered (KIP-1312).
  public static let controllerUnregistration: Int16 = 33
  /// 4.4-IV2, that of Kafka 4.4.
  public static let latest: Int16 = 33
  /// 3.7-IV0, from which on controllers register (KIP-919).
  public static let controllerRegistration: Int16 = 15
  /// What this version of Apus works with.
  public static let supported = BrokerRegistration.FeatureRange(name: feature, versions: minimum...latest)

  /// The lowest level to which a cluster at `level` can return. Below it, nodes could join that cannot read its log.
  static func lowestDowngrade(from level: Int16) -> Int16 {
    [self.controllerUnregistration, self.aclHostRanges, self.cordonedDirectories].first { $0 <= level } ?? self.eligibleLeaderReplicas
  }

  /// The lowest level that no Kafka before `release` can run.
  static func first(ofKafka release: String) -> Int16 { release == "4.3" ? 30 : release == "4.4" ? 31 : .max }
}

extension MetadataImage {
  /// The error for something that the cluster can do only from `level` on.
  func metadataVersionError(_ subject: String, needs level: Int16) -> ApiError {
    let command: String = "`apus cluster features --upgrade \(MetadataVersion.feature)=\(level)`"
    return ApiError(
      .unsupportedVersion,
      "\(subject) needs \(MetadataVersion.feature) \(level), and the cluster has \(self.metadataVersion). "
        + "\(self.isAdopted ? "Finalize the migration" : "Upgrade every node"), then run \(command), which cannot be undone.")
  }
}

/// Levels of the feature `eligible.leader.replicas.version`: 1 keeps an ELR for each partition (KIP-966), 0 does not.
public enum EligibleLeaderReplicasVersion {
  public static let feature = "eligible.leader.replicas.version"
  public static let latest: Int16 = 1
  public static let supported = BrokerRegistration.FeatureRange(name: feature, versions: 0...latest)
}

/// Levels of the feature `transaction.version`: from 2 on producers get a new epoch with each transaction (KIP-890), if they can.
public enum TransactionVersion {
  public static let feature = "transaction.version"
  public static let latest: Int16 = 2
  public static let supported = BrokerRegistration.FeatureRange(name: feature, versions: 0...latest)
}

/// It is not among `SupportedFeatures`: it is the quorum's, not the metadata's.
extension KRaftVersion {
  public static let supported = BrokerRegistration.FeatureRange(
    name: feature, versions: staticVoters.rawValue...dynamicVoters.rawValue)
}

/// What this version of Apus works with, as a broker registers it.
public enum SupportedFeatures {
  /// In the order of their names.
  public static let all = [
    MigrationVersion.supported, MirrorVersion.supported, RacksVersion.supported, SchemasVersion.supported, SecurityVersion.supported,
    TieringVersion.supported, EligibleLeaderReplicasVersion.supported,
    GroupFeatures.consumer, MetadataVersion.supported, GroupFeatures.share, GroupFeatures.streams, TransactionVersion.supported,
  ]
  public static func range(_ name: String) -> ClosedRange<Int16>? { self.all.first { $0.name == name }?.versions }
}
