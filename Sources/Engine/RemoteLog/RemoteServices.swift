import Base
import Environment
import Model
import Synchronization
import Tiering

/// How much goes into each piece of a remote log. Readers take the sizes from the objects, so they can change.
public struct RemoteSizes: Hashable, Sendable {
  /// The batches in one zstd frame, which is also one download.
  public var blockByteCount: Int
  public var pageSegmentCount: Int

  /// Blocks shrink with a small cache, so that several readers still fit. So do pages, which lets short simulations fill some.
  public init(cacheByteCount: Int) {
    self.blockByteCount = min(cacheByteCount / 64, 2 << 20)
    self.pageSegmentCount = min(max(4, cacheByteCount >> 18), 512)
  }
}

/// What the tiered partitions of one broker share.
final class RemoteServices: Sendable {
  let runtime: RemoteRuntime
  let bucket: Bucket
  let sizes: RemoteSizes
  let traffic: StoreTraffic = StoreTraffic()
  /// Parts in memory.
  let uploads: TransferLimit
  let pace: Mutex<UploadPace>
  /// Readers wait for these, so they do not queue behind `upkeep`.
  let manifestLoads: TransferLimit
  /// Commits, listings and deletions.
  let upkeep: TransferLimit
  /// After a failover there is one for each partition. They leave most downloads to readers.
  let comparisons: TransferLimit
  let report: @Sendable (TieringEvent) -> Void
  private let lastReports: Mutex<[TieringFault.Kind: Instant]> = Mutex([:])
  private let stopped: Atomic<Bool> = Atomic(false)

  init(runtime: RemoteRuntime, url: String, sizes: RemoteSizes, report: @escaping @Sendable (TieringEvent) -> Void) {
    (self.runtime, self.sizes, self.report) = (runtime, sizes, report)
    self.bucket = Self.bucket(at: url, runtime, self.traffic)
    self.uploads = TransferLimit(countMax: 3 * runtime.workerCount, runtime: runtime)
    self.pace = Mutex(UploadPace(widthMax: 3 * runtime.workerCount))
    self.manifestLoads = TransferLimit(countMax: 8, runtime: runtime)
    self.upkeep = TransferLimit(countMax: 8, runtime: runtime)
    self.comparisons = TransferLimit(countMax: 8, runtime: runtime)
  }

  var isStopped: Bool { self.stopped.load(ordering: .relaxed) }
  func stop() { self.stopped.store(true, ordering: .relaxed) }

  func onControlLane(_ work: @escaping RemoteRuntime.Work) {
    if !self.isStopped { self.runtime.environment.submit(to: RemoteRuntime.controlLane) { if !self.isStopped { work() } } }
  }

  /// The partition that a restored one reads from.
  func objects(source: String, _ partition: PartitionID) throws(TieringFault) -> ManifestObjects {
    let (url, topic): (String, KafkaUUID) = try RemoteFormat.parse(source: source)
    return ManifestObjects(of: TopicIDPartition(topic, partition), in: Self.bucket(at: url, self.runtime, self.traffic))
  }

  /// An outage fails every partition alike.
  func report(_ fault: TieringFault, of partition: TopicPartition?) {
    let now: Instant = self.runtime.environment.now()
    let isDue: Bool = self.lastReports.withLock { times in
      if let last = times[fault.kind], now - last < .seconds(60) { return false }
      times[fault.kind] = now
      return true
    }
    if isDue, !self.isStopped { self.report(.failed(partition, fault)) }
  }

  private static func bucket(at url: String, _ runtime: RemoteRuntime, _ traffic: StoreTraffic) -> Bucket {
    Bucket(runtime.store(url), traffic: traffic) { delay, retry in
      let random: UInt64 = runtime.environment.entropy()
      runtime.after(delay * (50 + Int(random % 100)) / 100) { runtime.environment.submit(to: runtime.uploadLane(random), retry) }
    }
  }
}
