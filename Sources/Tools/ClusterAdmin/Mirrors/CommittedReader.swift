import AccessControl
import KafkaClient
import Mirrors
import Model
import NIOCore
import Records
import Wire

/// Reads what a `read_committed` consumer would get from a partition after a forced promotion, which aborts the open transactions.
struct CommittedReader {
  typealias Body = ([ConsumerRecord]) async throws -> Void
  private typealias Page = (batches: [RecordBatchView], data: FetchResponse.PartitionData)

  let partition: KafkaClient.TopicPartition
  private let admin: KafkaAdmin
  private let pool: DecompressorPool = DecompressorPool()
  private(set) var position: Int64
  /// Compaction has removed some of the records up to `position`.
  private(set) var hasGaps: Bool = false
  private var highWatermark: Int64 = 0

  init(_ partition: KafkaClient.TopicPartition, from start: Int64, _ admin: KafkaAdmin) {
    (self.partition, self.position, self.admin) = (partition, start, admin)
  }

  static func leader(of partition: KafkaClient.TopicPartition, _ admin: KafkaAdmin) async throws(KafkaError) -> Int32 {
    let topic: TopicDescription = try await admin.describeTopics([partition.topic])[0].get()
    if let leader = topic.partitions.first(where: { $0.partition == partition.partition })?.leader { return leader }
    throw KafkaError(.leaderNotAvailable)
  }

  /// Continues to the last stable offset.
  mutating func readStable(_ body: Body) async throws {
    while true {
      let page: Page = try await self.fetch(from: self.position, isStable: true)
      var filter: AbortedTransactionFilter = .init((page.data.abortedTransactions ?? []).map { ($0.producerId, $0.firstOffset) })
      try await self.pass(page.batches, &filter, body)
      self.highWatermark = page.data.highWatermark
      if self.position >= page.data.lastStableOffset { return }
    }
  }

  /// Continues to the high watermark. It must be the last call.
  mutating func readRest(_ body: Body) async throws {
    try await self.readStable(body)
    var filter: AbortedTransactionFilter = try await self.uncommittedTransactions()
    while self.position < self.highWatermark { try await self.pass(self.unstableBatches(from: self.position), &filter, body) }
  }

  private func uncommittedTransactions() async throws -> AbortedTransactionFilter {
    var (offset, open, aborted): (Int64, [Int64: Int64], [(Int64, Int64)]) = (self.position, [:], [])
    while offset < self.highWatermark {
      for batch in try await self.unstableBatches(from: offset) {
        let producer: Int64 = batch.header.producerID.rawValue
        if batch.header.attributes.isControl {
          let key: ByteBuffer? = try self.records(in: batch).first?.key.map { ByteBuffer(bytes: $0) }
          if let first = open.removeValue(forKey: producer), try ControlRecordKey(key).type != .commit { aborted.append((producer, first)) }
        } else if batch.header.attributes.isTransactional, open[producer] == nil {
          open[producer] = offset
        }
        offset = batch.header.nextOffset.rawValue
      }
    }
    return AbortedTransactionFilter(aborted + open.map { ($0.key, $0.value) })
  }

  private mutating func pass(_ batches: [RecordBatchView], _ filter: inout AbortedTransactionFilter, _ body: Body) async throws {
    for batch in batches {
      if try !filter.hides(batch, isActive: true) { try await body(self.records(in: batch)) }
      if batch.header.nextOffset.rawValue - self.position > batch.header.recordCount { self.hasGaps = true }
      self.position = batch.header.nextOffset.rawValue
    }
  }

  private func records(in batch: RecordBatchView) throws -> [ConsumerRecord] {
    try ConsumedBatch(partition: self.partition, view: batch, from: self.position, highWatermark: -1, pool: self.pool, limit: 512 << 20)
      .records()
  }

  private func unstableBatches(from offset: Int64) async throws -> [RecordBatchView] {
    let page: Page = try await self.fetch(from: offset, isStable: false)
    let batches: [RecordBatchView] = page.batches.filter { $0.header.baseOffset.rawValue < self.highWatermark }
    if batches.isEmpty { throw KafkaError(.offsetOutOfRange, about: "\(self.partition)") }
    return batches
  }

  private func fetch(from offset: Int64, isStable: Bool) async throws -> Page {
    let wanted: FetchRequest.FetchPartition = .init(partition: self.partition.partition, fetchOffset: offset, partitionMaxBytes: 4 << 20)
    var request: FetchRequest = FetchRequest(maxWaitMs: 50, minBytes: 1, topics: [.init(topic: self.partition.topic, partitions: [wanted])])
    request.isolationLevel = isStable ? 1 : 0
    return try await self.admin.cluster.retrying("read \(self.partition)") { () async throws(KafkaError) -> Page in
      let leader: Int32 = try await Self.leader(of: self.partition, self.admin)
      let response: FetchResponse = try await self.admin.cluster.send(request, to: .node(leader), notAbove: 12)
      // A throttled response has no partitions.
      guard let data = response.responses.first?.partitions.first else { throw KafkaError(.throttlingQuotaExceeded) }
      if data.errorCode != .none { throw KafkaError(data.errorCode, about: "topic \(self.partition.topic)", needs: .read) }
      var (sequence, batches): (BatchSequence, [RecordBatchView]) = (.init(SourceMessages.records(data), checksChecksums: true), [])
      do throws(RecordError) {
        while let batch = try sequence.next() { if batch.header.nextOffset.rawValue > offset { batches.append(batch) } }
      } catch { throw KafkaError(.malformed, "\(self.partition) is corrupt after offset \(offset): \(error)") }
      if !batches.isEmpty || offset >= (isStable ? data.lastStableOffset : data.highWatermark) { return (batches, data) }
      throw KafkaError(.requestTimedOut, "the leader returns no records at offset \(offset)")
    }
  }
}
