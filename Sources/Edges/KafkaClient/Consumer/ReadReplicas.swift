import Base

/// The followers that leaders have sent a consumer to (KIP-392).
///
/// Only a leader can judge a position, so after any error of a follower, the consumer reads from the leaders for a while.
struct ReadReplicas {
  /// A follower that has left the ISR still responds, so the leaders are asked again this often.
  private static var lifetime: Duration { .seconds(10) }
  private static var connectTimeout: Duration { .seconds(2) }

  private var nodes: [TopicPartition: Int32] = [:]
  private var expiry: Instant = .origin
  private var pausedUntil: Instant = .origin
  /// When the followers must be connected.
  private(set) var deadline: Instant?

  subscript(partition: TopicPartition) -> Int32? { self.nodes[partition] }

  func isPaused(now: Instant) -> Bool { now < self.pausedUntil }

  mutating func redirect(_ partition: TopicPartition, to node: Int32, now: Instant) {
    if self.nodes.isEmpty { self.expiry = now + Self.lifetime }
    self.nodes[partition] = node
  }

  mutating func fail(now: Instant) { (self.nodes, self.deadline, self.pausedUntil) = ([:], nil, now + Self.lifetime) }

  mutating func check(now: Instant, isConnected: (Int32) -> Bool) {
    if self.nodes.isEmpty { return }
    if now >= self.expiry { self.nodes = [:] }
    self.deadline = self.nodes.values.allSatisfy(isConnected) ? nil : self.deadline ?? now + Self.connectTimeout
    if let deadline, now >= deadline { self.fail(now: now) }
  }
}
