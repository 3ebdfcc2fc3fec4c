import Base
import Environment
import Model
import Synchronization

/// Periodic work that concerns a partition only if it has changed since the last time.
enum PeriodicJob: Int, CaseIterable, Sendable {
  case highWatermark, recoveryPoint, rewriting, loadReport
}

/// A set of `PeriodicJob`s.
struct PeriodicJobs: OptionSet, Sendable {
  let rawValue: UInt8

  init(rawValue: UInt8) { self.rawValue = rawValue }
  init(only job: PeriodicJob) { self.rawValue = 1 << job.rawValue }

  static var all: PeriodicJobs { PeriodicJobs(rawValue: 0b1111) }
}

/// The partitions of a log directory that each periodic job has to visit, so that idle ones cost nothing.
///
/// A partition knows which jobs list it (`Partition.State.listedJobs`), and takes this lock only at its first change after a visit. A new
/// one counts as listed, and `ReplicaManager` lists it once the catalog has it. The lists hold IDs, so they keep no partition alive.
final class ChangedPartitions: Sendable {
  private let lists: Mutex<[Set<TopicIDPartition>]> = Mutex(PeriodicJob.allCases.map { _ in [] })

  func add(_ partition: TopicIDPartition, for jobs: PeriodicJobs) {
    self.lists.withLock { lists in
      for index in lists.indices where jobs.rawValue & (1 << index) != 0 { lists[index].insert(partition) }
    }
  }

  /// Bounds the list of a job that does not run.
  func remove(_ partition: TopicIDPartition) {
    self.lists.withLock { lists in for index in lists.indices { lists[index].remove(partition) } }
  }

  func take(for job: PeriodicJob) -> Set<TopicIDPartition> { self.lists.withLock { exchange(&$0[job.rawValue], with: []) } }
}

extension Partition {
  /// Makes these jobs visit the partition in their next run. Every step does that for all of them.
  @inline(__always)
  func noteChange(for jobs: PeriodicJobs = .all, _ state: inout State) {
    if jobs.rawValue & ~state.listedJobs.rawValue != 0 { self.list(for: jobs, &state) }
  }

  @inline(never)
  private func list(for jobs: PeriodicJobs, _ state: inout State) {
    self.surroundings.directory.changed.add(self.key, for: jobs.subtracting(state.listedJobs))
    state.listedJobs.formUnion(jobs)
  }
}

extension ServedDirectories {
  /// The hosted partitions that have changed since the last call for this job, in the order of their IDs.
  func takeChanged(for job: PeriodicJob, in cache: MetadataCache) -> [Partition] {
    var keys: Set<TopicIDPartition> = []
    for directory in self.forPartitions { keys.formUnion(directory.changed.take(for: job)) }
    // Read afterwards, so that it has every partition that was listed.
    let catalog = cache.catalog
    return Array(keys).ordered().compactMap { key -> Partition? in
      guard case .success(let partition) = catalog.partition(.id(key.topicID), key.partition) else { return nil }
      partition.state.withLock { $0.listedJobs.subtract(PeriodicJobs(only: job)) }
      return partition
    }
  }
}
