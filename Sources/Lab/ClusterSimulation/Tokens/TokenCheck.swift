import AccessControl
import Broker
import Environment
import Metadata
import Model
import NIOCore
import VirtualWorld

/// Every acknowledged delegation token logs in on every node. A revoked or expired one logs in nowhere, and is removed.
struct TokenCheck: Sendable {
  struct Token: Sendable {
    let id: String
    let hmac: ByteBuffer
    let expiry: Int64
    /// Its lifetime ends in seconds by the clock that issued it, however far ahead that is.
    var isShortLived: Bool = false
  }

  /// How far the wall clocks of two nodes can be apart, and a short token's lifetime.
  static let expiryDelayMax: Duration = .seconds(45)

  /// These outlive the run, and no change of them is in flight.
  var valid: [Token] = []
  var revoked: [String] = []
  /// These expire within seconds.
  var expiring: [String] = []
  /// A broker's retries must not issue more tokens than clients requested.
  var requestCount: Int = 0

  func differences(in tokens: DelegationTokens, at now: Timestamp) -> [String] {
    var differences: [String] = tokens.count > self.requestCount ? ["has more tokens than were requested"] : []
    for expected in self.valid {
      do throws(DelegationTokens.Rejection) {
        let token = try tokens.valid(expected.id, at: now)
        if token.owner != Principal(user: TokenWorkload.user) { differences.append("logs token \(token.id) in as \(token.owner)") }
        if token.expiryTime.rawValue != expected.expiry { differences.append("has another expiry time for token \(token.id)") }
      } catch {
        differences.append("rejects token \(expected.id): \(error)")
      }
    }
    differences += self.revoked.filter { tokens[$0] != nil }.map { "has the revoked token \($0)" }
    return differences + self.expiring.filter { tokens[$0] != nil }.map { "has the expired token \($0)" }
  }

  func differences(on nodes: [SimNode]) -> [String] {
    nodes.flatMap { node -> [String] in
      guard let broker = node.servingBroker, let image = broker.securityImage else { return ["node \(node.id) is not serving"] }
      return self.differences(in: image.delegationTokens, at: broker.environment.wallClock()).map { "node \(node.id) \($0)" }
    }
  }
}
