import ArgumentParser
import JSON
import KafkaClient
import Testing

@testable import ClusterAdmin
@testable import Commands
@testable import RootCommand

/// `--json`: which commands take it, and what they print.
@Suite struct CommandJSONTests {
  /// The commands that do something, and not those that only have others below them.
  private func commands(in command: any ParsableCommand.Type) -> [any ParsableCommand.Type] {
    let parts = command.configuration.subcommands
    return parts.isEmpty ? [command] : parts.flatMap { self.commands(in: $0) }
  }

  @Test func everyClusterCommandTakesIt() {
    for command in self.commands(in: ClusterCommand.self) {
      let help = command.helpMessage(includeHidden: false, columns: 140)
      #expect(help.contains("\n  --json "), "\(command)")
    }
  }

  @Test func whatShowsDataOfGroupsAndTopicsTakesIt() throws {
    let reset = try #require(try Apus.parseAsRoot(["group", "reset-offsets", "g", "--to-latest", "--json"]) as? GroupResetOffsets)
    #expect(reset.json)
    let alter = ["topic", "alter", "t", "--config", "retention.ms=1", "--json"]
    let preview = try #require(try Apus.parseAsRoot(alter + ["--dry-run"]) as? TopicAlter)
    #expect(preview.json)
    let error = #expect(throws: (any Error).self) { try Apus.parseAsRoot(alter) }
    #expect(error.map { Apus.exitCode(for: $0).rawValue } == 64, "a change itself has nothing to show")
  }

  @Test func offsetsThatAreSetSayWhatBecameOfThem() {
    let (first, second) = (TopicPartition(topic: "t", partition: 0), TopicPartition(topic: "t", partition: 1))
    let json = GroupResetOffsets.json(
      [second: 7, first: 5], from: [first: CommittedGroupOffset(offset: 3)], "set", refused: [second: KafkaError(.connection, "gone")])
    let entries = [
      #"{"topic":"t","partition":0,"from":3,"to":5,"outcome":"set","error":null}"#,
      #"{"topic":"t","partition":1,"from":null,"to":7,"outcome":"refused","error":"gone"}"#,
    ]
    #expect(json.text == "[" + entries.joined(separator: ",") + "]")
  }

  @Test func aRetentionPreviewIsTheSameInWordsAndInJSON() {
    let log = RetentionPreview.Log(startOffset: 100, endOffset: 200, firstYoungOffset: nil, byteCount: 5000)
    let report = RetentionPreview.Report(
      topic: "t", limits: .init(byteCount: 3000), partitions: [.init(number: 0, log: log), .init(number: 1, log: nil)])
    #expect(report.lines.count == 5)
    #expect(report.lines.first == "t would retain records up to 2.93 KiB per partition. Retention deletes whole segments. Estimate:")
    #expect(report.lines.last == "40 records, about 1.95 KiB, would be deleted.")
    let parts = [
      #"{"topic":"t","compacted":false,"retentionMs":null,"retentionBytes":3000,"records":40,"size":2000,"partitions":["#,
      #"{"partition":0,"startOffset":100,"endOffset":200,"keptFrom":140,"records":40,"size":2000},"#,
      #"{"partition":1,"startOffset":null,"endOffset":null,"keptFrom":null,"records":null,"size":null}]}"#,
    ]
    #expect(report.json.text == parts.joined())
    let unlimited = RetentionPreview.Report(topic: "t", limits: .init())
    #expect(unlimited.lines == ["No time or size retention limit would apply."])
  }
}
