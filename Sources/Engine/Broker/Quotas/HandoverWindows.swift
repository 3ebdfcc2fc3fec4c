import Base
import Metadata
import Model

/// The brokers that may be relaying produce requests: those that have just stopped being active.
struct HandoverWindows: Sendable {
  /// A relay ends within a second of the leader changes.
  private static let length: Duration = .seconds(10)

  private var active: [NodeID] = []
  private var ends: [NodeID: Instant] = [:]

  mutating func apply(_ image: MetadataImage, now: Instant) {
    let active = image.brokers.compactMap { $0.isActive ? $0.nodeID : nil }
    if active == self.active { return }
    self.ends = self.ends.filter { $0.value > now && !image.isActive($0.key) }
    for broker in self.active where !image.isActive(broker) { self.ends[broker] = now + Self.length }
    self.active = active
  }

  func isOpen(for broker: NodeID, now: Instant) -> Bool { self.ends[broker].map { now < $0 } ?? false }
}
