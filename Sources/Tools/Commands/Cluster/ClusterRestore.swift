import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import JSON
import KafkaClient

/// `apus cluster restore`
struct ClusterRestore: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "restore", abstract: "Restore topics, groups, schemas, users and ACLs from another cluster's tiered storage.",
    discussion: """
      Tiered topics keep their offsets and are served from the source's objects, which must stay and are never changed. Compacted \
      topics are downloaded, and other topics are created empty. This cluster needs tiered storage with a prefix of its own. Both this \
      command and the brokers read the source; the command uses the AWS_ variables and profile of its own environment.

      Existing topics, existing committed offsets and active groups are left alone. If the command is interrupted, run it again. It stops \
      waiting when no further topic comes online within --timeout.

      Exit codes: 0 everything was restored, or --preview found no obstacle; 1 rejected, or something was not restored; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("The source's remote.storage.url: s3://bucket/prefix or file:///path.", valueName: "url"))
  var from: String
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("A topic to restore; may be repeated. Default: all.", valueName: "name"))
  var topic: [String] = []
  @OptionGroup var pattern: TopicPattern
  @Flag(name: .long, help: "Show what would be restored without changing anything.") var preview: Bool = false
  @Flag(help: "Create the users, quotas, group configs and ACLs again that were removed since an earlier restore.") var rightsAgain: Bool =
    false
  @Option(name: .long, help: ArgumentHelp("Replicas per partition. Default: the source's, at most one per broker.", valueName: "count"))
  var replicationFactor: Int16?
  @Option(
    name: [.long, .customLong("set")], parsing: .singleValue,
    help: ArgumentHelp("A config for every new topic; may be repeated.", valueName: "key=value"))
  var config: [PairArgument] = []
  @Option(name: .long, help: ArgumentHelp("The S3 server. Default: $AWS_ENDPOINT_URL, or else the brokers' setting.", valueName: "url"))
  var s3Endpoint: String?
  @Option(name: .long, help: ArgumentHelp("The bucket's region. Default: $AWS_REGION, or else the brokers' setting.", valueName: "name"))
  var s3Region: String?
  @Flag(name: .long, help: "Without other credentials, use those of this ECS task, EKS pod or EC2 instance.")
  var s3InstanceCredentials: Bool = false
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    do { _ = try StoreURL(self.from) } catch { throw ValidationError("--from is invalid: \(error).") }
    try self.pattern.validate(hasNames: !self.topic.isEmpty, needsOne: false)
    if let replicationFactor, replicationFactor < 1 { throw ValidationError("--replication-factor must be greater than 0.") }
    for key in [Keys.topic.remoteRestoreSource.name, Keys.topic.remoteRestorePartitions.name] {
      if try ConfigUnits.convert(self.config)[key] != nil { throw ValidationError("--config cannot set \(key); it follows from --from.") }
    }
  }

  func run() async throws {
    let configuration = try ClusterCommand.configuration(self.client)
    let report = try await ClusterCommand.withAdmin(configuration) { admin in
      let plan = try await self.plan(admin)
      let preview = RestoreReport(plan, isPreview: true)
      if self.preview { return preview }
      try self.confirmation.ask("Restore into this cluster?", details: preview.lines + preview.errors.map { "Error: \($0)" })
      await RestoreRun(plan, admin: admin, timeout: configuration.operationTimeout).execute(log: StandardError.notice)
      return RestoreReport(plan, isPreview: false)
    }
    // A closed pipe must not end the process before it has set its exit code.
    var output = StandardOutput(endsProcess: false)
    for line in self.json ? [report.json.text] : report.lines { output.line(line) }
    output.flush()
    for error in report.errors { StandardError.line("Error: \(error)") }
    if !report.errors.isEmpty { throw ExitCode.failure }
  }

  private func plan(_ admin: KafkaAdmin) async throws -> RestorePlan {
    let url = try StoreURL(self.from)
    let target = try await RestoreTarget(admin, source: url, topics: self.topic, isPreview: self.preview)
    let s3 = S3Config(endpoint: self.s3Endpoint, region: self.s3Region, usesInstanceCredentials: self.s3InstanceCredentials)
    let source = try await RestoreSource(url, target.completing(s3))
    var names = self.topic
    if let text = self.pattern.text {
      names = try self.pattern.filter(source.topicNames)
      if names.isEmpty { throw CommandFailure("no topic's whole name in the catalog matches the regular expression '\(text)'") }
    }
    var options = RestorePlan.Options(
      topics: names.isEmpty ? nil : names, replicationFactor: self.replicationFactor, configs: try ConfigUnits.convert(self.config))
    options.restoresRightsAgain = self.rightsAgain
    return try await RestorePlan(from: source, into: target, options, admin)
  }
}
