import Console
import JSON
import KafkaClient
import Records

/// Reads the records that the console's message browser shows.
struct ConsoleRecords {
  /// How long, and over how many records, one question looks for a key.
  private static let patience = Duration.seconds(3)
  private static let scannedMax = 200_000

  private let configuration: ClientConfiguration

  init(_ configuration: ClientConfiguration) { self.configuration = configuration }

  func read(_ query: ConsoleQuestion.RecordQuery, _ decoder: RecordDecoder?) async throws -> JSONValue {
    var configuration = ConsumerConfiguration(self.configuration)
    configuration.offsetReset = .earliest
    configuration.prefetchByteCount = 4 << 20
    configuration.outageTimeout = Self.patience
    let consumer = KafkaConsumer(configuration)
    let watch = Task {
      try await Task.sleep(for: Self.patience)
      await consumer.close()
    }
    defer { watch.cancel() }
    let result: Result<JSONValue, any Error>
    do { result = .success(try await Self.read(query, decoder, from: consumer)) } catch { result = .failure(error) }
    await consumer.close()
    return try result.get()
  }

  private static func read(
    _ query: ConsoleQuestion.RecordQuery, _ decoder: RecordDecoder?, from consumer: KafkaConsumer
  ) async throws -> JSONValue {
    let count = try await consumer.partitionCount(of: query.topic)
    guard query.partition < count else {
      throw ConsoleRefusal(404, "topic \(query.topic) has no partition \(query.partition): it has \(count)")
    }
    let start: StartPosition =
      switch query.start {
      case .offset(let offset): .offset(offset)
      case .time(let time): .timestamp(time)
      case .last: query.key == nil ? .fromEnd(Int64(query.limit)) : .earliest
      }
    consumer.assign([TopicPartition(topic: query.topic, partition: query.partition): start])
    var page = RecordPage(limit: query.limit)
    let filter = try RecordFilter(keys: query.key.map { [$0] } ?? [], decoder: decoder)
    var (next, end, scanned): (Int64?, Int64?, Int) = (nil, nil, 0)
    reading: while scanned < Self.scannedMax, let event = try await consumer.next() {
      switch event {
      case .endOfPartition(_, let offset):
        (next, end) = (next ?? offset, offset)
        break reading
      case .batch(let batch):
        end = batch.highWatermark
        // Beyond the end the consumer begins anew from the front.
        if case .offset(let offset) = query.start, batch.firstOffset < offset {
          next = end
          break reading
        }
        (next, scanned) = (batch.lastOffset + 1, scanned + batch.storedRecordCount)
        try await filter.prepare(batch)
        try filter.forEachMatch(in: batch) { record in
          if !page.add(record) { next = record.offset + 1 }
          return !page.isFull
        }
        if page.isFull { break reading }
      }
    }
    return .object([("records", .array(page.records)), ("next", ClusterText.json(next)), ("end", ClusterText.json(end))])
  }
}
