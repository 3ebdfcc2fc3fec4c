import AccessControl
import Model

/// Sets and deletes SCRAM credentials (KIP-554). As in Kafka, a request may name each user only once.
public struct AlterScramCredentials: RetriableRequest {
  /// One result for each user, in the order of first appearance.
  public typealias Response = [(user: String, error: ApiError?)]

  public struct Alteration: Sendable {
    public enum Action: Sendable {
      case delete
      case set(saltedPassword: Secret, salt: Secret, iterations: Int32)
      case restore(ScramCredential)
    }

    fileprivate let user: String
    fileprivate let mechanism: Int8
    fileprivate let action: Action

    public init(user: String, mechanism: Int8, _ action: Action) { (self.user, self.mechanism, self.action) = (user, mechanism, action) }
  }

  /// For a salt, which is sent to clients before they log in, and for a salted password.
  private static let byteCounts: ClosedRange<Int> = 1...1_024

  private let alterations: [Alteration]
  private let keyDeriver: (any ScramKeyDeriver)?

  public init(_ alterations: [Alteration], keyDeriver: (any ScramKeyDeriver)?) {
    (self.alterations, self.keyDeriver) = (alterations, keyDeriver)
  }

  public func appliedItems(in response: Response) -> [RequestReceipt.Item] {
    response.indices.filter { response[$0].error == nil }.map { RequestReceipt.Item(number: Int32($0)) }
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>
  {
    if self.alterations.count > BoundedRecords.countMax { throw BoundedRecords.tooMany }
    let applied = Set(applied)
    var counts: [ExactName: Int] = [:]
    for alteration in self.alterations { counts[ExactName(alteration.user), default: 0] += 1 }
    var changes: [SecurityChange] = []
    var results: Response = []
    for alteration in self.alterations {
      guard let count = counts.removeValue(forKey: ExactName(alteration.user)) else { continue }
      do throws(ApiError) {
        if !applied.contains(RequestReceipt.Item(number: Int32(results.count))) {
          let change = try self.change(for: alteration, in: state.image.scramCredentials)
          guard count == 1 else { throw ApiError(.duplicateResource, "The user appears more than once. Send one request per mechanism.") }
          changes.append(change)
        }
        results.append((alteration.user, nil))
      } catch { results.append((alteration.user, error)) }
    }
    return try state.securityDecision(changes, results)
  }

  private func change(for alteration: Alteration, in credentials: ScramCredentials) throws(ApiError) -> SecurityChange {
    let user = alteration.user
    if user.isEmpty { throw ApiError(.unacceptableCredential, "The user name is empty.") }
    guard let mechanism = ScramMechanism(rawValue: alteration.mechanism) else {
      throw ApiError(
        .unsupportedSaslMechanism, "Invalid mechanism \(alteration.mechanism). Expected SCRAM-SHA-256 (1) or SCRAM-SHA-512 (2).")
    }
    if case .restore(let credential) = alteration.action {
      let keyByteCount: Int = mechanism == .sha256 ? 32 : 64
      guard ScramMechanism.iterationRange.contains(credential.iterations), Self.byteCounts.contains(credential.salt.revealedBytes.count),
        credential.storedKey.revealedBytes.count == keyByteCount, credential.serverKey.revealedBytes.count == keyByteCount
      else { throw ApiError(.unacceptableCredential, "The keys, the salt or the iterations are invalid for \(mechanism.name).") }
      return .scramCredential(user: user, mechanism, credential)
    }
    guard case .set(let saltedPassword, let salt, let iterations) = alteration.action else {
      if credentials[user, mechanism] == nil { throw ApiError(.resourceNotFound, "The user has no \(mechanism.name) credential.") }
      return .scramCredential(user: user, mechanism, nil)
    }
    let range = ScramMechanism.iterationRange
    guard range.contains(iterations) else {
      throw ApiError(.unacceptableCredential, "Iterations must be from \(range.lowerBound) to \(range.upperBound), not \(iterations).")
    }
    guard Self.byteCounts.contains(salt.revealedBytes.count), Self.byteCounts.contains(saltedPassword.revealedBytes.count) else {
      throw ApiError(.unacceptableCredential, "The salt and the salted password must each have 1 to \(Self.byteCounts.upperBound) bytes.")
    }
    guard let deriver = self.keyDeriver else { throw ApiError(.unsupportedSaslMechanism, "This controller cannot derive SCRAM keys.") }
    return .scramCredential(
      user: user, mechanism, deriver.credential(mechanism, saltedPassword: saltedPassword, salt: salt, iterations: iterations))
  }
}
