import AccessControl
import Environment
import Metadata
import Model
import NIOCore
import Wire

/// Changes ACLs, client quotas and SCRAM users on the controller. The route has checked the client's permission.
final class SecurityAlterApis: Sendable {
  private let decisions: ControllerDecisions
  private let hasAuthorizer: Bool
  private let keyDeriver: (any ScramKeyDeriver)?

  init(decisions: ControllerDecisions, hasAuthorizer: Bool, keyDeriver: (any ScramKeyDeriver)?) {
    (self.decisions, self.hasAuthorizer, self.keyDeriver) = (decisions, hasAuthorizer, keyDeriver)
  }

  private static var disabled: String { "ACLs are disabled: authorizer.class.name is not set on the active controller." }

  func handleCreateAcls(_ context: RequestContext, _ request: CreateAclsRequest) {
    guard self.hasAuthorizer else {
      return context.respond(request.refusal(.securityDisabled, message: Self.disabled, version: context.version))
    }
    let bindings = request.creations.map { acl in
      Result { () throws(ApiError) in
        try AclBinding(
          resourceType: acl.resourceType, name: acl.resourceName, patternType: acl.resourcePatternType, principal: acl.principal,
          host: acl.host, operation: acl.operation, permission: acl.permissionType)
      }
    }
    self.decide(CreateAcls(bindings), context, request) { errors in
      CreateAclsResponse(results: errors.map { .init(errorCode: $0?.code ?? .none, errorMessage: $0?.message) })
    }
  }

  func handleDeleteAcls(_ context: RequestContext, _ request: DeleteAclsRequest) {
    guard self.hasAuthorizer else {
      return context.respond(request.refusal(.securityDisabled, message: Self.disabled, version: context.version))
    }
    let filters = request.filters.map { filter in
      Result { () throws(ApiError) in
        try AclFilter(
          resourceType: filter.resourceTypeFilter, name: filter.resourceNameFilter, patternType: filter.patternTypeFilter,
          principal: filter.principalFilter, host: filter.hostFilter, operation: filter.operation, permission: filter.permissionType)
      }
    }
    self.decide(DeleteAcls(filters), context, request) { results in DeleteAclsResponse(filterResults: results.map { .init($0) }) }
  }

  func handleAlterClientQuotas(_ context: RequestContext, _ request: AlterClientQuotasRequest) {
    let entries = request.entries.map { entry in
      AlterClientQuotas.Entry(
        entity: entry.entity.map { ($0.entityType, $0.entityName) }, operations: entry.ops.map { ($0.key, $0.remove ? nil : $0.value) })
    }
    self.decide(AlterClientQuotas(entries, validateOnly: request.validateOnly), context, request) { errors in
      AlterClientQuotasResponse(
        entries: zip(request.entries, errors).map { entry, error in
          .init(
            errorCode: error?.code ?? .none, errorMessage: error?.message,
            entity: entry.entity.map { .init(entityType: $0.entityType, entityName: $0.entityName) })
        })
    }
  }

  func handleAlterUserScramCredentials(_ context: RequestContext, _ request: AlterUserScramCredentialsRequest) {
    var alterations = request.deletions.map { AlterScramCredentials.Alteration(user: $0.name, mechanism: $0.mechanism, .delete) }
    for entry in request.upsertions {
      let (password, salt) = (Secret(bytes: Array(buffer: entry.saltedPassword)), Secret(bytes: Array(buffer: entry.salt)))
      let restored: ScramCredential = ScramCredential(
        salt: salt, storedKey: Secret(bytes: Array(buffer: entry.storedKey)), serverKey: Secret(bytes: Array(buffer: entry.serverKey)),
        iterations: entry.iterations)
      let action: AlterScramCredentials.Alteration.Action =
        entry.storedKey.readableBytes > 0 ? .restore(restored) : .set(saltedPassword: password, salt: salt, iterations: entry.iterations)
      alterations.append(.init(user: entry.name, mechanism: entry.mechanism, action))
    }
    self.decide(AlterScramCredentials(alterations, keyDeriver: self.keyDeriver), context, request) { results in
      AlterUserScramCredentialsResponse(
        results: results.map { .init(user: $0.user, errorCode: $0.error?.code ?? .none, errorMessage: $0.error?.message) })
    }
  }

  private func decide<Change: RetriableRequest, Request: ApiRequest>(
    _ change: Change, _ context: RequestContext, _ request: Request,
    response: @escaping @Sendable (Change.Response) -> Request.Response
  ) {
    self.decisions.decideOnCurrentState(change, for: context) { result in
      switch result {
      case .success(let value): context.respond(response(value))
      case .failure(let error): context.reject(request, error)
      }
    }
  }
}

extension DeleteAclsResponse.DeleteAclsFilterResult {
  fileprivate init(_ result: Result<[AclBinding], ApiError>) {
    switch result {
    case .failure(let error): self.init(errorCode: error.code, errorMessage: error.message)
    case .success(let bindings):
      self.init(errorMessage: nil)
      self.matchingAcls = bindings.map {
        .init(
          errorMessage: nil, resourceType: $0.pattern.resourceType.rawValue, resourceName: $0.pattern.name,
          patternType: $0.pattern.patternType.rawValue, principal: $0.principal.description, host: $0.host,
          operation: $0.operation.rawValue,
          permissionType: $0.permission.rawValue)
      }
    }
  }
}
