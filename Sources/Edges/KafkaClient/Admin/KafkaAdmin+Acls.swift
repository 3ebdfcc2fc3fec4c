import AccessControl
import Model
import Wire

extension KafkaAdmin {
  /// Creates ACLs. One error, or nil, per binding, in order. Creating an existing ACL succeeds.
  public func createAcls(_ bindings: [AclBinding]) async throws(KafkaError) -> [KafkaError?] {
    var request = CreateAclsRequest()
    request.creations = bindings.map {
      .init(
        resourceType: $0.pattern.resourceType.rawValue, resourceName: $0.pattern.name, resourcePatternType: $0.pattern.patternType.rawValue,
        principal: "\($0.principal)", host: $0.host, operation: $0.operation.rawValue, permissionType: $0.permission.rawValue)
    }
    return try await self.cluster.changing("create ACLs") { () throws(KafkaError) in
      let results = try await self.cluster.send(request, to: .controller).results
      guard results.count == bindings.count else { throw Self.missing("an ACL") }
      let errors = results.map { $0.errorCode == .none ? nil : KafkaError($0.errorCode, $0.errorMessage, about: "ACLs", needs: .alter) }
      for case let error? in errors where error.isRetriable { throw error }
      return errors
    }
  }

  /// The ACLs that match the filter, sorted.
  public func describeAcls(_ filter: AclFilter = AclFilter()) async throws(KafkaError) -> [AclBinding] {
    let fields = Self.fields(of: filter)
    let request = DescribeAclsRequest(
      resourceTypeFilter: fields.resourceTypeFilter, resourceNameFilter: filter.name, patternTypeFilter: fields.patternTypeFilter,
      principalFilter: filter.principal, hostFilter: filter.host, operation: fields.operation, permissionType: fields.permissionType)
    return try await self.cluster.retrying("describe ACLs") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .any)
      if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage, about: "ACLs", needs: .describe) }
      return try Self.bindings(
        response.resources.flatMap { resource in
          resource.acls.map {
            .init(
              resourceType: resource.resourceType, resourceName: resource.resourceName, patternType: resource.patternType,
              principal: $0.principal, host: $0.host, operation: $0.operation, permissionType: $0.permissionType)
          }
        })
    }
  }

  /// Deletes the ACLs that match the filter, and returns them sorted.
  public func deleteAcls(_ filter: AclFilter) async throws(KafkaError) -> [AclBinding] {
    let request = DeleteAclsRequest(filters: [Self.fields(of: filter)])
    return try await self.cluster.changing("delete ACLs") { () throws(KafkaError) in
      guard let result = try await self.cluster.send(request, to: .controller).filterResults.first else { throw Self.missing("the filter") }
      if result.errorCode != .none { throw KafkaError(result.errorCode, result.errorMessage, about: "ACLs", needs: .alter) }
      for acl in result.matchingAcls where acl.errorCode != .none { throw KafkaError(acl.errorCode, acl.errorMessage, about: "ACLs") }
      return try Self.bindings(result.matchingAcls)
    }
  }

  private static func fields(of filter: AclFilter) -> DeleteAclsRequest.DeleteAclsFilter {
    .init(
      resourceTypeFilter: filter.resourceType?.rawValue ?? AclFilter.anyCode, resourceNameFilter: filter.name,
      patternTypeFilter: filter.patternMatch.rawValue, principalFilter: filter.principal, hostFilter: filter.host,
      operation: filter.operation?.rawValue ?? AclFilter.anyCode, permissionType: filter.permission?.rawValue ?? AclFilter.anyCode)
  }

  private static func bindings(_ acls: [DeleteAclsResponse.DeleteAclsMatchingAcl]) throws(KafkaError) -> [AclBinding] {
    do {
      return try acls.map {
        try AclBinding(
          resourceType: $0.resourceType, name: $0.resourceName, patternType: $0.patternType, principal: $0.principal, host: $0.host,
          operation: $0.operation, permission: $0.permissionType)
      }.sorted()
    } catch {
      throw KafkaError(.malformed, "the broker returned an ACL that this client cannot read: \(error)")
    }
  }
}
