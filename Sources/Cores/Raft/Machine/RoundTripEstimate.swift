import Base

/// The median of the last five round trips to other replicas. One slow response does not move it.
struct RoundTripEstimate: Sendable {
  private struct Request: Sendable {
    var id: CallID
    /// When a response would arrive over a network without delay.
    var expectedAt: Instant
  }

  private static let maxRequests: Int = 16

  private var requests: [Request] = []
  private var samples: [Duration] = Array(repeating: .zero, count: 5)
  private(set) var value: Duration = .zero

  mutating func sent(_ id: CallID, expectedAt: Instant) {
    if self.requests.count == Self.maxRequests { self.requests.removeFirst() }
    self.requests.append(Request(id: id, expectedAt: expectedAt))
  }

  mutating func discard(_ id: CallID) { self.requests.removeAll { $0.id == id } }

  /// Also counts a response that arrives after its timeout, because that shows the timeout to be too short.
  mutating func received(_ id: CallID, at now: Instant) {
    guard let index = self.requests.firstIndex(where: { $0.id == id }) else { return }
    self.samples.removeFirst()
    self.samples.append(max(.zero, now - self.requests.remove(at: index).expectedAt))
    self.value = self.samples.sorted()[self.samples.count / 2]
  }
}
