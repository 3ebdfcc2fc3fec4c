import Auditing
import Base
import JSON
import Model
import Testing

@Suite struct AuditingTests {
  private func line(_ name: String, at time: Int64 = 1, via: String = "kafka", node: Int32 = 1, details: [String] = []) -> [UInt8] {
    AuditEvent("DeleteTopics", "topic", name, details: details).line(
      by: AuditClient(principal: "User:a", address: "::1", via: via), node: node, timeMs: time)
  }

  private func report(_ lines: [[UInt8]], _ query: AuditQuery = AuditQuery(), kind: AuditKind = .changes, isFull: Bool = false) -> JSONValue
  {
    var (search, file): (AuditSearch, [UInt8]?) = (AuditSearch(query, droppedCount: 0), lines.flatMap { $0 })
    search.scan(kind, isFull: isFull) { file.take() }
    return search.report
  }

  @Test func aNameForgesNothing() throws {
    let name: String = "x\",\"result\":\"denied\"}\n{\u{1B}\u{7F}\u{85}\u{2028}\u{202E}\u{1F600}\\"
    let bytes: [UInt8] = self.line(name)
    let unprintable: [UInt8] = bytes.filter { $0 < 0x20 || $0 > 0x7E }
    #expect(unprintable == [0x0A])
    let json: JSONValue = try JSONParser.parse(String(decoding: bytes, as: UTF8.self))
    let values: [String] = ["resource", "result", "time"].map { json.auditText($0) }
    #expect(values == [name, "ok", "1970-01-01T00:00:00.001Z"])
  }

  @Test func aLineIsBounded() {
    let long: String = String(repeating: "x", count: 30_000)
    #expect(self.line(long, details: Array(repeating: long, count: 1000)).count < 20_000)
  }

  @Test func aTimeoutIsNoFailure() {
    let codes: [ErrorCode] = [.none, .topicAuthorizationFailed, .unknownTopicId, .requestTimedOut]
    let events: [AuditEvent] = codes.map { AuditEvent("", "", "", $0) }
    #expect(events.map { $0.result } == [.ok, .denied, .failed, .unknown])
    #expect(events.map { $0.kind(queuedAs: .changes) } == [.changes, .rejected, .rejected, .changes])
  }

  @Test func aFloodDropsOnlyItsOwnKind() {
    var queue: AuditQueue<Int> = AuditQueue(byteCountMax: 1000)
    let schedules: [Bool] = (0..<4).map { queue.add($0, $0 < 3 ? .logins : .changes, byteCount: 5000) }
    let items: [Int] = queue.take()
    #expect(schedules == [true, false, false, false])
    #expect(items == [0, 3])
    #expect(queue.droppedCount == 2)
  }

  @Test func filesRotateBetweenLines() {
    let rotation: AuditRotation = AuditRotation(fileByteCount: 4, fileCount: 3)
    let lines: ArraySlice<[UInt8]> = [[1, 2], [3, 4], [5]]
    let counts: [Int] = [0, 2, 3].map { rotation.fittingCount(lines, byteCount: $0) }
    #expect(counts == [2, 1, 0])
    #expect(rotation.fittingCount([[1, 2, 3, 4, 5]], byteCount: 0) == 1)
    #expect(rotation.renames(.node).map { $0.to } == ["audit-node.2.jsonl", "audit-node.1.jsonl"])
  }

  @Test func aConnectionIsSummarized() {
    var summary: ConnectionSummary<Int> = ConnectionSummary()
    let firsts: [Bool] = [1, 2, 1].map { summary.isFirst($0) }
    let admitted: Int = (Int64(0)..<120).count { summary.admitsCommit(now: Instant(nanoseconds: $0 * 1_000_000_000)) }
    #expect(firsts == [true, true, false])
    #expect([admitted, summary.omittedCommitCount] == [20, 100])
  }

  @Test func aSearchKeepsTheNewestMatches() {
    var query: AuditQuery = AuditQuery(members: [("resource", "a"), ("address", nil)])
    (query.operation, query.limit) = ("delete", 2)
    #expect(AuditQuery(text: query.text) == query)
    let report: JSONValue = self.report([self.line("a"), self.line("a", at: 2), self.line("b", at: 3), self.line("a", at: 4)], query)
    let (lines, hasMore): ([JSONValue], Bool) = AuditSearch.merge([report], limit: 2)
    #expect(lines.map { $0.auditText("time") } == [AuditEvent.time(2), AuditEvent.time(4)])
    #expect(hasMore)
  }

  @Test func aSearchNamesItsGaps() {
    let drop: [UInt8] = AuditSearch.dropEvent(count: 7).line(by: AuditClient(principal: nil, address: nil, via: "node"), node: 1, timeMs: 1)
    #expect(self.report([drop], kind: .node).text.contains("dropped, at least 7"))
    #expect(self.report([self.line("a")], isFull: true).text.contains("rotation"))
    #expect(self.report([Array(self.line("a").prefix(9))]).text.contains("damaged"))
  }

  private func nodeLines(_ events: [(String, Int64)]) -> [[UInt8]] {
    let node: AuditClient = AuditClient(principal: nil, address: nil, via: "node")
    return events.map { AuditEvent($0.0, "node", "1").line(by: node, node: 1, timeMs: $0.1) }
  }

  @Test func aRunWithoutAStopIsAGap() {
    let lines: [[UInt8]] = self.nodeLines([("Start", 1), ("Stop", 2), ("Start", 3), ("Start", 5), ("Stop", 7), ("Start", 8)])
    func gaps(since: Int64, until: Int64) -> JSONValue? {
      var query: AuditQuery = AuditQuery()
      (query.since, query.until) = (AuditEvent.time(since), AuditEvent.time(until))
      return self.report(lines, query, kind: .node)["gaps"]
    }
    let gap: String =
      "it crashed or could not write before its start at \(AuditEvent.time(5)), so the last lines before that may be missing"
    #expect(gaps(since: 0, until: 9) == JSONValue.array([.string(gap)]))
    #expect(gaps(since: 4, until: 4) == JSONValue.array([.string(gap)]))
    #expect(gaps(since: 6, until: 9) == JSONValue.array([]))
    #expect(gaps(since: 0, until: 2) == JSONValue.array([]))
    #expect(self.report(self.nodeLines([("Start", 1), ("StartUnaudited", 5)]), kind: .node).text.contains(gap))
  }

  @Test func aPeriodWithoutAuditingIsOneGap() {
    let lines: [[UInt8]] = self.nodeLines([
      ("Start", 1), ("Stop", 1), ("StartUnaudited", 2), ("StartUnaudited", 3), ("Start", 4), ("Stop", 5), ("Start", 6),
    ])
    let expected: JSONValue = .array([.string("auditing was off from \(AuditEvent.time(2)) to \(AuditEvent.time(4))")])
    #expect(self.report(lines, kind: .node)["gaps"] == expected)
    var later: AuditQuery = AuditQuery()
    later.since = AuditEvent.time(5)
    #expect(self.report(lines, later, kind: .node)["gaps"] == JSONValue.array([]))
  }

  @Test func aForwardedRequestIsShownOnce() {
    let controller: JSONValue = self.report(["a", "b"].map { self.line($0, via: "forwarded", node: 2) })
    let lines: [JSONValue] = AuditSearch.merge([controller, self.report([self.line("a", at: 5)])], limit: 9).lines
    #expect(lines.map { "\($0.auditText("resource")) \($0.auditText("via"))" } == ["b forwarded", "a kafka"])
  }
}
