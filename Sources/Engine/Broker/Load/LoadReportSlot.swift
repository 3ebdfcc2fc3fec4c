import Base
import Metadata
import Synchronization
import Wire

/// Passes reports from `LoadReporter` to the heartbeats, and the controller's requested level back.
final class LoadReportSlot: Sendable {
  private struct State: Sendable {
    var level: LoadReport.Level = .off
    var unsent: (report: BrokerHeartbeatRequest.Report, at: Instant)?
    var start: (@Sendable () -> Void)?
  }

  private let state: Mutex<State> = Mutex(State())

  var level: LoadReport.Level { self.state.withLock { $0.level } }

  /// `start` runs once, on the control thread, when a controller next asks for reports.
  func whenRequested(_ start: @escaping @Sendable () -> Void) { self.state.withLock { $0.start = start } }

  /// A Kafka controller's response has level 0.
  func request(level: Int8) {
    let start = self.state.withLock { state in
      state.level = LoadReport.Level(rawValue: level) ?? .off
      return state.level == .off ? nil : state.start.take()
    }
    start?()
  }

  func put(_ report: BrokerHeartbeatRequest.Report, now: Instant) { self.state.withLock { $0.unsent = (report, now) } }

  func take(now: Instant) -> [BrokerHeartbeatRequest.Report] {
    self.state.withLock { state in
      guard state.level != .off, let (report, at) = state.unsent.take(), now - at <= LoadReport.ageMax else { return [] }
      return [report]
    }
  }
}
