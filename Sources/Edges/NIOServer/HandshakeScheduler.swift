import NIOCore

/// Limits one listener's TLS handshakes to about half of an event loop's time, so that established connections are served in between.
///
/// Confined to the loop. A connection has at most one step queued.
final class HandshakeScheduler: @unchecked Sendable {
  /// Steps run without a pause until they have taken this long.
  private static let burst: TimeAmount = .milliseconds(4)

  private let eventLoop: any EventLoop
  private var steps: CircularBuffer<() -> Void> = []
  /// When the loop will have spent as much time on other work as on handshakes.
  private var balanceTime: NIODeadline = .distantPast
  private var isRunning: Bool = false

  init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  func submit(isUrgent: Bool, _ step: @escaping () -> Void) {
    if isUrgent { self.steps.prepend(step) } else { self.steps.append(step) }
    if !self.isRunning { self.run() }
  }

  private func run() {
    self.isRunning = true
    while !self.steps.isEmpty {
      let start = NIODeadline.now()
      if self.balanceTime >= start + Self.burst {
        self.eventLoop.scheduleTask(deadline: self.balanceTime) { self.run() }
        return
      }
      self.steps.removeFirst()()
      let end = NIODeadline.now()
      // The cap keeps a step in which the thread was descheduled from causing a long pause.
      self.balanceTime = min(max(self.balanceTime, start) + (end - start) * 2, end + Self.burst * 2)
    }
    self.isRunning = false
  }
}
