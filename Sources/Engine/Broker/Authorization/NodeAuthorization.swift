import AccessControl
import ConfigCore
import Metadata
import Model
import Wire

/// A node's authorizer, connected to the committed ACLs and the denial log.
final class NodeAuthorization: Sendable {
  /// Nil without `authorizer.class.name`.
  let authorizer: Authorizer?
  private let metadata: MetadataSubscription
  private let denials: DenialLog
  private let superUsers: [Principal]
  private let nodePrincipals: [Principal]

  init(config: SecurityConfig, nodePrincipals: [Principal], metadata: MetadataSubscription, denials: DenialLog) {
    self.authorizer = config.authorizer.map {
      Authorizer(superUsers: $0.superUsers, allowsEveryoneIfNoAclFound: $0.allowsEveryoneIfNoAclFound)
    }
    (self.superUsers, self.nodePrincipals, self.metadata, self.denials) = (config.superUsers, nodePrincipals, metadata, denials)
  }

  /// Nil if the request needs no authorization.
  func access(for client: ClientContext, api: ApiKey, clientID: String? = nil) -> RequestAccess? {
    guard let authorizer = self.authorizer, !client.isOwnRequest else { return nil }
    return RequestAccess(
      client: client, clientID: clientID, api: api, authorizer: authorizer, acls: self.metadata.acls, denials: self.denials)
  }

  /// Whether the client may read the unredacted metadata log, which holds credentials, on a node without an authorizer. Logs a denial.
  ///
  /// Kafka then accepts any principal as a node, and each node may have its own. Two cases can still be limited to known principals:
  /// SCRAM logins, which are open to every stored user, and a `super.users` that evidently lists the nodes.
  func allowsMetadataReplication(_ client: ClientContext, api: ApiKey) -> Bool {
    if client.principal == .anonymous || (self.nodePrincipals + self.superUsers).contains(client.principal) { return true }
    let listsNodes = self.nodePrincipals.contains { $0 != .anonymous && self.superUsers.contains($0) }
    if !listsNodes, client.saslMechanism?.scram == nil { return true }
    self.denials.record(client, api: api.name, .clusterAction, .cluster, AclResourceType.clusterName)
    return false
  }

  /// The error for a replica that may not read the metadata log; nil if it may.
  func metadataReplicationError(_ client: ClientContext, api: ApiKey) -> ApiError? {
    if let access = self.access(for: client, api: api) {
      return access.allowsCluster(.clusterAction) ? nil : access.error(denying: .clusterAction, .cluster)
    }
    if self.allowsMetadataReplication(client, api: api) { return nil }
    // Kafka would serve this replica, which may be a Kafka node that exits at an authorization error.
    return ApiError(self.metadata.image?.isAdopted == false ? .clusterAuthorizationFailed : .brokerNotAvailable)
  }
}
