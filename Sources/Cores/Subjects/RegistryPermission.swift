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

  func require(_ allows: Authorizer) throws(RegistryError) {
    guard allows(self) else { throw RegistryError(.forbidden, "Not authorized to \(self).") }
  }
}

typealias Authorizer = (RegistryPermission) -> Bool
