import ArgumentParser
import CommandSupport
import JSON
import KafkaClient
import Wire

/// `apus txn producers`
struct TransactionProducers: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "producers", abstract: "Show the idempotent and transactional producers of partitions.",
    discussion: "Exit codes: 0 success; 1 unknown topic or request rejected; 64 usage error.")

  @Argument(help: PartitionSelection.help) var topics: [PartitionSelection]
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let partitions = try await PartitionSelection.resolve(self.topics, admin)
      let producers = try await admin.describeProducers(partitions)
      var table = ResultTable(["topic", "partition", "producerId", "epoch", "lastSequence", "lastTimestamp", "transactionStart"])
      for partition in partitions {
        for each in producers[partition, default: []].sorted(by: { $0.producerId < $1.producerId }) {
          let values = [
            each.producerId, Int64(each.producerEpoch), Int64(each.lastSequence), each.lastTimestamp, each.currentTxnStartOffset,
          ]
          table.add(partition, values.map { .nonNegative($0) })
        }
      }
      table.print(json: self.json)
    }
  }
}
