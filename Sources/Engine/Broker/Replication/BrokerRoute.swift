import Controller
import Environment
import Metadata
import Model

/// The addresses at which this broker connects to another one.
struct BrokerRoute: Sendable, Hashable, CustomStringConvertible {
  var address: NodeAddress
  /// See `BrokerConfig.interBrokerFallbackName`.
  var fallback: NodeAddress?

  /// Nil if `broker` advertises no usable address. One that `local` advertises too, such as `localhost:9092`, leads back to `local`.
  init?(to broker: BrokerRegistration, from local: BrokerRegistration?, listener: String, fallback: String?) {
    var addresses: [NodeAddress] = []
    for case let name? in [listener, fallback] {
      guard let endpoint = broker.endpoint(name), broker.nodeID == local?.nodeID || endpoint != local?.endpoint(name) else { continue }
      addresses.append(NodeAddress(broker: endpoint))
    }
    guard let first = addresses.first else { return nil }
    self.address = first
    self.fallback = addresses.dropFirst().first
  }

  var description: String { "\(self.address)" + (self.fallback.map { " or \($0)" } ?? "") }

  /// Why there is no route to `broker`.
  static func failure(to broker: BrokerRegistration, listener: String) -> String {
    broker.endpoint(listener).map { "both brokers advertise \($0)" } ?? "broker \(broker.nodeID) has no listener named \(listener)"
  }
}
