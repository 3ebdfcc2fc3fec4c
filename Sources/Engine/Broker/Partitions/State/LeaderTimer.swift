import Base

/// The one timer of a partition's leader. It is set for the earliest deadline and left alone when that moves later: it then fires early,
/// and is set again.
struct LeaderTimer: Sendable {
  private var deadline: Instant?

  /// Returns whether the caller has to schedule a call for `deadline`.
  mutating func arm(for deadline: Instant) -> Bool {
    if let armed = self.deadline, armed <= deadline { return false }
    self.deadline = deadline
    return true
  }

  /// A scheduled call has come. Returns false if an earlier deadline had replaced it.
  mutating func fire(now: Instant) -> Bool {
    guard let armed = self.deadline, armed <= now else { return false }
    self.deadline = nil
    return true
  }
}
