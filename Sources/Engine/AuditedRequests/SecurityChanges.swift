import AccessControl
import Model
import Wire

extension ChangeList {
  /// An ACL's resource is the one that it protects, so a topic's history includes its ACLs.
  fileprivate mutating func addAcl(
    _ type: Int8, _ name: String?, _ pattern: Int8, _ principal: String?, _ host: String?, _ operation: Int8, _ permission: Int8,
    _ code: ErrorCode
  ) {
    let details: [String] = [
      "permission=\(AclPermission(rawValue: permission)?.name ?? "ANY")", "operation=\(AclOperation(rawValue: operation)?.name ?? "ANY")",
      "principal=\(principal ?? "ANY")", "host=\(host ?? "ANY")", "pattern=\(AclPatternType(rawValue: pattern)?.name ?? "ANY")",
    ]
    self.add(AclResourceType(rawValue: type)?.name.lowercased() ?? "any", name ?? "", code, details)
  }
}

extension CreateAclsRequest: AuditedRequest {
  public func describe(_ response: CreateAclsResponse, to changes: inout ChangeList) {
    for (acl, result) in zip(self.creations, response.results) {
      changes.addAcl(
        acl.resourceType, acl.resourceName, acl.resourcePatternType, acl.principal, acl.host, acl.operation, acl.permissionType,
        result.errorCode)
    }
  }
}

extension DeleteAclsRequest: AuditedRequest {
  public func describe(_ response: DeleteAclsResponse, to changes: inout ChangeList) {
    for (filter, result) in zip(self.filters, response.filterResults) {
      for acl in result.matchingAcls {
        changes.addAcl(
          acl.resourceType, acl.resourceName, acl.patternType, acl.principal, acl.host, acl.operation, acl.permissionType, acl.errorCode)
      }
      guard result.matchingAcls.isEmpty else { continue }
      changes.addAcl(
        filter.resourceTypeFilter, filter.resourceNameFilter, filter.patternTypeFilter, filter.principalFilter, filter.hostFilter,
        filter.operation, filter.permissionType, result.errorCode == .none ? .resourceNotFound : result.errorCode)
    }
  }
}

extension AlterUserScramCredentialsRequest: AuditedRequest {
  public func describe(_ response: AlterUserScramCredentialsResponse, to changes: inout ChangeList) {
    let mechanisms: [Int8: String] = [1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"]
    for user in self.deletions { changes.ask("user", user.name, ["delete \(mechanisms[user.mechanism] ?? "unknown")"]) }
    for user in self.upsertions { changes.ask("user", user.name, ["set \(mechanisms[user.mechanism] ?? "unknown")"]) }
    for result in response.results { changes.add("user", result.user, result.errorCode) }
  }
}

extension CreateDelegationTokenRequest: AuditedRequest {
  public func describe(_ response: CreateDelegationTokenResponse, to changes: inout ChangeList) {
    let owner: String = response.principalName.isEmpty ? self.ownerPrincipalName ?? "" : response.principalName
    changes.add(
      "delegation_token", response.tokenId, response.errorCode, ["owner=\(owner)"] + self.renewers.map { "renewer=\($0.principalName)" })
  }
}

extension RenewDelegationTokenRequest: AuditedRequest {
  public func describe(_ response: RenewDelegationTokenResponse, to changes: inout ChangeList) {
    // The request names the token only by its secret.
    changes.add("delegation_token", "", response.errorCode, ["expiryMs=\(response.expiryTimestampMs)"])
  }
}

extension ExpireDelegationTokenRequest: AuditedRequest {
  public func describe(_ response: ExpireDelegationTokenResponse, to changes: inout ChangeList) {
    changes.add("delegation_token", "", response.errorCode, ["expiryMs=\(response.expiryTimestampMs)"])
  }
}
