import AccessControl
import ConfigCore

/// The source's ACLs for roles, groups and address ranges, which match nobody here.
///
/// They are copied, so that their resources still count as protected. But such a DENY holds nobody back, so the ALLOW rules that it
/// limits on the source are withheld.
struct ForeignAcls {
  let rules: [AclBinding]
  let withheld: Set<AclBinding>

  init(_ source: [AclBinding], of product: SourceProduct, mutant: MirrorMutant? = nil) {
    func isForeign(_ acl: AclBinding) -> Bool {
      // No account of Confluent Cloud knows itself by its number, and its pools and groups look like users.
      let isShared: Bool = Int(acl.principal.name) != nil || ["pool-", "group-"].contains(where: acl.principal.name.hasPrefix)
      return acl.principal.type != "User" || acl.host.contains("/") || product == .confluentCloud && isShared
    }
    self.rules = source.filter(isForeign)
    let denials: [AclBinding] = mutant.is(.ignoresForeignDenials) ? [] : self.rules.filter { $0.permission == .deny }
    self.withheld = Set(source.filter { acl in acl.permission == .allow && !isForeign(acl) && denials.contains { Self.limits($0, acl) } })
  }

  /// A withheld rule gets a principal that matches nobody. Without any ACL, `allow.everyone.if.no.acl.found` would open its resources.
  func copy(of acl: AclBinding) -> AclBinding {
    var copy: AclBinding = acl
    if self.withheld.contains(acl) { copy.principal = Principal(type: "Withheld", name: acl.principal.name) }
    return copy
  }

  private static func limits(_ denial: AclBinding, _ grant: AclBinding) -> Bool {
    let (denied, granted): (AclPattern, AclPattern) = (denial.pattern, grant.pattern)
    guard denied.covers(granted.resourceType, granted.name) || granted.covers(denied.resourceType, denied.name) else { return false }
    // Other rights imply the two that describe.
    return [.all, .describe, .describeConfigs, grant.operation].contains(denial.operation) || grant.operation == .all
  }
}
