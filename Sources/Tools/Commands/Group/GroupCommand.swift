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
    commandName: "list", abstract: "List groups with their states and types.",
    discussion: "Exit codes: 0 success; 1 cluster unreachable; 64 usage error.")

  @Flag(name: .long, help: "Print a JSON array.") var json = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let groups = try await admin.listGroups()
      var output = StandardOutput()
      if self.json { return output.line(GroupReport.json(groups).text) }
      var table = TextTable([("GROUP", .left), ("STATE", .left), ("TYPE", .left)])
      for group in groups { table.add([group.name, group.state, group.type]) }
      if !groups.isEmpty { for line in table.lines { output.line(line) } }
    }
  }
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
