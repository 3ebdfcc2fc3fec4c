import Dispatch
import NIOCore
import NIOPosix
import Synchronization

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// What the names of other nodes stand for, shared by all loops.
///
/// The system's resolver blocks, for many seconds where a name is gone, and cannot be told to stop. So no name waits for another's lookup,
/// none is looked up twice at a time, and a connection that has somewhere to go does not wait for long.
final class NameCache: Sendable {
  /// May block. The port is that of the first connection; each sets its own in what is found.
  typealias Lookup = @Sendable (_ host: String, _ port: Int) throws -> [SocketAddress]

  /// Where to connect to.
  struct Answer: Sendable {
    var addresses: [SocketAddress]
    /// False if no lookup has confirmed them lately: by now they may be another host's.
    var isCurrent: Bool
  }

  private struct Name: Sendable {
    /// What the last lookup found that found anything, and when it ended.
    var addresses: [SocketAddress] = []
    var foundAt: ContinuousClock.Instant?
    /// When a lookup last ended, and whether a connection has failed since.
    var lookedUpAt: ContinuousClock.Instant?
    var isSuspect: Bool = false
    /// Who asked since the lookup began that is under way; empty if none is.
    var waiting: [EventLoopPromise<Answer>] = []

    func needsLookup(at now: ContinuousClock.Instant) -> Bool {
      !self.answer(at: now).isCurrent || (self.isSuspect && now - (self.lookedUpAt ?? now) >= NameCache.suspectAgeMax)
    }

    func answer(at now: ContinuousClock.Instant) -> Answer {
      Answer(addresses: self.addresses, isCurrent: self.foundAt.map { now - $0 < NameCache.ageMax } ?? false)
    }
  }

  private struct State: Sendable {
    var names: [String: Name] = [:]
    /// Lookups that no thread has begun yet.
    var queue: [(host: String, port: Int)] = []
    var threadCount = 0

    /// What the calling thread is to look up; nil ends it.
    mutating func next() -> (host: String, port: Int)? {
      if !self.queue.isEmpty { return self.queue.removeFirst() }
      self.threadCount -= 1
      return nil
    }
  }

  /// Younger addresses are used without a lookup.
  private static let ageMax = Duration.seconds(5)
  /// The same after a failed connection: the node may have moved. It bounds the lookups of a node that is down.
  private static let suspectAgeMax: Duration = .milliseconds(250)
  /// So long a connection waits for a lookup if it could use older addresses.
  private static let patience = TimeAmount.milliseconds(100)
  private static let threadCountMax = 16

  private let now: @Sendable () -> ContinuousClock.Instant
  private let lookup: Lookup
  private let state = Mutex(State())

  init(now: @escaping @Sendable () -> ContinuousClock.Instant = { ContinuousClock.now }, lookup: @escaping Lookup = NameCache.askSystem) {
    self.now = now
    self.lookup = lookup
  }

  /// Finds out where `host` is, for one connection, which is made on `loop`.
  func ask(for host: String, port: Int, on loop: any EventLoop) -> NameQuery {
    let query = NameQuery(answer: loop.makePromise(of: Answer.self))
    if let address = try? SocketAddress(ipAddress: host, port: port) {
      query.answer.succeed(Answer(addresses: [address], isCurrent: true))
      return query
    }
    let now = self.now()
    var waits: Bool = false
    let (known, needsThread) = self.state.withLock { state -> (Answer, Bool) in
      var name = state.names[host] ?? Name()
      let known = name.answer(at: now)
      waits = name.needsLookup(at: now)
      if !waits { return (known, false) }
      name.waiting.append(query.answer)
      state.names[host] = name
      // The first who waits has it looked up for all.
      if name.waiting.count > 1 { return (known, false) }
      state.queue.append((host, port))
      if state.threadCount == Self.threadCountMax { return (known, false) }
      state.threadCount += 1
      return (known, true)
    }
    // A concurrent queue would have no more threads than there are processors; one that is serial has its own.
    if needsThread { DispatchQueue(label: "names").async { self.work() } }
    if !waits {
      query.answer.succeed(known)
    } else if !known.addresses.isEmpty {
      // Does nothing if the lookup was faster.
      loop.scheduleTask(in: Self.patience) { query.answer.succeed(known) }
    }
    return query
  }

  /// Makes the next connections to `host` look it up sooner.
  func connectionFailed(to host: String) { self.state.withLock { $0.names[host]?.isSuspect = true } }

  private func work() {
    while let (host, port) = self.state.withLock({ $0.next() }) {
      let result = Result { try self.lookup(host, port) }
      let now = self.now()
      let (answer, waiting) = self.state.withLock { state -> (Result<Answer, any Error>, [EventLoopPromise<Answer>]) in
        var name = state.names[host] ?? Name()
        let waiting = name.waiting
        (name.waiting, name.lookedUpAt, name.isSuspect) = ([], now, false)
        switch result {
        case .success(let addresses): if !addresses.isEmpty { (name.addresses, name.foundAt) = (addresses, now) }
        // What is known outlives a lookup that fails, but not the name.
        case .failure(let error): if (error as? UnknownName)?.isGone == true { (name.addresses, name.foundAt) = ([], nil) }
        }
        state.names[host] = name
        let known = name.answer(at: now)
        return (known.addresses.isEmpty ? result.map { _ in known } : .success(known), waiting)
      }
      for promise in waiting { promise.completeWith(answer) }
    }
  }
}

/// One connection's question to the cache, which NIO asks in two halves.
struct NameQuery: Resolver, Sendable {
  let answer: EventLoopPromise<NameCache.Answer>

  func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> { self.addresses(.inet, port) }

  func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> { self.addresses(.inet6, port) }

  private func addresses(_ family: NIOBSDSocket.ProtocolFamily, _ port: Int) -> EventLoopFuture<[SocketAddress]> {
    self.answer.futureResult.map { answer in
      answer.addresses.filter { $0.protocol == family }.map { found in
        var address = found
        address.port = port
        return address
      }
    }
  }

  /// The connection has run out of time. The lookup goes on, for the next one.
  func cancelQueries() { self.answer.fail(CancellationError()) }
}

extension NameCache {
  /// Why the system knows no address.
  struct UnknownName: Error, CustomStringConvertible {
    let description: String
    /// There is no such name, as far as the resolver knows; otherwise it could not find out.
    var isGone = false
  }

  /// Asks the system's resolver for both kinds of addresses, which come in the order in which they are to be tried.
  static func askSystem(_ host: String, _ port: Int) throws -> [SocketAddress] {
    var hints = addrinfo()
    // Without it each address comes once for every kind of socket.
    hints.ai_protocol = CInt(IPPROTO_TCP)
    var list: UnsafeMutablePointer<addrinfo>?
    let code = getaddrinfo(host, String(port), &hints, &list)
    guard code == 0, let first = list else {
      throw UnknownName(description: String(cString: gai_strerror(code)), isGone: code == EAI_NONAME)
    }
    defer { freeaddrinfo(first) }
    return sequence(first: first, next: { $0.pointee.ai_next }).compactMap { entry -> SocketAddress? in
      guard let address = UnsafeRawPointer(entry.pointee.ai_addr) else { return nil }
      switch entry.pointee.ai_family {
      case AF_INET: return SocketAddress(address.load(as: sockaddr_in.self), host: host)
      case AF_INET6: return SocketAddress(address.load(as: sockaddr_in6.self), host: host)
      default: return nil
      }
    }
  }
}
