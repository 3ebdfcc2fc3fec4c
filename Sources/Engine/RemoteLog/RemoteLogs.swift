import Base
import Environment
import Model
import Synchronization
import Tiering
import Wire

/// What a broker's tiered storage reports to metrics and to DescribeLogDirs.
public struct TieringMeasures: Sendable {
  /// Empty if tiered storage is off on this broker.
  public var url: String
  /// Why the catalog or the committed offsets cannot be written.
  public var fault: TieringFault?
  public var partitions: [(name: TopicPartition, status: TieringStatus)]
  public var traffic: StoreTraffic.Counts
  public var cacheByteCount: Int
  /// For `TieringStatus.lagStart`.
  public var now: Instant
  /// Zero unless the broker waits for `apus cluster bucket claim`.
  public var disputeID: KafkaUUID
  public var unknownTopics: [RemoteCatalogObject.Topic]
  /// Replicas that have no status yet.
  public var unvisitedCount: Int
  /// The store has another history, which a claim would end.
  public var isForked: Bool
  /// The topics that have objects only in that history.
  public var untieredTopics: [String]
}

/// The tiered storage of one broker: its partitions, and the task that visits them and backs up the cluster's metadata.
public final class RemoteLogs: Sendable {
  private let services: RemoteServices
  private let downloads: Downloads
  private let catalog: CatalogSync
  private let offsets: OffsetBackup
  private let partitions: Mutex<[RemotePartition]> = Mutex([])

  /// Between slices, the control lane serves readers that wait for a manifest.
  private static var slicePartitionCount: Int { 64 }

  public init(
    runtime: RemoteRuntime, url: String, cacheByteCount: Int, taskInterval: Duration, cluster: any BackupSource,
    report: @escaping @Sendable (TieringEvent) -> Void
  ) {
    self.services = RemoteServices(runtime: runtime, url: url, sizes: RemoteSizes(cacheByteCount: cacheByteCount), report: report)
    self.downloads = Downloads(byteCountMax: cacheByteCount, runtime: runtime)
    self.catalog = CatalogSync(cluster: cluster, services: self.services, taskInterval: taskInterval)
    self.offsets = OffsetBackup(cluster: cluster, services: self.services)
    self.catalog.onNewTopics { [weak self] topics in
      guard let self else { return }
      self.visit(self.partitions.withLock { $0 }.filter { topics.contains($0.key.topicID) }[...], .changed) {}
    }
  }

  /// May be called under the partition lock.
  public func attach(_ replica: any TieredReplica, name: TopicPartition, key: TopicIDPartition) -> RemotePartition {
    let partition: RemotePartition = RemotePartition(
      name, key: key, replica: replica, services: self.services, downloads: self.downloads, catalog: self.catalog)
    self.partitions.withLock { $0.append(partition) }
    return partition
  }

  /// Runs the task now, and `interval` after each run.
  public func start(interval: Duration) {
    self.run(interval: interval)
    if interval > .seconds(1), !self.services.bucket.url.isEmpty { self.catalog.tickOnceServing() }
  }

  private func run(interval: Duration) {
    self.services.onControlLane {
      self.downloads.removeIdle()
      let partitions: [RemotePartition] = self.partitions.withLock { all in
        all.removeAll { $0.hasEnded }
        return all
      }
      self.catalog.note(
        ObjectInventory(manifests: partitions.filter { $0.hasRecords }.map { $0.key }, positionKeys: self.offsets.storedKeys))
      self.catalog.tick()
      if self.catalog.isOwner { self.offsets.tick(listed: self.catalog.positionKeys, generation: self.catalog.generation ?? 0) }
      self.visit(partitions[...], .tick) { self.services.runtime.after(interval) { self.run(interval: interval) } }
    }
  }

  /// In bytes per second; infinite for no limit.
  public func limit(copyRate: Double, fetchRate: Double) {
    self.services.uploads.bytesPerSecond = Int64(exactly: copyRate.rounded())
    self.downloads.limit.bytesPerSecond = Int64(exactly: fetchRate.rounded())
  }

  /// Empty if there is none, and nil after a failure.
  public func readManifest(of key: TopicIDPartition, _ done: @escaping @Sendable (RemoteManifest?) -> Void) {
    self.services.onControlLane {
      ManifestObjects(of: key, in: self.services.bucket).loadForRestore { result in done(try? result.map { $0 ?? RemoteManifest() }.get()) }
    }
  }

  public func stop() { self.services.stop() }

  public var measures: TieringMeasures {
    TieringMeasures(
      url: self.services.bucket.url, fault: self.catalog.fault ?? self.offsets.fault,
      partitions: self.partitions.withLock { $0 }.compactMap { partition in partition.status.map { (partition.name, $0) } },
      traffic: self.services.traffic.counts.withLock { $0 }, cacheByteCount: self.downloads.byteCount,
      now: self.services.runtime.environment.now(), disputeID: self.catalog.disputeID, unknownTopics: self.catalog.unknownTopics,
      unvisitedCount: self.partitions.withLock { $0 }.count { !$0.wasVisited },
      isForked: self.catalog.generation == PrefixGeneration.unclaimed, untieredTopics: self.catalog.untieredTopics)
  }

  private func visit(_ partitions: ArraySlice<RemotePartition>, _ input: TieringMachine.Input, _ done: @escaping RemoteRuntime.Work) {
    if partitions.isEmpty { return done() }
    self.services.onControlLane {
      for partition in partitions.prefix(Self.slicePartitionCount) { partition.step(input) }
      self.visit(partitions.dropFirst(Self.slicePartitionCount), input, done)
    }
  }
}
