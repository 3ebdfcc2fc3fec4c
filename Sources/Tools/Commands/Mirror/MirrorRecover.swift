import ArgumentParser
import ClusterAdmin
import CommandSupport

/// `apus mirror recover`
struct MirrorRecover: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "recover", abstract: "Write back the keys that a compacted topic lacks because its source was lost during a resync.",
    discussion: """
      Run it after the promotion or the restore. It compares the topic with what the resync has saved, and writes each key that is \
      missing or older. It never replaces a newer value, so you can interrupt and repeat it. Without --execute, it only counts the keys.

      \(MirrorCommand.exitCodes)
      """)

  @Argument(help: "The compacted topic.") var topic: String
  @Flag(help: "Write the keys.") var execute: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws { try NameCheck.validate([self.topic]) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let recovery: KeyRecovery = try await KeyRecovery(self.topic, admin)
      var total: Int = 0
      for partition in recovery.partitions {
        let count: Int = try await recovery.run(partition, writes: self.execute)
        MirrorCommand.print("\(self.topic)-\(partition): \(count) key(s) \(self.execute ? "written" : "missing or older")")
        total += count
      }
      if total > 0, !self.execute { return MirrorCommand.print("Nothing was changed. Add --execute to write them.") }
      MirrorCommand.print("Nothing is left to recover. You can delete \(recovery.savedTopics.joined(separator: ", ")).")
    }
  }
}
