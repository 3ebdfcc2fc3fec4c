import Model
import Replication

/// Whether a lane is changing a partition's log without the lock, and the inputs that wait for it. See `Partition.withDetachedLog`.
struct LogAttachment: Sendable {
  /// Inputs that arrived while the log was detached. They are handled when it is back.
  struct Postponed: Sendable {
    var needsFlush: Bool = false
    var leaderOffsets: LeaderOffsets?
  }

  /// Nil while the log is attached.
  private var postponed: Postponed?

  /// The partition's copy of the log is stale, and its files must not be used.
  var isDetached: Bool { self.postponed != nil }

  mutating func detach() {
    precondition(!self.isDetached, "one lane at a time detaches a log")
    self.postponed = Postponed()
  }

  mutating func attach() -> Postponed { self.postponed.take() ?? Postponed() }

  /// Returns whether the flush has to wait. The sync lane serves the whole directory, so it does not wait itself.
  mutating func postponesFlush() -> Bool {
    self.postponed?.needsFlush = true
    return self.isDetached
  }

  /// Keeps only the latest, and nothing while the log is attached.
  mutating func postpone(_ offsets: LeaderOffsets) { self.postponed?.leaderOffsets = offsets }
}
