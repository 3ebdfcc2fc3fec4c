import Base
import Synchronization

/// One identity's tickets, by broker host. The first login gets them, and a timer replaces them before they expire.
///
/// All requests to the KDC run on `queue`. The old tickets stay in use until a renewal has succeeded, so logins to known brokers
/// continue while the KDC is down.
final class KerberosTickets: Sendable {
  private typealias Instant = ContinuousClock.Instant
  private typealias Failure = (error: SASLError, retry: Instant)

  private struct State {
    var current: (cache: TicketCache, expiry: Instant)?
    var tickets: [String: ServiceTicket] = [:]
    /// Logins repeat a recent failure instead of asking the KDC again. Many wrong keys could lock the account.
    var loginFailure: Failure?
    var hostFailures: [String: Failure] = [:]
    /// When the timer fires. A timer for any other time has been superseded.
    var renewal: Instant?
    var retryDelay: Duration = .zero
    var earlyRenewal: (time: Instant, delay: Duration)?
  }

  private static let hostsMax: Int = 4_096
  /// The library counts in whole seconds.
  private static let margin: Duration = .seconds(1)
  private static let retryDelayMin: Duration = .seconds(1)
  private static let outageRetryDelayMax: Duration = .seconds(10)

  let queue: WorkQueue = WorkQueue()
  private let settings: KerberosClientSettings
  private let peers: [String]
  private let warn: @Sendable (String) -> Void
  private let state: Mutex<State> = Mutex(State())

  /// - Parameter peers: hosts whose tickets are fetched after the first login, because they are needed in a failover.
  init(settings: KerberosClientSettings, peers: [String], warn: @escaping @Sendable (String) -> Void) {
    (self.settings, self.peers, self.warn) = (settings, peers, warn)
  }

  /// Nil if the login must wait for `ticket(for:)`.
  func cached(for host: String) -> ServiceTicket? {
    self.state.withLock { $0.tickets[host] }.flatMap { .now + Self.margin < $0.expiry ? $0 : nil }
  }

  /// Blocks. Runs on the queue.
  func ticket(for host: String) throws(SASLError) -> ServiceTicket {
    if let ticket = self.cached(for: host) { return ticket }
    if let failure = self.state.withLock({ $0.hostFailures[host] }), .now < failure.retry { throw failure.error }
    let cache = try self.cache()
    do {
      let ticket = try cache.ticket(service: self.settings.serviceName, host: host)
      self.state.withLock { state in
        if state.tickets.count >= Self.hostsMax { state.tickets.removeAll() }
        (state.tickets[host], state.hostFailures[host]) = (ticket, nil)
      }
      if cache.isFromKeytab { self.scheduleRenewal(before: ticket.expiry) }
      return ticket
    } catch {
      self.state.withLock { state in
        if state.hostFailures.count >= Self.hostsMax { state.hostFailures.removeAll() }
        state.hostFailures[host] = (error, .now + Self.retryDelayMin)
      }
      throw error
    }
  }

  func forget(_ host: String) { self.state.withLock { $0.tickets[host] = nil } }

  /// A broker has rejected a ticket, perhaps because it has a new key. Repeated rejections cause ever fewer renewals.
  func renewEarly() {
    let limit = max(self.settings.reloginInterval, Self.retryDelayMin)
    let isDue = self.state.withLock { state in
      guard state.current?.cache.isFromKeytab == true else { return false }
      let last = state.earlyRenewal
      if let last, .now < last.time + last.delay { return false }
      let delay = last.flatMap { .now < $0.time + limit * 2 ? ExponentialBackoff.doubled($0.delay, upTo: limit) : nil }
      state.earlyRenewal = (.now, delay ?? Self.retryDelayMin)
      return true
    }
    if isDue { self.scheduleRenewal(after: .zero) }
  }

  private func cache() throws(SASLError) -> TicketCache {
    let (current, failure) = self.state.withLock { ($0.current, $0.loginFailure) }
    // The user's cache is opened again, because kinit may have replaced it.
    if let current, current.cache.isFromKeytab, .now + Self.margin < current.expiry { return current.cache }
    if let failure, self.settings.keytab != nil, .now < failure.retry { throw failure.error }
    do {
      let new = try self.logIn()
      self.adopt(new, tickets: nil)
      if current == nil { _ = self.queue.submit { [weak self] in self?.fetchPeers() } }
      return new.cache
    } catch {
      _ = self.noteFailure(error)
      throw error
    }
  }

