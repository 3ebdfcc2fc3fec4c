import AccessControl
import Base
import Broker
import Synchronization

/// Counts connections, in all, per listener and per address, and limits the rate of new ones.
final class ConnectionQuota: Sendable {
  private struct Counts {
    var total = 0
    /// The connections to which `max.connections` applies.
    var clients = 0
    var perAddress: [String: Int] = [:]
    var perListener: [String: Int] = [:]
  }

  private struct TableSource { var read: @Sendable () -> QuotaTable = { QuotaTable() } }

  private let counts = Mutex(Counts())
  private let rates: Mutex<ConnectionRateLimiter> = Mutex(ConnectionRateLimiter())
  private let table: Mutex<TableSource> = Mutex(TableSource())

  /// Nil if the connection may stay (it must be released later), else why not. However many clients there are, controllers and brokers
  /// reach each other by the controllers' listeners (KIP-402).
  func admit(
    _ address: String, _ limits: ServerLimits, _ role: ListenerRole, isClient: Bool, openFileCount: Int, listener: String = ""
  ) -> String? {
    self.counts.withLock { counts in
      if role == .broker {
        if isClient, counts.clients >= limits.connectionsMax { return "max.connections reached: \(counts.clients) connections are open" }
        if counts.total + openFileCount >= limits.descriptorsMax {
          return "\(counts.total) connections are open; the remaining descriptors are reserved for files: raise the hard limit of ulimit -n"
        }
      }
      if let max = limits.connectionQuotas.listenerConnectionsMax[listener], counts.perListener[listener, default: 0] >= max {
        return "listener.name.\(listener.lowercased()).max.connections reached: \(max) connections are open"
      }
      let mine = counts.perAddress[address, default: 0]
      let max = limits.connectionsPerAddressOverrides[address, default: limits.connectionsPerAddressMax]
      if mine >= max { return "max.connections.per.ip reached: \(mine) connections from \(address)" }
      counts.total += 1
      counts.perListener[listener, default: 0] += 1
      if isClient { counts.clients += 1 }
      counts.perAddress[address] = mine + 1
      return nil
    }
  }

  var perListener: [String: Int] { self.counts.withLock { $0.perListener } }

  func release(_ address: String, isClient: Bool, listener: String = "") {
    self.counts.withLock { counts in
      counts.total -= 1
      counts.perListener[listener, default: 1] -= 1
      if isClient { counts.clients -= 1 }
      let left = counts.perAddress[address, default: 1] - 1
      counts.perAddress[address] = left == 0 ? nil : left
    }
  }

  /// Sets the source of the cluster's `connection_creation_rate` quotas.
  func follow(_ table: @escaping @Sendable () -> QuotaTable) { self.table.withLock { $0.read = table } }

  /// Applies the rate limits to an admitted connection.
  func throttle(_ address: String, listener: String, _ limits: ServerLimits, isClient: Bool, now: Instant) -> ConnectionRateLimiter.Verdict
  {
    let table = self.table.withLock { $0 }.read()
    return self.rates.withLock {
      $0.admit(address: address, listener: listener, isClient: isClient, config: limits.connectionQuotas, table: table, now: now)
    }
  }

  var throttles: ThrottleTotals { self.rates.withLock { $0.throttles } }
  var total: Int { self.counts.withLock { $0.total } }
}
