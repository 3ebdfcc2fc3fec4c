import KafkaClient
import Model
import NIOCore
import Wire

/// The produce requests of one connection, encoded before the run where possible.
struct ProduceFrames {
  /// One request, which holds the same batch for each of its partitions.
  struct Frame {
    /// The sender sets the correlation id, 8 bytes from the start.
    var pieces: [ByteBuffer]
    var partitions: [Int32]
    var recordsPerBatch: Int
    var bytesPerBatch: Int
  }

  /// Requests with fewer record bytes are copied into one buffer, which is cheaper to write than several.
  private static let copyByteCountMax = 16384

  private let target: BenchTarget
  private let partitions: [Int32]
  private let template: BatchTemplate
  private let acks: Acknowledgement
  private let version: Int16
  /// The requests that hold `batchCountMax` batches.
  private var full: [Frame] = []
  private var nextVariant = 0
  private var nextPartition = 0

  init(_ target: BenchTarget, partitions: [Int32], _ template: BatchTemplate, acks: Acknowledgement, version: Int16) {
    (self.target, self.partitions, self.template, self.acks, self.version) = (target, partitions, template, acks, version)
    let groups = target.combinesPartitions ? [partitions] : partitions.map { [$0] }
    self.full = template.batches.indices.flatMap { variant in groups.map { self.encode(variant: variant, for: $0) } }
  }

  /// The most batches in one request.
  var batchCountMax: Int { self.target.combinesPartitions ? self.partitions.count : 1 }

  /// A request of `batchCount` batches, the first of which has number `index` in the schedule.
  mutating func next(index: Int, batchCount: Int) -> Frame {
    guard self.target.combinesPartitions else { return self.full[index % self.full.count] }
    let variant = self.nextVariant
    self.nextVariant = (variant + 1) % self.full.count
    if batchCount == self.batchCountMax { return self.full[variant] }
    // Too few batches for all partitions, so the partitions take turns.
    let chosen = (0..<batchCount).map { self.partitions[(self.nextPartition + $0) % self.partitions.count] }
    self.nextPartition = (self.nextPartition + batchCount) % self.partitions.count
    return self.encode(variant: variant, for: chosen)
  }

  private func encode(variant: Int, for partitions: [Int32]) -> Frame {
    let batch = self.template.batches[variant]
    let request = ProduceRequest(
      acks: self.acks.rawValue, timeoutMs: 30000,
      topicData: [
        .init(
          name: self.target.topic, topicId: self.target.topicID,
          partitionData: partitions.map { .init(index: $0, records: .external(byteCount: batch.readableBytes)) })
      ])
    var pieces = RequestFrame.encode(
      request, version: self.version, correlationID: 0, clientID: "apus-bench", records: partitions.map { _ in batch })
    if batch.readableBytes * partitions.count < Self.copyByteCountMax {
      var whole = ByteBuffer()
      for piece in pieces { whole.writeImmutableBuffer(piece) }
      pieces = [whole]
    }
    return Frame(
      pieces: pieces, partitions: partitions, recordsPerBatch: self.template.recordCounts[variant], bytesPerBatch: batch.readableBytes)
  }
}
