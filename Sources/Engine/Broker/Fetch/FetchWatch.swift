import Base
import Environment
import Synchronization

/// Collects which partitions of a consumer's fetch session, or of one fetch without a session, have changed since they were read.
///
/// A partition reports here under its own lock, so a fetch that arrives after a produce was acknowledged finds the change. The watch takes
/// no other lock while it holds its own.
final class FetchWatch: Sendable {
  /// A set of slots. The first needs no allocation.
  private struct Slots: Sendable {
    private var first: Int?
    private var others: Set<Int> = []

    mutating func insert(_ slot: Int) {
      if self.first == nil { self.first = slot } else if self.first != slot { self.others.insert(slot) }
    }

    /// In any order.
    func visit(_ body: (Int) -> Void) {
      guard let first = self.first else { return }
      body(first)
      for slot in self.others { body(slot) }
    }
  }

  private struct State: Sendable {
    var changed: Slots = Slots()
    var fetch: PendingFetch?
  }

  /// Whether it lasts from one request to the next.
  let isSession: Bool
  /// For a share partition: called at each change, once the partition is unlocked.
  let listener: CommitWait?
  private let hasEnded: Atomic<Bool> = Atomic(false)
  private let state: Mutex<State> = Mutex(State())

  init(isSession: Bool, listener: CommitWait? = nil) { (self.isSession, self.listener) = (isSession, listener) }

  var isOver: Bool { self.hasEnded.load(ordering: .relaxed) }

  /// Records a change. Returns the waiting fetch, which the caller wakes once it has unlocked the partition.
  func note(_ slot: Int, hasRecords: Bool, onlyIfWaiting: Bool = false) -> PendingFetch? {
    if self.isOver { return nil }
    return self.state.withLock { state in
      if onlyIfWaiting, state.fetch == nil { return nil }
      state.changed.insert(slot)
      if hasRecords { state.fetch?.noteRecords() }
      return state.fetch
    }
  }

  /// Passes each changed slot to `body`, in any order, and forgets it.
  func takeChanges(_ body: (Int) -> Void) { self.state.withLock { exchange(&$0.changed, with: Slots()) }.visit(body) }

  /// Makes `fetch` the one to wake. Returns the slots that have changed already, and a fetch that has to end: the one that waited before,
  /// or `fetch` itself if the watch is over.
  func attach(_ fetch: PendingFetch) -> (changed: [Int], displaced: PendingFetch?) {
    self.state.withLock { state in
      if self.isOver { return ([], fetch) }
      var changed: [Int] = []
      state.changed.visit { changed.append($0) }
      return (changed.ordered(), exchange(&state.fetch, with: fetch))
    }
  }

  func detach(_ fetch: PendingFetch) { self.state.withLock { if $0.fetch === fetch { $0.fetch = nil } } }

  /// Ends the watch without visiting its partitions: see `FetchWatchers`. Returns the waiting fetch.
  @discardableResult
  func end(takingChanges body: (Int) -> Void = { _ in }) -> PendingFetch? {
    self.hasEnded.store(true, ordering: .relaxed)
    let last: State = self.state.withLock { exchange(&$0, with: State()) }
    last.changed.visit(body)
    return last.fetch
  }
}
