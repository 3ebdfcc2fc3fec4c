import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster leaders`
struct ClusterLeaders: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "leaders",
    abstract: "Show or watch each partition's leader, ISR and last change.",
    discussion: """
      IN SYNC is the ISR. ELIGIBLE lists the eligible leader replicas (ELR, KIP-966), which are outside the ISR but have all committed \
      records. WHY and SINCE come from the metadata log, if the brokers serve it. --brief skips them and is faster on a large cluster.

      --watch prints one line per committed change until interrupted. If the metadata log is not readable, it polls twice a second and \
      prints the differences.

      Exit codes: 0 success; 1 a topic does not exist, or the cluster was not reachable; 64 usage error.
      """)

  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Only this topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Flag(name: .long, help: "Show only offline or under-replicated partitions.") var unhealthy = false
  @Flag(name: .long, help: "Omit SINCE and WHY, which require reading the whole metadata log.") var brief = false
  @Flag(name: .long, help: "Print changes as they happen.") var watch = false
  @Flag(name: .long, help: "Print a JSON array, or one JSON object per line with --watch.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.watch, self.unhealthy { throw ValidationError("Specify --watch or --unhealthy, not both.") }
    if self.watch, self.brief { throw ValidationError("Specify --watch or --brief, not both.") }
  }

  func run() async throws {
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      if self.watch { try await ClusterWatch(topics: Set(self.topic), json: self.json).run(admin) } else { try await self.show(admin) }
    }
  }

  private func show(_ admin: KafkaAdmin) async throws {
    var topics: [TopicDescription] = []
    var hasFailed = false
    for result in try await admin.describePartitions(self.topic.isEmpty ? nil : self.topic) {
      switch result {
      case .success(let topic): topics.append(topic)
      case .failure(let error):
        StandardError.line("Error: \(error)")
        hasFailed = true
      }
    }
    var history: ClusterHistory?
    if !self.brief {
      do {
        var tail = MetadataLogTail(admin)
        try await tail.catchUp { _ in }
        history = tail.history
      } catch { StandardError.line("Note: reasons and times are not shown: \(error)") }
    }
    let table = LeadersTable(topics, history, unhealthyOnly: self.unhealthy)
    var output = StandardOutput()
    if self.json { output.line(table.json.text) } else { for line in table.lines { output.line(line) } }
    output.flush()
    if hasFailed { throw ExitCode.failure }
  }
}
