import Environment
import Model
import Replication

/// Everything in a partition on which the read of a consumer that has caught up depends. While this stays equal, so does that read.
struct ConsumerView: Equatable, Sendable {
  var highWatermark: Offset
  var lastStableOffset: Offset
  var logStartOffset: Offset
  var leaderEpoch: LeaderEpoch
  var resignation: ErrorCode?
  var followsLeader: Bool
  var isOnline: Bool
  var cutCount: UInt64
}

/// The consumers that have to learn of a partition's next change. Each is notified once, and registers again with its next read.
///
/// The partition compares its `ConsumerView` after every step, so no code that changes it has to remember the consumers.
///
/// A watch that ends does not lock its partitions again. Its entries refer to an empty object, and are dropped at the next change or when
/// their space is needed. The array therefore grows only with the watches that are in use at the same time.
struct FetchWatchers: Sendable {
  struct Entry: Sendable {
    var watch: FetchWatch
    var slot: Int
    /// The first offset that the consumer could not read yet.
    var offset: Offset
    var isReadCommitted: Bool
  }

  private(set) var entries: [Entry] = []
  /// What the entries have seen. Nil equals no view.
  private(set) var view: ConsumerView?

  /// - Parameter view: needed only with the first entry.
  mutating func add(_ entry: Entry, seeing view: ConsumerView?) {
    if self.entries.isEmpty { self.view = view }
    // A session also reads partitions that have not changed, for example after a seek.
    if entry.watch.isSession, let index = self.entries.firstIndex(where: { $0.watch === entry.watch && $0.slot == entry.slot }) {
      self.entries[index] = entry
      return
    }
    if self.entries.count == self.entries.capacity {
      self.entries.removeAll { $0.watch.isOver }
      // Otherwise a nearly full array would be searched at every call.
      self.entries.reserveCapacity(2 * self.entries.count)
    }
    self.entries.append(entry)
  }

  /// Removes the entries of a session, and notifies it: another of its requests may have added the partition again.
  mutating func remove(_ watch: FetchWatch, into effects: inout [Partition.Machine.Effect]) {
    for entry in self.entries where entry.watch === watch {
      if let fetch = watch.note(entry.slot, hasRecords: false) { effects.append(.wake(.fetch(fetch, entry.slot))) }
    }
    self.entries.removeAll { $0.watch === watch }
  }

  /// Has the current step notify all, for a change that the view does not show.
  mutating func invalidate() { self.view = nil }

  mutating func removeAll() { self.entries.removeAll(keepingCapacity: true) }
}
