import Broker
import Environment
import NIOCore
import Synchronization
import Testing

@testable import NIOServer

#if canImport(Glibc)
  import Glibc
#endif

@Suite(.serialized) struct EventLoopTests {
  /// Responds with the loop that serves the request, and the loop that its connection's ID names.
  private final class LoopReporter: RequestHandler {
    let loops: EventLoops
    let stackDepths: Mutex<Set<Int>> = Mutex([])

    init(_ loops: EventLoops) { self.loops = loops }

    func connected(_ client: ClientContext) {
      var local = 0
      let address = withUnsafePointer(to: &local) { Int(bitPattern: $0) }
      self.stackDepths.withLock { _ = $0.insert(address) }
    }

    func disconnected(_ client: ClientContext) {}

    func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply) {
      let body = [UInt8(self.loops.current), UInt8(client.connectionID % UInt64(self.loops.count))]
      reply.send(bytes: ByteBuffer(bytes: framed(body + frame.readableBytesView)))
    }
  }

  private func withServer(
    clientLoops: Int, replicationLoops: Int, limits: ServerLimits = ServerLimits(), _ body: (KafkaServer, LoopReporter, Int) throws -> Void
  ) throws {
    let server = KafkaServer(loopCount: clientLoops, replicationLoopCount: replicationLoops, limits: limits) { _ in }
    defer { server.stop(grace: .zero) }
    let port = try server.bind(ListenerAddress(name: "PLAINTEXT", host: "127.0.0.1", port: 0)).port
    let reporter = LoopReporter(server.eventLoops)
    server.serve(reporter)
    try body(server, reporter, port)
  }

  private func request(from clientID: String, bodyByteCount: Int = 0) -> [UInt8] {
    [0, 18, 0, 0, 0, 0, 0, 1, 0, UInt8(clientID.utf8.count)] + clientID.utf8 + pattern(bodyByteCount, seed: 1)
  }

  /// Also checks that the requests arrive whole, and that the connection's ID names its loop.
  private func loop(serving clientID: String, port: Int, bodyByteCount: Int = 0) throws -> Int {
    let (client, request) = (TestClient(port: port), self.request(from: clientID, bodyByteCount: bodyByteCount))
    client.send(framed(request) + framed(request))
    let (first, second) = (client.receiveFrame(), client.receiveFrame())
    try #require(Array(first.dropFirst(2)) == request && first == second)
    #expect(first[0] == first[1])
    return Int(first[0])
  }

  @Test(arguments: [0, 10, 100, 30_000])
  func followersAreServedByTheirOwnLoops(bodyByteCount: Int) throws {
    try self.withServer(clientLoops: 4, replicationLoops: 2) { server, _, port in
      let clients = try ["rdkafka", "", "broker-1-handover", "my-broker-1-fetcher-0"].map {
        try self.loop(serving: $0, port: port, bodyByteCount: bodyByteCount)
      }
      let followers = try ["broker-1-fetcher-0", "broker-2147483647-fetcher-100", "apus-node"].map {
        try self.loop(serving: $0, port: port, bodyByteCount: bodyByteCount)
      }
      #expect(Set(clients) == [0, 1, 2, 3] && Set(followers) == [4, 5])
      for _ in 0..<5_000 where server.connectionCount > 0 { sleepBriefly() }
      #expect(server.connectionCount == 0)
    }
  }

  @Test func aMovedConnectionCountsOnce() throws {
    var limits = ServerLimits()
    limits.connectionsMax = 1
    try self.withServer(clientLoops: 1, replicationLoops: 1, limits: limits) { _, _, port in
      let loop = try self.loop(serving: "broker-1-fetcher-0", port: port)
      #expect(loop == 1)
    }
  }

  @Test func withoutReplicationLoopsNothingMoves() throws {
    try self.withServer(clientLoops: 2, replicationLoops: 0) { _, _, port in
      let loops = try (0..<2).map { _ in try self.loop(serving: "broker-1-fetcher-0", port: port) }
      #expect(Set(loops) == [0, 1])
    }
  }

  /// The closure that makes a connection's front was once wrapped again for every connection, until the stack overflowed.
  @Test func acceptingDoesNotGetDeeper() throws {
    try self.withServer(clientLoops: 1, replicationLoops: 0) { _, reporter, port in
      for _ in 0..<100 { _ = try self.loop(serving: "client", port: port) }
      #expect(reporter.stackDepths.withLock { $0.count } < 10)
    }
  }

  @Test func threadsFollowTheProcessors() {
    func loops(_ networkThreads: Int?, _ processorCount: Int) -> [Int] {
      let counts = ThreadCounts(networkThreads: networkThreads, processorCount: processorCount)
      return [counts.clientLoops, counts.replicationLoops]
    }
    #expect(loops(nil, 2) == [2, 0] && loops(3, 2) == [3, 0] && loops(nil, 7) == [7, 0])
    #expect(loops(nil, 8) == [8, 4] && loops(3, 32) == [3, 16] && loops(nil, 128) == [128, 16])
    #expect([1, 2, 16, 256].map { WorkLane.readerCount(processorCount: $0) } == [4, 4, 8, 32])
  }

  #if canImport(Glibc)
    @Test func lowPriorityLeavesTheCallerAlone() {
      @Sendable func niceness() -> Int32 { getpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0) }
      let before = niceness()
      let inside = Mutex<Int32?>(nil)
      CLibrary.performAtLowPriority { inside.withLock { $0 = niceness() } }
      #expect(inside.withLock { $0 } == max(before, 10) && niceness() == before)
    }
  #endif

  @Test func aLoopAdmitsRequestsFromItsShareWithoutTheLedger() {
    let budget = RequestBudget(byteCountMax: 64 << 20, loopCount: 4)
    for loop in 0..<4 {
      #expect(budget.resizeShare(of: loop, by: 8 << 20))
      #expect(!budget.resizeShare(of: loop, by: 1))
    }
    #expect(budget.byteCount == 32 << 20)
    for loop in 0..<4 { #expect(budget.resizeShare(of: loop, by: -(8 << 20))) }
    #expect(budget.byteCount == 0 && !budget.isScarce)
  }

  @Test func theLedgerCountsWhatTheLoopsAdmitted() {
    var ledger = RequestLedger(byteCountMax: 16 << 20)
    ledger.outsideByteCount = 12 << 20
    _ = ledger.update(1, .init(reservation: .init(slot: 0, byteCount: 4 << 20, tier: .produce)))
    let none = ledger.grantWaiting()
    #expect(ledger.isWaiting(1) && none.isEmpty)
    ledger.outsideByteCount = 11 << 20
    let granted = ledger.grantWaiting()
    #expect(granted == [1] && ledger.byteCount == 15 << 20)
  }
}
