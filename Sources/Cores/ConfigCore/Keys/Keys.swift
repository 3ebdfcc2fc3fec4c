/// Every declared key, by subject. Code names a key only through these constants.
public enum Keys {
  public static let node: NodeKeys = NodeKeys()
  public static let cluster: ClusterKeys = ClusterKeys()
  public static let leaderPolicy: LeaderPolicyKeys = LeaderPolicyKeys()
  public static let repair: RepairKeys = RepairKeys()
  public static let network: NetworkKeys = NetworkKeys()
  public static let console: ConsoleKeys = ConsoleKeys()
  public static let monitoring: MonitoringKeys = MonitoringKeys()
  public static let audit: AuditKeys = AuditKeys()
  public static let requests: RequestKeys = RequestKeys()
  public static let log: LogKeys = LogKeys()
  public static let tiering: TieringKeys = TieringKeys()
  public static let replication: ReplicationKeys = ReplicationKeys()
  public static let groups: GroupCoordinatorKeys = GroupCoordinatorKeys()
  public static let shares: ShareKeys = ShareKeys()
  public static let transactions: TransactionKeys = TransactionKeys()
  public static let ssl: SSLKeys = SSLKeys()
  public static let sasl: SASLKeys = SASLKeys()
  public static let tokens: DelegationTokenKeys = DelegationTokenKeys()
  public static let access: AccessKeys = AccessKeys()
  public static let unused: UnusedKeys = UnusedKeys()

  public static let topic: TopicKeys = TopicKeys()
  public static let group: GroupKeys = GroupKeys()
  public static let clientMetrics: ClientMetricsKeys = ClientMetricsKeys()

  static var brokerGroups: [any KeyGroup] {
    [
      self.node, self.cluster, self.leaderPolicy, self.network, self.console, self.requests, self.log, self.replication, self.groups,
      self.monitoring, self.repair, self.audit,
      self.shares, self.transactions, self.ssl, self.sasl, self.access, self.tokens, self.tiering, self.unused,
    ]
  }
}

/// A class whose stored properties are the keys of one subject.
public protocol KeyGroup: AnyObject, Sendable {}

extension KeyGroup {
  /// In the order of their declarations. Reflection finds them, so there is no second list to keep complete. Keep the result: this is slow.
  public var keys: [any ConfigKey] { Mirror(reflecting: self).children.compactMap { $0.value as? any ConfigKey } }
}
