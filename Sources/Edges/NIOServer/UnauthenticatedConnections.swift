import Synchronization

/// Counts one listener's connections that have not finished their TLS handshake and SASL login.
final class UnauthenticatedConnections: Sendable {
  private struct Counts {
    var total: Int = 0
    var byAddress: [String: Int] = [:]
  }

  /// Up to twice the limit, each address may still have this many, so that one host cannot lock out the others.
  static let reservePerAddress: Int = 8

  private let limit: Int
  private let counts: Mutex<Counts> = Mutex(Counts())

  init(limit: Int) { self.limit = limit }

  /// An admitted connection must be released once.
  func admit(_ address: String) -> Bool {
    self.counts.withLock { counts in
      let own = counts.byAddress[address, default: 0]
      guard counts.total < self.limit || own < min(Self.reservePerAddress, self.limit) && counts.total / 2 < self.limit else {
        return false
      }
      counts.total += 1
      counts.byAddress[address] = own + 1
      return true
    }
  }

  func release(_ address: String) {
    self.counts.withLock { counts in
      counts.total -= 1
      let left = counts.byAddress[address, default: 1] - 1
      counts.byAddress[address] = left == 0 ? nil : left
    }
  }
}
