import KafkaClient
import Wire

/// Whether the object store has all records of a partition.
enum BackupState {
  /// The partition is not backed up at all.
  case off
  case behind
  case complete

  /// Partitions whose leaders do not say are left out.
  static func take(of topic: TopicDescription, _ admin: KafkaAdmin) async throws -> [TopicPartition: BackupState] {
    // For up to a task interval after its start, a broker reports a partition with a backup like one without.
    var isStarting: Bool = false
    for leader in Set(topic.partitions.compactMap { $0.leader }) {
      guard let response = try? await admin.storage(of: leader) else { return [:] }
      if response.remoteStore.unknownPartitionCount > 0 { isStarting = true }
    }
    return try await PartitionMeasures.take(of: [topic], admin).filter { $0.value.byteCount != nil }.mapValues { measures in
      guard let tiering = measures.tiering else { return isStarting ? .behind : .off }
      return tiering.uploadedEnd == measures.end || measures.end != nil && measures.start == measures.end ? .complete : .behind
    }
  }
}
