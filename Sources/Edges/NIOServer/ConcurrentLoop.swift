import Dispatch
import NIOPosix
import Synchronization

/// One loop whose blocking iterations are shared by the calling thread and a thread pool.
final class ConcurrentLoop: Sendable {
  private let count: Int
  private let helpers: NIOThreadPool?
  private let body: @Sendable (Int) -> Void
  private let nextIndex = Atomic(0)
  private let finishedCount = Atomic(0)
  private let finished = DispatchSemaphore(value: 0)

  /// `count` must be positive.
  init(count: Int, helpers: NIOThreadPool?, _ body: @escaping @Sendable (Int) -> Void) {
    (self.count, self.helpers, self.body) = (count, helpers, body)
  }

  /// Returns when all iterations have finished.
  func run(helperCount: Int) {
    self.work(helperCount: helperCount)
    self.finished.wait()
  }

  /// Each thread wakes one more while iterations are left. Iterations that do not block therefore wake few threads.
  private func work(helperCount: Int) {
    var index = self.nextIndex.add(1, ordering: .relaxed).oldValue
    if helperCount > 0, index + 1 < self.count {
      self.helpers?.submit { state in if case .active = state { self.work(helperCount: helperCount - 1) } }
    }
    while index < self.count {
      self.body(index)
      if self.finishedCount.add(1, ordering: .acquiringAndReleasing).newValue == self.count { self.finished.signal() }
      index = self.nextIndex.add(1, ordering: .relaxed).oldValue
    }
  }
}
