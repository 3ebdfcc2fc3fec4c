import CommandSupport
import Compression
import KafkaClient
import Model
import NIOCore
import Records
import Wire

/// Appends to a partition only as long as nobody else does.
struct ConditionalWriter {
  private typealias Entry = (timestamp: Timestamp, key: ByteBuffer?, value: ByteBuffer?, headers: [Records.RecordHeader])

  private let partition: KafkaClient.TopicPartition
  private let admin: KafkaAdmin
  private var end: Int64
  private var pending: [Entry] = []
  private var byteCount: Int = 0

  init(_ partition: KafkaClient.TopicPartition, at end: Int64, _ admin: KafkaAdmin) {
    (self.partition, self.end, self.admin) = (partition, end, admin)
  }

  mutating func write(_ record: ConsumerRecord, headers: ArraySlice<KafkaClient.RecordHeader>) async throws {
    let entry: Entry = (
      Timestamp(record.timestamp), record.key.map { ByteBuffer(bytes: $0) }, record.value.map { ByteBuffer(bytes: $0) },
      headers.map { Records.RecordHeader(key: $0.name, value: $0.value.map { ByteBuffer(bytes: $0) }) }
    )
    self.pending.append(entry)
    self.byteCount += RecordBatchBuilder.maximumByteCount(
      keyByteCount: entry.key?.readableBytes ?? 0, valueByteCount: entry.value?.readableBytes ?? 0, headers: entry.headers)
    if self.byteCount > 512 << 10 { try await self.flush() }
  }

  mutating func flush() async throws {
    var (rest, countMax): (ArraySlice<Entry>, Int) = (self.pending[...], self.pending.count)
    (self.pending, self.byteCount) = ([], 0)
    while !rest.isEmpty {
      let batch: ArraySlice<Entry> = rest.prefix(countMax)
      do {
        try await self.append(Self.encode(batch))
        (rest, self.end) = (rest.dropFirst(batch.count), self.end + Int64(batch.count))
      } catch let error as KafkaError where batch.count > 1 && (error.code == .messageTooLarge || error.code == .recordListTooLarge) {
        countMax = batch.count / 2
      } catch let error as KafkaError where error.code == .offsetOutOfRange {
        throw CommandFailure(
          "\(self.partition) has changed meanwhile, or has an open transaction. Stop its producers, end their transactions "
            + "(`apus txn list`, `apus txn abort`), and repeat this command")
      }
    }
  }

  private static func encode(_ entries: ArraySlice<Entry>) throws -> ByteBuffer {
    var builder: RecordBatchBuilder = RecordBatchBuilder(.init(codec: .zstd))
    for entry in entries { try builder.append(timestamp: entry.timestamp, key: entry.key, value: entry.value, headers: entry.headers) }
    return try builder.finish(using: RecordWorkspace().compressor)
  }

  private func append(_ batch: ByteBuffer) async throws {
    let data: ProduceRequest.PartitionProduceData = .init(index: self.partition.partition, records: .bytes(batch), expectedOffset: self.end)
    let request: ProduceRequest = .init(acks: -1, timeoutMs: 20_000, topicData: [.init(name: self.partition.topic, partitionData: [data])])
    try await self.admin.cluster.retrying("write to \(self.partition)") { () async throws(KafkaError) -> Void in
      let leader: Int32 = try await CommittedReader.leader(of: self.partition, self.admin)
      let response: ProduceResponse = try await self.admin.cluster.send(request, to: .node(leader), notAbove: 11)
      guard let result = response.responses.first?.partitionResponses.first else { throw KafkaError(.requestTimedOut) }
      if result.errorCode == .none { return }
      throw KafkaError(result.errorCode, result.errorMessage, about: "topic \(self.partition.topic)", needs: .write)
    }
  }
}
