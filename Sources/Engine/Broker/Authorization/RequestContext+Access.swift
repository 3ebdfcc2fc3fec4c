import AccessControl
import Metadata
import Model

/// The checks that handlers make. Without an authorizer, everything is allowed.
extension RequestContext {
  /// Logs a denial.
  func allows(_ operation: AclOperation, _ type: AclResourceType, _ name: String) -> Bool {
    self.access?.allows(operation, type, name) ?? true
  }

  /// An unknown topic ID passes: the caller finds no topic in the same `catalog`, and reports `UNKNOWN_TOPIC_ID`.
  @inline(__always)
  func allows(_ operation: AclOperation, _ topic: TopicReference, in catalog: Catalog, logsDenial: Bool = true) -> Bool {
    guard let access = self.access else { return true }
    let name: String? = if case .name(let name) = topic { name } else { catalog.topic(topic)?.name }
    return name.map { access.allows(operation, .topic, $0, logsDenial: logsDenial) } ?? true
  }

  /// Whether a list may include the resource. Leaving it out is not logged.
  func mayList(_ type: AclResourceType, _ name: String) -> Bool { self.access?.allows(.describe, type, name, logsDenial: false) ?? true }

  /// Whether the client has a cluster permission that replaces the checks of single resources. Its absence is not logged.
  func hasClusterPermission(_ operation: AclOperation) -> Bool { self.access?.allowsCluster(operation, logsDenial: false) ?? true }

  /// Whether another broker sent this through its `BrokerClient` for `purpose`. The permission is the proof. The client ID only keeps
  /// the ordinary clients of a user with that permission under their topic ACLs.
  func isFromBroker(for purpose: String) -> Bool {
    guard let access = self.access, let id = self.clientID, id.hasPrefix("broker-"), id.hasSuffix(purpose) else { return false }
    return access.isDeclaredNode
  }

  /// Whether a WriteTxnMarkers request is from Apus's or Kafka's coordinator, and not from an administrator.
  var isFromTransactionCoordinator: Bool { self.clientID?.hasPrefix("broker-") == true && self.hasClusterAction }

  /// An unknown resource type passes, and the handler rejects it.
  func authorizeConfigs(_ operation: AclOperation, resourceType: Int8, name: String) throws(ApiError) {
    guard let kind = ConfigResource.Kind(rawValue: resourceType) else { return }
    let (type, resource): (AclResourceType, String) =
      switch kind {
      case .topic: (.topic, name)
      case .group: (.group, name)
      case .broker, .brokerLogger, .clientMetrics: (.cluster, AclResourceType.clusterName)
      }
    if !self.allows(operation, type, resource) { throw .denied(operation, type) }
  }

  func authorizedOperations(topic: String) -> Int32 { self.access?.authorizedOperations(.topic, topic) ?? AuthorizedOperations.topic }
  func authorizedOperations(group: String) -> Int32 { self.access?.authorizedOperations(.group, group) ?? AuthorizedOperations.group }

  var authorizedClusterOperations: Int32 {
    guard let access = self.access else { return AuthorizedOperations.cluster }
    return self.hasClusterPermission(.describe) ? access.authorizedOperations(.cluster, AclResourceType.clusterName) : 0
  }
}

extension ApiError {
  /// Names the missing permission, but not the resource: the client may know only its ID.
  static func denied(_ operation: AclOperation, _ type: AclResourceType) -> ApiError {
    ApiError(type.authorizationError, "Authorization failed: this requires \(operation.name) on the \(type.noun).")
  }
}

extension AclResourceType {
  var noun: String { self == .transactionalID ? "transactional ID" : self.name.lowercased() }
}
