import Base
import Environment
import Model
import Synchronization

/// Starts work in order, a limited number at a time, and only while a byte rate is kept.
///
/// The callers bound the queue: a partition has one entry at most, and a download has room in the cache before it gets here.
final class TransferLimit: Sendable {
  private struct Job: Sendable {
    let byteCount: Int
    let start: RemoteRuntime.Work
  }

  private struct State: Sendable {
    var countMax: Int
    var waiting: ArraySlice<Job> = []
    var runningCount: Int = 0
    var quota: ReplicationQuota = ReplicationQuota()
    var isPaused: Bool = false
  }

  private let runtime: RemoteRuntime
  private let state: Mutex<State>

  init(countMax: Int, runtime: RemoteRuntime) {
    self.runtime = runtime
    self.state = Mutex(State(countMax: countMax))
  }

  /// Takes effect with the next `release`.
  func setCountMax(_ count: Int) { self.state.withLock { $0.countMax = count } }

  /// Whether work waits for the rate limit.
  var isThrottling: Bool { self.state.withLock { $0.isPaused } }

  var bytesPerSecond: Int64? {
    get { self.state.withLock { $0.quota.settings.bytesPerSecond } }
    set { self.state.withLock { $0.quota.settings.bytesPerSecond = newValue } }
  }

  /// `start` must not block. Its work ends with one call of `release`.
  func acquire(byteCount: Int = 0, _ start: @escaping RemoteRuntime.Work) {
    self.update { $0.waiting.append(Job(byteCount: byteCount, start: start)) }
  }

  /// For work whose size was not known before.
  func record(byteCount: Int) { self.state.withLock { $0.quota.record(byteCount, now: self.runtime.environment.now()) } }

  func release() { self.update { $0.runningCount -= 1 } }

  private func update(_ change: (inout State) -> Void) {
    let now: Instant = self.runtime.environment.now()
    var pause: Duration?
    let ready: [Job] = self.state.withLock { state in
      change(&state)
      var ready: [Job] = []
      while !state.isPaused, state.runningCount < state.countMax, let job = state.waiting.first {
        if let end = state.quota.exceededUntil(now) {
          (state.isPaused, pause) = (true, end - now)
          break
        }
        state.quota.record(job.byteCount, now: now)
        state.runningCount += 1
        // A slice keeps what was removed from its front.
        state.waiting[state.waiting.startIndex] = Job(byteCount: 0) {}
        state.waiting.removeFirst()
        ready.append(job)
      }
      return ready
    }
    // The limit may be raised meanwhile.
    if let pause { self.runtime.after(min(pause, .seconds(1))) { self.update { $0.isPaused = false } } }
    for job in ready { job.start() }
  }
}
