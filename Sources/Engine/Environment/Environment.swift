import Base
import Model

/// Everything a node needs from outside itself: a disk, a network, clocks, timers, threads for blocking work, and
/// randomness.
///
/// Production is real files, NIO's sockets, timers and threads; the simulator is one thread, virtual time and a seeded generator.
/// The engine holds it as `any Environment`, so that it is compiled once for both.
public protocol Environment: AnyObject, Sendable {
  associatedtype Disk: DiskPort
  associatedtype Network: NetworkPort

  var disk: Disk { get }
  var network: Network { get }
  var loops: EventLoops { get }
  /// The CPUs that the process may use.
  var processorCount: Int { get }

  /// The node's monotonic clock.
  func now() -> Instant
  /// The node's wall clock, for record timestamps, retention and delegation tokens: never for ordering or deadlines.
  func wallClock() -> Timestamp

  /// Runs `body` once, `delay` from now, on any thread but the control thread. A cancelled timer does not run, unless it had begun to.
  func schedule(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle

  /// The same for timers that must not be late, whatever data there is to be moved: elections and sessions end by them.
  /// `body` runs on the control thread and must not take a partition lock.
  func scheduleControl(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle

  /// Runs `body` on the control thread once that has served its sockets and due timers: for long work that is done in slices.
  func yieldControl(_ body: @escaping @Sendable () -> Void)

  /// Runs `body` on a thread where blocking is allowed. Work submitted to one lane runs in order, one at a time.
  func submit(to lane: WorkLane, _ body: @escaping @Sendable () -> Void)

  /// Called on `lane`: runs `body` for each index below `count`, at most `width` at once, and returns when all calls have returned.
  /// A lane keeps threads for each width that it uses. An environment with one thread runs the calls in order.
  func performConcurrently(_ count: Int, width: Int, on lane: WorkLane, _ body: @escaping @Sendable (Int) -> Void)

  /// Called on a lane: runs `body` with a lower CPU priority than requests have, and returns when it has. It must take no partition lock.
  func performAtLowPriority(_ body: @escaping @Sendable () -> Void)

  /// The object store at `url`. Does no I/O: a wrong URL or missing credentials fail its requests. Nil if the environment has no stores.
  func objectStore(at url: String) -> (any ObjectStore)?

  /// A text that survives a restart, and differs for a copy of `directory` or on another machine. Nil if the directory is missing. Blocks.
  ///
  /// - Parameter host: by which the other brokers reach this one.
  func place(of directory: String, host: String) -> String?

  /// Loads the security properties of a Kafka client, for connections to another cluster. Blocks.
  func remoteLogin(_ properties: [String: [UInt8]]) throws(ApiError) -> RemoteLogin

  /// 64 random bits: for ids and seeds of cores' own generators.
  func entropy() -> UInt64

  #if APUS_MUTANTS
    /// The deliberate bug that this node has, by its name. Only a simulation gives one, to see that it is found.
    var mutant: String? { get }
  #endif
}

extension Environment {
  public var loops: EventLoops { .single }
  public var processorCount: Int { 1 }
  public func objectStore(at url: String) -> (any ObjectStore)? { nil }
  public func place(of directory: String, host: String) -> String? { nil }
  public func remoteLogin(_ properties: [String: [UInt8]]) throws(ApiError) -> RemoteLogin { RemoteLogin(nil) }

  public func performAtLowPriority(_ body: @escaping @Sendable () -> Void) { body() }

  public func scheduleControl(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle {
    self.schedule(after: delay, body)
  }

  public func yieldControl(_ body: @escaping @Sendable () -> Void) { _ = self.scheduleControl(after: .zero, body) }

  public func performConcurrently(_ count: Int, width: Int, on lane: WorkLane, _ body: @escaping @Sendable (Int) -> Void) {
    for index in 0..<count { body(index) }
  }
}

#if APUS_MUTANTS
  extension Environment {
    public var mutant: String? { nil }
  }
#endif

/// A timer that was set.
public protocol TimerHandle: Sendable {
  func cancel()
}

/// A queue for blocking work.
public enum WorkLane: Hashable, Sendable {
  /// fsync of one log directory (index into `log.dirs`). Nothing else may delay it.
  case sync(logDirectory: Int)
  /// Commits to one log directory's write-ahead log while `sync` is busy with segments.
  case overtakingSync(logDirectory: Int)
  /// Checkpoints of one log directory's write-ahead log, and the writeback before them.
  case writeAhead(logDirectory: Int)
  /// fsync of the metadata log.
  case metadata
  /// Writes of `quorum-state`, so that a vote and a commit never wait for each other.
  case quorumState
  /// The active controller's decisions of large requests. It never waits for the disk.
  case controller
  /// Opening of partition logs at start, several workers at once. Afterwards only for the last write of the directory rosters.
  case loading(worker: Int)
  /// Applying metadata changes, in memory only: every leader change waits for what runs here.
  case partitions
  /// Creating and deleting the logs of partitions.
  case logWork
  /// Decoding of metadata snapshots, so that the metadata log is synced meanwhile.
  case snapshots
  /// Fetches of sealed segments or of records outside the page cache, and timestamp searches. Several workers at once.
  case reading(worker: Int)
  /// Rewriting of segments, several workers at once. At the lowest priority: nothing waits for it.
  case rewriting(worker: Int)
  /// Truncations and checkpoint writes that a follower waits for. Several workers, so that the syncs after a failover overlap.
  case follower(worker: Int)
  /// Short work that must not queue behind a sync: the check for free space, and resuming partitions when the lease is back.
  case prompt
  /// Tiered storage: its decisions, and the compression and decompression of its objects.
  case tiering(worker: Int)
  /// Decoding of client telemetry, and reports of the broker's activity.
  case monitoring
  /// Mirrors: their decisions, checksums and appends.
  case mirroring(worker: Int)
  /// HMACs of delegation tokens.
  case security
  /// Deletion, retention, checkpoints: work nobody waits for.
  case background
}

extension WorkLane {
  /// How many `reading` lanes one kind of reader gets. They mostly wait for the disk, so a small machine has more of them than CPUs.
  public static func readerCount(processorCount: Int) -> Int { min(max(4, processorCount / 2), 32) }
}
