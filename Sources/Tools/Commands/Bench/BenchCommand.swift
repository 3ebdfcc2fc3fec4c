import ArgumentParser
import Base
import CommandSupport
import JSON
import KafkaClient
import LoadGenerator
import NIOCore

/// `apus bench`: load against any Kafka broker.
struct BenchCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bench",
    abstract: "Benchmark a Kafka broker: throughput, latency and group rebalances.",
    discussion: """
      Works with any Kafka-compatible broker; set its address with --bootstrap. Requests are encoded in advance and written directly to \
      the connections, so that the client is not the bottleneck.

      Latencies are recorded in an HDR histogram. With --rate, latency is measured from each request's scheduled send time, which avoids \
      coordinated omission.

      Exit codes: 0 success; 1 request rejected or broker unreachable; 64 usage error.
      """,
    subcommands: [BenchProduce.self, BenchConsume.self, BenchLatency.self, BenchGroups.self])

  static func show(_ report: BenchReport, json: Bool) {
    var output = StandardOutput()
    if json { output.line(report.json.text) } else { for line in report.lines { output.line(line) } }
  }
}

extension BenchContents: ExpressibleByArgument {}

/// What the two producing benchmarks share.
struct BenchPayload: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("Partition count, if the topic is created.", valueName: "n"))
  var partitions: Int32 = 1
  @Option(name: .long, help: ArgumentHelp("Replication factor, if the topic is created. Default: the broker's default.", valueName: "n"))
  var replicationFactor: Int16?
  @Option(name: .long, help: "Compression codec.") var compression: CompressionArgument = CompressionArgument(.none)
  @Option(name: .long, help: ArgumentHelp("Compressible fraction of each value, 0 to 1; the rest is random.", valueName: "share"))
  var compressible = 0.0
  @Option(name: .long, help: "Record values: random bytes of --record-size, or JSON logs or binary events, which ignore --record-size.")
  var contents: BenchContents = .random
  @Option(
    name: .long,
    help: ArgumentHelp("Required acknowledgements: 0 (none), 1 (the leader) or all (the ISR).", valueName: "0|1|all"))
  var acks: AcksArgument = AcksArgument(.leader)
  @Option(name: .long, help: ArgumentHelp("Total records per second. Default: unlimited.", valueName: "n")) var rate: Double?

  func validate() throws {
    if self.partitions < 1 { throw ValidationError("--partitions must be at least 1.") }
    if !(0...1).contains(self.compressible) { throw ValidationError("--compressible must be between 0 and 1.") }
    if let rate, !(rate > 0 && rate <= 1e9) { throw ValidationError("--rate must be above 0 and at most 1,000,000,000 records/s.") }
  }

  /// Runs produce requests of batches of `batchByteCount` bytes.
  func run(
    name: String, _ options: BenchOptions, recordByteCount: Int, batchByteCount: Int, inFlight: Int, records: Int?, readerCount: Int = 0,
    combinesPartitions: Bool = false
  ) async throws {
    var prepared = try await options.prepare(
      creating: NewTopic(options.topic, partitions: self.partitions, replicationFactor: self.replicationFactor))
    prepared.combinesPartitions = combinesPartitions
    let target = prepared
    let codec = self.compression.compression.codec
    let template =
      self.contents == .random
      ? try BatchTemplate(recordByteCount: recordByteCount, batchByteCount: batchByteCount, codec: codec, compressible: self.compressible)
      : try BatchTemplate(contents: self.contents, batchByteCount: batchByteCount, codec: codec)
    let perBatch = template.recordsPerBatch
    let interval = self.rate.map { Duration.nanoseconds(Int64((Double(perBatch) / $0 * 1e9).rounded())) }
    let schedule = SendSchedule(
      batchCountMax: records.map { ($0 + perBatch - 1) / perBatch } ?? .max, duration: options.duration?.duration, interval: interval)
    let parameters: [(String, JSONValue)] = [
      ("topic", .string(target.topic)), ("partitions", .integer(Int64(target.leaders.count))),
      ("record_bytes", .integer(Int64(recordByteCount))), ("records_per_batch", .integer(Int64(perBatch))),
      ("batch_bytes", .integer(Int64(template.batches[0].readableBytes))), ("acks", .string(self.acks.defaultValueDescription)),
      ("compression", .string(self.compression.defaultValueDescription)), ("connections", .integer(Int64(options.connections))),
      ("in_flight", .integer(Int64(inFlight))), ("rate", self.rate.map(JSONValue.number) ?? .null),
      ("combine_partitions", .bool(combinesPartitions)),
    ]
    let acknowledgement = self.acks.acknowledgement
    let live = readerCount > 0 ? LiveReading(readerCount: readerCount) : nil
    let ends = live == nil ? [:] : try await options.ranges(of: target).mapValues { $0.upperBound..<$0.upperBound }
    let readers = live.map { live -> BenchRunner.Readers in
      (live, { connection, partitions in
        ConsumeLane(
          connection, target, ranges: ends.filter { partitions.contains($0.key) },
          options: ConsumeLane.FetchOptions(partitionByteCountMax: 1 << 20, byteCountMax: 50 << 20, verifies: false),
          deadline: .distantFuture, budget: ConsumeLane.RecordBudget(.max), live: live)
      })
    }
    let runner = BenchRunner(
      target: target, options: try options.runnerOptions(), name: name, parameters: parameters,
      latencyOf: self.rate == nil ? "per batch" : "per batch from its intended time")
    let report = try await runner.run(readers: readers) { connection, partitions throws in
      try ProduceLane(
        connection, target, partitions: partitions, template, schedule: schedule, acks: acknowledgement, inFlight: inFlight, live: live)
    }
    BenchCommand.show(report, json: options.json)
  }
}

