import CommandSupport
import KafkaClient

/// What deleting records does to one partition.
package struct RecordDeletion {
  package var partition: TopicPartition
  package var start: Int64
  package var target: Int64
  package var end: Int64

  /// - Parameters:
  ///   - offsets: -1 is the end.
  ///   - time: replaces the offsets with those of the first records at or after it.
  package static func plan(before offsets: [TopicPartition: Int64], time: Int64? = nil, _ admin: KafkaAdmin) async throws -> [Self] {
    let partitions: [TopicPartition] = offsets.keys.sorted()
    // The ends come first: if no record matches the time, one that arrives meanwhile must not be deleted.
    let ends: [TopicPartition: Int64] = try await admin.offsets(.latest, of: partitions)
    let starts: [TopicPartition: Int64] = try await admin.offsets(.earliest, of: partitions)
    var wanted: [TopicPartition: Int64] = offsets
    if let time { wanted = try await admin.offsets(.timestamp(max(0, time)), of: partitions) }
    return try partitions.map { partition in
      guard let start = starts[partition], let end = ends[partition], let offset = wanted[partition] else {
        throw CommandFailure("the broker did not report the offsets of \(partition)")
      }
      if offset > end, time == nil { throw CommandFailure("offset \(offset) is past the end of \(partition), \(end); nothing was deleted") }
      return Self(partition: partition, start: start, target: max(start, offset < 0 ? end : min(offset, end)), end: end)
    }
  }
}

extension KafkaAdmin {
  /// The offset of each partition, or -1 where no record matches. Throws if any lookup fails.
  package func offsets(_ spec: OffsetSpec, of partitions: [TopicPartition]) async throws -> [TopicPartition:
    Int64]
  {
    try await self.listOffsets(Dictionary(partitions.map { ($0, spec) }) { $1 }).mapValues {
      try $0.get().offset
    }
  }
}
