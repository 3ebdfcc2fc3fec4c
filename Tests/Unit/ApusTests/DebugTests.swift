import JSON
import Testing

@testable import ClusterAdmin
@testable import CommandSupport

/// What `apus debug bundle` gives away, and `apus explain` reads.
@Suite struct DebugTests {
  private var pseudonyms: Pseudonyms {
    var pseudonyms = Pseudonyms()
    pseudonyms.add(["orders", "orders.eu", "__consumer_offsets"], as: "topic")
    pseudonyms.add(["billing department", "billing"], as: "group")
    return pseudonyms
  }

  @Test func namesKnownOnlyFromAListingAreHidden() {
    let listing = JSONValue.array([.object([("name", .string("billing team")), ("state", .string("Empty"))])])
    var pseudonyms = Pseudonyms()
    pseudonyms.learn(fromListing: listing, as: "group")
    let hidden = pseudonyms.hide(in: listing)
    #expect(hidden.text == #"[{"name":"group-1","state":"Empty"}]"#)
  }

  @Test(arguments: [
    ("partition created partition=orders-12 topicId=x", "partition created partition=topic-1-12 topicId=x"),
    ("orders.eu, reorders and __consumer_offsets-3", "topic-2, reorders and __consumer_offsets-3"),
    ("group=billing department billing", "group=group-1 group-2"),
    (
      "peer=10.1.2.3:9092 10.1.2.3 10.1.2.4 127.0.0.1 1.2.3 10.1.2.999",
      "peer=address-1:9092 address-1 address-2 127.0.0.1 1.2.3 10.1.2.999"
    ),
    ("", ""),
  ])
  func namesAreReplacedWhereTheyStand(text: String, expected: String) {
    var pseudonyms = self.pseudonyms
    #expect(pseudonyms.hide(in: text) == expected)
  }

  /// A topic that was deleted is in no list any more, but in the logs.
  @Test func whatHasGoneIsHiddenAsWell() {
    let log = """
      2026-12-20T07:00:00.100Z INFO  partition deleted partition=old-plans-3 topicId=x
      2026-12-20T07:00:00.200Z DEBUG older-plans-12: leader 1 in epoch 1, in sync [1]
      2026-12-20T07:00:00.300Z INFO  group event="rebalanceBegan(group: "old agents", generation: 1)"
      """
    var pseudonyms = Pseudonyms()
    pseudonyms.learn(from: log)
    pseudonyms.learn(from: .array([.object([("topic", .string("oldest-plans")), ("partition", 3)])]))
    let hidden = pseudonyms.hide(in: log + " oldest-plans")
    #expect(!hidden.contains("plans") && !hidden.contains("agents"))
    #expect(hidden.contains("partition=topic-1-3") && hidden.contains("topic-2-12: leader 1") && hidden.hasSuffix("topic-3"))
  }

  @Test func membersOfAnObjectKeepTheirNames() {
    var pseudonyms = self.pseudonyms
    let hidden = pseudonyms.hide(in: .object([("orders", .array([.string("orders"), 3]))]))
    #expect(hidden.text == #"{"orders":["topic-1",3]}"#)
  }

  /// The bytes of one header are compared with what GNU tar writes in Tests/Cluster/test_comfort.py, which unpacks a whole archive.
  @Test func anArchiveIsCompressed() throws {
    var archive = Archive(folder: "bundle", time: 1_700_000_000)
    archive.add("empty", [])
    archive.add("a.txt", Array("text".utf8))
    #expect(try archive.compressed().prefix(2) == [0x1f, 0x8b])
  }

  private func recording(node: Int, _ lines: String...) throws -> Recording {
    try #require(Recording("# apus flight recording node=\(node) version=1 reason=broker 3 was fenced\n" + lines.joined(separator: "\n")))
  }

  @Test func recordingsBecomeOneStory() throws {
    let one = try self.recording(node: 1, "2026-12-20T07:00:00.100Z INFO  second", "2026-12-20T07:00:00.300Z DEBUG fourth")
    let again = try self.recording(node: 1, "2026-12-20T07:00:00.300Z DEBUG fourth")
    let two = try self.recording(node: 2, "2026-12-20T07:00:00.050Z WARN  first", "2026-12-20T07:00:00.100Z INFO  second", "torn")
    #expect(one.reason == "broker 3 was fenced")
    #expect(Recording.merged([one, again, two]).map { "\($0.node) \($0.level) \($0.text)" } == [
      "2 WARN first", "1 INFO second", "2 INFO second", "1 DEBUG fourth",
    ])
    #expect(Recording("something else") == nil && Recording("") == nil)
  }
}
