import AccessControl
import Model
import Wire

/// Authorizes one request. It holds the ACLs from when the request arrived, so repeated checks agree.
final class RequestAccess: Sendable {
  let subject: AclSubject
  private let client: ClientContext
  private let clientID: String?
  private let api: ApiKey
  private let authorizer: Authorizer
  /// Nil until the metadata log is loaded.
  private let acls: AclIndex?
  private let denials: DenialLog

  init(client: ClientContext, clientID: String?, api: ApiKey, authorizer: Authorizer, acls: AclIndex?, denials: DenialLog) {
    self.clientID = clientID
    self.subject = AclSubject(client.principal, host: client.host)
    (self.client, self.api, self.authorizer, self.acls, self.denials) = (client, api, authorizer, acls, denials)
  }

  /// Whether two requests get the same decisions. Comparing two copies of the same ACLs does not visit them.
  static func decideAlike(_ a: RequestAccess?, _ b: RequestAccess?) -> Bool { a?.subject == b?.subject && a?.acls == b?.acls }

  /// Pass `logsDenial: false` to filter a list, or to try the first of two alternatives.
  func allows(_ operation: AclOperation, _ type: AclResourceType, _ name: String, logsDenial: Bool = true) -> Bool {
    var isAllowed = self.decision(operation, type, name).isAllowed
    if isAllowed, type == .topic, let alias = Self.asciiAlias(of: name) { isAllowed = self.decision(operation, type, alias).isAllowed }
    if !isAllowed, self.clientID == KnownSchemas.clientID, Self.registryNeeds(operation, type, name) {
      return self.allowsCluster(.clusterAction, logsDenial: logsDenial) && self.isDeclaredNode
    }
    if !isAllowed, logsDenial { self.denials.record(self.client, api: self.api.name, operation, type, name) }
    return isAllowed
  }

  /// A broker's schema registry is a client, and `CLUSTER_ACTION` is all that a broker needs.
  private static func registryNeeds(_ operation: AclOperation, _ type: AclResourceType, _ name: String) -> Bool {
    if operation == .describe { return true }
    if type == .cluster { return operation == .alterConfigs }
    return type == .topic && name == TopicName.schemas && [.read, .write, .create, .describeConfigs].contains(operation)
  }

  func allowsCluster(_ operation: AclOperation, logsDenial: Bool = true) -> Bool {
    self.allows(operation, .cluster, AclResourceType.clusterName, logsDenial: logsDenial)
  }

  /// The error for a request that `allows` has denied. A controller without ACLs has not decided yet, so the sender has to retry: a
  /// Kafka node exits if a Raft request fails with `CLUSTER_AUTHORIZATION_FAILED`.
  func error(denying operation: AclOperation, _ type: AclResourceType) -> ApiError {
    guard self.acls == nil, self.client.role == .controller else { return .denied(operation, type) }
    let raftApis: [ApiKey] = [.fetch, .fetchSnapshot, .vote, .beginQuorumEpoch, .endQuorumEpoch, .updateRaftVoter]
    return ApiError(raftApis.contains(self.api) ? .brokerNotAvailable : .notController, "This controller has not loaded the ACLs yet.")
  }

  /// Whether the client has `CLUSTER_ACTION`.
  var mayActAsNode: Bool { self.allowsCluster(.clusterAction, logsDenial: false) }

  /// Whether `super.users` or an ACL grants `CLUSTER_ACTION`. Where Apus lets that permission replace another one,
  /// `allow.everyone.if.no.acl.found` must not count: it would open protected topics to everyone.
  var isDeclaredNode: Bool {
    let decision = self.decision(.clusterAction, .cluster, AclResourceType.clusterName)
    return decision.isAllowed && decision != .noAclFound
  }

  func allowsSomeTopic(_ operation: AclOperation) -> Bool {
    self.authorizer.authorizeByResourceType(self.subject, operation, .topic, in: self.acls)
  }

  /// Whether the client may create, change or delete anything in the cluster's or a topic's metadata.
  var hasAdminPermission: Bool {
    [AclOperation.alter, .alterConfigs, .create, .delete].contains { self.allowsCluster($0, logsDenial: false) || self.allowsSomeTopic($0) }
  }

  /// Whether the operation is allowed on every possible topic, including deleted ones. Logs a denial.
  func allowsEveryTopic(_ operation: AclOperation) -> Bool {
    // No topic name contains NUL, so it stands for the names that no longer pattern covers.
    let general = self.decision(operation, .topic, "\0")
    if general == .superUser { return true }
    let exceptions = AclFilter(resourceType: .topic, permission: general == .noAclFound ? nil : .deny)
    let isAllowed =
      general.isAllowed
      && (self.acls?.matching(exceptions) ?? []).allSatisfy { entry in
        let pattern = entry.binding.pattern
        return self.decision(operation, .topic, pattern.patternType == .prefixed ? pattern.name + "\0" : pattern.name).isAllowed
      }
    if !isAllowed { self.denials.record(self.client, api: self.api.name, operation, .topic, "*") }
    return isAllowed
  }

  /// Whether the client may read the redacted metadata log, which has the names and configs of all topics and brokers.
  var allowsMetadataView: Bool {
    self.isDeclaredNode || [AclOperation.describe, .describeConfigs].allSatisfy { self.allowsCluster($0) && self.allowsEveryTopic($0) }
  }

  func authorizedOperations(_ type: AclResourceType, _ name: String) -> Int32 {
    self.authorizer.authorizedOperations(self.subject, type, name, in: self.acls)
  }

  private func decision(_ operation: AclOperation, _ type: AclResourceType, _ name: String) -> AclDecision {
    self.authorizer.authorize(self.subject, operation, type, name, in: self.acls)
  }

  /// ACLs compare bytes, but topics are looked up by `String`, for which three characters equal ASCII ones. Without a check of both
  /// spellings, the Kelvin sign would evade a DENY on a name that contains `K`.
  private static func asciiAlias(of name: String) -> String? {
    if name.utf8.allSatisfy({ $0 < 0x80 }) { return nil }
    let aliases: [Unicode.Scalar: Unicode.Scalar] = ["\u{212A}": "K", "\u{037E}": ";", "\u{1FEF}": "`"]
    return String(String.UnicodeScalarView(name.unicodeScalars.map { aliases[$0] ?? $0 }))
  }
}
