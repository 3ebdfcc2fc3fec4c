import ArgumentParser
import CommandSupport
import Commands
import JSON
import KafkaClient
import Wire

/// `apus storage give-up`
struct StorageGiveUp: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "give-up", abstract: "Bring replicas online without the records of their missing log.",
    discussion: """
      It applies to the replicas that `apus storage status` lists. Each continues with the log that the broker found, or starts empty. \
      Offsets after the end of that log are used again. No file is deleted.

      A partition with several replicas also needs `apus cluster elect --unclean`, which picks the longest log.

      Example: apus storage give-up 2 orders:0,3

      Exit codes: 0 success; 1 a replica is not listed or did not come online; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Argument(help: PartitionSelection.help) var topics: [PartitionSelection] = []
  @Flag(name: .long, help: "Give up all missing logs of the broker.") var all: Bool = false
  @Flag(name: .long, help: "Show what would happen without changing anything.") var dryRun: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  private static let gapWarning: String =
    "Warning: if a log lacks its first segments and then leads, the other replicas delete those records too. If it lacks a later segment, "
    + "records whose abort marker was there count as committed. `apus storage status` says what each log lacks."

  func validate() throws {
    if self.topics.isEmpty != self.all { throw ValidationError("Specify either topics or --all.") }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      _ = try await BrokerCommand.brokers([self.node], admin)
      let replicas = try self.select(from: await admin.storage(of: self.node).heldReplicas)
      var table = ResultTable(["topic", "partition", "outcome"])
      for replica in replicas {
        table.add(replica.id, [.string(replica.foundIn.isEmpty ? "starts empty" : "continues with the log in \(replica.foundIn)")])
      }
      if replicas.contains(where: { !$0.foundIn.isEmpty }) { StandardError.line(Self.gapWarning) }
      if self.dryRun || replicas.isEmpty {
        table.print(json: self.json)
        return StandardError.line(replicas.isEmpty ? "Broker \(self.node) waits for no missing log." : "Nothing was changed (--dry-run).")
      }
      try self.confirmation.ask("Give up the missing records? Their offsets will be used again.", details: table.lines)
      let partitions = replicas.map { $0.id }
      table.errors = Array(try await admin.moveReplicas(partitions, of: self.node, to: "", givingUp: true).values)
      if table.errors.isEmpty { try await self.wait(for: Set(partitions), admin) }
      try table.finish(json: self.json)
    }
  }

  private func select(from held: [DescribeLogDirsResponse.HeldReplica]) throws(CommandFailure) -> [DescribeLogDirsResponse.HeldReplica] {
    for selection in self.topics {
      let numbers = held.filter { $0.topic == selection.topic }.map { $0.partitionIndex }
      let absent = selection.partitions.first { !numbers.contains($0) }.map { "\(selection.topic)-\($0)" }
      guard absent != nil || numbers.isEmpty else { continue }
      throw CommandFailure("broker \(self.node) waits for no log of \(absent ?? selection.topic); see `apus storage status`")
    }
    return held.filter { replica in
      let selections = self.topics.filter { $0.topic == replica.topic }
      return self.all || selections.contains { $0.partitions.isEmpty || $0.partitions.contains(replica.partitionIndex) }
    }
  }

  /// Waits until the logs are open, and until each only replica leads.
  private func wait(for partitions: Set<TopicPartition>, _ admin: KafkaAdmin) async throws {
    let (deadline, names) = (ContinuousClock.now + self.client.timeout.duration, Set(partitions.map { $0.topic }).sorted())
    while true {
      var (pending, leaderless, holders) = (partitions, Set<String>(), Set<Int32>())
      for topic in try await admin.storage(of: self.node).results.flatMap({ $0.topics }) {
        pending.subtract(topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partitionIndex) })
      }
      for result in try await admin.describePartitions(names) {
        let topic: TopicDescription = try result.get()
        for partition in topic.partitions where partition.leader == nil {
          let name: String = topic.name
          let id = TopicPartition(topic: name, partition: partition.partition)
          guard partitions.contains(id) else { continue }
          // A quorum recovery lists every replica as eligible and as last known.
          let eligible: [Int32] = partition.lastKnownEligibleLeaderReplicas?.count ?? 0 > 1 ? [] : partition.eligibleLeaderReplicas ?? []
          let complete: [Int32] = (partition.inSyncReplicas + eligible).filter { $0 != self.node }
          holders.formUnion(complete)
          if partition.replicas.count == 1 { pending.insert(id) } else if complete.isEmpty { leaderless.insert(name) }
        }
      }
      guard let first = pending.min() else {
        for holder in holders.sorted() {
          StandardError.line("Start broker \(holder): it has all committed records of partitions that are offline. No election is needed.")
        }
        for name in leaderless.sorted() {
          StandardError.line(
            "Start the other replicas' brokers, then see what an election would lose: "
              + "apus cluster elect --unclean --topic \(TerminalText.escaped(name)) --preview")
        }
        return
      }
      if .now > deadline { throw CommandFailure("\(first) did not come online; see the log of broker \(self.node)") }
      try await Task.sleep(for: .milliseconds(100))
    }
  }
}
