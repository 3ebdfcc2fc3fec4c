import Broker
import Synchronization

/// Shares one `RequestLedger` among all event loops, and wakes the connections that wait for it.
final class RequestBudget: Sendable {
  private struct State {
    var ledger: RequestLedger
    var waiters: [UInt64: Connection] = [:]
  }

  private let byteCountMax: Int
  private let state: Mutex<State>
  // Copies of the ledger's totals, so that small requests never take the lock.
  private let used = Atomic(0)
  private let waiting = Atomic(0)

  init(byteCountMax: Int) {
    self.byteCountMax = byteCountMax
    self.state = Mutex(State(ledger: RequestLedger(byteCountMax: byteCountMax)))
  }

  var byteCount: Int { self.used.load(ordering: .relaxed) }
  var waitingCount: Int { self.waiting.load(ordering: .relaxed) }
  var isFull: Bool { self.byteCount >= self.byteCountMax }
  var isScarce: Bool { self.waitingCount > 0 || self.isFull }

  /// Replaces the demand of a connection. Returns true if the connection must not read until it is woken.
  func update(_ connection: Connection, _ demand: RequestLedger.Demand) -> Bool {
    let id = connection.client.connectionID
    let (isWaiting, granted): (Bool, [Connection]) = self.state.withLock { state in
      let granted = state.ledger.update(id, demand)
      let isWaiting = state.ledger.isWaiting(id)
      state.waiters[id] = isWaiting ? connection : nil
      self.used.store(state.ledger.byteCount, ordering: .relaxed)
      self.waiting.store(state.ledger.waiting.count, ordering: .relaxed)
      return (isWaiting, granted.compactMap { state.waiters.removeValue(forKey: $0) })
    }
    for waiter in granted { waiter.wake() }
    return isWaiting
  }
}
