import NIOServer
import Testing

// Part of the serialized suite, whose other tests measure the memory of the process.
extension KafkaServerTests {
  @Test func aLargeRequestWaitsForMemoryWhileSmallOnesAreServed() throws {
    let fixture = try ServerFixture { ($0.requestBudgetByteCount, $0.stallMax) = (1, .seconds(3_600)) }
    let (stalled, waiting, small) = (fixture.client(), fixture.client(), fixture.client())
    stalled.send(framed(1 << 20, [1, 1]))
    try #require(fixture.eventually { fixture.server.queuedRequestByteCount > 0 })
    let body = [UInt8](repeating: 1, count: 300_000)
    let sender = Sender(waiting, framed(body) + framed(body))
    try #require(fixture.eventually { fixture.server.waitingConnectionCount == 1 })
    let smallBody = Array(body.prefix(60_000))
    small.send(framed(smallBody))
    #expect(small.receiveFrame() == smallBody)
    stalled.reset()
    for _ in 0..<2 { #expect(waiting.receiveFrame() == body) }
    sender.join()
    #expect(fixture.eventually { fixture.server.queuedRequestByteCount == 0 && fixture.server.queuedResponseByteCount == 0 })
  }

  @Test func aPartialRequestTimesOutButAnIdleConnectionDoesNot() throws {
    let fixture = try ServerFixture { $0.stallMax = .milliseconds(200) }
    let (idle, stalled) = (fixture.client(), fixture.client())
    stalled.send(framed(1 << 20, [1, 1]))
    #expect(stalled.isAtEnd)
    #expect(fixture.events.contains("error: the client stalled after 6 bytes of a request for connections.max.stall.ms=200"))
    #expect(fixture.eventually { fixture.server.queuedRequestByteCount == 0 })
    idle.send(framed([1]))
    #expect(idle.receiveFrame() == [1])
  }

  @Test(arguments: [false, true]) func unreadResponsesTimeOut(behindAnOpenRequest: Bool) throws {
    let fixture = try ServerFixture { ($0.responseBudgetByteCount, $0.stallMax) = (1 << 20, .milliseconds(300)) }
    let client = TestClient(port: fixture.port, receiveBufferByteCount: 16 << 10)
    defer { client.end() }
    let first = behindAnOpenRequest ? framed([EchoHandler.Command.hold.rawValue]) : []
    client.send(first + (0..<100).flatMap { _ in framed([EchoHandler.Command.large.rawValue]) })
    #expect(fixture.eventually { fixture.events.contains("while queued.max.response.bytes=1048576 was running out") })
    #expect(fixture.eventually { fixture.server.queuedResponseByteCount == 0 && fixture.server.connectionCount == 0 })
  }

  @Test func aClientThatReadsGetsEveryResponseWithAnyBudget() throws {
    let fixture = try ServerFixture { ($0.responseBudgetByteCount, $0.stallMax) = (1, .seconds(3_600)) }
    let client = fixture.client()
    client.send((0..<20).flatMap { _ in framed([EchoHandler.Command.large.rawValue]) })
    for _ in 0..<20 { try #require(client.receiveFrame().count == EchoHandler.fileByteCount) }
    #expect(fixture.eventually { fixture.server.queuedResponseByteCount == 0 })
  }
}
