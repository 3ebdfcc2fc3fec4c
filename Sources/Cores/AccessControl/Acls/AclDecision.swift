/// The result of an authorization, with the rule that decided it.
public enum AclDecision: Sendable, Hashable, CustomStringConvertible {
  case superUser
  case rule(AclBinding)
  /// No ACL covers the resource, and `allow.everyone.if.no.acl.found` is set.
  case noAclFound
  case noMatchingRule
  /// The node has not loaded the ACLs yet.
  case notLoaded

  public var isAllowed: Bool {
    switch self {
    case .superUser, .noAclFound: true
    case .rule(let binding): binding.permission == .allow
    case .noMatchingRule, .notLoaded: false
    }
  }

  public var description: String {
    switch self {
    case .superUser: "the principal is in super.users"
    case .rule(let binding): "ACL \(binding)"
    case .noAclFound: "no ACL covers the resource and allow.everyone.if.no.acl.found=true"
    case .noMatchingRule: "no ACL allows it"
    case .notLoaded: "the ACLs are not loaded yet"
    }
  }
}
