import AccessControl
import Model
import Wire

extension DescribeAclsRequest {
  func response(from acls: AclIndex) throws(ApiError) -> DescribeAclsResponse {
    let filter = try AclFilter(
      resourceType: self.resourceTypeFilter, name: self.resourceNameFilter, patternType: self.patternTypeFilter,
      principal: self.principalFilter, host: self.hostFilter, operation: self.operation, permission: self.permissionType)
    var response = DescribeAclsResponse(errorMessage: nil)
    var previous: AclPattern?
    for entry in acls.matching(filter) {
      let (binding, pattern) = (entry.binding, entry.binding.pattern)
      if pattern != previous {
        response.resources.append(
          .init(resourceType: pattern.resourceType.rawValue, resourceName: pattern.name, patternType: pattern.patternType.rawValue))
      }
      previous = pattern
      response.resources[response.resources.count - 1].acls.append(
        .init(
          principal: binding.principal.description, host: binding.host, operation: binding.operation.rawValue,
          permissionType: binding.permission.rawValue))
    }
    return response
  }
}

extension DescribeClientQuotasRequest {
  func response(from quotas: QuotaTable) throws(ApiError) -> DescribeClientQuotasResponse {
    let filter = try QuotaFilter(components: self.components.map { ($0.entityType, $0.matchType, $0.match) }, isStrict: self.strict)
    var response = DescribeClientQuotasResponse(errorMessage: nil)
    response.entries = quotas.entries(matching: filter).map { entry in
      .init(
        entity: entry.entity.components.map { .init(entityType: $0.type, entityName: $0.name) },
        values: entry.values.map { .init(key: $0.key.rawValue, value: $0.value) })
    }
    return response
  }
}

extension DescribeUserScramCredentialsRequest {
  func response(from credentials: ScramCredentials) -> DescribeUserScramCredentialsResponse {
    let requested = (self.users ?? []).map { $0.name }
    let names = requested.isEmpty ? credentials.userNames : requested
    var counts: [ExactName: Int] = [:]
    for name in names { counts[ExactName(name), default: 0] += 1 }
    var response = DescribeUserScramCredentialsResponse(errorMessage: nil)
    for name in names {
      guard let count = counts.removeValue(forKey: ExactName(name)) else { continue }
      var result = DescribeUserScramCredentialsResponse.DescribeUserScramCredentialsResult(user: name, errorMessage: nil)
      for mechanism in ScramMechanism.allCases where count == 1 && name != ScramCredentials.decoyName {
        guard let credential = credentials[name, mechanism] else { continue }
        result.credentialInfos.append(.init(mechanism: mechanism.rawValue, iterations: credential.iterations))
      }
      if count > 1 {
        (result.errorCode, result.errorMessage) = (.duplicateResource, "The user appears more than once in the request.")
      } else if result.credentialInfos.isEmpty {
        (result.errorCode, result.errorMessage) = (.resourceNotFound, "The user has no SCRAM credential.")
      }
      response.results.append(result)
    }
    return response
  }
}
