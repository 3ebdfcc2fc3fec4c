import ConfigCore
import Controller
import Model
import Replication
import Storage

/// Why a broker cannot start.
public enum BrokerStartError: Error, Sendable, CustomStringConvertible {
  case config(ConfigError)
  case storage(StorageError)
  case controller(ControllerLoadError)
  /// To which cluster it belongs is not said.
  case identity(String)
  /// The cluster does not take this broker.
  case membership(BrokerLifecycleFailure)

  public var description: String {
    switch self {
    case .config(let error): error.description
    case .storage(let error): error.description
    case .controller(let error): error.description
    case .identity(let reason): reason
    case .membership(.registrationRefused(.policyViolation)):
      "the controller refuses this broker.rack, because a misspelled rack would count as another zone. Compare it with "
        + "`apus cluster status`. If the rack is new, list all racks: `apus broker config --default --set cluster.racks=a,b,c`. "
        + "If the broker has moved, run `apus cluster unregister` for it first"
    case .membership(.registrationRefused(let error)): "the controller rejected this broker's registration: \(error)"
    case .membership(.directoriesFailed): "the metadata log or a log directory failed, and the broker cannot run without it"
    case .membership(.registrationLost):
      "this broker was unregistered, another process has registered with its node.id, or the quorum was recovered while this node was "
        + "running. If it is to rejoin, start it again"
    case .membership(.registrationTimedOut(.noAnswer)):
      "no active controller responded within initial.broker.registration.timeout.ms"
    case .membership(.registrationTimedOut(.error(let error))):
      "the controller did not register this broker within initial.broker.registration.timeout.ms: \(error)"
    }
  }
}
