import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Synchronization
import Wire

/// A topic that keeps the records of partitions which a resync may empty and copy again. Until that is done, the source would have the only
/// copy.
package struct SavedCopy {
  private final class Outcome: Sendable {
    let failure: Mutex<KafkaError?> = Mutex(nil)
  }

  package let name: String
  package let topic: MirrorStatus.Topic
  private let admin: KafkaAdmin
  private var readers: [CommittedReader]
  private var isCreated: Bool = false
  private var hasBackup: Bool = false
  package private(set) var recordCount: Int = 0

  /// Nil if no partition can be copied again. Any cut of a compacted one counts, because the status shows only the leader's log, and a
  /// replica that has compacted further can take over.
  package init?(of topic: MirrorStatus.Topic, isCompacted: Bool, _ mirror: MirrorAdmin) {
    func isAtRisk(_ row: MirrorStatus.Partition) -> Bool {
      row.resyncEmptiesLog || row.fault == MirrorFault.Kind.tombstonesMissed.rawValue || isCompacted && row.resyncOffset >= 0
    }
    guard topic.partitions.contains(where: isAtRisk) else { return nil }
    (self.name, self.topic, self.admin) = (SavedCopyName(topic: topic.name, time: WallClock.milliseconds()).text, topic, mirror.admin)
    self.readers = topic.partitions.filter(isAtRisk).map {
      CommittedReader(.init(topic: topic.name, partition: $0.partitionIndex), from: $0.logStartOffset, mirror.admin)
    }
  }

  package static func isEmptied(_ row: MirrorStatus.Partition) -> Bool { row.resyncEmptiesLog || row.resyncOffset == 0 }

  package var partitions: [String] { self.readers.map { "\($0.partition)" } }

  /// Saves the records below the last stable offset.
  package mutating func begin(progress: (String) -> Void) async throws {
    let described: TopicDescription = try await self.describe(self.topic.name)
    let backups: [TopicPartition: BackupState] = try await BackupState.take(of: described, self.admin)
    if let unknown = self.readers.first(where: { backups[$0.partition] == nil }) {
      throw CommandFailure("the leader of \(unknown.partition) did not say whether it has a backup. Try again")
    }
    self.hasBackup = backups.values.contains { $0 != .off }
    let durability: [String] = ["min.insync.replicas", "min.insync.racks", "flush.policy"]
    var configs: [String: String] = try await self.admin.topicConfigs([self.topic.name], names: durability)[self.topic.name] ?? [:]
    configs.merge(Self.keepingAll) { $1 }
    if self.hasBackup { (configs["remote.storage.enable"], configs["remote.log.upload.interval.ms"]) = ("true", "0") }
    // The same brokers, because a replication factor would be rejected while one of them is down.
    let size: Int = described.partitions.map { $0.replicas.count }.min() ?? 1
    let replicas: [Int32: [Int32]] = Dictionary(described.partitions.map { ($0.partition, Array($0.replicas.prefix(size))) }) { $1 }
    _ = try await self.admin.createTopics([NewTopic(self.name, assignments: replicas, configs: configs)]).first?.get()
    self.isCreated = true
    try await self.copy(isLast: false, progress)
  }

  /// Adds what was copied meanwhile, and what lies behind an open transaction.
  package mutating func finish(progress: (String) -> Void) async throws {
    try await self.copy(isLast: true, progress)
    // Nobody else may write to it.
    try await self.admin.alterConfigs(.topic(self.name), ["max.message.bytes": .set("0")])
  }

  /// Only while the resync is not requested yet.
  package func discard() async throws {
    if self.isCreated, let error = try await self.admin.deleteTopics([self.name]).compactMap({ $0 }).first { throw error }
  }

  /// Whatever the brokers' defaults are, every record is accepted as it is, and stays.
  private static let keepingAll: [String: String] = [
    "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "max.message.bytes": "\(Int32.max)",
    "message.timestamp.type": "CreateTime", "message.timestamp.before.max.ms": "\(Int64.max)",
    "message.timestamp.after.max.ms": "\(Int64.max)",
  ]

  private func describe(_ name: String) async throws -> TopicDescription { try await self.admin.describeTopics([name])[0].get() }

  private mutating func copy(isLast: Bool, _ progress: (String) -> Void) async throws {
    var configuration: ProducerConfiguration = ProducerConfiguration(self.admin.cluster.configuration)
    (configuration.compression, configuration.recordByteCountMax) = (.zstd, configuration.bufferByteCount)
    configuration.deliveryTimeout = configuration.client.operationTimeout
    let (outcome, name): (Outcome, String) = (Outcome(), self.name)
    let producer: KafkaProducer = try KafkaProducer(
      configuration, onDelivery: { batch in if case .failure(let error) = batch.result { outcome.failure.withLock { $0 = $0 ?? error } } })
    // A write after `discard` must not bring the topic back.
    producer.cluster.allowsTopicCreation = false
    var count: Int = self.recordCount
    let rows: [MirrorStatus.Partition] = self.topic.partitions
    func write(_ records: [ConsumerRecord]) async throws {
      if let error = outcome.failure.withLock({ $0 }) { throw error }
      for record in records {
        let origin: SavedOrigin = SavedOrigin(record.offset, in: rows[Int(record.partition.partition)])
        try await producer.enqueue(
          ProducerRecord(
            topic: name, partition: record.partition.partition, key: record.key.map { Array($0) }, value: record.value.map { Array($0) },
            headers: record.headers + [origin.header], timestamp: record.timestamp < 0 ? nil : record.timestamp))
      }
      if (count + records.count) / 1_000 > count / 1_000 { progress("Saving in \(name): \(Readable.count(count)) records") }
      count += records.count
    }
    for index in self.readers.indices {
      if isLast { try await self.readers[index].readRest(write) } else { try await self.readers[index].readStable(write) }
    }
    await producer.flush()
    await producer.close()
    if let error = outcome.failure.withLock({ $0 }) { throw error }
    self.recordCount = count
  }

  /// If the topic has a backup, waits until the saved records have one too.
  package func waitForUpload(_ progress: (String) -> Void) async throws {
    // Uploads begin at the next task interval, and pause after a broker's start.
    let patience: Duration = self.admin.cluster.configuration.operationTimeout * 5
    var (uploaded, deadline): (Int64, ContinuousClock.Instant) = (0, .now + patience)
    while self.hasBackup, uploaded < self.recordCount {
      progress("Waiting for the brokers' next upload, by default within 30 s: \(self.name)")
      try await Task.sleep(for: .milliseconds(250))
      let logs: [TieredPartition] = try await PartitionMeasures.take(of: [self.describe(self.name)], self.admin).values.compactMap {
        $0.tiering
      }
      let sum: Int64 = logs.reduce(0) { $0 + max(0, $1.uploadedEnd) }
      if sum > uploaded { (uploaded, deadline) = (sum, .now + patience) }
      if .now > deadline { throw CommandFailure("they are not uploaded: \(logs.compactMap { $0.fault }.first ?? "raise --timeout")") }
    }
  }
}
