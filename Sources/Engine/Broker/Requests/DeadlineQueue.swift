import Base
import Environment
import Synchronization

/// Something that waits and gives up at a deadline.
protocol Expirable: AnyObject, Sendable {
  /// The deadline has passed. Called without any lock held, from a timer's thread; may come although the wait has just ended.
  func expire()
}

/// All deadlines of waiting requests. Each event loop keeps those that it added, on one timer that runs on that loop.
final class DeadlineQueue: Sendable {
  struct Handle: Sendable {
    fileprivate let part: Int
    fileprivate let entry: TimerWheel<any Expirable>.Handle
  }

  private struct State: Sendable {
    var wheel: TimerWheel<any Expirable>
    /// No deadline is before it. Nil only while there is none.
    var armedFor: Instant?
    var timer: (any TimerHandle)?
  }
  private let environment: any Environment
  private let loops: EventLoops
  private let wheels: PerLoop<State>

  init(environment: any Environment) {
    (self.environment, self.loops) = (environment, environment.loops)
    self.wheels = PerLoop(environment.loops) { State(wheel: TimerWheel(now: environment.now())) }
  }

  func add(_ waiter: any Expirable, deadline: Instant) -> Handle {
    let part = self.loops.current
    return self.wheels.parts[part].state.withLock { state in
      let entry = state.wheel.insert(waiter, at: deadline)
      self.arm(&state, of: part, for: TimerWheel<any Expirable>.dueTime(of: deadline))
      return Handle(part: part, entry: entry)
    }
  }

  /// Forgets the deadline. Nothing if it has passed.
  func cancel(_ handle: Handle) {
    // The waiter is released after unlocking: its end may run more code than belongs under this lock.
    let waiter = self.wheels.parts[handle.part].state.withLock { $0.wheel.cancel(handle.entry) }
    _ = waiter
  }

  var count: Int { self.wheels.parts.reduce(0) { sum, part in sum + part.state.withLock { $0.wheel.count } } }

  /// A timer that is too early costs one needless wake-up; it is left alone when its waiter was cancelled.
  private func arm(_ state: inout State, of part: Int, for due: Instant) {
    let now = self.environment.now()
    let next = max(min(due, state.armedFor ?? due), now)
    // One that should have fired long ago waits for time that does not count while the machine is suspended.
    if let armed = state.armedFor, armed <= next, now - armed < .seconds(1) { return }
    state.timer?.cancel()
    state.armedFor = next
    state.timer = self.environment.schedule(after: next - now) { [weak self] in self?.fire(part) }
  }

  private func fire(_ part: Int) {
    var due: [any Expirable] = []
    self.wheels.parts[part].state.withLock { state in
      state.wheel.advance(to: self.environment.now(), into: &due)
      state.armedFor = nil
      // Another may have been set while this one waited for the lock.
      state.timer?.cancel()
      state.timer = nil
      if let next = state.wheel.nextInstant { self.arm(&state, of: part, for: next) }
    }
    for waiter in due { waiter.expire() }
  }
}