/// `apus bench produce`
struct BenchProduce: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "produce", abstract: "Produce pre-encoded batches at maximum throughput or at a fixed rate.",
    discussion: """
      The topic is created if it is missing. Without --records and --duration 10,000,000 records are produced.

      Example: apus bench produce --record-size 100 --records 10000000 --connections 4 --broker-pid $(pidof apus)

      Exit codes: 0 success; 1 request rejected or broker unreachable; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("Record value size.", valueName: "size"))
  var recordSize: ByteCountArgument = ByteCountArgument(100)
  @Option(name: .long, help: ArgumentHelp("Batch size before compression. A batch holds at least one record.", valueName: "size"))
  var batchSize: ByteCountArgument = ByteCountArgument(64 << 10)
  @Option(name: .long, help: ArgumentHelp("In-flight requests per connection.", valueName: "n")) var inFlight = 5
  @Option(
    name: .long,
    help: ArgumentHelp("Concurrent consumers that each read every record, to measure end-to-end latency.", valueName: "n"))
  var readers = 0
  @Flag(name: .long, help: "Send a batch for each of a broker's partitions in one request. With --rate, only the batches that are due.")
  var combinePartitions = false
  @OptionGroup var payload: BenchPayload
  @OptionGroup var options: BenchOptions

  func validate() throws {
    if max(self.recordSize.byteCount, self.batchSize.byteCount) > 512 << 20 {
      throw ValidationError("--record-size and --batch-size must be at most 512MiB.")
    }
    if !(0...1000).contains(self.readers) { throw ValidationError("--readers must be between 0 and 1000.") }
    if self.readers > 0, self.payload.acks.acknowledgement == .none {
      throw ValidationError("--readers needs the offsets in produce responses, so it cannot be used with --acks 0.")
    }
    if self.inFlight < 1 || self.inFlight > 100_000 { throw ValidationError("--in-flight must be between 1 and 100000.") }
  }

  func run() async throws {
    try await self.payload.run(
      name: "produce", self.options, recordByteCount: self.recordSize.byteCount, batchByteCount: self.batchSize.byteCount,
      inFlight: self.inFlight, records: self.options.records ?? (self.options.duration == nil ? 10_000_000 : nil),
      readerCount: self.readers, combinesPartitions: self.combinePartitions)
  }
}

/// `apus bench latency`
struct BenchLatency: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "latency", abstract: "Produce one record at a time and wait for each response.",
    discussion: """
      The topic is created if it is missing. Without --records and --duration 10,000 records are produced.

      Example: apus bench latency --record-size 1KiB --records 20000 --acks 1

      Exit codes: 0 success; 1 request rejected or broker unreachable; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("Record value size.", valueName: "size"))
  var recordSize: ByteCountArgument = ByteCountArgument(1024)
  @OptionGroup var payload: BenchPayload
  @OptionGroup var options: BenchOptions

  func validate() throws {
    if self.recordSize.byteCount > 512 << 20 { throw ValidationError("--record-size must be at most 512MiB.") }
  }

  func run() async throws {
    try await self.payload.run(
      name: "latency", self.options, recordByteCount: self.recordSize.byteCount, batchByteCount: 1, inFlight: 1,
      records: self.options.records ?? (self.options.duration == nil ? 10000 : nil))
  }
}

/// `apus bench consume`
struct BenchConsume: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "consume", abstract: "Fetch a topic's records and count them from the batch headers.",
    discussion: """
      Stops at the end offsets read at startup, or earlier with --records or --duration.

      Exit codes: 0 success; 1 unknown topic, request rejected, corrupt data or broker unreachable; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("Maximum bytes per partition in a fetch response.", valueName: "size"))
  var fetchSize: ByteCountArgument = ByteCountArgument(1 << 20)
  @Flag(name: .long, help: "Verify every checksum and decode every record.") var verify = false
  @OptionGroup var options: BenchOptions

  func run() async throws {
    let target = try await self.options.prepare()
    let ranges = try await self.options.ranges(of: target)
    let budget = ConsumeLane.RecordBudget(self.options.records ?? .max)
    let fetch = ConsumeLane.FetchOptions(
      partitionByteCountMax: Int32(clamping: self.fetchSize.byteCount), byteCountMax: 50 << 20, verifies: self.verify)
    let deadline = self.options.duration.map { MonotonicClock.now() + $0.duration } ?? .distantFuture
    let parameters: [(String, JSONValue)] = [
      ("topic", .string(target.topic)), ("partitions", .integer(Int64(target.leaders.count))),
      ("fetch_bytes", .integer(Int64(self.fetchSize.byteCount))), ("connections", .integer(Int64(self.options.connections))),
      ("verify", .bool(self.verify)),
    ]
    let runner = BenchRunner(
      target: target, options: try self.options.runnerOptions(), name: "consume", parameters: parameters, latencyOf: "per fetch")
    let report = try await runner.run { connection, partitions in
      ConsumeLane(
        connection, target, ranges: ranges.filter { partitions.contains($0.key) }, options: fetch, deadline: deadline, budget: budget)
    }
    BenchCommand.show(report, json: self.options.json)
  }
}
