import Base
import Compression
import ConfigCore
import Environment
import LogCore
import Model
import Records
import Replication

/// A topic as this broker serves it: its partitions in a dense array, and its configuration ready for use. Immutable; a change makes a
/// new one that shares the partitions.
final class HostedTopic: Sendable {
  enum Slot: Sendable {
    case hosted(Partition)
    /// Its replicas are on other brokers.
    case elsewhere
    /// It belongs here, and its log waits in the `LogWorkQueue`.
    case pending(PendingReplica)
    /// It belongs here and could not be opened.
    /// - canPass: opening it is tried again.
    case offline(canPass: Bool, past: ReplicaPast = .unopened)
    /// It stays offline until another replica can refill it, or the operator gives up its log.
    indirect case held(HeldReplica)
  }

  let name: String
  let id: KafkaUUID
  /// By partition id.
  let slots: [Slot]
  /// So many partitions of it could not be opened.
  let offlineCount: Int
  let config: TopicConfig
  let validator: RecordBatchValidator
  let schemas: SchemaIDCheck.Rules?
  /// What batches are compressed with before they are stored; nil keeps them as they came.
  let compression: (codec: CompressionCodec, level: Int?)?

  init(name: String, id: KafkaUUID, slots: [Slot], config: TopicConfig, schemas: SchemaIDCheck.Rules?) {
    self.schemas = schemas
    self.name = name
    self.id = id
    self.slots = slots
    self.offlineCount = slots.count { slot in
      switch slot {
      case .offline, .held: true
      case .hosted, .elsewhere, .pending: false
      }
    }
    self.config = config
    self.validator = RecordBatchValidator(rules: config.batchRules)
    self.compression = config.storedCompression
  }

  func partition(_ id: PartitionID) -> Result<Partition, ErrorCode.Refusal> {
    guard id.rawValue >= 0, Int(id.rawValue) < self.slots.count else { return .failure(.init(code: .unknownTopicOrPartition)) }
    switch self.slots[Int(id.rawValue)] {
    case .hosted(let partition): return .success(partition)
    case .elsewhere, .pending: return .failure(.init(code: .notLeaderOrFollower))
    case .offline, .held: return .failure(.init(code: .kafkaStorageError))
    }
  }

  var hasOffline: Bool { self.offlineCount > 0 }

  /// The topic with another partition in this place.
  func replacing(_ id: PartitionID, with slot: Slot) -> HostedTopic {
    var slots = self.slots
    slots[Int(id.rawValue)] = slot
    return self.with(slots)
  }

  func with(_ slots: [Slot]) -> HostedTopic {
    HostedTopic(name: self.name, id: self.id, slots: slots, config: self.config, schemas: self.schemas)
  }

  /// Those that could not be opened for a reason that can pass.
  var retriablePartitions: [PartitionID] {
    self.slots.indices.compactMap { if case .offline(canPass: true, _) = self.slots[$0] { PartitionID(Int32($0)) } else { nil } }
  }

  func past(of id: PartitionID) -> ReplicaPast {
    if case .offline(_, let past) = self.slots[Int(id.rawValue)] { past } else { .unopened }
  }

  var heldReplicas: [(partition: PartitionID, replica: HeldReplica)] {
    self.slots.indices.compactMap { if case .held(let replica) = self.slots[$0] { (PartitionID(Int32($0)), replica) } else { nil } }
  }

  var hostedPartitions: [Partition] {
    self.slots.compactMap { if case .hosted(let partition) = $0 { partition } else { nil } }
  }
}

extension TopicConfig {
  /// What produced batches have to satisfy.
  var batchRules: BatchRules {
    BatchRules(
      maximumByteCount: self.maxMessageBytes, timestampType: self.timestampType == .logAppendTime ? .logAppendTime : .createTime,
      timestampBeforeMaximum: self.timestampBeforeMax.exactMilliseconds, timestampAfterMaximum: self.timestampAfterMax.exactMilliseconds,
      isCompacted: self.cleanupPolicy.contains(.compact),
      // What is compressed anew is opened anyway, and would be ours if it were broken.
      scansCompressedRecords: self.recordsValidation == .records || self.compressionType != .producer,
      // Records that would be let in as they are are let in compressed, too.
      maximumDecompressedByteCount: max(128 << 20, self.maxMessageBytes))
  }

  /// The codec of `compression.type` with its level; nil for `producer`.
  var storedCompression: (codec: CompressionCodec, level: Int?)? {
    switch self.compressionType {
    case .producer: nil
    case .uncompressed: (.none, nil)
    case .gzip: (.gzip, Int(self.gzipLevel))
    case .snappy: (.snappy, nil)
    case .lz4: (.lz4, Int(self.lz4Level))
    case .zstd: (.zstd, Int(self.zstdLevel))
    }
  }

  /// When appended records count as durable.
  var replicationFlushPolicy: Replication.FlushPolicy {
    Replication.FlushPolicy(durability: self.flushPolicy == .fsync ? .flushed : .written, unflushedRecordsMax: self.flushMessages)
  }
}
