import ArgumentParser
import Base
import CommandSupport
import KafkaClient
import Model
import SchemaRegistry
import Schemas
import Synchronization

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// `apus produce`: every line becomes a record.
struct ProduceCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "produce",
    abstract: "Produce every line of the input as a record.",
    discussion: """
      Reads lines from stdin or --file and strips LF, CRLF and a byte order mark. An empty line produces an empty value, or is skipped \
      with --json. Without --partition, keyed records use Kafka's default partitioner, and records without a key switch partition after \
      each batch.

      Examples:
        cat access.log | apus produce logs --compression zstd
        printf 'a:1\\nb:2\\n' | apus produce table --key-separator :
        apus consume t --from-beginning --exit-at-end --json | apus produce u --json

      Lost and restored broker connections are reported on stderr. Delivery is retried until --timeout expires.

      Exit codes: 0 all records acknowledged according to --acks; 1 delivery failed or input unreadable; 64 usage error.
      """)

  @Argument(help: "The topic.") var topic: String
  @Option(name: .long, help: ArgumentHelp("Read this file instead of stdin.", valueName: "path")) var file: String?
  @Option(
    name: [.customShort("K"), .long],
    help: ArgumentHelp(
      #"Text before the first separator is the key. A line without one has a null key. Escapes: \t \0 \\ \xHH."#, valueName: "text"))
  var keySeparator: String?
  @Option(name: [.short, .long], help: ArgumentHelp("The key of every record for which the input has none.", valueName: "text"))
  var key: String?
  @Flag(name: [.customShort("Z"), .long], help: "Send an empty value as null, which deletes its key from a compacted topic.")
  var tombstone: Bool = false
  @Flag(name: .long, help: "Split at LF only and keep every other byte, including CR and a byte order mark.") var raw: Bool = false
  @Option(
    name: [.customShort("H"), .long], parsing: .singleValue,
    help: ArgumentHelp("A header for every record; may be repeated.", valueName: "key=value"))
  var header: [PairArgument] = []
  @Option(name: [.short, .long], help: ArgumentHelp("Produce all records to this partition.", valueName: "n")) var partition: Int32?
  @Option(
    name: .long,
    help: ArgumentHelp("Required acknowledgements: 0 (none), 1 (the leader) or all (the ISR).", valueName: "0|1|all"))
  var acks: AcksArgument = AcksArgument(.all)
  @Option(name: [.customShort("z"), .long], help: "Compression codec.") var compression: CompressionArgument = CompressionArgument(.none)
  @Flag(
    name: .long,
    help: """
      Read JSON objects in the format of `consume --json`: payload, key, headers, partition and ts (epoch milliseconds), and for binary \
      data payloadBase64, keyBase64 and headersBase64. All fields are optional. Unknown fields are rejected. The objects may span lines \
      or be in an array.
      """)
  var json = false
  @Option(name: .long, help: ArgumentHelp("Batch size per partition.", valueName: "size"))
  var batchSize: ByteCountArgument = ByteCountArgument(256 << 10)
  @Option(name: .long, help: ArgumentHelp("How long to wait for a batch to fill.", valueName: "duration"))
  var linger: DurationArgument = DurationArgument(.milliseconds(5))
  @OptionGroup(title: "Schemas") var schemas: EncodingOptions
  @OptionGroup var client: ClientOptions

  @Option(
    name: .long,
    help: ArgumentHelp(
      "Produce in one transaction: read_committed consumers see all records or none. Fences earlier producers with this id.",
      valueName: "id"))
  var transactionalId: String?

  func validate() throws {
    if let transactionalId {
      if transactionalId.isEmpty { throw ValidationError("A transactional id cannot be empty.") }
      if self.acks.acknowledgement != .all { throw ValidationError("--transactional-id requires --acks all.") }
    }
    if let keySeparator, keySeparator.isEmpty { throw ValidationError("The key separator cannot be empty.") }
    if self.json, self.keySeparator != nil { throw ValidationError("--key-separator cannot be used with --json: set the 'key' field.") }
    if self.json, self.key != nil || self.tombstone {
      throw ValidationError("--key and --tombstone cannot be used with --json: set the 'key' and 'payload' fields.")
    }
    if self.key == "" { throw ValidationError("--key cannot be empty: omit it for a null key, or use --json for an empty one.") }
    if self.json, self.raw { throw ValidationError("Specify --json or --raw, not both.") }
    if let partition, partition < 0 { throw ValidationError("--partition cannot be negative.") }
    if self.batchSize.byteCount < 1 || self.batchSize.byteCount > 1 << 30 { throw ValidationError("--batch-size must be 1 byte to 1GiB.") }
  }

  /// What became of the records so far. Told by the client's thread, read by ours.
  private final class Tally: Sendable {
    let counts: Mutex<DeliveryTally> = Mutex(DeliveryTally())

    func note(_ batch: DeliveredBatch) { self.counts.withLock { $0.note(batch) } }
  }

  func run() async throws {
    let tally = Tally()
    // Before anything is connected: without an input there is nothing to do.
    let reader = try self.openInput()
    var configuration: ProducerConfiguration = try self.producerConfiguration()
    if self.topic == TopicName.schemas {
      let verdict: SchemaRestore.Verdict = try await ClusterCommand.withAdmin(configuration.client) {
        try await SchemaRestore.check([], $0)
      }
      if verdict.conflicts != nil { configuration.client.clientID = SchemaRestore.clientID }
    }
    let producer = try KafkaProducer(configuration, onDelivery: { tally.note($0) }, onConnectivity: { ConnectivityReport.show($0) })
    var progress = ProgressLine(verb: "produced")
    var bytes = 0
    var problem: (any Error)?
    do {
      if self.transactionalId != nil { try await producer.beginTransaction() }
      bytes = try await self.produce(reader, with: producer, tally, &progress)
      if self.transactionalId != nil { try await self.end { () throws(KafkaError) in try await producer.commitTransaction() } }
    } catch {
      problem = error
      // Readers wait for its end: better now than when its time is over.
      if self.transactionalId != nil { try? await self.end { () throws(KafkaError) in try await producer.abortTransaction() } }
    }
    await producer.close()
    let counts = tally.counts.withLock { $0 }
    progress.finish(records: counts.delivered, bytes: bytes)
    let isTransactional = self.transactionalId != nil
    if let failure = counts.report(isTransactional: isTransactional) { throw failure }
    if let line = problem as? LineReader.BadLine { throw CommandFailure("\(line); \(counts.summary(isTransactional: isTransactional))") }
    if let problem { throw problem }
  }

  /// Ends the transaction. Without an answer it is not known whether it has ended: then this asks again, for as long as --timeout.
  private func end(_ attempt: () async throws(KafkaError) -> Void) async throws(KafkaError) {
    let deadline = MonotonicClock.now() + self.client.timeout.duration
    while true {
      do throws(KafkaError) { return try await attempt() } catch {
        if !error.isRetriable || MonotonicClock.now() >= deadline { throw error }
      }
    }
  }

  private func producerConfiguration() throws -> ProducerConfiguration {
    var configuration = ProducerConfiguration(try self.client.configuration())
    configuration.acknowledgement = self.acks.acknowledgement
    configuration.idempotence = self.acks.acknowledgement == .all
    configuration.compression = self.compression.compression
    configuration.batchByteCount = self.batchSize.byteCount
    configuration.requestByteCountMax = max(1 << 20, self.batchSize.byteCount)
    configuration.linger = self.linger.duration
    // The broker's limit decides what is too large, not a second one here.
    configuration.recordByteCountMax = 1 << 30
    configuration.bufferByteCount = 64 << 20
    configuration.blockTimeout = self.client.timeout.duration
    configuration.deliveryTimeout = self.client.timeout.duration
    configuration.transactionalID = self.transactionalId
    // Input may take its time.
    configuration.transactionTimeout = .seconds(900)
    return configuration
  }

  private func openInput() throws(CommandFailure) -> LineReader {
    guard let file else { return LineReader(descriptor: 0, byteCountMax: 1 << 30, isRaw: self.raw, isJSON: self.json) }
    do throws(SystemFailure) {
      let descriptor = try Descriptor.open(file)
      return LineReader(descriptor: descriptor, ownsDescriptor: true, byteCountMax: 1 << 30, isRaw: self.raw, isJSON: self.json)
    } catch {
      throw self.unreadable(error)
    }
  }

  private func unreadable(_ failure: SystemFailure) -> CommandFailure {
    CommandFailure("\(self.file.map { "'\($0)'" } ?? "stdin") cannot be read: \(failure)")
  }

  private func restore(_ backup: SchemaBackup, _ parser: LineParser, with producer: KafkaProducer) async throws {
    var rest = try await ClusterCommand.withAdmin(try self.client.configuration()) { try await backup.checked($0) }[...]
    while let (number, record) = rest.first {
      let offer: ProducerState.Offer = producer.withState { state in
        state.accumulator.nextTag = number
        return parser.offer(record, to: &state, timestamp: WallClock.milliseconds())
      }
      switch offer {
      case .accepted: rest.removeFirst()
      case .needsMetadata, .bufferFull: try await producer.ready(for: self.topic)
      case .refused(let error): throw error
      }
    }
  }

  /// Sends line after line until the input ends or a record failed for good. Returns the bytes of the lines.
  private func produce(
    _ input: consuming LineReader, with producer: KafkaProducer, _ tally: Tally, _ progress: inout ProgressLine
  ) async throws -> Int {
    var reader = input
    var parser = LineParser(
      topic: self.topic, partition: self.partition, keySeparator: self.keySeparator.map(LineParser.separator), isJSON: self.json,
      headers: self.header.map { RecordHeader($0.name, text: $0.value) })
    (parser.defaultKey, parser.sendsTombstones) = (self.key.map { Array($0.utf8) }, self.tombstone)
    if self.topic == TopicName.schemas {
      parser.backup = SchemaBackup()
    } else {
      parser.encoders = try await self.schemas.encoders(for: self.topic, mayCopy: self.json, self.client)
    }
    var bytes = 0
    while true {
      do { try reader.fill() } catch let failure as SystemFailure { throw self.unreadable(failure) }
      if reader.isDone {
        if let backup = parser.backup { try await self.restore(backup, parser, with: producer) }
        return bytes
      }
      var refusal: KafkaError?
      var isBlocked = false
      var neededSchema: SchemaTag?
      let timestamp = WallClock.milliseconds()
      producer.withState { state in
        reader.forEachLine { line, number in
          state.accumulator.nextTag = number
          do throws(LineParser.Failure) {
            switch try parser.offer(line, number: number, to: &state, timestamp: timestamp) {
            case .accepted:
              bytes += line.count
              return true
            case .needsMetadata, .bufferFull: isBlocked = true
            case .refused(let error): refusal = error
            }
          } catch {
            if let tag = error.neededSchema { neededSchema = tag } else { refusal = KafkaError(.invalidArgument, error.reason) }
          }
          return false
        }
      }
      for warning in parser.timestamps.takeWarnings() { StandardError.notice("Warning: \(warning)") }
      if let refusal, case .invalidArgument = refusal.kind { throw LineReader.BadLine(number: reader.lineNumber, reason: refusal.message) }
      if let refusal { throw refusal }
      if let neededSchema { try await parser.encoders.original.fetch(neededSchema, for: self.topic) }
      if isBlocked { try await producer.ready(for: self.topic) }
      let (hasFailed, delivered) = tally.counts.withLock { ($0.failed > 0, $0.delivered) }
      if hasFailed { return bytes }
      progress.update(records: delivered, bytes: bytes)
    }
  }
}

/// Makes records of lines as the options say.
struct LineParser {
  struct Failure: Error {
    var reason: String
    var neededSchema: SchemaTag?
  }

  let topic: String
  let partition: Int32?
  let keySeparator: [UInt8]?
  let isJSON: Bool
  let headers: [RecordHeader]
  var timestamps: TimestampCheck = TimestampCheck()
  var encoders: JSONRecord.Encoders = .init()
  /// Takes the records instead of the producer.
  var backup: SchemaBackup?
  var defaultKey: [UInt8]?
  var sendsTombstones: Bool = false

  mutating func offer(
    _ line: UnsafeRawBufferPointer, number: Int, to state: inout ProducerState, timestamp: Int64
  ) throws(Failure) -> ProducerState.Offer {
    if self.isJSON { return try self.offerJSON(line, number: number, to: &state, timestamp: timestamp) }
    let parts: (key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer) = self.split(line)
    // As in kcat, -Z also makes an empty key null.
    let key: UnsafeRawBufferPointer? = self.sendsTombstones && parts.key?.isEmpty == true ? nil : parts.key
    let value: UnsafeRawBufferPointer? = self.sendsTombstones && parts.value.isEmpty ? nil : parts.value
    if value == nil, line.isEmpty, number > 1, self.defaultKey != nil {
      throw Failure(reason: "a blank line would delete the key of --key, as in rpk, but kcat skips it; send a tombstone as the only line")
    }
    let held: ProducerState.Offer? = self.backup?.add(
      ProducerRecord(topic: self.topic, key: key.map(Array.init) ?? self.defaultKey, value: value.map(Array.init)), line: number)
    if let held { return held }
    if self.encoders.key != nil || self.encoders.value != nil {
      if value != nil || self.defaultKey == nil, line.allSatisfy({ $0 <= 0x20 }) { return .accepted }
      var record = ProducerRecord(topic: self.topic, key: key.map(Array.init) ?? self.defaultKey, value: value.map(Array.init))
      do throws(SchemaError) {
        try self.encoders.key?.encodeText(of: &record)
        try self.encoders.value?.encodeText(of: &record)
      } catch { throw Failure(reason: error.description) }
      return self.offer(record, to: &state, timestamp: timestamp)
    }
    return Self.withBytes(self.defaultKey) { defaultKey in
      state.offer(
        topic: self.topic, partition: self.partition, key: key ?? defaultKey, value: value, headers: self.headers, timestamp: timestamp,
        waiter: nil, now: MonotonicClock.now())
    }
  }

  /// The bytes of `--key-separator`. A backslash that starts no escape stands for itself.
  static func separator(_ text: String) -> [UInt8] {
    var (rest, bytes) = (Array(text.utf8)[...], [UInt8]())
    while var byte = rest.popFirst() {
      var after = rest
      if byte == UInt8(ascii: "\\"), let next = rest.first, #"t0x\"#.utf8.contains(next), let escaped = try? RecordFormat.escape(&after) {
        (byte, rest) = (escaped, after)
      }
      bytes.append(byte)
    }
    return bytes
  }

  /// The key, if the line has one, and the value.
  func split(_ line: UnsafeRawBufferPointer) -> (key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer) {
    guard let separator = self.keySeparator, line.count >= separator.count else { return (nil, line) }
    let found = separator.withUnsafeBytes { separator -> Int? in
      var position = 0
      while position + separator.count <= line.count,
        let first = memchr(line.baseAddress! + position, CInt(separator[0]), line.count - position - separator.count + 1)
      {
        position = UnsafeRawPointer(first) - line.baseAddress!
        if memcmp(first, separator.baseAddress!, separator.count) == 0 { return position }
        position += 1
      }
      return nil
    }
    guard let found else { return (nil, line) }
    return (UnsafeRawBufferPointer(rebasing: line[..<found]), UnsafeRawBufferPointer(rebasing: line[(found + separator.count)...]))
  }

  private mutating func offerJSON(
    _ line: UnsafeRawBufferPointer, number: Int, to state: inout ProducerState, timestamp: Int64
  ) throws(Failure) -> ProducerState.Offer {
    var record: ProducerRecord
    do throws(JSONRecord.Failure) {
      record = try JSONRecord.parse(line, topic: self.topic, encoders: self.encoders)
    } catch {
      throw Failure(reason: error.description, neededSchema: error.neededSchema)
    }
    if let given = record.timestamp { self.timestamps.check(given, line: number) }
    if let held = self.backup?.add(record, line: number) { return held }
    return self.offer(record, to: &state, timestamp: timestamp)
  }

  func offer(_ record: ProducerRecord, to state: inout ProducerState, timestamp: Int64) -> ProducerState.Offer {
    func offer(_ key: UnsafeRawBufferPointer?, _ value: UnsafeRawBufferPointer?) -> ProducerState.Offer {
      state.offer(
        topic: self.topic, partition: self.partition ?? record.partition, key: key, value: value, headers: record.headers + self.headers,
        timestamp: record.timestamp ?? timestamp, waiter: nil, now: MonotonicClock.now())
    }
    return Self.withBytes(record.key) { key in Self.withBytes(record.value) { value in offer(key, value) } }
  }

  private static func withBytes<R>(_ bytes: [UInt8]?, _ body: (UnsafeRawBufferPointer?) -> R) -> R {
    guard let bytes else { return body(nil) }
    return bytes.withUnsafeBytes { body($0) }
  }
}
