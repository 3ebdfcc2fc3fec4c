import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus group`: consumer groups and how far they have read.
struct GroupCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "group",
    abstract: "List, describe and delete consumer and share groups, and reset their offsets.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [
      GroupList.self, GroupDescribe.self, GroupConfigCommand.self, GroupResetOffsets.self, GroupDeleteOffsets.self, GroupDelete.self,
    ])
}

/// `apus group list`
struct GroupList: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List groups with their states and lag.",
    discussion: """
      LAG counts the records after the committed offsets. BEHIND is the age of the oldest of them, and needs READ on the topics. A + \
      marks a lag that may be too low, with a warning. A - means unknown, or that the group has committed nothing.

      Exit codes: 0 success; 1 cluster unreachable or unknown --topic; 64 usage error.
      """)

  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Only the lag in this topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Flag(name: .long, help: "List only names, states and types, which is faster.") var noLag: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      if self.noLag {
        let groups = try await admin.listGroups()
        if self.json { return Listing.print(GroupReport.json(groups)) }
        return Listing.print(["GROUP", "STATE", "TYPE"], groups.map { [$0.name, $0.state, $0.type] })
      }
      if !self.topic.isEmpty { for result in try await admin.describeTopics(self.topic) { _ = try result.get() } }
      var reader = LagReader()
      Listing.print(try await GroupOverview(topics: self.topic.isEmpty ? nil : Set(self.topic), reader: &reader, admin), json: self.json)
    }
  }

  func validate() throws { if self.noLag, !self.topic.isEmpty { throw ValidationError("Specify --topic or --no-lag, not both.") } }
}

/// `apus group delete`
struct GroupDelete: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete groups and their offsets.",
    discussion: "Exit codes: 0 all groups deleted; 1 a deletion was rejected, for example of a group with members; 64 usage error.")

  @Argument(help: "Group ids.") var names: [String]
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try self.confirmation.ask("Delete \(self.names.joined(separator: ", ")) with all committed offsets?")
    try await TopicCommand.withAdmin(self.client) { admin in
      var hasFailed = false
      for name in self.names {
        do throws(KafkaError) { try await admin.deleteGroup(name) } catch {
          StandardError.line("Error: \(await RemainingMembers.explain(error, group: name, admin))")
          hasFailed = true
        }
      }
      if hasFailed { throw ExitCode.failure }
    }
  }
}
