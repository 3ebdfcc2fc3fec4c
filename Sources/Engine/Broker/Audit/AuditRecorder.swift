import AccessControl
import Auditing
import Model

/// The node's audit log. No method blocks.
public protocol AuditRecorder: AnyObject, Sendable {
  /// `events` runs later, on the log's own thread. `byteCount` is the memory that it holds until then.
  func record(_ kind: AuditKind, by client: AuditClient, byteCount: Int, events: @escaping @Sendable () -> [AuditEvent])
  /// `done` gets the report as JSON, on any thread.
  func search(_ query: AuditQuery, done: @escaping @Sendable (Result<[UInt8], ApiError>) -> Void)
}

extension AuditRecorder {
  public func record(_ kind: AuditKind, by client: AuditClient, _ event: AuditEvent) {
    self.record(kind, by: client, byteCount: event.details.reduce(event.resource.utf8.count) { $0 + $1.utf8.count }) { [event] }
  }
}

extension AuditClient {
  public init(_ client: ClientContext, clientID: String? = nil) {
    self.init(principal: "\(client.principal)", address: client.host, via: "kafka")
    (self.clientID, self.connection) = (clientID, client.connectionID)
  }
}
