import Environment
import Logging
import NIONetwork
import Synchronization

/// Limits the log lines that a failing client or node can cause by reconnecting.
final class RateLimitedLog: LinkFailureLog {
  private struct Window {
    var start: ContinuousClock.Instant = .now
    /// Lines written in this window, by key. At most `linesMax` entries.
    var counts: [String: Int] = [:]
    var lineCount: Int = 0
    var suppressedCount: Int = 0
  }

  private static let window: Duration = .seconds(10)
  private static let linesMax: Int = 200
  private static let repeatsMax: Int = 10

  private let log: Logger
  private let inbound: Mutex<Window> = Mutex(Window())
  /// Separate, so that clients cannot hide this node's own failures.
  private let outbound: Mutex<Window> = Mutex(Window())
  private let earlyCloses: Mutex<Window> = Mutex(Window())

  init(_ log: Logger) { self.log = log }

  /// Whether to log a failure of an inbound connection.
  func admits(host: String, reason: String) -> Bool {
    let (isAdmitted, suppressedCount) = self.inbound.withLock { Self.admit("\(host) \(reason)", repeatsMax: Self.repeatsMax, &$0) }
    if suppressedCount > 0 { self.log.warning("earlier connection failures were not logged", metadata: ["count": "\(suppressedCount)"]) }
    return isAdmitted
  }

  /// Logs only what a crash cannot explain: more than `repeatsMax` closes in one window.
  func linkClosed(by address: NodeAddress, during step: String) {
    if self.earlyCloses.withLock({ Self.admit("\(address)", repeatsMax: Self.repeatsMax, &$0) }).isAdmitted { return }
    self.linkFailed(to: address, reason: "the peer closed the connection during the \(step); check its log and its security protocol")
  }

  func linkFailed(to address: NodeAddress, reason: String) {
    guard self.outbound.withLock({ Self.admit("\(address) \(reason)", repeatsMax: 1, &$0) }).isAdmitted else { return }
    self.log.warning("cannot authenticate with another node", metadata: ["peer": "\(address)", "reason": "\(reason)"])
  }

  /// `suppressedCount` belongs to a window that has just ended.
  private static func admit(_ key: String, repeatsMax: Int, _ window: inout Window) -> (isAdmitted: Bool, suppressedCount: Int) {
    var suppressedCount = 0
    if .now - window.start >= Self.window { (suppressedCount, window) = (window.suppressedCount, Window()) }
    guard window.lineCount < Self.linesMax, window.counts[key, default: 0] < repeatsMax else {
      window.suppressedCount += 1
      return (false, suppressedCount)
    }
    window.lineCount += 1
    window.counts[key, default: 0] += 1
    return (true, suppressedCount)
  }
}
