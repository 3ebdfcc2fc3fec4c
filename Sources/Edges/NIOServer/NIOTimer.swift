import Base
import Environment
import NIOCore

/// A timer on an event loop.
public struct NIOTimer: TimerHandle {
  private let scheduled: Scheduled<Void>

  public init(after delay: Duration, on loop: any EventLoop, _ body: @escaping @Sendable () -> Void) {
    self.scheduled = loop.scheduleTask(in: .nanoseconds(max(0, delay.wholeNanoseconds)), body)
  }

  public func cancel() { self.scheduled.cancel() }
}
