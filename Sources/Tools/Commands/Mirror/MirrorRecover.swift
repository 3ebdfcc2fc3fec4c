import ArgumentParser
import ClusterAdmin
import CommandSupport
import Mirroring

extension KeyRecovery.Preference: ExpressibleByArgument {}

/// `apus mirror recover`
struct MirrorRecover: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "recover", abstract: "Write back the keys that a compacted topic lacks because its source was lost during a resync.",
    discussion: """
      Run it after the promotion or the restore. It compares the topic with what the resync has saved, and writes each key that is \
      missing or certainly older. You can interrupt and repeat it. Without --execute, it changes nothing.

      If it cannot tell which value of a key is newer, it names the key as undecided, and leaves it as it is until you pass --prefer.

      Exit codes: 0 success; 1 keys are undecided after --execute, request rejected or cluster unreachable; 64 usage error.
      """)

  @Argument(help: "The compacted topic.") var topic: String
  @Flag(help: "Write the keys.") var execute: Bool = false
  @Option(help: "Only this partition. Can be repeated.") var partition: [Int32] = []
  @Flag(help: "Write even if keys that were deleted more than delete.retention.ms ago can come back.") var force: Bool = false
  @Option(help: "The value that undecided keys get; `timestamp` takes the later one. All but `current` can undo what clients have written.")
  var prefer: KeyRecovery.Preference?
  @Flag(help: "Name every key, instead of the first ten undecided ones of each partition.") var listKeys: Bool = false
  @Option(help: "Memory for keys, in MiB. A partition that needs more is read several times.") var keyMemory: Int = 256
  @OptionGroup var client: ClientOptions

  func validate() throws {
    try NameCheck.validate([self.topic])
    guard (1...1_000_000).contains(self.keyMemory) else { throw ValidationError("--key-memory must be from 1 to 1000000") }
  }

  private func recover(_ partition: Int32, _ recovery: KeyRecovery) async throws -> (changed: Int, undecided: Int) {
    var (counts, undecided): ([SavedKey.Action: Int], Int) = ([:], 0)
    func count(_ action: SavedKey.Action) -> Int { counts[action] ?? 0 }
    try await recovery.run(partition, writes: self.execute) { finding in
      counts[finding.action, default: 0] += 1
      if finding.isUndecided { undecided += 1 }
      guard self.listKeys || finding.isUndecided && undecided <= 10 else { return }
      let label: String = finding.action.rawValue + (finding.isUndecided && finding.action != .undecided ? " undecided" : "")
      MirrorCommand.print(TerminalText.escaped("\(self.topic)-\(partition): \(label) \(finding.describe())"))
    }
    let changed: Int = count(.add) + count(.replace) + count(.delete)
    let kinds: String = "\(count(.add)) added, \(count(.replace)) replaced, \(count(.delete)) deleted"
    let rest: String = count(.undecided) > 0 ? "; \(count(.undecided)) undecided, left unchanged" : ""
    MirrorCommand.print("\(self.topic)-\(partition): \(changed) key(s) \(self.execute ? "written" : "to write"): \(kinds)\(rest)")
    if undecided > count(.undecided) {
      let risk: String = "which can undo a client's write or deletion"
      MirrorCommand.print("\(self.topic)-\(partition): --prefer chose \(undecided - count(.undecided)) of these changes, \(risk)")
    }
    return (changed, count(.undecided))
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var recovery: KeyRecovery = try await KeyRecovery(self.topic, admin)
      (recovery.keyByteCountMax, recovery.preference) = (self.keyMemory << 20, self.prefer)
      let partitions: [Int32] = recovery.partitions.filter { self.partition.isEmpty || self.partition.contains($0) }
      if let unknown = self.partition.first(where: { !partitions.contains($0) }) {
        throw CommandFailure("no records of \(self.topic)-\(unknown) are saved")
      }
      if !self.force, try await recovery.mayReviveKeys(in: partitions) {
        let risk: String =
          "any deleted key whose tombstone is gone would come back. There are none if the resync was not for tombstones-missed, and "
          + "delete.retention.ms has always been longer than the time since"
        if self.execute { throw CommandFailure("nothing was changed: \(risk). Check with --list-keys, then pass --force") }
        StandardError.line("Warning: \(risk).")
      }
      var (changed, undecided): (Int, Int) = (0, 0)
      for partition in partitions {
        let counts: (changed: Int, undecided: Int) = try await self.recover(partition, recovery)
        (changed, undecided) = (changed + counts.changed, undecided + counts.undecided)
      }
      let saved: String = recovery.savedTopics.joined(separator: ", ")
      if changed > 0, !self.execute { MirrorCommand.print("Nothing was changed. Add --execute to write them.") }
      if undecided > 0, self.prefer == nil {
        let question: String =
          "it is not known which value of \(undecided) key(s) is newer. Keep \(saved). --list-keys names them all: read both values with "
          + "`apus consume`, then pass --prefer with saved, current or timestamp"
        if self.execute { throw CommandFailure(question) }
        return StandardError.line("Warning: \(question).")
      }
      guard self.execute || changed == 0 else { return }
      if partitions != recovery.partitions { return StandardError.line("Keep \(saved): the other partitions were not checked.") }
      MirrorCommand.print("Nothing is left to recover. \(try await SavedCopyName.deletionAdvice(for: saved, of: self.topic, admin))")
    }
  }
}
