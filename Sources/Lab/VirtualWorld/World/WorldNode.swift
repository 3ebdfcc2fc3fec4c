import Base
import Environment
import Model
import Synchronization

/// How a node's clocks differ from true time.
public struct ClockError: Hashable, Sendable {
  /// What the wall clock is wrong by.
  public var wallOffset: Duration
  /// How much faster than true time both clocks run, in parts per million.
  public var driftPartsPerMillion: Int64
  public init(wallOffset: Duration = .zero, driftPartsPerMillion: Int64 = 0) {
    (self.wallOffset, self.driftPartsPerMillion) = (wallOffset, driftPartsPerMillion)
  }

  /// How far the wall clock is ahead at this true time.
  public func error(at now: Instant) -> Duration { self.wallOffset + (now - .origin) * self.driftPartsPerMillion / 1_000_000 }
}

/// How long blocking work takes before it is done, drawn anew each time.
public struct WorkLatency: Hashable, Sendable {
  /// Nanoseconds.
  public var range: ClosedRange<Int64>
  public init(_ range: ClosedRange<Int64>) { self.range = range }
  /// An SSD behind a queue: mostly short, see `slow`.
  public static let usual = WorkLatency(50_000...400_000)
  /// A disk in trouble.
  public static let slow = WorkLatency(20_000_000...200_000_000)
}

/// The surroundings of one life of one node in a `World`.
///
/// A process that is started again gets another `WorldNode` on the same machine and disk; timers, work and connections of the earlier
/// life never come back.
public final class WorldNode: Environment {
  public let disk: FaultyDisk
  public let network: WorldNetwork
  public let machine: Int
  let world: World
  let owner: World.Owner
  private let clock: ClockError
  private let bootTime: Timestamp
  private let syncDelay: Duration
  private let bucket: VirtualBucket?

  private struct State: Sendable {
    var latency: WorkLatency
    /// Of work that opens logs, where it is another.
    var openingLatency: WorkLatency?
    /// When each lane is free again, in true nanoseconds.
    var lanes: [WorkLane: Int64] = [:]
    var slowLanes: [WorkLane: SlowSyncLane] = [:]
  }
  private let state: Mutex<State>
  private let wallJumpMilliseconds: Atomic<Int64> = Atomic(0)
  #if APUS_MUTANTS
    private let chosenMutant = Mutex(String?.none)
    public var mutant: String? {
      get { self.chosenMutant.withLock { $0 } }
      set { self.chosenMutant.withLock { $0 = newValue } }
    }
  #endif

  /// Begins a life of `machine`, which must have none.
  ///
  /// - Parameters:
  ///   - host: the name under which other nodes find this machine.
  ///   - syncDelay: added to blocking work for each sync that it makes.
  ///   - origin: what a right wall clock shows when the world begins.
  public init(
    _ machine: Int, host: String, disk: FaultyDisk, clock: ClockError = ClockError(), latency: WorkLatency = .usual,
    syncDelay: Duration = .zero, origin: Timestamp = Timestamp(1_700_000_000_000), bucket: VirtualBucket? = nil, in world: World
  ) {
    self.machine = machine
    self.disk = disk
    self.world = world
    self.clock = clock
    self.bootTime = origin
    self.syncDelay = syncDelay
    self.bucket = bucket
    self.owner = world.begin(machine)
    self.network = WorldNetwork(world: world, owner: self.owner, host: host)
    self.state = Mutex(State(latency: latency))
  }

  /// Makes blocking work slower or quicker from now on.
  public func setLatency(_ latency: WorkLatency) { self.state.withLock { $0.latency = latency } }

  /// Sets how long it takes to open, create or delete logs and to decode a snapshot; nil: as long as all work.
  public func setOpeningLatency(_ latency: WorkLatency?) { self.state.withLock { $0.openingLatency = latency } }

  /// From now on, the wall clock is wrong by this much more than its `ClockError` says.
  public func setWallJump(_ jump: Duration) { self.wallJumpMilliseconds.store(jump.wholeMilliseconds, ordering: .relaxed) }

  /// Whether this life goes on.
  public var isAlive: Bool { self.world.isCurrent(self.owner) }

  /// True time, which the node cannot see.
  public var worldTime: Instant { self.world.now }

