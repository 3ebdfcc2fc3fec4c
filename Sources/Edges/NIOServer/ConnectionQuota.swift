import Broker
import Synchronization

/// Counts connections, in all and per address.
final class ConnectionQuota: Sendable {
  private struct Counts {
    var total = 0
    /// The connections to which `max.connections` applies.
    var clients = 0
    var perAddress: [String: Int] = [:]
  }

  private let counts = Mutex(Counts())

  /// Nil if the connection may stay (it must be released later), else why not. However many clients there are, controllers and brokers
  /// reach each other by the controllers' listeners (KIP-402).
  func admit(_ address: String, _ limits: ServerLimits, _ role: ListenerRole, isClient: Bool, openFileCount: Int) -> String? {
    self.counts.withLock { counts in
      if role == .broker {
        if isClient, counts.clients >= limits.connectionsMax { return "max.connections reached: \(counts.clients) connections are open" }
        if counts.total + openFileCount >= limits.descriptorsMax {
          return "\(counts.total) connections are open; the remaining descriptors are reserved for files: raise the hard limit of ulimit -n"
        }
      }
      let mine = counts.perAddress[address, default: 0]
      let max = limits.connectionsPerAddressOverrides[address, default: limits.connectionsPerAddressMax]
      if mine >= max { return "max.connections.per.ip reached: \(mine) connections from \(address)" }
      counts.total += 1
      if isClient { counts.clients += 1 }
      counts.perAddress[address] = mine + 1
      return nil
    }
  }

  func release(_ address: String, isClient: Bool) {
    self.counts.withLock { counts in
      counts.total -= 1
      if isClient { counts.clients -= 1 }
      let left = counts.perAddress[address, default: 1] - 1
      counts.perAddress[address] = left == 0 ? nil : left
    }
  }

  var total: Int { self.counts.withLock { $0.total } }
}
