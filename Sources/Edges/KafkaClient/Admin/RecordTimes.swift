import Model
import NIOCore
import Records
import Wire

/// Finds when the records at given offsets were written. One fetch serves many partitions, and the nearby offsets of each.
package struct RecordTimes: Sendable {
  /// Milliseconds since 1970, by partition and offset.
  package typealias Times = [TopicPartition: [Int64: Int64]]

  /// Java's default batch size. A larger batch comes only in a fetch of its own.
  private static let partitionByteCount: Int32 = 16 << 10
  private static let partitionsPerFetch: Int = 256

  /// The time of an offset after which the log has only transaction markers. No consumer has anything to read there.
  package static let nothingToRead: Int64 = .max

  private let admin: KafkaAdmin
  private let pool: DecompressorPool = DecompressorPool()

  private let ends: [TopicPartition: Int64]

  /// - Parameter ends: of the logs. With them, a time can be `nothingToRead`.
  package init(_ admin: KafkaAdmin, ends: [TopicPartition: Int64] = [:]) { (self.admin, self.ends) = (admin, ends) }

  /// The time of the first record at or after each offset; nothing where there is none. If a leader fails, the others are still asked.
  package func find(_ offsets: [TopicPartition: Set<Int64>]) async -> (times: Times, failure: KafkaError?) {
    if offsets.isEmpty { return ([:], nil) }
    let metadata: ClusterMetadata
    do throws(KafkaError) {
      try await self.admin.refresh(Set(offsets.keys.map(\.topic)).sorted())
      metadata = try await self.admin.metadata()
    } catch {
      return ([:], error)
    }
    var (times, failure): (Times, KafkaError?) = ([:], nil)
    let byLeader = Dictionary(grouping: offsets.keys.sorted()) { metadata.partition($0.partition, of: $0.topic)?.leader ?? -1 }
    for (leader, partitions) in byLeader where leader >= 0 {
      var searches: [Search] = partitions.map { Search($0, topicID: metadata.topics[$0.topic]?.id ?? .zero, offsets[$0] ?? []) }
      do throws(KafkaError) { try await self.complete(&searches, on: leader) } catch { failure = error }
      for search in searches { times[search.partition] = search.times }
    }
    return (times, failure)
  }

  /// Every round ends an offset, or passes a marker, in each open search.
  private func complete(_ searches: inout [Search], on leader: Int32) async throws(KafkaError) {
    var open: [Int] = searches.indices.filter { !searches[$0].left.isEmpty }
    while !open.isEmpty {
      for first in stride(from: 0, to: open.count, by: Self.partitionsPerFetch) {
        let chunk: [Int] = Array(open[first...].prefix(Self.partitionsPerFetch))
        let fetched = try await self.fetch(chunk.map { searches[$0] }, from: leader)
        for index in chunk {
          let partition: TopicPartition = searches[index].partition
          var records: ByteBuffer? = fetched[partition]
          // Without an error, the batch may have been too large. The first batch of a response comes whole.
          if let bytes = records, chunk.count > 1, (try? RecordBatchView(frontOf: bytes)) == nil {
            records = try await self.fetch([searches[index]], from: leader)[partition]
          }
          searches[index].advance(with: records ?? ByteBuffer(), self.pool, end: self.ends[partition])
        }
      }
      open.removeAll { searches[$0].left.isEmpty }
    }
  }

  /// The records from the next offset of each search on. Partitions with an error are left out. `searches` is in the order of topics.
  private func fetch(_ searches: [Search], from leader: Int32) async throws(KafkaError) -> [TopicPartition: ByteBuffer] {
    var request = FetchRequest(replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: Int32(searches.count) * Self.partitionByteCount)
    var names: [KafkaUUID: String] = [:]
    for search in searches {
      guard let offset = search.position else { continue }
      if request.topics.last?.topic != search.partition.topic {
        request.topics.append(.init(topic: search.partition.topic, topicId: search.topicID, partitions: []))
        names[search.topicID] = search.partition.topic
      }
      request.topics[request.topics.count - 1].partitions.append(
        .init(partition: search.partition.partition, fetchOffset: offset, partitionMaxBytes: Self.partitionByteCount))
    }
    var records: [TopicPartition: ByteBuffer] = [:]
    for topic in try await self.admin.cluster.send(request, to: .node(leader)).responses {
      guard let name = topic.topic.isEmpty ? names[topic.topicId] : topic.topic else { continue }
      for data in topic.partitions where data.errorCode == .none {
        let bytes: ByteBuffer = if case .bytes(let bytes)? = data.records { bytes } else { ByteBuffer() }
        records[TopicPartition(topic: name, partition: data.partitionIndex)] = bytes
      }
    }
    return records
  }

  /// The offsets of one partition.
  private struct Search: Sendable {
    let partition: TopicPartition
    let topicID: KafkaUUID
    /// Ascending.
    private(set) var left: ArraySlice<Int64>
    private(set) var times: [Int64: Int64] = [:]
    private var markersEnd: Int64 = 0

    /// Where to fetch next.
    var position: Int64? { self.left.first.map { max($0, self.markersEnd) } }

    init(_ partition: TopicPartition, topicID: KafkaUUID, _ offsets: Set<Int64>) {
      (self.partition, self.topicID, self.left) = (partition, topicID, offsets.sorted()[...])
    }

    private mutating func take(_ time: Int64) { self.times[self.left.removeFirst()] = time }

    /// Takes the records that were fetched from the first offset that is left. That offset is done, even without a result.
    mutating func advance(with records: ByteBuffer, _ pool: DecompressorPool, end: Int64?) {
      let (count, before): (Int, Int64?) = (self.left.count, self.position)
      var batches = BatchSequence(records, checksChecksums: false)
      while !self.left.isEmpty, let view = try? batches.next() {
        let header: BatchHeader = view.header
        if let end, header.attributes.isControl {
          self.markersEnd = header.nextOffset.rawValue
          while self.markersEnd >= end, !self.left.isEmpty { self.take(RecordTimes.nothingToRead) }
          continue
        }
        let isRecordTime: Bool = !header.attributes.hasDeleteHorizon && !header.attributes.isLogAppendTime
        while isRecordTime, let offset = self.left.first, offset <= header.baseOffset.rawValue { self.take(header.baseTimestamp.rawValue) }
        guard let first = self.left.first, first <= header.lastOffset.rawValue else { continue }
        let batch: ConsumedBatch = .init(partition: self.partition, view: view, from: first, highWatermark: 0, pool: pool, limit: 16 << 20)
        // If the batch spans under a second, or cannot be read, the time of its newest record is near enough.
        if header.maxTimestamp.rawValue &- header.baseTimestamp.rawValue >= 1_000 || header.attributes.hasDeleteHorizon {
          try? batch.forEachRaw { found, time, _, _ in
            while let offset = self.left.first, offset <= found { self.take(time) }
            return !self.left.isEmpty
          }
        }
        while let offset = self.left.first, offset <= header.lastOffset.rawValue { self.take(header.maxTimestamp.rawValue) }
      }
      if self.left.count == count, self.position == before { self.left = self.left.dropFirst() }
    }
  }
}
