import AccessControl
import Environment
import Metadata
import Model
import NIOCore
import Wire

/// DescribeDelegationToken: the tokens that the client may see, with their HMACs, from this node's metadata.
final class DescribeTokensApi: Sendable {
  private let node: NodeContext
  private let metadata: MetadataSubscription
  /// Nil if tokens are disabled.
  private let signer: (any DelegationTokenSigner)?

  init(node: NodeContext, metadata: MetadataSubscription, signer: (any DelegationTokenSigner)?) {
    (self.node, self.metadata, self.signer) = (node, metadata, signer)
  }

  func handleDescribe(_ context: RequestContext, _ request: DescribeDelegationTokenRequest) {
    func reject(_ code: ErrorCode) { context.respond(DescribeDelegationTokenResponse(errorCode: code)) }
    guard DelegationTokenPermissions.isAllowed(context.client) else { return reject(.delegationTokenRequestNotAllowed) }
    guard let signer = self.signer else { return reject(.delegationTokenAuthDisabled) }
    // Only a controller listener serves requests this early.
    guard let tokens = self.metadata.image?.delegationTokens else { return reject(.notController) }
    self.node.environment.submit(to: .security) {
      let owners = request.owners.map { Set($0.map { Principal(type: $0.principalType, name: $0.principalName) }) }
      let visible = tokens.all { token in
        if let owners, owners.isDisjoint(with: token.principals) { return false }
        return token.principals.contains(context.client.principal) || context.mayList(.delegationToken, token.id)
          || context.access?.allows(.describeTokens, .user, token.owner.description, logsDenial: false) == true
      }
      context.respond(DescribeDelegationTokenResponse(errorCode: .none, tokens: visible.map { .init($0, signer: signer) }))
    }
  }
}

extension DescribeDelegationTokenResponse.DescribedDelegationToken {
  fileprivate init(_ token: DelegationToken, signer: any DelegationTokenSigner) {
    self.init(
      principalType: token.owner.type, principalName: token.owner.name, tokenRequesterPrincipalType: token.requester.type,
      tokenRequesterPrincipalName: token.requester.name, issueTimestamp: token.issueTime.rawValue,
      expiryTimestamp: token.expiryTime.rawValue, maxTimestamp: token.maxTime.rawValue, tokenId: token.id,
      hmac: ByteBuffer(bytes: signer.hmac(ofToken: token.id).revealedBytes),
      renewers: token.renewers.map { .init(principalType: $0.type, principalName: $0.name) })
  }
}
