import Environment
import LogCore
import Storage
import Synchronization

/// Runs the checkpoints of one write-ahead log, one at a time: when a file fills up, and soon after any commit.
final class WriteAheadCheckpointer: Sendable {
  private struct State: Sendable {
    var isRunning = false
    var isTimerSet = false
    var isWritingBack = false
    /// The last attempt found no space or no descriptor. Only the timer starts the next.
    var isBackingOff = false
  }

  /// Limits how long the write-ahead log keeps deleted segments open.
  private static var interval: Duration { .seconds(10) }

  private let environment: any Environment
  private let store: LogDirectory
  private let lane: WorkLane
  private let health: LogDirectoryHealth
  private let state = Mutex(State())

  init(environment: any Environment, _ store: LogDirectory, directory index: Int, health: LogDirectoryHealth) {
    (self.environment, self.store, self.lane, self.health) = (environment, store, .writeAhead(logDirectory: index), health)
  }

  func schedule(immediately: Bool) {
    let (mustStart, mustSetTimer) = self.state.withLock { state -> (Bool, Bool) in
      if state.isRunning { return (false, false) }
      state.isRunning = immediately && !state.isBackingOff
      return state.isRunning ? (true, false) : (false, !exchange(&state.isTimerSet, with: true))
    }
    if mustStart { self.environment.submit(to: self.lane) { self.run(nil) } }
    guard mustSetTimer else { return }
    _ = self.environment.schedule(after: Self.interval) { [weak self] in
      guard let self else { return }
      self.state.withLock { ($0.isTimerSet, $0.isBackingOff) = (false, false) }
      if !self.store.writeAhead.isEmpty { self.schedule(immediately: true) }
    }
  }

  /// Does nothing while the lane is busy: the next checkpoint writes whatever is left.
  func start(_ writeback: Writeback) {
    guard self.state.withLock({ !$0.isRunning && !exchange(&$0.isWritingBack, with: true) }) else { return }
    self.environment.submit(to: self.lane) {
      writeback.start()
      self.state.withLock { $0.isWritingBack = false }
    }
  }

  /// Two steps, so that commits come between them in the simulator too.
  private func run(_ begun: WriteAheadMachine.Checkpoint?) {
    if self.health.hasFailed { return }
    let log = self.store.writeAhead
    do throws(DiskError) {
      if let begun {
        try log.completeCheckpoint(begun, in: self.store)
      } else if let checkpoint = try log.beginCheckpoint(seed: self.environment.entropy()) {
        return self.environment.submit(to: self.lane) { self.run(checkpoint) }
      }
    } catch {
      if log.failure != nil || error.kind == .io { return self.health.fail(.disk(error)) }
      self.state.withLock { $0.isBackingOff = true }
    }
    self.state.withLock { $0.isRunning = false }
    if !log.isEmpty { self.schedule(immediately: false) }
  }
}
