import ArgumentParser
import ClusterAdmin
import CommandSupport
import Dispatch
import KafkaClient
import Records

/// `apus consume`: prints records.
struct ConsumeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "consume",
    abstract: "Print or search the records of topics.",
    discussion: """
      By default, starts at the latest offset and prints one value per line. --format and --json change the output.

      Tokens of --format: %s value, %S its length (-1: null), %R the same as a big-endian int32, %k key, %K its length, %T timestamp in \
      milliseconds, %h headers, %t topic, %p partition, %o offset, %% a percent sign; \\n \\r \\t \\0 \\\\ \\xHH as in C. rpk's %v \
      (value) and %d (timestamp) work too. A terminal shows control characters in records as escapes; a pipe or file gets the exact bytes.

      --key, --grep, --header, --field, --to-time and --end-offset make it a search. A record must meet all of them. A search starts at \
      the earliest offset unless you name a start, and exits where the partitions ended when it began.

      With --group, the consumer joins a consumer group and reads its assigned partitions. It commits the offsets of printed records every \
      few seconds and on exit. The start position applies only to partitions without a committed offset.

      With --share, the group is a share group: its members take records as from a queue. Use --count rather than `head`, because a \
      record is accepted once it is written to the pipe. With --count, a failed acknowledgement makes the exit code 1. For a new share \
      group, --from-beginning sets the group config share.auto.offset.reset=earliest. It never rewinds a group.

      Examples:
        apus consume logs --from-beginning --exit-at-end | wc -l
        apus consume orders refunds --key order-4711 --json
        apus consume orders --field customer.id=42 --from-time -2h --to-time -1h
        apus consume orders --group billing --from-beginning --json
        apus consume jobs --share --group workers --count 1
        apus consume logs --from-time -10m --format '%T %p:%o %k=%s\\n'

      Lost and restored broker connections, and partitions that cannot be read, are reported on stderr. With --count or --exit-at-end, \
      the command fails when none of the remaining partitions has been readable for --timeout. Otherwise it retries indefinitely.

      Exit codes: 0 success or output pipe closed; 1 unknown topic, offset out of range, corrupt data, unavailable partition or cluster \
      unreachable; 64 usage error; 130 search interrupted. A search without a match exits with 0.
      """)

  @Argument(help: ArgumentHelp("One or more topics.", valueName: "topic")) var names: [String]
  @Flag(name: .long, help: "Start at the earliest offset.") var fromBeginning = false
  @Option(
    name: [.short, .long], parsing: .unconditional,
    help: ArgumentHelp(
      "Start at this offset. A negative offset is relative to the end of each partition. Also: beginning, end, or a range such as 10:20.",
      valueName: "n"))
  var offset: Int64?
  @Option(
    name: .long, parsing: .unconditional,
    help: ArgumentHelp(
      "Start at the first record at or after this time: 2026-11-23T17:46:00Z, epoch seconds or milliseconds, or -1h30m.",
      valueName: "time"),
    transform: TimeArgument.parse)
  var fromTime: TimeArgument?
  @Option(
    name: [.short, .long], parsing: .singleValue,
    help: ArgumentHelp("Partition to read; may be repeated. Default: all.", valueName: "n"))
  var partition: [Int32] = []
  @Option(name: [.customShort("n"), .long], help: ArgumentHelp("Stop after this many records.", valueName: "n")) var count: Int?
  @Flag(name: [.short, .long], help: "Exit after reaching the end of every partition.") var exitAtEnd = false
  @Option(name: [.short, .long], help: ArgumentHelp("Output format of each record, or json.", valueName: "format")) var format: String?
  @Flag(name: .long, help: "Print one JSON object per line, like kcat -J. Fields that are not UTF-8 are also given in base64.")
  var json = false
  @Flag(name: .long, help: "Skip records of open and aborted transactions (read_committed).") var readCommitted = false
  @Option(name: [.short, .long], help: ArgumentHelp("Read as a member of this consumer group.", valueName: "name")) var group: String?
  @Option(
    name: .long,
    help: ArgumentHelp("Group protocol: consumer (server-side assignment, default) or classic (client-side).", valueName: "protocol"))
  var groupProtocol: GroupConfiguration.Assignment?
  @Option(name: .long, help: ArgumentHelp("Prefer replicas and partitions in this rack (client.rack).", valueName: "name")) var rack:
    String?
  @OptionGroup var search: SearchOptions
  @OptionGroup var share: ShareOptions
  @OptionGroup(title: "Schemas") var schemas: DecodingOptions
  @OptionGroup var client: ClientOptions

  func validate() throws {
    try self.share.check(self)
    try self.search.check(self)
    if [self.fromBeginning, self.offset != nil, self.fromTime != nil].filter({ $0 }).count > 1 {
      throw ValidationError("Specify only one of --from-beginning, --offset or --from-time.")
    }
    if self.json, self.format ?? "json" != "json" { throw ValidationError("Specify --json or --format, not both.") }
    if self.group != nil, self.offset != nil || self.fromTime != nil || !self.partition.isEmpty || self.exitAtEnd {
      throw ValidationError("--group cannot be used with --offset, --from-time, --partition or --exit-at-end.")
    }
    if self.group == nil, self.groupProtocol != nil { throw ValidationError("--group-protocol requires --group.") }
    if let count, count < 0 { throw ValidationError("--count cannot be negative.") }
    if self.partition.contains(where: { $0 < 0 }) { throw ValidationError("--partition cannot be negative.") }
    _ = try self.recordFormat()
  }

  /// Nil for JSON.
  private func recordFormat() throws -> RecordFormat? {
    if self.json || self.format?.lowercased() == "json" { return nil }
    let text: String = self.format.flatMap { $0 == "text" ? nil : $0 } ?? "%s\\n"
    if text.count > 2, text.first?.isLetter == true, text.allSatisfy({ $0.isLetter || $0 == "-" }) {
      throw ValidationError("There is no format '\(text)'. --format takes json, text, or tokens such as '%k %s\\n'.")
    }
    do { return try RecordFormat(text) } catch { throw ValidationError("\(error).") }
  }

  private var topics: [String] {
    Set(self.names.flatMap { $0.split(separator: ",", omittingEmptySubsequences: false).map(String.init) }).sorted()
  }

  private func printer() throws -> RecordPrinter {
    let format: RecordFormat? = try self.recordFormat()
    // Without its registry, a group would commit records that nobody could read, and a search would miss matches.
    let decoder: RecordDecoder? = try self.schemas.decoder(self.client, failsInOutage: self.group != nil || !self.search.filter().isEmpty)
    return RecordPrinter(format: format, filter: try self.search.filter(decoder), limit: self.count ?? .max)
  }

  var start: StartPosition? {
    if self.fromBeginning { return .earliest }
    if let offset { return offset < 0 ? .fromEnd(-max(offset, -.max)) : .offset(offset) }
    if let fromTime { return .timestamp(fromTime.milliseconds) }
    return nil
  }

  func run() async throws {
    if self.count == 0 { return }
    var client = try self.client.configuration()
    try client.setRack(self.rack)
    if self.share.isEnabled, let group {
      let format: RecordFormat? = try self.recordFormat()
      let worker: ShareWorker = ShareWorker(
        topics: self.topics, format: format, count: self.count, type: self.share.acknowledgeType,
        decoder: try self.schemas.decoder(self.client, failsInOutage: true))
      return try await worker.run(client, group: group, fromBeginning: self.fromBeginning)
    }
    var configuration = ConsumerConfiguration(client)
    configuration.readCommitted = self.readCommitted
    // Who waits for an end is told that it will not come; who follows a topic waits for the broker.
    if self.count != nil || self.exitAtEnd { configuration.outageTimeout = self.client.timeout.duration }
    if let range = try self.search.range(of: self) {
      configuration.outageTimeout = self.client.timeout.duration
      return try await SearchRun(range: range, printer: self.printer()).run(topics: self.topics, partitions: self.partition, configuration)
    }
    if let group { return try await self.consume(as: group, configuration) }
    let consumer = KafkaConsumer(configuration) { ConnectivityReport.show($0) }
    var output = StandardOutput()
    var problem: (any Error)?
    let watch = StallWatch(consumer, timeout: configuration.outageTimeout)
    let watching = Task { if await watch.run() { await consumer.close() } }
    defer { watching.cancel() }
    do {
      try await self.consume(from: consumer, into: &output, watch)
      try watch.check()
    } catch {
      problem = error
    }
    output.flush()
    await consumer.close()
    if let problem { throw problem }
  }

  private func consume(as group: String, _ base: ConsumerConfiguration) async throws {
    var configuration = base
    configuration.offsetReset = self.fromBeginning ? .earliest : .latest
    var membership = GroupConfiguration(group)
    membership.assignment = self.groupProtocol ?? .consumer
    // Else a group would wait for the topic to be made.
    let probe = KafkaConsumer(configuration)
    defer { withExtendedLifetime(probe) {} }
    for topic in self.topics { _ = try await probe.partitionCount(of: topic) }
    let consumer = KafkaGroupConsumer(configuration, group: membership, topics: self.topics) { ConnectivityReport.show($0) }
    let reading = Task { try await self.read(consumer) }
    // Whoever stops it has seen what is printed: it is committed, and the group need not wait for this member's session to end.
    let signals = StopSignals.install()
    StopSignals.includeHangup()
    let watch = StallWatch(consumer.consumer, timeout: configuration.outageTimeout)
    let watching = Task { if await watch.run() { reading.cancel() } }
    defer { watching.cancel() }
    DispatchQueue(label: "signals").async {
      if signals.wait() != nil { reading.cancel() }
    }
    let result = await reading.result
    await consumer.close()
    try result.get()
    try watch.check()
  }

  private func read(_ consumer: KafkaGroupConsumer) async throws {
    var output = StandardOutput(endsProcess: false)
    var printer = try self.printer()
    while printer.count != self.count, !Task.isCancelled, let event = try await consumer.next() {
      guard case .batch(let batch) = event else { continue }
      try await printer.print(batch, to: &output)
      output.flush()
      // Nobody has read the last of it.
      if output.isBroken { return }
      // Of the last batch perhaps not all.
      if printer.count == self.count || Task.isCancelled { try await consumer.commit([batch.partition: printer.nextOffset]) }
    }
  }

  private func consume(from consumer: KafkaConsumer, into output: inout StandardOutput, _ watch: StallWatch) async throws {
    var partitions: [TopicPartition] = []
    for topic in self.topics {
      partitions += try await self.partitions(of: topic, consumer).map { TopicPartition(topic: topic, partition: $0) }
    }
    consumer.assign(Dictionary(uniqueKeysWithValues: partitions.map { ($0, self.start ?? .latest) }))
    var printer = try self.printer()
    var progress = ProgressLine(verb: "consumed")
    var unfinished = Set(partitions)
    while true {
      var event = try consumer.nextIfReady()
      if event == nil {
        // Nothing is left to print: show what there is before waiting.
        output.flush()
        event = try await consumer.next()
      }
      switch event {
      case nil: return
      case .batch(let batch)?:
        try await printer.print(batch, to: &output)
        progress.update(records: printer.count, bytes: printer.byteCount)
        if printer.count == self.count {
          progress.finish(records: printer.count, bytes: printer.byteCount)
          return
        }
      case .endOfPartition(let partition, _)?:
        unfinished.remove(partition)
        if self.exitAtEnd { watch.finish(partition) }
        if self.exitAtEnd, unfinished.isEmpty {
          output.flush()
          progress.finish(records: printer.count, bytes: printer.byteCount)
          return
        }
      }
    }
  }

  private func partitions(of topic: String, _ consumer: KafkaConsumer) async throws -> [Int32] {
    let count = try await consumer.partitionCount(of: topic)
    if count == 0 { throw KafkaError(.invalidArgument, "topic \(topic) has no partitions") }
    if self.partition.isEmpty { return Array(0..<count) }
    for partition in self.partition where partition >= count {
      throw KafkaError(.invalidArgument, "topic \(topic) has no partition \(partition): its partition count is \(count)")
    }
    return Set(self.partition).sorted()
  }
}

extension GroupConfiguration.Assignment: ExpressibleByArgument {}
