import AccessControl
import Environment
import Metadata
import Model
import Wire

/// The checks of delegation token requests that both a broker and the controller make. Each responds if it rejects the request.
enum DelegationTokenPermissions {
  /// A token must not beget tokens or keep itself alive, and a client without a login has no identity to delegate.
  static func isAllowed(_ client: ClientContext) -> Bool { client.principal != .anonymous && !client.principal.isTokenAuthenticated }

  static func rejects(_ context: RequestContext, _ request: CreateDelegationTokenRequest, checksTypes: Bool) -> Bool {
    let (requester, owner) = (context.client.principal, request.owner(for: context.client.principal))
    do throws(ApiError) {
      guard Self.isAllowed(context.client) else { throw ApiError(.delegationTokenRequestNotAllowed) }
      if owner != requester, let access = context.access, !access.allows(.createTokens, .user, owner.description) {
        throw access.error(denying: .createTokens, .user)
      }
      if checksTypes { try CreateDelegationToken.checkTypes(owner: owner, renewers: request.renewerPrincipals) }
      return false
    } catch {
      var response = CreateDelegationTokenResponse(error.code, owner: owner, requester: requester)
      (response.issueTimestampMs, response.expiryTimestampMs, response.maxTimestampMs) = (-1, -1, -1)
      context.respond(response)
      return true
    }
  }

  static func rejects(_ context: RequestContext, _ request: RenewDelegationTokenRequest) -> Bool {
    if Self.isAllowed(context.client) { return false }
    context.respond(RenewDelegationTokenResponse(errorCode: .delegationTokenRequestNotAllowed, expiryTimestampMs: -1))
    return true
  }

  static func rejects(_ context: RequestContext, _ request: ExpireDelegationTokenRequest) -> Bool {
    if Self.isAllowed(context.client) { return false }
    context.respond(ExpireDelegationTokenResponse(errorCode: .delegationTokenRequestNotAllowed, expiryTimestampMs: -1))
    return true
  }
}

extension CreateDelegationTokenRequest {
  func owner(for requester: Principal) -> Principal {
    guard let name = self.ownerPrincipalName, !name.isEmpty else { return requester }
    return Principal(type: self.ownerPrincipalType ?? "", name: name)
  }

  var renewerPrincipals: [Principal] { self.renewers.map { Principal(type: $0.principalType, name: $0.principalName) } }
}

extension CreateDelegationTokenResponse {
  init(_ code: ErrorCode, owner: Principal, requester: Principal) {
    self.init(
      errorCode: code, principalType: owner.type, principalName: owner.name, tokenRequesterPrincipalType: requester.type,
      tokenRequesterPrincipalName: requester.name)
  }
}
