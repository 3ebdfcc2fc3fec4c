import JSON
import Logging
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import Console

/// What the console lets in, and how it reads what is asked.
@Suite struct ConsoleQuestionTests {
  private func question(_ name: Substring, _ query: [String: String] = [:]) throws -> ConsoleQuestion {
    try ConsoleQuestion(name) { query[$0] }
  }

  @Test func questionsAreReadWithTheirParameters() throws {
    #expect(try self.question("status") == .status)
    #expect(try self.question("explain", ["topic": "t", "partition": "3"]) == .explain(topic: "t", partition: 3))
    #expect(try self.question("events") == .events(limit: 200))
    let last = ConsoleQuestion.RecordQuery(topic: "t", partition: 0, start: .last, limit: 50)
    #expect(try self.question("records", ["topic": "t", "partition": "0"]) == .records(last))
    let keyed = ConsoleQuestion.RecordQuery(topic: "t", partition: 1, start: .offset(7), limit: 5, key: "")
    #expect(try self.question("records", ["topic": "t", "partition": "1", "offset": "7", "limit": "5", "key": ""]) == .records(keyed))
  }

  @Test(arguments: [
    ("explain", ["topic": "t"], "the parameter 'partition' is missing"),
    ("explain", ["topic": "t", "partition": "-1"], "parameter 'partition' must be a number from 0 to 2147483647, not '-1'"),
    ("events", ["limit": "1000000"], "parameter 'limit' must be a number from 1 to 10000, not '1000000'"),
    ("records", ["partition": "0"], "the parameter 'topic' is missing"),
    ("../status", [:], "unknown endpoint GET /api/../status"),
  ])
  func whatIsWrongIsNamed(name: String, query: [String: String], reason: String) {
    let refusal = #expect(throws: ConsoleRefusal.self) { try self.question(name[...], query) }
    #expect(refusal?.reason == reason)
  }

  @Test func changesAreReadFromTheirBody() throws {
    let topic = try ConsoleQuestion("topics", body: .object([("name", "t"), ("partitions", 3), ("replicationFactor", .null)]))
    #expect(topic == .createTopic("t", partitions: 3, replicationFactor: nil) && topic.isWrite)
    #expect(try ConsoleQuestion("elect", body: .object([("topic", "t"), ("partition", 0)])) == .elect(topic: "t", partition: 0))
    for body: JSONValue in [.null, .object([("name", 3)]), .object([("name", "t"), ("partitions", 0)]), .object([("name", "")])] {
      #expect(throws: ConsoleRefusal.self) { try ConsoleQuestion("topics", body: body) }
    }
  }

  @Test func onlyNamesThatStrangersCannotHaveOpenTheConsole() {
    let rule = HostRule(["console.example.com"])
    for host in ["127.0.0.1:9644", "localhost:9644", "[::1]:9644", "apus-1:9644", "console.Example.com", "10.1.2.3"] {
      #expect(rule.admits(host), "\(host)")
    }
    for host in ["evil.example.com:9644", "1.2.3.4.evil.com", "256.1.1.1", "127.0.0.1.nip.io"] { #expect(!rule.admits(host), "\(host)") }
  }

  @Test func everyPageIsInTheBinary() throws {
    #expect(ConsolePage.all["/"]?.contentType == "text/html; charset=utf-8")
    for (path, page) in ConsolePage.all {
      #expect(page.bytes.readableBytes > 0 && page.contentType != "application/octet-stream", "\(path)")
    }
  }
}

/// The console over a socket, with answers of the test's own.
@Suite struct ConsoleServerTests {
  private struct Answer: Sendable {
    var head: String
    var body: String
  }

  private func withServer(
    pages: Bool = true, writes: Bool = false, ready: Bool = true, _ body: (Int) async throws -> Void
  ) async throws {
    let answer: ConsoleSource.Answer = { (question) throws(ConsoleRefusal) in
      if question == .topic("none") { throw ConsoleRefusal(404, "no such topic") }
      return .string("\(question)")
    }
    let source = ConsoleSource(
      metrics: { ("text/plain", "detail \($0.rawValue)\n") },
      health: { (ready, .object([("ready", .bool(ready))])) }, flight: { "flown" },
      answer: pages ? answer : nil)
    let server = try await ConsoleServer(
      .init(host: "127.0.0.1", port: 0, allowsWrites: writes, hosts: [], about: [("node", 1)]), source, log: Logger(label: "test"))
    let result: Result<Void, any Error>
    do { result = .success(try await body(server.port)) } catch { result = .failure(error) }
    await server.stop()
    try result.get()
  }

