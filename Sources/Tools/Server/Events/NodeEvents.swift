import Broker
import Controller
import Logging
import NIOServer

/// Where everything goes that a node reports: into its log, its metrics and its flight recorder; and to whoever waits for its end.
struct NodeEvents: BrokerEvents {
  let log: BrokerEventLog
  let metrics: EventMetrics
  let flight: NodeFlight
  let status: NodeStatus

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
    self.flight.record(event)
    self.metrics.record(event)
    self.log.record(event)
  }
}
