import Base
import Environment
import Model
import Tiering

/// The parts of `Environment` that tiered storage uses. It works in megabytes, so it gains nothing from being specialized.
public struct RemoteRuntime: Sendable {
  typealias Work = @Sendable () -> Void

  let now: @Sendable () -> Instant
  let wallClock: @Sendable () -> Timestamp
  let entropy: @Sendable () -> UInt64
  let after: @Sendable (Duration, @escaping Work) -> Void
  let submit: @Sendable (WorkLane, @escaping Work) -> Void
  let atLowPriority: @Sendable (@escaping Work) -> Void
  let store: @Sendable (String) -> (any ObjectStore)?
  let mutant: TieringMutant?
  /// Of lanes that compress, and of lanes that decompress.
  let workerCount: Int

  /// Steps the machines. It takes partition locks, and does no bulk work.
  static var controlLane: WorkLane { .tiering(worker: 0) }

  public init(_ environment: some Environment, isEnabled: Bool) {
    self.now = { environment.now() }
    self.wallClock = { environment.wallClock() }
    self.entropy = { environment.entropy() }
    self.after = { _ = environment.schedule(after: $0, $1) }
    self.submit = { environment.submit(to: $0, $1) }
    self.atLowPriority = { environment.performAtLowPriority($0) }
    self.store = { isEnabled ? environment.objectStore(at: $0) : nil }
    self.mutant = environment.mutantName.flatMap { TieringMutant(rawValue: $0) }
    self.workerCount = min(max(2, environment.processorCount / 4), 8)
  }

  func uploadLane(_ number: UInt64) -> WorkLane { .tiering(worker: 1 + Int(number % UInt64(self.workerCount))) }
  func downloadLane(_ number: UInt64) -> WorkLane { .tiering(worker: 1 + self.workerCount + Int(number % UInt64(self.workerCount))) }
}
