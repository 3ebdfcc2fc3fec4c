import AccessControl

/// What a request needs to be allowed. A subject outside the default context is named `:.context:name`.
public enum RegistryPermission: Hashable, Sendable, CustomStringConvertible {
  case read(subject: String)
  case write(subject: String)
  case delete(subject: String)
  case describeConfig(subject: String)
  case alterConfig(subject: String)
  /// Reading the settings of the registry or of a context, and listing contexts.
  case describeRegistry
  /// Changing those settings. Import mode always needs it, because all subjects share the IDs.
  case alterRegistry

  public var description: String {
    switch self {
    case .read(let subject): "read subject '\(subject)'"
    case .write(let subject): "write subject '\(subject)'"
    case .delete(let subject): "delete subject '\(subject)'"
    case .describeConfig(let subject): "describe the configuration of subject '\(subject)'"
    case .alterConfig(let subject): "alter the configuration of subject '\(subject)'"
    case .describeRegistry: "describe the registry"
    case .alterRegistry: "alter the registry"
    }
  }

  /// Kafka's ACLs have no type for subjects, so a subject counts as its topic: its name without `-key` or `-value`.
  public var acl: (operation: AclOperation, type: AclResourceType, name: String) {
    func topic(_ subject: String) -> String { String(subject.dropLast(["-key", "-value"].first(where: subject.hasSuffix)?.count ?? 0)) }
    return switch self {
    case .read(let subject), .describeConfig(let subject): (.describe, .topic, topic(subject))
    case .write(let subject): (.write, .topic, topic(subject))
    case .delete(let subject): (.delete, .topic, topic(subject))
    case .alterConfig(let subject): (.alterConfigs, .topic, topic(subject))
    case .describeRegistry: (.describe, .cluster, AclResourceType.clusterName)
    case .alterRegistry: (.alter, .cluster, AclResourceType.clusterName)
    }
  }

  func require(_ allows: Authorizer) throws(RegistryError) {
    if allows(self) { return }
    let resource: String = self.acl.type == .topic ? "topic '\(self.acl.name)'" : "the cluster"
    throw RegistryError(.forbidden, "Not authorized to \(self). It needs \(self.acl.operation.name) on \(resource).")
  }
}

typealias Authorizer = (RegistryPermission) -> Bool