  private func fetchPeers() { for host in self.peers { _ = try? self.ticket(for: host) } }

  private func logIn() throws(SASLError) -> (cache: TicketCache, expiry: Instant) {
    let (settings, start) = (self.settings, Instant.now)
    func open() throws(SASLError) -> (TicketCache, lifetime: Duration) {
      guard let keytab = settings.keytab, let principal = settings.principal else {
        return try TicketCache.open(settings.ticketCache, principal: settings.principal)
      }
      do { return try TicketCache.logIn(principal: principal, keytab: keytab) } catch {
        guard settings.usesTicketCache, let other = try? TicketCache.open(settings.ticketCache, principal: principal) else { throw error }
        return other
      }
    }
    let (cache, lifetime) = try open()
    return (cache, start + lifetime)
  }

  private func renew() {
    let (old, hosts) = self.state.withLock { ($0.current, Array($0.tickets.keys)) }
    do throws(SASLError) {
      var failure: SASLError?
      do throws(SASLError) { if let old, !old.cache.isFromKeytab { try old.cache.renew() } } catch { failure = error }
      let new = try self.logIn()
      // The failure does not matter if another program has put a later ticket into the cache.
      if let failure, let old, new.expiry < old.expiry + Self.margin * 2 { throw failure }
      var tickets: [String: ServiceTicket] = [:]
      for host in hosts {
        do throws(SASLError) { tickets[host] = try new.cache.ticket(service: self.settings.serviceName, host: host) } catch {
          if error.isRetriable { throw error }
        }
      }
      self.adopt(new, tickets: tickets)
    } catch {
      let left = old.map { Instant.now.duration(to: $0.expiry).components.seconds } ?? 0
      self.warn("\(error); " + (left > 0 ? "the current ticket expires in \(left) s" : "new connections to other nodes fail"))
      self.scheduleRenewal(after: self.noteFailure(error))
    }
  }

  private func adopt(_ new: (cache: TicketCache, expiry: Instant), tickets: [String: ServiceTicket]?) {
    self.state.withLock { state in
      // Opening the user's cache again must not postpone its renewal.
      if state.current.map({ $0.expiry + Self.margin * 2 < new.expiry }) ?? true { state.renewal = nil }
      (state.current, state.loginFailure, state.retryDelay) = (new, nil, .zero)
      if let tickets { state.tickets = tickets }
    }
    let expiries = new.cache.isFromKeytab ? tickets?.values.map { $0.expiry } ?? [] : []
    self.scheduleRenewal(before: expiries.reduce(new.expiry, min))
  }

  /// Returns the time until the next attempt.
  private func noteFailure(_ error: SASLError) -> Duration {
    let limit = error.isRetriable ? Self.outageRetryDelayMax : self.settings.reloginInterval
    return self.state.withLock { state in
      state.retryDelay = max(ExponentialBackoff.doubled(state.retryDelay, upTo: limit), Self.retryDelayMin)
      state.loginFailure = (error, .now + state.retryDelay)
      return state.retryDelay
    }
  }

  private func scheduleRenewal(before expiry: Instant) {
    self.scheduleRenewal(after: self.settings.renewalDelay(lifetime: expiry - .now, random: .random(in: 0...1)))
  }

  /// Does nothing if a renewal is due sooner.
  private func scheduleRenewal(after delay: Duration) {
    let time = Instant.now + delay
    let isEarliest = self.state.withLock { state in
      if let renewal = state.renewal, renewal <= time { return false }
      state.renewal = time
      return true
    }
    guard isEarliest else { return }
    self.queue.schedule(afterMilliseconds: Int(delay / .milliseconds(1))) { [weak self] in
      guard let self, self.state.withLock({ $0.renewal == time && $0.renewal.take() != nil }) else { return }
      self.renew()
    }
  }
}