  // MARK: - Environment

  public func now() -> Instant {
    let time = self.world.now.nanoseconds
    // A second past the origin, so that an instant minus a short while is one too.
    return Instant(nanoseconds: 1_000_000_000 + time + self.scaled(time))
  }

  public func wallClock() -> Timestamp {
    let origin: Int64 = self.bootTime.rawValue + self.wallJumpMilliseconds.load(ordering: .relaxed)
    return Timestamp(origin + (self.now().nanoseconds + self.clock.wallOffset.wholeNanoseconds) / 1_000_000)
  }

  /// What the drift adds to a span of true time.
  private func scaled(_ nanoseconds: Int64) -> Int64 {
    // In two steps, since the product of a long time and a drift does not fit.
    nanoseconds / 1_000_000 * self.clock.driftPartsPerMillion
      + nanoseconds % 1_000_000 * self.clock.driftPartsPerMillion / 1_000_000
  }

  public func schedule(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle {
    let span = max(0, delay.wholeNanoseconds)
    // As much true time as fills the clock's span, and two nanoseconds more, lest rounding make the timer early.
    let rate = 1_000_000 + self.clock.driftPartsPerMillion
    let ticket = self.world.plan(
      after: span / rate * 1_000_000 + span % rate * 1_000_000 / rate + (span == 0 ? 0 : 2), owner: self.owner, body)
    return WorldTimer(world: self.world, ticket: ticket)
  }

  /// The delay stands for the CPU time of a slice, so that faults can strike between two.
  public func yieldControl(_ body: @escaping @Sendable () -> Void) {
    self.world.plan(after: self.world.draw(20_000...2_000_000), owner: self.owner, body)
  }

  /// Work takes its time and is then done in an instant: what it writes and syncs happens when it ends.
  public func submit(to lane: WorkLane, _ body: @escaping @Sendable () -> Void) {
    if lane == .controller { return self.yieldControl(body) }
    let range = self.state.withLock { state -> ClosedRange<Int64> in
      switch lane {
      case .loading, .logWork, .snapshots: (state.openingLatency ?? state.latency).range
      default: state.latency.range
      }
    }
    let body = self.disk.probe.attributing(to: lane, body)
    let latency = self.world.draw(range)
    if self.syncDelay > .zero { return self.slowLane(lane).submit(latency: latency, body) }
    let now = self.world.now.nanoseconds
    let end = self.state.withLock { state in
      let end = max(now, state.lanes[lane] ?? 0) + latency
      state.lanes[lane] = end
      return end
    }
    self.world.plan(after: end - now, owner: self.owner, body)
  }

  /// Ignores `width`: a server raises it when it measures slow syncs, which a job that runs in one instant cannot.
  public func performConcurrently(_ count: Int, width: Int, on lane: WorkLane, _ body: @escaping @Sendable (Int) -> Void) {
    if self.syncDelay > .zero { return self.slowLane(lane).overlap(count, body) }
    for index in 0..<count { body(index) }
  }

  private func slowLane(_ lane: WorkLane) -> SlowSyncLane {
    self.state.withLock { state in
      if let known = state.slowLanes[lane] { return known }
      let slow = SlowSyncLane(lane, world: self.world, owner: self.owner, disk: self.disk, syncTime: self.syncDelay.wholeNanoseconds)
      state.slowLanes[lane] = slow
      return slow
    }
  }

  /// A request that was sent arrives even if the process has ended since.
  /// Without the host, so that a world can also have a copy that looks exactly like its original.
  public func place(of directory: String, host: String) -> String? { "\(directory) \(self.disk.serialNumber.load(ordering: .relaxed))" }

  public func objectStore(at url: String) -> (any ObjectStore)? {
    guard let bucket else { return nil }
    return VirtualObjectStore(
      url: url, bucket: bucket, machine: self.machine, send: { if self.isAlive { self.world.after($0, $1) } },
      respond: { _ = self.schedule(after: $0, $1) })
  }

  public func entropy() -> UInt64 { self.world.drawBits() }
}

/// A timer of a `WorldNode`.
public struct WorldTimer: TimerHandle {
  let world: World
  let ticket: EventQueue.Ticket
  public func cancel() { self.world.cancel(self.ticket) }
}
