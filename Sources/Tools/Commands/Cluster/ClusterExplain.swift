import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient
import Metadata
import Model

/// `apus cluster explain`
struct ClusterExplain: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "explain",
    abstract: "Show a partition's leader elections and ISR changes, with their causes.",
    discussion: """
      The history comes from the metadata log. It covers changes to the partition, to the brokers that host it, and to the active \
      controller. Causes are available only in logs written by Apus. Events that a snapshot has replaced are not available.

      --log-dir reads the log from the files of a running or stopped node. The last records in those files may be uncommitted.

      Exit codes: 0 success; 1 there is no such partition, or the log cannot be read; 64 usage error.
      """)

  @Argument(help: "The topic name.") var topic: String
  @Argument(help: "The partition number.") var partition: Int32
  @Option(name: .long, help: ArgumentHelp("Read the log from a node's data directory.", valueName: "dir")) var logDir: String?
  @Option(
    name: .long, parsing: .unconditional,
    help: ArgumentHelp("Show only events since this time, such as -1h or 2026-11-23T17:46:00Z.", valueName: "time"),
    transform: TimeArgument.parse)
  var since: TimeArgument?
  @Flag(name: .long, help: "Show only partition events; omit broker and controller events.") var only = false
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.partition < 0 { throw ValidationError("The partition number must not be negative.") }
    if self.logDir != nil, self.client.bootstrap != nil { throw ValidationError("Specify --log-dir or --bootstrap, not both.") }
  }

  func run() async throws {
    var story = PartitionStory(topic: self.topic, partition: PartitionID(self.partition))
    let history: ClusterHistory
    if let logDir {
      var read = ClusterHistory()
      try MetadataLogFiles(logDir).replay(into: &read) { story.take($0) }
      history = read
    } else {
      let told = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
        var (tail, told) = (MetadataLogTail(admin), story)
        try await tail.catchUp { told.take($0) }
        return (tail.history, told)
      }
      (history, story) = told
    }
    guard let report = PartitionReport(story, history, since: self.since?.milliseconds, only: self.only) else {
      throw CommandFailure("partition \(self.topic)-\(self.partition) was not found in the metadata log")
    }
    var output = StandardOutput()
    if self.json { output.line(report.json.text) } else { for line in report.lines { output.line(line) } }
  }
}
