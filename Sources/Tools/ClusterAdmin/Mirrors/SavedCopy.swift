import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Synchronization
import Wire

/// A topic that keeps the records of partitions which a resync empties in order to copy them again. Until that is done, the source would
/// have the only copy.
package struct SavedCopy {
  private final class Outcome: Sendable {
    let failure: Mutex<KafkaError?> = Mutex(nil)
  }

  package let name: String
  package let topic: MirrorStatus.Topic
  private let admin: KafkaAdmin
  private var readers: [CommittedReader]
  private var isCreated: Bool = false
  package private(set) var recordCount: Int = 0

  /// Nil if no partition is copied again.
  package init?(of topic: MirrorStatus.Topic, _ mirror: MirrorAdmin) {
    (self.name, self.topic, self.admin) = (Self.name(for: topic.name, time: "\(WallClock.milliseconds())"), topic, mirror.admin)
    self.readers = topic.partitions.filter { $0.resyncEmptiesLog || $0.fault == MirrorFault.Kind.tombstonesMissed.rawValue }.map {
      CommittedReader(topic.name, $0, mirror.admin)
    }
    if self.readers.isEmpty { return nil }
  }

  package var partitions: [String] { self.readers.map { "\($0.partition)" } }

  /// No mirror copies a name with this prefix.
  private static func name(for topic: String, time: Substring) -> String { String("__resync-\(time)-\(topic)".prefix(249)) }

  /// What to do with each saved copy of `topics`.
  package static func advice(on topics: [MirrorStatus.Topic], _ admin: KafkaAdmin) async -> [String] {
    guard !topics.isEmpty, let all = try? await admin.describeTopics() else { return [] }
    return all.compactMap { try? $0.get().name }.filter { $0.hasPrefix("__resync-") }.compactMap { saved in
      let time: Substring = saved.split(separator: "-").dropFirst().first ?? ""
      guard let topic = topics.first(where: { Self.name(for: $0.name, time: time) == saved }) else { return nil }
      let fact: String = "\(saved) has the records of \(topic.name) from before a resync."
      if Self.completeTime(of: topic) > Int64(time) ?? .max { return "\(fact) The new copy has caught up, so you can delete it." }
      return "\(fact) The new copy is not known to have caught up. If the source is lost, promote, and before clients write, set the keys "
        + "back to their saved values: apus consume \(saved) --from-beginning --exit-at-end --json --no-schema "
        + "| apus produce \(topic.name) --json --no-schema"
    }
  }

  /// Negative if it is not known.
  private static func completeTime(of topic: MirrorStatus.Topic) -> Int64 {
    if let time = topic.promotions.map({ $0.completeTimeMs }).min() { return time }
    return topic.partitions.map { $0.lagMs < 0 || $0.resyncOffset >= 0 ? -1 : WallClock.milliseconds() - $0.lagMs }.min() ?? -1
  }

  /// Saves the records below the last stable offset. If the topic has a backup, it waits until they have one too.
  package mutating func begin(progress: (String) -> Void) async throws {
    let described: TopicDescription = try await self.describe(self.topic.name)
    let hasBackup: Bool = try await PartitionMeasures.take(of: [described], self.admin).values.contains { $0.tiering != nil }
    let durability: [String] = ["min.insync.replicas", "flush.policy"]
    var configs: [String: String] = try await self.admin.topicConfigs([self.topic.name], names: durability)[self.topic.name] ?? [:]
    configs.merge(Self.keepingAll) { $1 }
    if hasBackup { (configs["remote.storage.enable"], configs["remote.log.upload.interval.ms"]) = ("true", "0") }
    // The same brokers, because a replication factor would be rejected while one of them is down.
    let size: Int = described.partitions.map { $0.replicas.count }.min() ?? 1
    let replicas: [Int32: [Int32]] = Dictionary(described.partitions.map { ($0.partition, Array($0.replicas.prefix(size))) }) { $1 }
    _ = try await self.admin.createTopics([NewTopic(self.name, assignments: replicas, configs: configs)]).first?.get()
    self.isCreated = true
    try await self.copy(isLast: false, progress)
    if hasBackup { try await self.waitForUpload(progress) }
  }

  /// Adds what was copied meanwhile, and what lies behind an open transaction.
  package mutating func finish(progress: (String) -> Void) async throws { try await self.copy(isLast: true, progress) }

  /// Only while the resync is not requested yet.
  package func discard() async { if self.isCreated { _ = try? await self.admin.deleteTopics([self.name]) } }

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
    func write(_ records: [ConsumerRecord]) async throws {
      if let error = outcome.failure.withLock({ $0 }) { throw error }
      for record in records {
        try await producer.enqueue(
          ProducerRecord(
            topic: name, partition: record.partition.partition, key: record.key.map { Array($0) }, value: record.value.map { Array($0) },
            headers: record.headers, timestamp: record.timestamp < 0 ? nil : record.timestamp))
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

  private func waitForUpload(_ progress: (String) -> Void) async throws {
    // Uploads begin at the next task interval, and pause after a broker's start.
    let patience: Duration = self.admin.cluster.configuration.operationTimeout * 5
    var (uploaded, deadline): (Int64, ContinuousClock.Instant) = (0, .now + patience)
    while uploaded < self.recordCount {
      progress("Waiting for the upload of \(self.name)")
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
