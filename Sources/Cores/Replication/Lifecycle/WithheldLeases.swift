import Base
import Model

/// Leases that the controller gave, and that count only once the broker has read of the leaderships that it had lost by then.
///
/// Each waits for its own offset. Were only the latest kept, a broker that loses one leadership after the other, and is always a moment
/// behind, would never get any.
struct WithheldLeases: Sendable {
  struct Grant: Sendable {
    /// Of the heartbeat that was answered.
    var sentAt: Instant
    var rule: LeaseRule
    /// What must be applied first.
    var offset: Offset

    var expiry: Instant { self.sentAt + self.rule.lease }
  }

  /// Offsets and expiries rise.
  private var waiting: [(grant: Grant, since: Instant)] = []

  /// Since when the lowest offset is waited for; nil: nothing is withheld.
  var since: Instant? { self.waiting.first?.since }

  /// - Parameter grant: of a later heartbeat than all before.
  mutating func add(_ grant: Grant, now: Instant) {
    var since = now
    // Another controller may ask for less, or wait for less, and has the last word.
    while let last = self.waiting.last, last.grant.offset >= grant.offset || last.grant.expiry >= grant.expiry {
      since = self.waiting.removeLast().since
    }
    self.waiting.append((grant, since))
  }

  /// The latest of those that waited for no more than `offset`.
  mutating func release(upTo offset: Offset) -> Grant? {
    guard let place = self.waiting.lastIndex(where: { $0.grant.offset <= offset }) else { return nil }
    defer { self.waiting.removeFirst(place + 1) }
    return self.waiting[place].grant
  }
}
