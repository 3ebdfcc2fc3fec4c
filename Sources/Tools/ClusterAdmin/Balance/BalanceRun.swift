import CommandSupport
import KafkaClient
import Synchronization

/// Executes a balance plan in throttled batches. However a batch ends, its unfinished moves are cancelled and its throttle is removed.
package final class BalanceRun: Sendable {
  /// The raw values appear in `--json` output.
  package enum Outcome: String { case completed, cancelled, failed }

  private let admin: KafkaAdmin
  private let throttle: Int
  private let log: @Sendable (String) -> Void
  /// Not task cancellation: an abandoned request could start a move after the cleanup.
  private let stopRequest: Atomic<Bool> = Atomic(false)

  package init(admin: KafkaAdmin, throttle: Int, log: @escaping @Sendable (String) -> Void) {
    (self.admin, self.throttle, self.log) = (admin, throttle, log)
  }

  package func cancel() { self.stopRequest.store(true, ordering: .relaxed) }
  private var isCancelled: Bool { self.stopRequest.load(ordering: .relaxed) }
  private var run: ReassignmentRun { ReassignmentRun(admin: self.admin, log: self.log) }

  /// - Parameter progress: receives the number of partitions moved and of bytes copied.
  package func execute(_ plan: ReassignmentMoves, batchSize: Int, progress: (Int, Int64) -> Void) async -> Outcome {
    var copied: Int64 = 0
    for first in stride(from: 0, to: plan.moves.count, by: batchSize) {
      if self.isCancelled { return .cancelled }
      let batch = ReassignmentMoves(Array(plan.moves[first...].prefix(batchSize)))
      var (outcome, hasStarted) = (Outcome.failed, false)
      do {
        try await self.checkUnchanged(batch)
        hasStarted = true
        outcome = try await self.move(batch) { progress(first + $0, copied + $1) }
      } catch { self.log("Error: \(error)") }
      if hasStarted, !(await self.cleanUp(batch)) {
        self.log("Error: cleanup failed; run `apus cluster reassign cancel --all`, then `apus cluster reassign unthrottle`")
        return .failed
      }
      guard outcome == .completed else { return outcome }
      copied += batch.byteCount
      progress(first + batch.moves.count, copied)
    }
    return .completed
  }

  private func topics(_ batch: ReassignmentMoves) async throws -> [TopicDescription] {
    try await self.admin.describePartitions(Set(batch.moves.map(\.id.topic)).sorted()).compactMap { try? $0.get() }
  }

  /// A long run must not undo what somebody else has reassigned since the plan was made.
  private func checkUnchanged(_ batch: ReassignmentMoves) async throws {
    let topics = try await self.topics(batch)
    for move in batch.moves {
      let partition = topics.first { $0.name == move.id.topic }?.partitions.first { $0.partition == move.id.partition }
      if partition?.replicas != move.from { throw CommandFailure("\(move.id) was reassigned or deleted after the plan was made") }
    }
  }

  private func move(_ batch: ReassignmentMoves, progress: (Int, Int64) -> Void) async throws -> Outcome {
    guard try await self.run.start(batch, throttle: self.throttle).isEmpty else { return .failed }
    while !self.isCancelled {
      do throws(KafkaError) {
        let ongoing = try await self.admin.listReassignments(batch.moves.map(\.id))
        if ongoing.isEmpty { break }
        let remaining = try await self.remainingBytes(batch.moves.filter { ongoing[$0.id] != nil })
        progress(batch.moves.count - ongoing.count, batch.byteCount - remaining)
      } catch {
        // The moves survive a restart or a controller failover.
        guard error.isRetriable else { throw error }
        self.log("Warning: cannot read the progress, retrying: \(error)")
      }
      try await Task.sleep(for: .milliseconds(500))
    }
    if self.isCancelled { return .cancelled }
    return try await self.run.missed(batch.moves).isEmpty ? .completed : .failed
  }

  private func remainingBytes(_ moves: [ReassignmentMoves.Move]) async throws(KafkaError) -> Int64 {
    let targets = Set(moves.flatMap(\.adding)).intersection(try await self.admin.describeCluster().brokers.map(\.id))
    var remaining = ReassignmentMoves(moves).byteCount
    for directory in try await self.admin.describeLogDirectories(brokers: targets.sorted(), topics: moves.map(\.id)) {
      for move in moves where move.adding.contains(directory.broker) {
        remaining -= min(move.byteCount, max(0, directory.replicas.first { $0.partition == move.id }?.byteCount ?? 0))
      }
    }
    return remaining
  }

  private func cleanUp(_ batch: ReassignmentMoves) async -> Bool {
    do {
      let ongoing = try await self.admin.listReassignments(batch.moves.map(\.id))
      let results = try await self.admin.alterReassignments(ongoing.mapValues { _ in nil })
      // A move can complete just before its cancellation.
      let rejected = self.run.report(results.filter { $0.value?.kind != .broker(code: 85, name: "NO_REASSIGNMENT_IN_PROGRESS") })
      let throttled = ReassignmentMoves(batch.moves.filter { !$0.adding.isEmpty })
      let topics = try await self.topics(throttled).map(\.name)
      return await self.run.clearThrottle(topics: topics, brokers: throttled.moves.flatMap { $0.from + $0.to }) && rejected.isEmpty
    } catch {
      self.log("Error: \(error)")
      return false
    }
  }
}
