import Environment
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import NIONetwork

/// Names without DNS: a lookup ends, and time passes, when the test says so.
@Suite(.timeLimit(.minutes(1))) struct NameCacheTests {
  private struct Unknown: Error, CustomStringConvertible {
    var description: String { "unknown" }
  }

  /// The resolver and the clock.
  private final class Directory: Sendable {
    private struct State: Sendable {
      var answers: [String: EventLoopFuture<[SocketAddress]>] = [:]
      var lookups: [String] = []
      var now = ContinuousClock.now
    }
    private let state = Mutex(State())

    /// What was looked up so far.
    var lookups: [String] { self.state.withLock { $0.lookups } }
    var now: ContinuousClock.Instant { self.state.withLock { $0.now } }

    func pass(_ time: Duration) { self.state.withLock { $0.now += time } }

    func put(_ host: String, _ addresses: String...) throws {
      self.hang(host).succeed(try addresses.map { try SocketAddress(ipAddress: $0, port: 1) })
    }

    /// Lookups of `host` that begin from now on end with the promise.
    func hang(_ host: String) -> EventLoopPromise<[SocketAddress]> {
      let promise = MultiThreadedEventLoopGroup.singleton.next().makePromise(of: [SocketAddress].self)
      self.state.withLock { $0.answers[host] = promise.futureResult }
      return promise
    }

    func remove(_ host: String) { self.state.withLock { $0.answers[host] = nil } }

    func lookUp(_ host: String) throws -> [SocketAddress] {
      let answer = self.state.withLock { state -> EventLoopFuture<[SocketAddress]>? in
        state.lookups.append(host)
        return state.answers[host]
      }
      guard let answer else { throw Unknown() }
      return try answer.wait()
    }
  }

  private let directory: Directory
  private let cache: NameCache

  init() {
    let directory = Directory()
    self.directory = directory
    self.cache = NameCache(now: { directory.now }, lookup: { host, _ in try directory.lookUp(host) })
  }

  private func query(_ host: String) -> NameQuery {
    self.cache.ask(for: host, port: 9092, on: MultiThreadedEventLoopGroup.singleton.next())
  }

  private func answer(to query: NameQuery) async -> String {
    do {
      let answer = try await query.answer.futureResult.get()
      return answer.addresses.map { $0.ipAddress ?? "?" }.joined(separator: " ") + (answer.isCurrent ? "" : ", once")
    } catch {
      return "\(error)"
    }
  }

  private func ask(_ host: String) async -> String { await self.answer(to: self.query(host)) }

  /// Asks until the answer is `expected`: a busy machine may take longer to look up than a connection waits.
  private func ask(_ host: String, until expected: String) async {
    while !Task.isCancelled, await self.ask(host) != expected {}
  }

  // MARK: - Lookups

  @Test(arguments: ["127.0.0.1", "10.1.2.3", "::1"])
  func anAddressNeedsNoLookup(_ address: String) async {
    #expect(await self.ask(address) == address)
    #expect(self.directory.lookups == [])
  }

  @Test func bothKindsOfAddressesComeFromOneLookup() async throws {
    try self.directory.put("node", "10.0.0.1", "::1", "10.0.0.2")
    let query = self.query("node")
    let long = try await query.initiateAAAAQuery(host: "node", port: 9092).get()
    let short = try await query.initiateAQuery(host: "node", port: 9092).get()
    #expect(long.map(\.description) == ["[IPv6]::1:9092"])
    #expect(short.map(\.description) == ["[IPv4]10.0.0.1:9092", "[IPv4]10.0.0.2:9092"])
    #expect(self.directory.lookups == ["node"])
  }

  @Test func aFailedConnectionMakesTheNameExpireSoon() async throws {
    try self.directory.put("node", "10.0.0.1")
    #expect(await self.ask("node") == "10.0.0.1")
    try self.directory.put("node", "10.0.0.2")
    self.cache.connectionFailed(to: "node")
    #expect(await self.ask("node") == "10.0.0.1")
    self.directory.pass(.milliseconds(250))
    await self.ask("node", until: "10.0.0.2")
    self.directory.pass(.seconds(1))
    #expect(await self.ask("node") == "10.0.0.2")
    #expect(self.directory.lookups == ["node", "node"])
  }

  @Test func namesThatHangHoldUpNoOther() async throws {
    // One fewer than there may be threads.
    let names = (1...15).map { "gone-\($0)" }
    let lookups = names.map { self.directory.hang($0) }
    let queries = names.map { self.query($0) }
    try self.directory.put("node", "10.0.0.1")
    #expect(await self.ask("node") == "10.0.0.1")
    for lookup in lookups { lookup.fail(Unknown()) }
    for query in queries { #expect(await self.answer(to: query) == "unknown") }
  }

  @Test func moreNamesThanThreadsAreLookedUpInTheEnd() async throws {
    let names = (1...40).map { "node-\($0)" }
    let lookups = names.map { self.directory.hang($0) }
    let queries = names.map { self.query($0) }
    for lookup in lookups { lookup.succeed([try SocketAddress(ipAddress: "10.0.0.1", port: 1)]) }
    for query in queries { #expect(await self.answer(to: query) == "10.0.0.1") }
    #expect(self.directory.lookups.sorted() == names.sorted())
  }

  @Test func oneLookupServesAllWhoAskMeanwhile() async throws {
    let lookup = self.directory.hang("node")
    let queries = (1...20).map { _ in self.query("node") }
    lookup.succeed([try SocketAddress(ipAddress: "10.0.0.1", port: 1)])
    for query in queries { #expect(await self.answer(to: query) == "10.0.0.1") }
    #expect(await self.ask("node") == "10.0.0.1")
    #expect(self.directory.lookups == ["node"])
  }

  // MARK: - What is kept

  @Test func oldAddressesServeWhileALookupHangs() async throws {
    try self.directory.put("node", "10.0.0.1")
    #expect(await self.ask("node") == "10.0.0.1")
    self.directory.pass(.seconds(60))
    let lookup = self.directory.hang("node")
    #expect(await self.ask("node") == "10.0.0.1, once")
    #expect(await self.ask("node") == "10.0.0.1, once")
    lookup.succeed([try SocketAddress(ipAddress: "10.0.0.2", port: 1)])
    await self.ask("node", until: "10.0.0.2")
    #expect(self.directory.lookups == ["node", "node"])
  }

  @Test func aNameThatMovedIsFollowed() async throws {
    try self.directory.put("node", "10.0.0.1")
    #expect(await self.ask("node") == "10.0.0.1")
    try self.directory.put("node", "10.0.0.2")
    #expect(await self.ask("node") == "10.0.0.1", "so soon it is not looked up again")
    self.directory.pass(.seconds(6))
    await self.ask("node", until: "10.0.0.2")
    #expect(self.directory.lookups == ["node", "node"])
  }

  @Test func aLateAnswerServesTheNextConnection() async throws {
    let lookup = self.directory.hang("node")
    let query = self.query("node")
    // As NIO does when a connection has run out of time.
    query.cancelQueries()
    #expect(await self.answer(to: query) == "CancellationError()")
    lookup.succeed([try SocketAddress(ipAddress: "10.0.0.1", port: 1)])
    #expect(await self.ask("node") == "10.0.0.1")
    #expect(self.directory.lookups == ["node"])
  }

  @Test func aFailedLookupForgetsNothing() async throws {
    #expect(await self.ask("node") == "unknown")
    try self.directory.put("node", "10.0.0.1")
    #expect(await self.ask("node") == "10.0.0.1")
    self.directory.pass(.seconds(60))
    self.directory.remove("node")
    #expect(await self.ask("node") == "10.0.0.1, once")
  }

  // MARK: - With the system

  @Test func theSystemKnowsThisMachine() throws {
    let addresses = try NameCache.askSystem("localhost", 9092)
    #expect(!addresses.isEmpty)
    for address in addresses { #expect(address.ipAddress == "127.0.0.1" || address.ipAddress == "::1") }
    for address in addresses { #expect(address.port == 9092) }
  }

  private func connect(to host: String) async -> [String] {
    let (events, cache) = (NIONetworkTests.Events(), self.cache)
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let link = NIOLink(eventLoop: loop, frameByteCountMax: 1 << 20) { events.note($0) }
    loop.execute { link.connect(to: NodeAddress(host: host, port: 1), timeout: .seconds(30), largeReads: false, names: cache) }
    return await events.all()
  }

  /// The refusal of an old address may be another host's, and must not pass for the node's death.
  @Test func onlyACurrentAddressCanRefuse() async throws {
    try self.directory.put("node", "::1", "127.0.0.1")
    #expect(await self.connect(to: "node") == ["closed: connection refused"])
    self.directory.pass(.seconds(60))
    self.directory.remove("node")
    #expect(await self.connect(to: "node") == ["closed: not reachable: connection refused at a cached address that may be stale"])
    #expect(await self.connect(to: "nobody") == ["closed: not reachable: the name 'nobody' cannot be resolved"])
  }
}
