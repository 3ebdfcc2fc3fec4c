import Environment

/// The partitions that wait for a flush, in the order in which they asked, each once.
struct FlushQueue: Sendable {
  /// `sealedOnly`: nobody waits for the active segment.
  typealias Request = (partition: Partition, sealedOnly: Bool)

  private var requests: [Request] = []
  private var places: [ObjectIdentifier: Int] = [:]

  var isEmpty: Bool { self.requests.isEmpty }
  /// Whether a produce or a follower waits for one of them.
  var isAwaited: Bool { self.requests.contains { !$0.sealedOnly } }

  mutating func add(_ request: Request) {
    if let place = self.places[ObjectIdentifier(request.partition)] {
      if !request.sealedOnly { self.requests[place].sealedOnly = false }
    } else {
      self.places[ObjectIdentifier(request.partition)] = self.requests.count
      self.requests.append(request)
    }
  }

  mutating func take() -> [Request] {
    if self.requests.isEmpty { return [] }
    // Clearing takes time in proportion to the capacity, which one wide pass must not leave to all later ones.
    self.places.removeAll(keepingCapacity: self.places.capacity <= max(64, 8 * self.requests.count))
    return exchange(&self.requests, with: [])
  }
}
