import Console
import JSON
import KafkaClient

/// Reads the record at one offset without truncating it, for an export or a resend.
struct WholeRecord {
  static let byteCountMax: Int = 16 << 20
  private static let headerCountMax: Int = 100_000
  private static let timeout: Duration = .seconds(10)

  let partition: TopicPartition
  private let offset: Int64
  /// The timestamp that the user saw. An offset holds a different record after its topic is created again.
  private let timestamp: Int64?
  private var configuration: ConsumerConfiguration

  var place: String { "offset \(self.offset) of \(self.partition)" }

  init(_ arguments: ConsoleArguments, _ client: ClientConfiguration) throws(ConsoleRefusal) {
    let number: Int32 = Int32(try arguments.number("partition", in: 0...Int64(Int32.max)))
    self.partition = TopicPartition(topic: try arguments.text("topic"), partition: number)
    self.offset = try arguments.number("offset")
    self.timestamp = try arguments.optionalNumber("ts", in: Int64.min...Int64.max)
    self.configuration = ConsumerConfiguration(client)
    self.configuration.offsetReset = .earliest
    (self.configuration.prefetchByteCount, self.configuration.decompressedByteCountMax) = (4 << 20, 64 << 20)
  }

  func json(_ decoder: RecordDecoder?) async throws -> JSONValue {
    try await self.read(decoder) { record in
      var page: RecordPage = RecordPage(limit: 1, textByteCountMax: .max)
      _ = page.add(record)
      return page.records[0]
    }
  }

  /// The record's bytes are valid only inside `convert`.
  func read<Value>(_ decoder: RecordDecoder?, _ convert: (StoredRecord) -> Value) async throws -> Value {
    let consumer: KafkaConsumer = KafkaConsumer(self.configuration)
    let closing: Task<Void, Never> = Task {
      try? await Task.sleep(for: Self.timeout)
      await consumer.close()
    }
    defer { closing.cancel() }
    let count = try await consumer.partitionCount(of: self.partition.topic)
    guard self.partition.partition < count else {
      throw ConsoleRefusal(404, "topic \(self.partition.topic) has no partition \(self.partition.partition): it has \(count)")
    }
    consumer.assign([self.partition: .offset(self.offset)])
    guard let event = try await consumer.next() else { throw ConsoleRefusal(503, "timed out reading \(self.place)") }
    var result: Result<Value, ConsoleRefusal> = .failure(
      ConsoleRefusal(404, "there is no record at \(self.place); retention or compaction may have removed it"))
    if case .batch(let batch) = event {
      let filter: RecordFilter = try RecordFilter(keys: [], decoder: decoder)
      try await filter.prepare(batch)
      try filter.forEachMatch(in: batch) { record in
        if record.offset == self.offset { result = self.rejection(of: record).map { .failure($0) } ?? .success(convert(record)) }
        return record.offset < self.offset
      }
    }
    return try result.get()
  }

  private func rejection(of record: StoredRecord) -> ConsoleRefusal? {
    if let timestamp = self.timestamp, timestamp != record.timestamp {
      return ConsoleRefusal(409, "\(self.place) now holds a different record; reload the page")
    }
    var (byteCount, headerCount): (Int, Int) = ((record.key?.count ?? 0) + (record.value?.count ?? 0), 0)
    record.forEachHeader { name, value in
      byteCount += name.count + (value?.count ?? 0)
      headerCount += 1
    }
    if byteCount <= Self.byteCountMax, headerCount <= Self.headerCountMax { return nil }
    let limit: String = byteCount > Self.byteCountMax ? "\(Self.byteCountMax >> 20) MiB" : "\(Self.headerCountMax) headers"
    return ConsoleRefusal(413, "the record at \(self.place) exceeds the console's limit of \(limit); use 'apus consume --json'")
  }
}
