import AccessControl
import Base
import Controller
import Environment
import Metadata
import Model
import NIOCore
import Synchronization
import Wire

/// Creates, renews and expires delegation tokens on the controller. HMACs are computed on the security lane, before or after the decision.
final class DelegationTokenApis: Sendable {
  private let node: NodeContext
  private let controller: ControllerDriver
  private let decisions: ControllerDecisions
  /// Nil if tokens are disabled.
  private let signer: (any DelegationTokenSigner)?
  /// Used only on the security lane.
  private let index: Mutex<TokenHMACIndex> = Mutex(TokenHMACIndex())
  private let lastReport: Mutex<Instant?> = Mutex(nil)

  init(
    node: NodeContext, controller: ControllerDriver, decisions: ControllerDecisions, signer: (any DelegationTokenSigner)?
  ) {
    (self.node, self.controller, self.decisions, self.signer) = (node, controller, decisions, signer)
  }

  func handleCreate(_ context: RequestContext, _ request: CreateDelegationTokenRequest) {
    if DelegationTokenPermissions.rejects(context, request, checksTypes: false) { return }
    let (requester, owner) = (context.client.principal, request.owner(for: context.client.principal))
    guard let signer = self.signer else {
      return context.respond(CreateDelegationTokenResponse(.delegationTokenAuthDisabled, owner: owner, requester: requester))
    }
    let creation = CreateDelegationToken(
      owner: owner, requester: requester, renewers: request.renewerPrincipals, maxLifetimeMs: request.maxLifetimeMs,
      keyFingerprint: signer.keyFingerprint, now: self.node.environment.wallClock())
    self.decisions.decideOnce(creation, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
      switch result {
      case .failure(let error):
        self.report(error)
        context.respond(CreateDelegationTokenResponse(error.code, owner: owner, requester: requester))
      case .success(let token):
        self.node.environment.submit(to: .security) {
          var response = CreateDelegationTokenResponse(.none, owner: owner, requester: requester)
          (response.issueTimestampMs, response.expiryTimestampMs) = (token.issueTime.rawValue, token.expiryTime.rawValue)
          (response.maxTimestampMs, response.tokenId) = (token.maxTime.rawValue, token.id)
          response.hmac = ByteBuffer(bytes: signer.hmac(ofToken: token.id).revealedBytes)
          context.respond(response)
        }
      }
    }
  }

  func handleRenew(_ context: RequestContext, _ request: RenewDelegationTokenRequest) {
    if DelegationTokenPermissions.rejects(context, request) { return }
    self.change(request.hmac, .renew(periodMs: request.renewPeriodMs), context) { code, expiry in
      context.respond(RenewDelegationTokenResponse(errorCode: code, expiryTimestampMs: expiry))
    }
  }

  func handleExpire(_ context: RequestContext, _ request: ExpireDelegationTokenRequest) {
    if DelegationTokenPermissions.rejects(context, request) { return }
    self.change(request.hmac, .expire(periodMs: request.expiryTimePeriodMs), context) { code, expiry in
      context.respond(ExpireDelegationTokenResponse(errorCode: code, expiryTimestampMs: expiry))
    }
  }

  /// The read confirms that this node is the active controller. A replaced one could otherwise report that there is no token to revoke.
  private func change(
    _ bytes: ByteBuffer, _ action: ChangeDelegationToken.Action, _ context: RequestContext,
    respond: @escaping @Sendable (ErrorCode, _ expiry: Int64) -> Void
  ) {
    guard let signer = self.signer else { return respond(.delegationTokenAuthDisabled, 0) }
    let hmac = Secret(bytes: Array(bytes.readableBytesView.prefix(TokenHMACIndex.hmacByteCountMax + 1)))
    let call = self.decisions.operation(for: context, timeoutMs: self.decisions.controlTimeoutMs) { (result: Result<Timestamp, ApiError>) in
      switch result {
      case .success(let expiry): respond(.none, expiry.rawValue)
      case .failure(let error): respond(error.code, 0)
      }
    }
    self.controller.read { machine in
      machine.image.delegationTokens
    } completion: { result in
      switch result {
      case .failure(let error): call.complete(.failure(error))
      case .success(let tokens):
        self.node.environment.submit(to: .security) {
          if call.isCompleted { return }
          let change = ChangeDelegationToken(
            id: self.index.withLock { $0.id(for: hmac, in: tokens, signer: signer) }, action, by: context.client.principal,
            keyFingerprint: signer.keyFingerprint, now: self.node.environment.wallClock())
          self.controller.submit(Deduplicated(change, id: context.requestID)) { call.complete($0) }
        }
      }
    }
  }

  /// The response has no field for a message, and these codes do not explain themselves.
  private func report(_ error: ApiError) {
    guard error.code == .unsupportedVersion || error.code == .policyViolation, let message = error.message else { return }
    let now = self.node.environment.now()
    let isDue = self.lastReport.withLock { last in
      if let last, now - last < .seconds(10) { return false }
      last = now
      return true
    }
    if isDue { self.node.events.record(.configWarning("cannot create a delegation token: \(message)")) }
  }
}
