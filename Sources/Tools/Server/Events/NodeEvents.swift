import Broker
import Controller
import Logging
import NIOServer

/// Where everything goes that a node reports: into its log, its metrics and its flight recorder; and to whoever waits for its end.
struct NodeEvents: BrokerEvents {
  let log: NamedEventLogs
  let metrics: EventMetrics
  let flight: NodeFlight
  let status: NodeStatus
  let failureLog: RateLimitedLog
  let audit: AuditLog?

  func record(_ event: BrokerEvent) {
    self.flight.record(event)
    self.metrics.record(event)
    self.log.record(event)
    switch event {
    case .failed(let error): self.status.noteFailure(StartError(error))
    case .controller(.failed(let error)): self.status.noteFailure(StartError(.controller(error)))
    default: break
    }
  }

  func record(_ event: ServerEvent) {
    self.audit?.record(event)
    self.metrics.record(event)
    switch event {
    case .authenticationFailed(let client, _, let reason): guard self.failureLog.admits(host: client.host, reason: reason) else { return }
    case .refused(let host, _, let reason): guard self.failureLog.admits(host: host, reason: reason) else { return }
    case .opened, .slow, .closed, .acceptFailed, .authenticated: break
    }
    self.flight.record(event)
    self.log.record(event)
  }
}
