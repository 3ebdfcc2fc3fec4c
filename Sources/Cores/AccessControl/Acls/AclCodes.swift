import Model

/// A field of an ACL whose raw value is Kafka's code. Kafka's UNKNOWN (0) and ANY (1) have no case.
public protocol AclCode: RawRepresentable<Int8>, CaseIterable, Sendable, Hashable {
  /// Kafka's name, such as `DESCRIBE_CONFIGS`.
  var name: String { get }
}

extension AclCode {
  /// Ignores letter case, `-` and `_`, so that `DescribeConfigs` and `describe-configs` both work.
  public init?(name: String) {
    func letters(_ text: String) -> String { text.uppercased().filter { $0 != "_" && $0 != "-" } }
    guard let found = Self.allCases.first(where: { letters($0.name) == letters(name) }) else { return nil }
    self = found
  }

  init(code: Int8, field: String) throws(ApiError) {
    guard let value = Self(rawValue: code) else {
      let expected = Self.allCases.map { "\($0.name) (\($0.rawValue))" }.joined(separator: ", ")
      throw ApiError(.invalidRequest, "Invalid \(field) \(code). Expected one of: \(expected).")
    }
    self = value
  }
}

/// What a request does to a resource. In an ACL, `all` matches every operation.
public enum AclOperation: Int8, AclCode {
  case all = 2
  case read, write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs, idempotentWrite
  case createTokens, describeTokens, twoPhaseCommit

  public var name: String {
    switch self {
    case .all: "ALL"
    case .read: "READ"
    case .write: "WRITE"
    case .create: "CREATE"
    case .delete: "DELETE"
    case .alter: "ALTER"
    case .describe: "DESCRIBE"
    case .clusterAction: "CLUSTER_ACTION"
    case .describeConfigs: "DESCRIBE_CONFIGS"
    case .alterConfigs: "ALTER_CONFIGS"
    case .idempotentWrite: "IDEMPOTENT_WRITE"
    case .createTokens: "CREATE_TOKENS"
    case .describeTokens: "DESCRIBE_TOKENS"
    case .twoPhaseCommit: "TWO_PHASE_COMMIT"
    }
  }

  /// The operation that an ALLOW of this one also allows.
  public var implied: AclOperation? {
    switch self {
    case .read, .write, .delete, .alter: .describe
    case .alterConfigs: .describeConfigs
    case .all, .create, .describe, .clusterAction, .describeConfigs, .idempotentWrite, .createTokens, .describeTokens, .twoPhaseCommit: nil
    }
  }
}

/// The kind of resource that an ACL protects.
public enum AclResourceType: Int8, AclCode {
  case topic = 2
  case group, cluster, transactionalID, delegationToken, user

  /// The name of the only resource of type `cluster`.
  public static let clusterName: String = "kafka-cluster"

  public var name: String {
    switch self {
    case .topic: "TOPIC"
    case .group: "GROUP"
    case .cluster: "CLUSTER"
    case .transactionalID: "TRANSACTIONAL_ID"
    case .delegationToken: "DELEGATION_TOKEN"
    case .user: "USER"
    }
  }

  /// The operations that a request can need on a resource of this type.
  public var operations: [AclOperation] {
    switch self {
    case .topic: [.read, .write, .create, .delete, .alter, .describe, .describeConfigs, .alterConfigs]
    case .group: [.read, .delete, .describe, .describeConfigs, .alterConfigs]
    case .cluster: [.create, .alter, .describe, .clusterAction, .describeConfigs, .alterConfigs, .idempotentWrite]
    case .transactionalID: [.write, .describe, .twoPhaseCommit]
    case .delegationToken: [.describe]
    case .user: [.createTokens, .describeTokens]
    }
  }

  public var authorizationError: ErrorCode {
    switch self {
    case .topic: .topicAuthorizationFailed
    case .group: .groupAuthorizationFailed
    case .cluster: .clusterAuthorizationFailed
    case .transactionalID: .transactionalIdAuthorizationFailed
    case .delegationToken, .user: .delegationTokenAuthorizationFailed
    }
  }
}

/// Whether the name in an ACL is a whole resource name or a prefix.
public enum AclPatternType: Int8, AclCode {
  case literal = 3
  case prefixed = 4

  public var name: String { self == .literal ? "LITERAL" : "PREFIXED" }
}

/// The effect of a matching ACL. A DENY overrides every ALLOW.
public enum AclPermission: Int8, AclCode {
  case deny = 2
  case allow = 3

  public var name: String { self == .deny ? "DENY" : "ALLOW" }
}