  /// Sends bytes as they are, and gives what came until the server closed.
  private func ask(_ port: Int, _ request: String, host: String, body: String, headers: String) async throws -> Answer {
    let client = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
    let channel = try await client.connect(host: "127.0.0.1", port: port) { channel in
      channel.eventLoop.makeCompletedFuture {
        try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
      }
    }
    let text = "\(request) HTTP/1.1\r\nHost: \(host)\r\nConnection: close\r\nContent-Length: \(body.utf8.count)\r\n\(headers)\r\n\(body)"
    return try await channel.executeThenClose { inbound, outbound in
      try await outbound.write(ByteBuffer(string: text))
      var bytes = ByteBuffer()
      for try await part in inbound { bytes.writeImmutableBuffer(part) }
      let answer = String(buffer: bytes)
      guard let end = answer.firstRange(of: "\r\n\r\n") else { return Answer(head: answer, body: "") }
      return Answer(head: String(answer[..<end.lowerBound]), body: String(answer[end.upperBound...]))
    }
  }

  /// Asks, and holds the answer's status and what its body has in it against what is expected.
  private func expect(
    _ port: Int, _ request: String, _ status: Int, has text: String = "", host: String = "localhost", body: String = "",
    headers: String = "", _ location: SourceLocation = #_sourceLocation
  ) async throws {
    let answer = try await self.ask(port, request, host: host, body: body, headers: headers)
    #expect(answer.head.hasPrefix("HTTP/1.1 \(status)") && answer.body.contains(text), "\(request): \(answer)", sourceLocation: location)
  }

  @Test func metricsAndHealthAreThereWithoutPages() async throws {
    try await self.withServer(pages: false, ready: false) { port in
      try await self.expect(port, "GET /metrics", 200, has: "detail cluster\n", host: "any.example.com")
      try await self.expect(port, "GET /metrics?by=topic", 200, has: "detail topic\n")
      try await self.expect(port, "GET /metrics?by=x", 400)
      try await self.expect(port, "GET /healthz", 200)
      try await self.expect(port, "GET /readyz", 503, has: #"{"ready":false}"#)
      for path in ["/", "/api/status"] { try await self.expect(port, "GET \(path)", 404, has: "console.enable") }
    }
  }

  @Test func pagesAreSafeAndPathsLeadNowhereElse() async throws {
    try await self.withServer { port in
      let page = try await self.ask(port, "GET /", host: "localhost", body: "", headers: "")
      #expect(page.head.hasPrefix("HTTP/1.1 200") && page.head.lowercased().contains("content-security-policy: default-src 'self'"))
      for path in ["/../../etc/passwd", "/%2e%2e/etc/passwd", "/index.html/..", "//etc/passwd", "/api/", "/api/..%2fmetrics"] {
        try await self.expect(port, "GET \(path)", 404)
      }
      try await self.expect(port, "GET /", 421, has: "console.hosts", host: "evil.example.com")
      try await self.expect(port, "GET /api/topic?name=none", 404, has: #"{"error":"no such topic"}"#)
      try await self.expect(port, "GET /api/topic?name=a%20b", 200, has: #"topic(\"a b\")"#)
      try await self.expect(port, "GET /flight", 200, has: "flown")
      try await self.expect(port, "DELETE /api/topic?name=a", 405)
    }
  }

  @Test func nothingIsChangedUnlessAllowed() async throws {
    let (create, body) = ("POST /api/topics", #"{"name":"t"}"#)
    let header = "X-Apus-Console: 1\r\n"
    try await self.withServer { port in
      try await self.expect(port, create, 403, has: "console.writes.enable=true", body: body, headers: header)
    }
    try await self.withServer(writes: true) { port in
      // A form on another page has no such header.
      try await self.expect(port, create, 403, body: body)
      try await self.expect(port, create, 200, has: "createTopic", body: body, headers: header)
      try await self.expect(port, create, 400, body: "{", headers: header)
    }
  }

  @Test func aBusyPortIsSaid() async throws {
    try await self.withServer { port in
      await #expect(throws: (any Error).self) {
        _ = try await ConsoleServer(
          .init(host: "127.0.0.1", port: port, allowsWrites: false, hosts: [], about: []),
          ConsoleSource(metrics: { _ in ("", "") }, health: { (true, .null) }, flight: nil, answer: nil), log: Logger(label: "test"))
      }
    }
  }
}
