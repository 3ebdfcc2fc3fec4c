import JSON
import NIOHTTP1

/// What a node tells a load balancer about a broker at `/brokerz`. Programs match on the raw values.
public enum BrokerCheck: String, Sendable {
  case unfenced, fenced, unregistered
  /// This node's metadata may be old.
  case unknown

  /// No proxy makes up a 410, so a balancer can close connections on that status alone.
  var status: HTTPResponseStatus {
    switch self {
    case .unfenced: .ok
    case .fenced: .gone
    case .unregistered: .notFound
    case .unknown: .serviceUnavailable
    }
  }

  func report(broker: Int32) -> JSONValue { .object([("broker", .integer(Int64(broker))), ("state", .string(self.rawValue))]) }
}
