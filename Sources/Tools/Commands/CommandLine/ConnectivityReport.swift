import CommandSupport
import KafkaClient

/// Tells the person what becomes of the brokers while a command goes on.
enum ConnectivityReport {
  static func show(_ change: ConnectivityChange) { StandardError.notice(self.text(of: change)) }

  static func text(of change: ConnectivityChange) -> String {
    switch change {
    case .lost(let address, let reason): "Warning: lost connection to broker \(address) (\(reason)); retrying"
    case .unreachable(let address, let reason):
      """
      Warning: cannot reach broker \(address) (\(reason)); retrying. If the broker is running, set its advertised.listeners to an address \
      that this machine can reach
      """
    case .restored(let address): "Note: reconnected to broker \(address)"
    }
  }
}
