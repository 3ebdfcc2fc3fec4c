import Console
import JSON
import KafkaClient

/// Appends records for the console.
struct RecordChange {
  private let change: ConsoleChange

  init(_ change: ConsoleChange) { self.change = change }

  static func send(_ record: ProducerRecord, _ client: ClientConfiguration) async throws -> RecordMetadata {
    var configuration: ProducerConfiguration = ProducerConfiguration(client)
    // The topic's max.message.bytes decides what is too large.
    configuration.recordByteCountMax = 2 * WholeRecord.byteCountMax
    let producer: KafkaProducer = try KafkaProducer(configuration)
    let result: Result<RecordMetadata, KafkaError>
    do throws(KafkaError) { result = .success(try await producer.send(record)) } catch { result = .failure(error) }
    await producer.close()
    return try result.get()
  }

  /// Copies the bytes from the log, because the browser may hold only a truncated or decoded form.
  func resend() async throws -> ConsoleChange.Effect {
    let arguments: ConsoleArguments = self.change.arguments
    let source: WholeRecord = try WholeRecord(arguments, self.change.configuration)
    let topic: String = try arguments.optionalText("toTopic") ?? source.partition.topic
    let partition: Int32? = try arguments.optionalID("toPartition") ?? (topic == source.partition.topic ? source.partition.partition : nil)
    // This throws if the destination does not exist. The producer would wait for it.
    _ = try await SearchRange.partitions(of: [topic], numbers: partition.map { [$0] } ?? [], self.change.admin)
    let (copy, timestamp): (ProducerRecord, Int64) = try await source.read(nil) { record in
      var copy: ProducerRecord = .init(
        topic: topic, partition: partition, key: record.key.map(Array.init), value: record.value.map(Array.init))
      record.forEachHeader { name, value in copy.headers.append(RecordHeader(nameBytes: Array(name), value.map(Array.init))) }
      return (copy, record.timestamp)
    }
    guard self.change.isPreview else {
      _ = try await Self.send(copy, self.change.configuration)
      return ConsoleChange.Effect()
    }
    let chosen: String = copy.key == nil ? "any partition of \(topic)" : "its key's partition of \(topic)"
    var sentences: [String] = [
      "Appends a copy of the record at \(source.place) to \(partition.map { "\(topic)-\($0)" } ?? chosen). This cannot be undone.",
      "The copy has the same key, value and headers, and a new timestamp.",
    ]
    if copy.key != nil {
      sentences.append("In a compacted topic, \(copy.value == nil ? "this tombstone deletes" : "it replaces") the key's current value.")
    }
    func size(_ bytes: [UInt8]?) -> String { bytes.map { "\($0.count) B" } ?? "null" }
    return ConsoleChange.Effect(
      sentences: sentences, isDestructive: copy.value == nil,
      details: ["Key      \(size(copy.key))", "Value    \(size(copy.value))", "Headers  \(copy.headers.count)"],
      pinned: [("ts", .string(String(timestamp)))])
  }
}
