import Base
import Environment
import Model
import NIOCore
import NIONetwork
import NIOPosix
import NIOServer
import ObjectStores
import PosixDisk
import Storage

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// The real world: files, the system's clocks, event-loop timers, threads, and the system's randomness.
final class ServerEnvironment: Environment {
  let disk = PosixDisk()
  let network: NIONetwork
  let lanes: WorkLanes
  let loops: EventLoops
  /// Runs the timers that are not set on one of `loops`.
  let timerGroup: any EventLoopGroup
  /// The control thread.
  let loop: any EventLoop
  /// Runs the control connections that use TLS or SASL.
  let secureLoop: (any EventLoop)?
  /// Nil if tiered storage is off.
  let objectStores: ObjectStoreFactory?
  private let mirrorLogin: MirrorLogin

  init(
    network: NIONetwork, lanes: WorkLanes, loops: EventLoops, timerGroup: any EventLoopGroup, loop: any EventLoop,
    secureLoop: (any EventLoop)?, objectStores: ObjectStoreFactory?, mirrorLogin: MirrorLogin
  ) {
    self.mirrorLogin = mirrorLogin
    (self.network, self.lanes, self.loops, self.timerGroup) = (network, lanes, loops, timerGroup)
    (self.loop, self.secureLoop, self.objectStores) = (loop, secureLoop, objectStores)
  }

  var processorCount: Int { ThreadCounts.processorCount }

  /// Also the time counts that the machine was suspended: a lease has ended by then, as the controller sees it.
  func now() -> Instant {
    var time = timespec()
    #if os(Linux)
      clock_gettime(CLOCK_BOOTTIME, &time)
    #else
      clock_gettime(CLOCK_MONOTONIC, &time)
    #endif
    return Instant(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
  }

  func wallClock() -> Timestamp {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return Timestamp(Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000)
  }

  func schedule(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle {
    // `body` may wait for a partition lock, which an append holds while the kernel throttles it.
    if let own = MultiThreadedEventLoopGroup.currentEventLoop, !self.loop.inEventLoop, own !== self.secureLoop,
      own !== self.objectStores?.loop
    {
      return NIOTimer(after: delay, on: own, body)
    }
    return NIOTimer(after: delay, on: self.timerGroup.next(), body)
  }

  func scheduleControl(after delay: Duration, _ body: @escaping @Sendable () -> Void) -> any TimerHandle {
    NIOTimer(after: delay, on: self.loop, body)
  }

  /// NIO polls its sockets only when no task is due. The delay therefore begins after the present task, however long that takes.
  func yieldControl(_ body: @escaping @Sendable () -> Void) {
    self.loop.execute { _ = self.scheduleControl(after: .microseconds(50), body) }
  }

  func submit(to lane: WorkLane, _ body: @escaping @Sendable () -> Void) { self.lanes.submit(to: lane, body) }

  func performConcurrently(_ count: Int, width: Int, on lane: WorkLane, _ body: @escaping @Sendable (Int) -> Void) {
    self.lanes.performConcurrently(count, width: width, on: lane, body)
  }

  func performAtLowPriority(_ body: @escaping @Sendable () -> Void) { CLibrary.performAtLowPriority(body) }

  func objectStore(at url: String) -> (any ObjectStore)? { self.objectStores?.store(at: url) }

  func place(of directory: String, host: String) -> String? {
    // Most containers have none. The whole ID is confidential.
    let machine: Substring = (try? SmallFile.readText("/etc/machine-id", on: self.disk))?.prefix(8) ?? ""
    return self.disk.identity(of: directory).map { "\(host.lowercased()) \(machine) \($0)" }
  }

  func remoteLogin(_ properties: [String: [UInt8]]) throws(ApiError) -> RemoteLogin {
    RemoteLogin(try self.mirrorLogin.security(properties))
  }

  func entropy() -> UInt64 { UInt64.random(in: .min ... .max) }
}
