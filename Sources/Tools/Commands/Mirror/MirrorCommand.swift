import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import Mirrors
import Wire

/// `apus mirror`
struct MirrorCommand: AsyncParsableCommand {
  static let exitCodes: String = "Exit codes: 0 success; 1 request rejected or cluster unreachable; 64 usage error."
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "mirror", abstract: "Copy topics from another cluster, with the same offsets.",
    discussion: "Run these commands against the cluster that gets the copy.\n\n" + Self.exitCodes,
    subcommands: [
      MirrorCreate.self, MirrorShow.self, MirrorVerify.self, MirrorPromote.self, MirrorReverse.self, MirrorResync.self, MirrorRecover.self,
      MirrorAlter.self, MirrorPause.self, MirrorResume.self, MirrorDelete.self,
    ])

  static func print(_ line: String) {
    var output: StandardOutput = StandardOutput()
    output.line(line)
  }
}

/// The mirror that a command is about, and its cluster.
struct MirrorTarget: ParsableArguments {
  @Argument(help: "The mirror's name.") var name: String
  @OptionGroup var client: ClientOptions

  func validate() throws { try NameCheck.validate([self.name]) }

  func run(_ body: (MirrorAdmin) async throws -> Void) async throws {
    try await TopicCommand.withAdmin(self.client) { try await body(MirrorAdmin(self.name, $0)) }
  }

  func send(_ request: AlterMirrorRequest, done: String) async throws {
    try await self.run { try await $0.send(request) }
    MirrorCommand.print("\(done) mirror \(self.name).")
  }

  func setPaused(_ isPaused: Bool) async throws {
    var request: AlterMirrorRequest = AlterMirrorRequest(.alter, self.name)
    request.configs = [.init(name: MirrorSettings.Key.paused.rawValue, value: isPaused ? "true" : nil)]
    try await self.send(request, done: isPaused ? "Paused" : "Resumed")
  }
}

/// `apus mirror create`
struct MirrorCreate: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "create", abstract: "Start copying topics from a Kafka-compatible cluster. The copies are read-only.",
    discussion: "Example: apus mirror create main --source kafka:9092 --topics '.*'\n\n" + MirrorCommand.exitCodes
      + " With --preview: 2 something is blocked.")

  @Flag(help: "List what would and would not be copied, and the missing rights. Creates nothing.") var preview: Bool = false
  @Flag(help: "Print the preview as a JSON object.") var json: Bool = false
  @OptionGroup var settings: MirrorOptions
  @OptionGroup var target: MirrorTarget

  func validate() throws { if self.json, !self.preview { throw ValidationError("--json needs --preview.") } }

  func run() async throws {
    let request: AlterMirrorRequest = try self.settings.request(self.preview ? .preview : .create, self.target.name)
    try await self.target.run { mirror in
      let response: AlterMirrorResponse = try await mirror.send(request)
      if self.preview {
        let report: MirrorPreview = MirrorPreview(response)
        Listing.print(report, json: self.json)
        if report.isBlocked { throw ExitCode(2) }
        return
      }
      let status: MirrorStatus? = try? await mirror.freshStatus()
      MirrorCommand.print("Created mirror \(mirror.name), with \(status?.topics.count ?? 0) topic(s) so far. See `apus mirror status`.")
      for problem in status?.link.problems ?? [] { StandardError.line("Warning: \(problem)") }
    }
  }
}

/// `apus mirror status`
struct MirrorShow: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "status", abstract: "Show the lag and the problems of mirrors.",
    discussion: """
      TIME-LAG is the span of writes that losing the source now could cost.

      Exit codes: 0 no problem; 1 request rejected or cluster unreachable; 2 a mirror has a problem; 64 usage error.
      """, aliases: ["list"])

  @Argument(help: "Default: all mirrors.") var name: String?
  @Flag(help: "Show each partition.") var partitions: Bool = false
  @Flag(help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var report: MirrorReport = try await MirrorReport(admin, only: self.name)
      report.showsPartitions = self.partitions
      Listing.print(report, json: self.json)
      if report.mirrors.isEmpty, !self.json { StandardError.line("This cluster has no mirrors.") }
      for line in await SavedCopyName.advice(on: report.mirrors.flatMap { $0.topics }, admin) { StandardError.line(line) }
      if report.mirrors.contains(where: { !MirrorReport.problems(of: $0).isEmpty }) { throw ExitCode(2) }
    }
  }
}

/// `apus mirror alter`
struct MirrorAlter: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "alter", abstract: "Change a mirror's throttle, patterns, address or credentials.",
    discussion: "A topic that no longer matches is copied until you promote or delete it.\n\n" + MirrorCommand.exitCodes)

  @OptionGroup var settings: MirrorOptions
  @OptionGroup var target: MirrorTarget

  @OptionGroup var confirmation: Confirmation

  func run() async throws {
    let request: AlterMirrorRequest = try self.settings.request(.alter, self.target.name)
    if self.settings.config.contains(where: { $0.name.hasPrefix("retention.") && $0.value != "-1" }) {
      let risk: String = "another retention can delete records from every copy, also those that the source no longer has"
      guard self.confirmation.yes || self.confirmation.isNeeded else { throw CommandFailure("\(risk); pass --yes to change it") }
      try self.confirmation.ask("Change it?", details: ["Warning: \(risk)."])
    }
    try await self.target.send(request, done: "Changed")
  }
}

/// `apus mirror pause`
struct MirrorPause: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "pause", abstract: "Stop copying for now. The lag is still measured.", discussion: MirrorCommand.exitCodes)

  @OptionGroup var target: MirrorTarget

  func run() async throws { try await self.target.setPaused(true) }
}

/// `apus mirror resume`
struct MirrorResume: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "resume", abstract: "Continue a paused mirror.", discussion: MirrorCommand.exitCodes)

  @OptionGroup var target: MirrorTarget

  func run() async throws { try await self.target.setPaused(false) }
}

/// `apus mirror delete`
struct MirrorDelete: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a mirror whose topics are all promoted or deleted. Topics and ACLs stay.",
    discussion: MirrorCommand.exitCodes)

  @OptionGroup var target: MirrorTarget

  @OptionGroup var confirmation: Confirmation

  func run() async throws {
    try await self.target.run { mirror in
      let status: MirrorStatus = try await mirror.status()
      let warnings: [String] = await MirrorReport.lateRecords(of: status) + SavedCopyName.advice(on: status.topics, mirror.admin)
      for line in warnings { StandardError.line("Warning: \(line)") }
      if !warnings.isEmpty { try self.confirmation.ask("Delete the mirror, and with it this warning?") }
    }
    try await self.target.send(AlterMirrorRequest(.delete, self.target.name), done: "Deleted")
  }
}
