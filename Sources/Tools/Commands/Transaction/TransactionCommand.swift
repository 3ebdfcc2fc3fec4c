import ArgumentParser
import CommandSupport
import JSON
import KafkaClient

/// `apus txn`: transactions, and what to do about one that hangs.
struct TransactionCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "txn",
    abstract: "List, describe and abort transactions, and find hanging ones.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [TransactionList.self, TransactionDescribe.self, TransactionProducers.self, TransactionAbort.self])
}

/// Which open transactions are taken to hang.
struct HangingOptions: ParsableArguments {
  @Flag(name: .long, help: "Select hanging transactions: open in a partition, with no coordinator to end them.") var hanging = false
  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp("With --hanging: check only this topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Option(
    name: .long,
    help: ArgumentHelp(
      "With --hanging: the maximum transaction timeout. Transactions with a more recent write are skipped. Default: 15m.",
      valueName: "duration"))
  var maxTransactionTimeout: DurationArgument?

  func validate() throws {
    if self.hanging { return }
    if !self.topic.isEmpty { throw ValidationError("--topic requires --hanging.") }
    if self.maxTransactionTimeout != nil { throw ValidationError("--max-transaction-timeout requires --hanging.") }
  }

  func find(_ admin: KafkaAdmin) async throws -> [OpenTransaction] {
    let age = self.maxTransactionTimeout?.duration ?? KafkaAdmin.transactionTimeoutMax
    if self.topic.isEmpty { return try await admin.hangingTransactions(silentFor: age) }
    let topics = try await admin.describeTopics(Set(self.topic).sorted()).map { try $0.get() }
    let partitions = topics.flatMap { topic in topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) } }
    return try await admin.hangingTransactions(in: partitions, silentFor: age)
  }
}

/// `apus txn list`
struct TransactionList: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List transactional ids or hanging transactions.",
    discussion: """
      A hanging transaction holds back the last stable offset and blocks read_committed consumers. `apus txn abort --hanging` aborts all \
      hanging transactions. Both commands skip transactions with recent writes, and fail if a coordinator that may own one is unavailable.

      Exit codes: 0 success; 1 cluster fully or partly unreachable; 64 usage error.
      """)

  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp("Filter by state, such as Ongoing; may be repeated.", valueName: "name"))
  var state: [String] = []
  @OptionGroup var options: HangingOptions
  @Flag(name: .long, help: "Print a JSON array.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.options.hanging, !self.state.isEmpty { throw ValidationError("Specify --state or --hanging, not both.") }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var output = StandardOutput()
      if self.options.hanging {
        return Self.show(try await self.options.find(admin), json: self.json, now: WallClock.milliseconds(), &output)
      }
      let transactions = try await admin.listTransactions(states: self.state)
      if self.json {
        let objects = transactions.map { transaction in
          JSONValue.object([
            ("id", .string(transaction.id)), ("state", .string(transaction.state)), ("producerId", .integer(transaction.producerID)),
            ("coordinator", .integer(Int64(transaction.coordinator))),
          ])
        }
        return output.line(JSONValue.array(objects).text)
      }
      var table = TextTable([("TRANSACTIONAL ID", .left), ("STATE", .left), ("PRODUCER", .right), ("COORDINATOR", .right)])
      for each in transactions { table.add([each.id, each.state, "\(each.producerID)", "\(each.coordinator)"]) }
      if !transactions.isEmpty { for line in table.lines { output.line(line) } }
    }
  }

  static func show(_ open: [OpenTransaction], json: Bool, now: Int64, _ output: inout StandardOutput) {
    if json {
      let objects = open.map { each in
        JSONValue.object([
          ("topic", .string(each.partition.topic)), ("partition", .integer(Int64(each.partition.partition))),
          ("producerId", .integer(each.producerID)), ("producerEpoch", .integer(Int64(each.producerEpoch))),
          ("firstOffset", .integer(each.firstOffset)), ("lastWrittenAt", .integer(each.lastWrittenAt)),
        ])
      }
      return output.line(JSONValue.array(objects).text)
    }
    var table = TextTable([("TOPIC", .left), ("PARTITION", .right), ("PRODUCER", .right), ("FIRST OFFSET", .right), ("LAST WRITE", .right)])
    for each in open {
      table.add([
        each.partition.topic, "\(each.partition.partition)", "\(each.producerID)", "\(each.firstOffset)",
        Readable.age(now - each.lastWrittenAt) + " ago",
      ])
    }
    if !open.isEmpty { for line in table.lines { output.line(line) } }
  }
}

/// `apus txn describe`
struct TransactionDescribe: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Show the state and partitions of a transactional id.",
    discussion: "Exit codes: 0 success; 1 transactional id not found or cluster unreachable; 64 usage error.")

  @Argument(help: "The transactional id.") var id: String
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let found = try await admin.describeTransaction(self.id)
      var output = StandardOutput()
      if self.json {
        return output.line(JSONValue.object([
          ("id", .string(found.id)), ("state", .string(found.state)), ("producerId", .integer(found.producerID)),
          ("producerEpoch", .integer(Int64(found.producerEpoch))), ("timeoutMs", .integer(Int64(found.timeout / .milliseconds(1)))),
          ("startedAt", found.startedAt.map { .integer($0) } ?? .null), ("coordinator", .integer(Int64(found.coordinator))),
          ("partitions", .array(found.partitions.map { .string("\($0)") })),
        ]).text)
      }
      output.line("Transactional id \(found.id): \(found.state), producer \(found.producerID) in epoch \(found.producerEpoch), "
        + "coordinated by broker \(found.coordinator)")
      // Of one that has ended it would say nothing.
      if found.partitions.isEmpty { return }
      let age = found.startedAt.map { Readable.age(WallClock.milliseconds() - $0) } ?? "-"
      output.line("open for \(age), timeout \(Readable.age(Int64(found.timeout / .milliseconds(1))))")
      for partition in found.partitions { output.line("\(partition)") }
    }
  }
}

/// `apus txn abort`
struct TransactionAbort: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "abort", abstract: "Abort transactions and fence their producers, or abort hanging transactions.",
    discussion: """
      Examples:
        apus txn abort billing-1
        apus txn abort --hanging

      Exit codes: 0 all transactions aborted; 1 an abort was rejected; 64 usage error.
      """)

  @Argument(help: "Transactional ids.") var ids: [String] = []
  @OptionGroup var options: HangingOptions
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.options.hanging == !self.ids.isEmpty { throw ValidationError("Specify either transactional ids or --hanging.") }
  }

  func run() async throws {
    let subject = self.options.hanging ? "all hanging transactions" : "the transactions of \(self.ids.joined(separator: ", "))"
    try self.confirmation.ask("Abort \(subject)? Their records are discarded.")
    try await TopicCommand.withAdmin(self.client) { admin in
      var hasFailed = false
      func attempt(_ what: String, _ body: () async throws -> Void) async {
        do {
          try await body()
          StandardError.line("Aborted \(what).")
        } catch {
          StandardError.line("Error: \(error)")
          hasFailed = true
        }
      }
      for id in self.ids { await attempt("the transaction of \(id), if one was open") { try await admin.abortTransaction(id) } }
      if self.options.hanging {
        for open in try await self.options.find(admin) {
          await attempt("the transaction of producer \(open.producerID) in \(open.partition)") { try await admin.abort(open) }
        }
      }
      if hasFailed { throw ExitCode.failure }
    }
  }
}
