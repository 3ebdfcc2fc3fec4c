import Console
import JSON
import KafkaClient
import SchemaRegistry

/// One step of a search in the console. The browser sends the `cursor` back to go on, so the node keeps nothing between steps.
struct ConsoleSearch {
  /// `first;partition,next,end,limit;...`: the open spans, and the first partition that has not been begun.
  private struct Cursor {
    var first: Int32 = 0
    var spans: [TopicPartition: SearchSpan] = [:]

    var text: String { "\(self.first)" + self.spans.map { ";\($0.partition),\($1.next),\($1.end),\($1.limit)" }.joined() }

    init(_ text: String, topic: String) throws(ConsoleRefusal) {
      let invalid: ConsoleRefusal = ConsoleRefusal(400, "'cursor' is not one that a search returned")
      let parts: [Substring] = text.split(separator: ";")
      guard parts.count <= ConsoleSearch.partitionCountMax + 1, let first = parts.first.flatMap({ Int32($0) }) else { throw invalid }
      self.first = first
      for part in parts.dropFirst() {
        let numbers: [Int64] = part.split(separator: ",").map { Int64($0) ?? -1 }
        guard numbers.count == 4, numbers.allSatisfy({ $0 >= 0 }), let number = Int32(exactly: numbers[0]) else { throw invalid }
        self.spans[TopicPartition(topic: topic, partition: number)] = SearchSpan(next: numbers[1], end: numbers[2], limit: numbers[3])
      }
    }
  }

  /// Read at once. This keeps the cursor short enough for a URL.
  private static let partitionCountMax: Int = 64
  private static let stepTime: Duration = .milliseconds(500)
  /// For a step that gets no records, as from an object store.
  private static let timeout: Duration = .seconds(3)

  private let topic: String
  private let numbers: [Int32]
  private let range: SearchRange
  private let perPartition: Int64?
  private let filter: RecordFilter
  private let decoder: RecordDecoder?
  private var configuration: ConsumerConfiguration
  private var cursor: Cursor
  private var page: RecordPage
  private var searchedCount: Int64 = 0
  /// Why the step made no progress.
  private var stall: String?

  init(_ arguments: ConsoleArguments, _ client: ClientConfiguration, _ registry: RegistryClient?) throws {
    func lines(_ name: String) throws -> [String] { try arguments.optionalText(name)?.split { $0.isNewline }.map(String.init) ?? [] }
    let starts: [StartPosition] = try [
      arguments.optionalNumber("offset").map(StartPosition.offset), arguments.optionalNumber("time").map(StartPosition.timestamp),
      arguments.optionalNumber("last").map(StartPosition.fromEnd),
    ].compactMap { $0 }
    guard starts.count <= 1 else { throw ConsoleRefusal(400, "specify only one of 'offset', 'time' and 'last'") }
    (self.topic, self.numbers) = (try arguments.text("topic"), try arguments.optionalID("partition").map { [$0] } ?? [])
    self.range = try SearchRange(
      from: starts.first ?? .earliest, endOffset: arguments.optionalNumber("endOffset"), endTime: arguments.optionalNumber("endTime"))
    self.perPartition = try arguments.optionalNumber("perPartition", in: 1...Int64.max)
    let decoder: RecordDecoder? = registry.map { RecordDecoder($0) }
    self.decoder = decoder
    self.filter = try RecordFilter(
      keys: arguments.optionalText("key").map { [$0] } ?? [], texts: lines("text"), ignoresCase: arguments.flag("ignoreCase"),
      headers: lines("header"),
      fields: lines("field"), decoder: decoder)
    self.cursor = try Cursor(arguments.optionalText("cursor") ?? "0", topic: self.topic)
    self.page = RecordPage(limit: Int(try arguments.optionalNumber("limit", in: 1...1_000) ?? 50))
    self.configuration = ConsumerConfiguration(client)
    (self.configuration.offsetReset, self.configuration.readCommitted) = (.earliest, try arguments.flag("readCommitted"))
    (self.configuration.prefetchByteCount, self.configuration.byteCountMax) = (8 << 20, 4 << 20)
    self.configuration.decompressedByteCountMax = 64 << 20
  }

  /// `total` comes with the first step. `skipped` lists the partitions that this step gave up because they have no leader.
  mutating func step(_ admin: KafkaAdmin) async throws -> JSONValue {
    let (online, offline) = try await SearchRange.partitions(of: [self.topic], numbers: self.numbers, admin)
    let (first, isCommitted): (Int32, Bool) = (self.cursor.first, self.configuration.readCommitted)
    var skipped: [TopicPartition] = offline.filter { self.cursor.spans.removeValue(forKey: $0) != nil }
    var total: Int64?
    if self.cursor.spans.isEmpty {
      let rest: [TopicPartition] = online.filter { $0.partition >= first }
      let asked: [TopicPartition] = first == 0 ? rest : Array(rest.prefix(4 * Self.partitionCountMax))
      var lost: Set<TopicPartition> = Set(offline)
      let spans: [TopicPartition: SearchSpan] = try await self.range.spans(of: asked, readCommitted: isCommitted, offline: &lost, admin)
      let next: Int32 =
        (spans.keys.sorted().dropFirst(Self.partitionCountMax).first ?? rest.dropFirst(asked.count).first)?.partition ?? .max
      (self.cursor.first, self.cursor.spans) = (next, spans.filter { $0.key.partition < next })
      skipped += lost.sorted().filter { $0.partition >= first && $0.partition < next }
      if first == 0 { total = spans.values.reduce(0) { $0 &+ $1.count } }
    }
    if !self.cursor.spans.isEmpty { try await self.read() }
    let isDone: Bool = self.cursor.spans.isEmpty && self.cursor.first == .max
    return .object([
      ("records", .array(self.page.records)), ("searched", .integer(self.searchedCount)), ("total", ClusterText.json(total)),
      ("cursor", isDone ? .null : .string(self.cursor.text)), ("skipped", ClusterText.json(skipped.map { $0.partition })),
      ("stall", ClusterText.json(self.stall)), ("undecoded", .integer(Int64(self.decoder?.failureCount ?? 0))),
    ])
  }

  private mutating func read() async throws {
    let consumer: KafkaConsumer = KafkaConsumer(self.configuration)
    let closing: Task<[TopicPartition: PartitionStall], Never> = Task {
      try? await Task.sleep(for: Self.timeout)
      let stalls: [TopicPartition: PartitionStall] = consumer.stalls
      await consumer.close()
      return stalls
    }
    defer { closing.cancel() }
    var search: RecordSearch = RecordSearch(self.cursor.spans, of: self.range, for: self.filter, consumer: consumer)
    search.offsetCountMax = self.perPartition
    let deadline: ContinuousClock.Instant = .now + Self.stepTime
    while !self.page.isFull, .now < deadline, let event = try await search.nextEvent() {
      try search.search(event) { self.page.add($0) }
    }
    closing.cancel()
    (self.cursor.spans, self.searchedCount) = (search.spans, search.searchedCount)
    guard self.searchedCount == 0 else { return }
    self.stall = await closing.value.min { $0.key < $1.key }.map { "cannot read \($0): \($1.reason)" } ?? "waiting for records"
  }
}
