import AccessControl
import Base
import ConfigCore
import Model

/// Issues a delegation token. The caller has checked that the requester may do so, and computes the HMAC of the result.
public struct CreateDelegationToken: RetriableRequest {
  public typealias Response = DelegationToken

  /// Creating a token needs no permission, so the space that tokens take on every node has a bound.
  public static let tokenCountMax: Int = 100_000
  /// For all principals of one token together.
  public static let principalByteCountMax: Int = 8 << 10

  private let owner: Principal
  private let requester: Principal
  private let renewers: [Principal]
  private let maxLifetimeMs: Int64
  private let keyFingerprint: UInt16
  private let now: Timestamp

  /// The configured lifetime applies unless `maxLifetimeMs` is positive and shorter.
  public init(owner: Principal, requester: Principal, renewers: [Principal], maxLifetimeMs: Int64, keyFingerprint: UInt16, now: Timestamp) {
    (self.owner, self.requester, self.renewers) = (owner, requester, renewers)
    (self.maxLifetimeMs, self.keyFingerprint, self.now) = (maxLifetimeMs, keyFingerprint, now)
  }

  /// A token always logs in as a `User`, so an owner of another type would pass for the user of the same name.
  public static func checkTypes(owner: Principal, renewers: [Principal]) throws(ApiError) {
    guard ([owner] + renewers).allSatisfy({ $0 == Principal(user: $0.name) }) else {
      throw ApiError(.invalidPrincipalType, "The owner and the renewers of a delegation token must have the type User.")
    }
  }

  public func appliedItems(in token: DelegationToken) -> [RequestReceipt.Item] { [RequestReceipt.Item(name: token.id)] }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>
  {
    let (tokens, config) = (state.image.delegationTokens, state.settings.delegationTokens)
    if let issued = applied.last.flatMap({ tokens[$0.name] }) { return Decision([], issued) }
    try Self.checkTypes(owner: self.owner, renewers: self.renewers)
    guard ([self.owner, self.requester] + self.renewers).reduce(0, { $0 + $1.description.utf8.count }) <= Self.principalByteCountMax else {
      throw ApiError(.policyViolation, "The principals of a delegation token must not exceed \(Self.principalByteCountMax) bytes.")
    }
    guard tokens.count < Self.tokenCountMax else {
      throw ApiError(.policyViolation, "The cluster has reached its limit of \(Self.tokenCountMax) delegation tokens.")
    }
    let upgrade = try state.upgrade(SecurityVersion.feature, to: SecurityVersion.delegationTokens, for: "Delegation tokens")
    var generator = state.generator(at: nextOffset)
    var id: String
    repeat { id = KafkaUUID.random(using: &generator).description } while tokens[id] != nil
    let maxTime = self.now.adding(config.maxLifetimeMs, orShorter: self.maxLifetimeMs)
    let token = DelegationToken(
      id: id, owner: self.owner, requester: self.requester, renewers: self.renewers, issueTime: self.now,
      expiryTime: min(maxTime, self.now.adding(config.expiryTimeMs)), maxTime: maxTime, keyFingerprint: self.keyFingerprint)
    return Decision(upgrade + [.security(.delegationToken(token))], token)
  }
}

extension Timestamp {
  /// Adds `limit` milliseconds, or `requested` if that is positive and less. Stops at the largest timestamp.
  func adding(_ limit: Int64, orShorter requested: Int64 = 0) -> Timestamp {
    let (sum, overflows) = self.rawValue.addingReportingOverflow(requested > 0 ? min(limit, requested) : limit)
    return Timestamp(overflows ? .max : sum)
  }
}
