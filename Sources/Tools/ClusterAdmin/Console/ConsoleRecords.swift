import Console
import FoundationEssentials
import JSON
import KafkaClient
import Records

/// Reads the records that the console's message browser shows.
struct ConsoleRecords {
  /// How long, and over how many records, one question looks for a key.
  private static let patience = Duration.seconds(3)
  private static let scannedMax = 200_000
  /// What is longer is cut: a page is for reading.
  private static let textByteCountMax = 64 << 10
  /// With more, the rest has to be asked for: nobody should cost the broker its memory by a link.
  private static let byteCountMax = 8 << 20

  private let configuration: ClientConfiguration

  init(_ configuration: ClientConfiguration) { self.configuration = configuration }

  func read(_ query: ConsoleQuestion.RecordQuery) async throws -> JSONValue {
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
    do { result = .success(try await Self.read(query, from: consumer)) } catch { result = .failure(error) }
    await consumer.close()
    return try result.get()
  }

  private static func read(_ query: ConsoleQuestion.RecordQuery, from consumer: KafkaConsumer) async throws -> JSONValue {
    let count = try await consumer.partitionCount(of: query.topic)
    guard query.partition < count else {
      throw ConsoleRefusal(404, "topic \(query.topic) has no partition \(query.partition): it has \(count)")
    }
    let start: StartPosition =
      switch query.start {
      case .offset(let offset): .offset(offset)
      case .time(let time): .timestamp(time)
      case .last: .fromEnd(Int64(query.limit))
      }
    consumer.assign([TopicPartition(topic: query.topic, partition: query.partition): start])
    var records: [JSONValue] = []
    var (next, end, scanned, byteCount): (Int64?, Int64?, Int, Int) = (nil, nil, 0, 0)
    reading: while scanned < Self.scannedMax, let event = try await consumer.next() {
      switch event {
      case .endOfPartition(_, let offset):
        (next, end) = (next ?? offset, offset)
        break reading
      case .batch(let batch):
        end = batch.highWatermark
        for record in try batch.records() {
          // Beyond the end the consumer begins anew from the front.
          if case .offset(let offset) = query.start, record.offset < offset {
            next = end
            break reading
          }
          (next, scanned) = (record.offset + 1, scanned + 1)
          if let key = query.key, record.key?.text != key { continue }
          records.append(Self.json(record, isLogAppendTime: batch.view.header.attributes.isLogAppendTime))
          byteCount += Self.shownByteCount(record)
          if records.count == query.limit || byteCount > Self.byteCountMax { break reading }
        }
      }
    }
    return .object([("records", .array(records)), ("next", ClusterText.json(next)), ("end", ClusterText.json(end))])
  }

  private static func shownByteCount(_ record: ConsumerRecord) -> Int {
    let headers = record.headers.reduce(0) { $0 + $1.name.utf8.count + min($1.value?.count ?? 0, Self.textByteCountMax) }
    return headers + min(record.key?.count ?? 0, Self.textByteCountMax) + min(record.value?.count ?? 0, Self.textByteCountMax)
  }

  /// As `apus consume --json` writes it, with what is not text in Base64 besides.
  private static func json(_ record: ConsumerRecord, isLogAppendTime: Bool) -> JSONValue {
    var members: [(String, JSONValue)] = [
      ("topic", .string(record.topic)), ("partition", .integer(Int64(record.partition.partition))), ("offset", .integer(record.offset)),
      ("tstype", .string(isLogAppendTime ? "logappend" : "create")), ("ts", .integer(record.timestamp)),
      ("headers", .array(record.headers.flatMap { header in
        [.string(header.name), header.value.map { .string(String(decoding: $0.prefix(Self.textByteCountMax), as: UTF8.self)) } ?? .null]
      })),
    ]
    for (name, bytes) in [("key", record.key), ("payload", record.value)] {
      guard let bytes else {
        members.append((name, .null))
        continue
      }
      let shown = bytes.prefix(Self.textByteCountMax)
      members.append((name, .string(String(decoding: shown, as: UTF8.self))))
      if shown.count < bytes.count { members.append((name + "ByteCount", .integer(Int64(bytes.count)))) }
      if String(validating: bytes, as: UTF8.self) == nil {
        members.append((name == "key" ? "keyBase64" : "valueBase64", .string(Data(shown).base64EncodedString())))
      }
    }
    return .object(members)
  }
}
