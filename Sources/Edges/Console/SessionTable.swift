import AccessControl

/// The console's sessions, bounded in number and in age.
struct SessionTable: Sendable {
  struct Session: Sendable {
    /// A keyed hash of the cookie or of the `Authorization` header.
    let key: [UInt8]
    let user: any ConsoleUser
    let expiresAt: ContinuousClock.Instant
    var verifiedAt: ContinuousClock.Instant
  }

  static let countMax: Int = 256
  /// Keeps one user from ending the sessions of all others.
  static let countPerUserMax: Int = 16
  /// Only this many sessions keep their connections and caches.
  static let activeCountMax: Int = 16

  /// Least recently used first.
  private var sessions: [Session] = []

  mutating func insert(_ session: Session) {
    self.remove(session.key)
    let own = self.sessions.indices.filter { self.sessions[$0].user.principal == session.user.principal }
    if own.count >= Self.countPerUserMax {
      self.sessions.remove(at: own[0])
    } else if self.sessions.count >= Self.countMax {
      self.sessions.removeFirst()
    }
    self.append(session)
  }

  mutating func use(_ key: [UInt8], now: ContinuousClock.Instant) -> Session? {
    self.sessions.removeAll { $0.expiresAt <= now }
    guard let index = self.sessions.lastIndex(where: { $0.key == key }) else { return nil }
    let session = self.sessions.remove(at: index)
    self.append(session)
    return session
  }

  mutating func markVerified(_ key: [UInt8], now: ContinuousClock.Instant) {
    if let index = self.sessions.lastIndex(where: { $0.key == key }) { self.sessions[index].verifiedAt = now }
  }

  mutating func remove(_ key: [UInt8]) { self.sessions.removeAll { $0.key == key } }

  private mutating func append(_ session: Session) {
    self.sessions.append(session)
    self.sessions.dropLast(Self.activeCountMax).last?.user.releaseResources()
  }
}
