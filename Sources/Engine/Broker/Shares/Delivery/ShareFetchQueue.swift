import Base
import Environment
import Model
import Storage
import Synchronization

/// The fetches that wait for one share partition. They are woken in order, and only while there may be records, so one new record does not
/// wake a hundred workers. It takes no other lock while it holds its own.
final class ShareFetchQueue: Sendable {
  private struct Entry: Sendable {
    let fetch: PendingShareFetch
    let slot: Int
  }

  private struct State: Sendable {
    var entries: [Entry] = []
    var fetchOffset: Offset?
    /// A read from here found nothing, and the log has not changed since.
    var emptyAt: Offset?
    var logChanges: UInt64 = 0
    var watch: FetchWatch?
    var isWakeScheduled: Bool = false
    var isLoading: Bool = false
    var isClosed: Bool = false
    var mayHaveRecords: Bool { self.fetchOffset != nil && self.fetchOffset != self.emptyAt && !self.isLoading }
  }

  private let environment: any Environment
  private let state: Mutex<State> = Mutex(State())

  init(environment: any Environment) { self.environment = environment }

  /// Returns false if the share partition is retired.
  func add(_ fetch: PendingShareFetch, slot: Int) -> Bool {
    var isOpen: Bool = false
    self.change { state in
      isOpen = !state.isClosed
      if isOpen { state.entries.append(Entry(fetch: fetch, slot: slot)) }
    }
    return isOpen
  }

  func remove(_ fetch: PendingShareFetch) {
    self.state.withLock { state in
      if let index = state.entries.firstIndex(where: { $0.fetch === fetch }) { state.entries.remove(at: index) }
    }
  }

  /// Only a new offset wakes the fetches, so a read that acquires nothing cannot repeat itself.
  func moved(to offset: Offset?) {
    if self.state.withLock({ exchange(&$0.fetchOffset, with: offset) }) != offset { self.change { _ in } }
  }

  func logChanged() { self.change { state in (state.emptyAt, state.logChanges) = (nil, state.logChanges + 1) } }

  /// For an obstacle whose end nobody reports.
  func retrySoon() { self.change(wakingAfter: .milliseconds(20)) { _ in } }

  func close() {
    let last: State = self.state.withLock { exchange(&$0, with: State(isClosed: true)) }
    last.watch?.end()
    for entry in last.entries { _ = self.environment.schedule(after: .zero) { entry.fetch.finishEarly() } }
  }

  // MARK: - Reads

  /// Nil if a read would find nothing. Otherwise the read has to register the watch.
  func beginRead() -> (watch: FetchWatch, logChanges: UInt64)? {
    self.state.withLock { state in
      guard state.mayHaveRecords else { return nil }
      let watch: FetchWatch = state.watch ?? FetchWatch(isSession: true, listener: CommitWait { [weak self] _ in self?.logChanged() })
      state.watch = watch
      return (watch, state.logChanges)
    }
  }

  func foundNothing(at offset: Offset, logChanges: UInt64) {
    self.state.withLock { if $0.logChanges == logChanges { $0.emptyAt = offset } }
  }

  /// Brings records into memory on a reading lane, once for all fetches.
  func load(_ cold: ColdRead, lane: UInt64) {
    if self.state.withLock({ exchange(&$0.isLoading, with: true) }) { return }
    self.environment.warm([], near: lane) {
      self.environment.loadForConsumer([cold])
      let first: Entry? = self.state.withLock { state in
        state.isLoading = false
        return state.entries.first
      }
      if let first { first.fetch.wake(first.slot, mayBlock: true) }
      // A delivery has woken the others already. After a failed read, waking them at once would load again without a pause.
      self.retrySoon()
    }
  }

  // MARK: - Waking

  /// Wakes through a timer, because the caller may hold a lock or be on a thread that must not read.
  private func change(wakingAfter delay: Duration = .zero, _ body: (inout State) -> Void) {
    let wakes: Bool = self.state.withLock { state in
      body(&state)
      return state.mayHaveRecords && !state.entries.isEmpty && !exchange(&state.isWakeScheduled, with: true)
    }
    if wakes { _ = self.environment.schedule(after: delay) { self.wake() } }
  }

  private func wake() {
    let entries: [Entry] = self.state.withLock { state in
      state.isWakeScheduled = false
      return state.entries
    }
    for entry in entries {
      guard self.state.withLock({ $0.mayHaveRecords }) else { return }
      entry.fetch.wake(entry.slot, mayBlock: false)
    }
  }
}
