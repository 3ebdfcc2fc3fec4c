import ArgumentParser
import ClusterAdmin
import CommandSupport

/// `apus mirror recover`
struct MirrorRecover: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "recover", abstract: "Write back the keys that a compacted topic lacks because its source was lost during a resync.",
    discussion: """
      Run it after the promotion or the restore. It compares the topic with what the resync has saved, and writes each key that is \
      missing or older. It keeps newer values, so you can interrupt and repeat it. Without --execute, it only counts the keys.

      \(MirrorCommand.exitCodes)
      """)

  @Argument(help: "The compacted topic.") var topic: String
  @Flag(help: "Write the keys.") var execute: Bool = false
  @Option(help: "Only this partition. Can be repeated.") var partition: [Int32] = []
  @Flag(help: "Write even if keys that were deleted more than delete.retention.ms ago can come back.") var force: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws { try NameCheck.validate([self.topic]) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let recovery: KeyRecovery = try await KeyRecovery(self.topic, admin)
      let partitions: [Int32] = recovery.partitions.filter { self.partition.isEmpty || self.partition.contains($0) }
      if let unknown = self.partition.first(where: { !partitions.contains($0) }) {
        throw CommandFailure("no records of \(self.topic)-\(unknown) are saved")
      }
      if !self.force, try await recovery.mayReviveKeys(in: partitions) {
        let risk: String = "the resync is older than delete.retention.ms, so keys that were deleted since would come back"
        if self.execute { throw CommandFailure("nothing was changed: \(risk). --force accepts that") }
        StandardError.line("Warning: \(risk).")
      }
      var total: Int = 0
      for partition in partitions {
        let keys: KeyRecovery.Counts = try await recovery.run(partition, writes: self.execute)
        let verb: String = self.execute ? "written" : "to write"
        let kinds: String = "\(keys.added) added, \(keys.replaced) replaced, \(keys.deleted) deleted"
        MirrorCommand.print("\(self.topic)-\(partition): \(keys.total) key(s) \(verb): \(kinds)")
        total += keys.total
      }
      if total > 0, !self.execute { return MirrorCommand.print("Nothing was changed. Add --execute to write them.") }
      guard partitions == recovery.partitions else { return }
      MirrorCommand.print("Nothing is left to recover. You can delete \(recovery.savedTopics.joined(separator: ", ")).")
    }
  }
}
