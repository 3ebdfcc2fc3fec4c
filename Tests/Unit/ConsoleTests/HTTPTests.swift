import JSON
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import Testing

@testable import Console

@Suite(.timeLimit(.minutes(1))) struct HTTPTests {
  @Test(arguments: [
    ("/a?k=v", "/a", "v"), ("/a?kk=1&k=x%20%C3%A9+%2B&k=2", "/a", "x é++"), ("/a?k=", "/a", ""), ("/a?k", "/a", ""),
    ("/a?k=b=c", "/a", "b=c"), ("/a?k=100%", "/a", "100%"), ("/a?k=%zz", "/a", "%zz"), ("http://host:1/a?k=v", "/a", "v"),
    ("http://host?k=v", "/", "v"), ("/%2e?k=http://b/c", "/%2e", "http://b/c"),
  ])
  func targetIsSplitAndDecoded(uri: String, path: String, value: String) {
    let request = HTTPRequest(HTTPRequestHead(version: .http1_1, method: .GET, uri: uri), body: nil)
    #expect(request.path == path)
    #expect(request.parameter("k") == value)
    #expect(request.parameter("other") == nil)
  }

  /// Sends `text` to a new server and returns the status codes that arrive before the server closes the connection.
  private func statuses(_ text: String, halfClose: Bool = false, timeout: TimeAmount = .hours(1)) async throws -> [Int] {
    var settings = ConsoleServer.Settings(host: "127.0.0.1", port: 0, allowsWrites: true, hosts: [], about: [])
    settings.listener.timeout = timeout
    let source = ConsoleSource(metrics: { _ in ("text/plain", "") }, health: { (false, .null) }, flight: nil, answer: { _ in .null })
    let server = try await ConsoleServer(settings, source, log: Logger(label: "test"))
    let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
    let client = try await bootstrap.connect(host: "127.0.0.1", port: server.port) { channel in
      channel.eventLoop.makeCompletedFuture { try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel) }
    }
    let received = try await client.executeThenClose { inbound, _ in
      // The server may already have closed the connection.
      try? await client.channel.writeAndFlush(ByteBuffer(string: text)).get()
      if halfClose { try await client.channel.close(mode: .output).get() }
      var bytes = ByteBuffer()
      for try await part in inbound { bytes.writeImmutableBuffer(part) }
      return String(buffer: bytes)
    }
    await server.stop()
    return received.split(separator: "HTTP/1.1 ").compactMap { Int($0.prefix(3)) }
  }

  @Test func pipelinedRequestsGetOrderedResponsesAfterAHalfClose() async throws {
    let requests = ["/healthz", "/readyz", "/missing"].map { "GET \($0) HTTP/1.1\r\nHost: localhost\r\n\r\n" }
    #expect(try await self.statuses(requests.joined(), halfClose: true) == [200, 503, 404])
  }

  @Test func anOversizedBodyIsRejectedAndTheConnectionStaysUsable() async throws {
    let body = String(repeating: "x", count: ConsoleResponder.bodyByteCountMax + 1)
    let post = "POST /api/topics HTTP/1.1\r\nX-Apus-Console: 1\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
    #expect(try await self.statuses(post + "GET /healthz HTTP/1.0\r\n\r\n") == [413, 200])
  }

  @Test func aMalformedRequestIsRejected() async throws {
    #expect(try await self.statuses("not http\r\n\r\n") == [400])
  }

  @Test(arguments: ["", "GET /healthz HTTP/1.1\r\nHo", "POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nabc"])
  func aStalledClientIsDisconnected(text: String) async throws {
    #expect(try await self.statuses(text, timeout: .seconds(1)) == [])
  }
}
