import AccessControl
import Synchronization

/// Reports denials at a limited rate, so that a client can neither fill the disk with log lines nor hide the denials of others.
///
/// A client is a principal at an address. Its first denial over a limit is reported at the end of the second, with a count of the rest.
final class DenialLog: Sendable {
  static let clientEventsMax: Int = 100
  static let nodeEventsMax: Int = 500
  /// Further clients in the same second share one entry.
  static let clientsMax: Int = 1_000

  private struct Client: Sendable, Hashable {
    var principal: Principal
    var host: String
  }

  private struct Entry: Sendable {
    var eventCount: Int = 0
    var delayed: AccessDenial?
  }

  private struct Window: Sendable {
    var indexes: [Client: Int] = [:]
    var entries: [Entry] = []
    var eventCount: Int = 0

    /// Whether to report the denial now.
    mutating func admit(_ denial: AccessDenial, of client: Client) -> Bool {
      let index = self.indexes[client] ?? min(self.entries.count, DenialLog.clientsMax)
      if index == self.entries.count {
        self.indexes[client] = index
        self.entries.append(Entry())
      }
      if self.entries[index].eventCount < DenialLog.clientEventsMax, self.eventCount < DenialLog.nodeEventsMax {
        self.entries[index].eventCount += 1
        self.eventCount += 1
        return true
      }
      if self.entries[index].delayed == nil {
        self.entries[index].delayed = denial
      } else {
        self.entries[index].delayed?.suppressedCount += 1
      }
      return false
    }
  }

  private let events: any BrokerEvents
  private let schedule: @Sendable (Duration, @escaping @Sendable () -> Void) -> Void
  private let window: Mutex<Window> = Mutex(Window())

  init(events: any BrokerEvents, schedule: @escaping @Sendable (Duration, @escaping @Sendable () -> Void) -> Void) {
    (self.events, self.schedule) = (events, schedule)
  }

  func record(_ client: ClientContext, api: String, _ operation: AclOperation, _ type: AclResourceType, _ name: String) {
    let denial = AccessDenial(
      principal: client.principal, host: client.host, listener: client.listener, api: api, operation: operation.name,
      resourceType: type.name, resourceName: String(decoding: name.utf8.prefix(255), as: UTF8.self))
    let source = Client(principal: client.principal, host: client.host)
    let (isFirst, isAdmitted) = self.window.withLock { ($0.entries.isEmpty, $0.admit(denial, of: source)) }
    if isFirst { self.schedule(.seconds(1)) { self.endWindow() } }
    if isAdmitted { self.events.record(.accessDenied(denial)) }
  }

  private func endWindow() {
    for entry in self.window.withLock({ exchange(&$0, with: Window()) }).entries {
      if let denial = entry.delayed { self.events.record(.accessDenied(denial)) }
    }
  }
}
