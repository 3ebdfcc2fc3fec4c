import ArgumentParser
import CommandSupport
import Commands
import JSON
import KafkaClient
import Model
import Wire

/// `apus storage status`
struct StorageStatus: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "status", abstract: "List the replicas that are offline because their log is missing or outdated.",
    discussion: """
      A broker keeps such a replica offline while no other replica has all of its records. FOUND-IN names a log directory with a log \
      that may be outdated.

      Exit codes: 0 there are none; 1 a replica or log directory is offline, or a broker is unknown or unreachable; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("Broker IDs. Default: all live brokers.", valueName: "node")) var nodes: [Int32] = []
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var table = ResultTable(["topic", "partition", "broker", "foundIn", "reason"])
      var (affected, offline): ([Int32], [String]) = ([], [])
      let brokers = try await BrokerCommand.brokers(self.nodes, admin)
      for broker in brokers {
        do throws(KafkaError) {
          let storage = try await admin.storage(of: broker)
          for replica in storage.heldReplicas {
            let found: JSONValue = replica.foundIn.isEmpty ? .null : .string(replica.foundIn)
            table.add(replica.id, [.integer(Int64(broker)), found, .string(replica.reason)])
          }
          if !storage.heldReplicas.isEmpty { affected.append(broker) }
          for directory in storage.results where directory.errorCode != .none {
            offline.append("log directory \(directory.logDir) of broker \(broker) is missing or has failed; the broker's log says why")
          }
        } catch { table.errors.append(error) }
      }
      if affected.isEmpty, offline.isEmpty, table.errors.isEmpty, !self.json {
        return StandardError.line("No log or log directory is missing on broker \(brokers.map { "\($0)" }.joined(separator: ", ")).")
      }
      defer {
        for problem in offline { StandardError.line("Error: \(TerminalText.escaped(problem))") }
        for broker in affected {
          StandardError.line("Put the files back and restart broker \(broker); `apus storage strays` lists those that it has set aside.")
          StandardError.line("If they are gone for good: apus storage give-up \(broker) --all")
        }
      }
      try table.finish(json: self.json)
      if !affected.isEmpty || !offline.isEmpty { throw ExitCode.failure }
    }
  }
}
