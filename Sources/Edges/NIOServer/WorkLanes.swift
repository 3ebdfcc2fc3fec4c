import Environment
import NIOPosix
import Synchronization

/// Threads for blocking work, one for each lane, started when the lane is first used.
public final class WorkLanes: Sendable {
  private struct State {
    var pools: [WorkLane: NIOThreadPool] = [:]
    /// The extra threads of lanes that use `performConcurrently`.
    var helpers: [WorkLane: NIOThreadPool] = [:]
    var isStopped = false
  }

  private let state = Mutex(State())

  public init() {}

  /// Runs `body` on the lane's thread after everything submitted to the lane before. After `stop` it is dropped.
  public func submit(to lane: WorkLane, _ body: @escaping @Sendable () -> Void) {
    let pool = self.state.withLock { state -> NIOThreadPool? in
      if state.isStopped { return nil }
      if let pool = state.pools[lane] { return pool }
      let pool = NIOThreadPool(numberOfThreads: 1)
      pool.start()
      if case .rewriting = lane { pool.submit { _ in CLibrary.yieldToOthers() } }
      state.pools[lane] = pool
      return pool
    }
    // An item that finds its pool stopped was submitted by one that ran during the stop: the work is over.
    pool?.submit { state in if case .active = state { body() } }
  }

  /// See `Environment.performConcurrently`. The calling thread takes part, so all calls run even after `stop`.
  public func performConcurrently(_ count: Int, width: Int, on lane: WorkLane, _ body: @escaping @Sendable (Int) -> Void) {
    guard count > 1, width > 1 else { return (0..<count).forEach(body) }
    let pool = self.state.withLock { state -> NIOThreadPool? in
      if state.helpers[lane] == nil, !state.isStopped {
        state.helpers[lane] = NIOThreadPool(numberOfThreads: width - 1)
        state.helpers[lane]?.start()
      }
      return state.helpers[lane]
    }
    ConcurrentLoop(count: count, helpers: pool, body).run(helperCount: width - 1)
  }

  /// Runs what has been submitted so far to its end, and ends the threads. Blocks; not on a lane.
  public func stop() {
    let pools = self.state.withLock { state in
      defer { (state.pools, state.helpers) = ([:], [:]) }
      state.isStopped = true
      return Array(state.pools.values) + state.helpers.values
    }
    for pool in pools {
      let isDone = Flag()
      pool.submit { _ in isDone.set() }
      while !isDone.isSet { CLibrary.pause(milliseconds: 1) }
      try? pool.syncShutdownGracefully()
    }
  }
}

private final class Flag: Sendable {
  private let value = Atomic(false)
  func set() { self.value.store(true, ordering: .releasing) }
  var isSet: Bool { self.value.load(ordering: .acquiring) }
}
