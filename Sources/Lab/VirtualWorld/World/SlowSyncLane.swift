import Base
import Environment
import Synchronization

/// A work lane on a disk where every sync takes `syncTime`.
///
/// A job runs in one instant, so the number of its syncs is known only afterwards. The lane is then busy for all of them, which delays the
/// next job. On a lane that exists to sync, a job also waits for its usual syncs before it runs.
final class SlowSyncLane: Sendable {
  private struct Job: Sendable {
    var submitted: Int64
    var latency: Int64
    var body: World.Body
  }
  private struct State: Sendable {
    /// The first job is scheduled or running.
    var jobs: [Job] = []
    var busyUntil: Int64 = 0
    /// The running job's syncs that took no time, because they ran beside others.
    var overlappedCount: Int = 0
  }

  private let world: World
  private let owner: World.Owner
  private let disk: FaultyDisk
  /// In nanoseconds, like all times here.
  private let syncTime: Int64
  private let usualSyncCount: Int64
  private let state = Mutex(State())

  init(_ lane: WorkLane, world: World, owner: World.Owner, disk: FaultyDisk, syncTime: Int64) {
    (self.world, self.owner, self.disk) = (world, owner, disk)
    self.syncTime = syncTime
    self.usualSyncCount =
      switch lane {
      case .quorumState: 2
      case .sync, .overtakingSync, .writeAhead, .metadata, .follower: 1
      default: 0
      }
  }

  /// - Parameter latency: the time that the job takes without its syncs.
  func submit(latency: Int64, _ body: @escaping World.Body) {
    let job = Job(submitted: self.world.now.nanoseconds, latency: latency, body: body)
    let wasIdle = self.state.withLock { state in
      state.jobs.append(job)
      return state.jobs.count == 1
    }
    if wasIdle { self.schedule(job) }
  }

  /// Called by the running job. Its parts take as long as the longest of them.
  func overlap(_ count: Int, _ body: (Int) -> Void) {
    let counts: [Int] = (0..<count).map { index in
      let before: Int = self.disk.syncCount
      body(index)
      return self.disk.syncCount - before
    }
    self.state.withLock { $0.overlappedCount += counts.reduce(0, +) - (counts.max() ?? 0) }
  }

  private func schedule(_ job: Job) {
    let start = max(job.submitted, self.state.withLock { $0.busyUntil }) + job.latency
    let due = start + self.syncTime * self.usualSyncCount
    self.world.plan(after: due - self.world.now.nanoseconds, owner: self.owner) {
      let before = self.disk.syncCount
      job.body()
      let count = self.disk.syncCount - before
      let next = self.state.withLock { state in
        (state.busyUntil, state.overlappedCount) = (start + self.syncTime * Int64(count - state.overlappedCount), 0)
        state.jobs.removeFirst()
        return state.jobs.first
      }
      if let next { self.schedule(next) }
    }
  }
}
