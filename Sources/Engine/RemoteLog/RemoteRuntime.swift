import Base
import Environment
import Model
import Tiering

/// The environment of tiered storage, and how its work is spread over lanes.
public struct RemoteRuntime: Sendable {
  typealias Work = @Sendable () -> Void

  let environment: any Environment
  private let isEnabled: Bool
  /// The time from which an upload ages. It corrects a wall clock that is behind.
  let timestamp: @Sendable () -> Timestamp
  let mutant: TieringMutant?
  /// Of lanes that compress, and of lanes that decompress.
  let workerCount: Int

  /// Steps the machines. It takes partition locks, and does no bulk work.
  static var controlLane: WorkLane { .tiering(worker: 0) }

  public init(_ environment: any Environment, isEnabled: Bool, timestamp: @escaping @Sendable () -> Timestamp) {
    (self.environment, self.timestamp) = (environment, timestamp)
    self.isEnabled = isEnabled
    self.mutant = environment.mutantName.flatMap { TieringMutant(rawValue: $0) }
    self.workerCount = min(max(2, environment.processorCount / 4), 8)
  }

  func store(_ url: String) -> (any ObjectStore)? { self.isEnabled ? self.environment.objectStore(at: url) : nil }
  func after(_ delay: Duration, _ work: @escaping Work) { _ = self.environment.schedule(after: delay, work) }

  func uploadLane(_ number: UInt64) -> WorkLane { .tiering(worker: 1 + Int(number % UInt64(self.workerCount))) }
  func downloadLane(_ number: UInt64) -> WorkLane { .tiering(worker: 1 + self.workerCount + Int(number % UInt64(self.workerCount))) }
}
