import Base
import Model

/// Which nodes respond to this replica's requests. A node at a new address can send requests long before it can receive any.
///
/// It outlasts role changes, because a connection attempt that hangs takes longer than a round of votes. Only liveness depends on it.
struct VoterReachability: Sendable {
  private struct Request: Sendable {
    var id: CallID
    var node: NodeID
  }
  private struct Silence: Sendable {
    var node: NodeID
    /// When the oldest missing response was due.
    var since: Instant
    /// The leader reported the node, so there is no need to wait for a timeout.
    var isReported: Bool = false
  }

  private static let maxRequests: Int = 64

  private var requests: [Request] = []
  private var silences: [Silence] = []

  mutating func sent(_ id: CallID, to node: NodeID, expectedAt: Instant) {
    if self.requests.count == Self.maxRequests { self.requests.removeFirst() }
    self.requests.append(Request(id: id, node: node))
    if self.silentSince(node) == nil { self.silences.append(Silence(node: node, since: expectedAt)) }
  }

  mutating func failed(_ id: CallID) { self.requests.removeAll { $0.id == id } }

  /// Any response counts, also an error or a late one.
  mutating func received(_ id: CallID) {
    guard let index = self.requests.firstIndex(where: { $0.id == id }) else { return }
    let node: NodeID = self.requests.remove(at: index).node
    self.silences.removeAll { $0.node == node }
  }

  /// Takes the leader's list. A follower sends no requests to the other voters, so its own findings are older.
  mutating func replace(with unreachable: [NodeID], now: Instant) {
    if unreachable.isEmpty, self.silences.isEmpty { return }
    self.silences = unreachable.map { Silence(node: $0, since: now, isReported: true) }
  }

  /// Nil if the node has responded since the last request to it.
  func silentSince(_ node: NodeID) -> Instant? { self.silences.first { $0.node == node }?.since }

  func isUnreachable(_ node: NodeID, at now: Instant, timeout: Duration) -> Bool {
    self.silences.contains { $0.node == node && ($0.isReported || $0.since + timeout <= now) }
  }
}
