import AccessControl
import Base
import Synchronization

/// An operation that a client was not allowed to perform. The client chose the resource name, so escape it before printing.
public struct AccessDenial: Hashable, Sendable {
  public var principal: Principal
  public var host: String
  public var listener: String
  public var api: String
  public var operation: String
  public var resourceType: String
  public var resourceName: String
  /// The number of denials since the previous event that exceeded the rate limit and have no event of their own.
  public var suppressedCount: Int = 0
}

/// Reports denials at a limited rate, so that a client cannot fill the disk with log lines.
final class DenialLog: Sendable {
  static let eventsPerSecondMax: Int = 100

  private struct Window: Sendable {
    var start: Instant = .origin
    var eventCount: Int = 0
    var suppressedCount: Int = 0
  }

  private let events: any BrokerEvents
  private let now: @Sendable () -> Instant
  private let window: Mutex<Window> = Mutex(Window())

  init(events: any BrokerEvents, now: @escaping @Sendable () -> Instant) { (self.events, self.now) = (events, now) }

  func record(_ client: ClientContext, api: String, _ operation: AclOperation, _ type: AclResourceType, _ name: String) {
    let now = self.now()
    let suppressedCount = self.window.withLock { window -> Int? in
      if now - window.start >= .seconds(1) { (window.start, window.eventCount) = (now, 0) }
      if window.eventCount == Self.eventsPerSecondMax {
        window.suppressedCount += 1
        return nil
      }
      window.eventCount += 1
      return exchange(&window.suppressedCount, with: 0)
    }
    guard let suppressedCount else { return }
    let denial = AccessDenial(
      principal: client.principal, host: client.host, listener: client.listener, api: api, operation: operation.name,
      resourceType: type.name, resourceName: String(decoding: name.utf8.prefix(255), as: UTF8.self), suppressedCount: suppressedCount)
    self.events.record(.accessDenied(denial))
  }
}
