import Base
import ConfigCore
import Environment
import Metadata
import Model
import Storage
import Synchronization

/// Measures the disks for `LoadReport` while repairs are on.
final class DiskUsageMeter: Sendable {
  private struct State: Sendable {
    var latest: [DiskUsage] = []
    /// Nil during a measurement.
    var dueAt: Instant? = .origin
  }

  private static var interval: Duration { .seconds(2) }

  private let node: NodeContext
  private let cache: MetadataCache
  private let directories: ServedDirectories
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext, cache: MetadataCache, directories: ServedDirectories) {
    (self.node, self.cache, self.directories) = (node, cache, directories)
  }

  /// The last measurement. Begins the next if that is due.
  func latest(now: Instant) -> [DiskUsage] {
    let settings: RepairSettings = self.node.dynamicConfig.settings.repair
    let (latest, isDue): ([DiskUsage], Bool) = self.state.withLock { state in
      if settings.delay == nil { state.latest = [] }
      let isDue: Bool = settings.delay != nil && state.dueAt ?? .distantFuture <= now
      if isDue { state.dueAt = nil }
      return (state.latest, isDue)
    }
    guard isDue else { return latest }
    self.node.environment.submit(to: .monitoring) {
      let disks: [DiskUsage] = self.directories.forPartitions.prefix(LoadReport.directoriesMax).compactMap { self.measure($0, settings) }
      self.state.withLock { $0 = State(latest: disks, dueAt: now + Self.interval) }
    }
    return latest
  }

  private func measure(_ directory: ServedDirectory, _ settings: RepairSettings) -> DiskUsage? {
    guard !directory.health.hasFailed, let space = try? directory.store.space() else { return nil }
    var disk: DiskUsage = DiskUsage(directory: directory.id, totalByteCount: space.totalByteCount, usableByteCount: space.usableByteCount)
    guard disk.isPlausible else { return nil }
    guard disk.room(upTo: settings.diskPercent) < 0 else { return disk }
    let replicas: [DiskUsage.Replica] = self.cache.catalog.hostedPartitions.filter { $0.surroundings.directory.id == directory.id }.map {
      DiskUsage.Replica($0.key, byteCount: BrokerMeasures.Partition($0).storedByteCount)
    }
    disk.replicas = Array(replicas.filter { $0.byteCount > 0 }.ordered { $0.byteCount > $1.byteCount }.prefix(DiskUsage.replicasMax))
    return disk
  }
}
