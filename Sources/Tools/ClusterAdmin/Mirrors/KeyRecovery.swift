import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Wire

/// Writes back the saved value of each key that a topic lacks, or of which it has only an older one.
package struct KeyRecovery {
  package struct Counts {
    package var added: Int = 0
    package var replaced: Int = 0
    package var deleted: Int = 0

    package var total: Int { self.added + self.replaced + self.deleted }
  }

  /// The newest saved record of a key.
  private struct Choice {
    let save: Int
    let position: Int64
    let rank: Int64
    let timestamp: Int64
    /// Nil for a tombstone.
    let valueHash: Int?
    /// The copy has reached the end that the source had at the resync, so whatever it has of this key counts.
    let onlyFillsGap: Bool
    var isNeeded: Bool
    var isPresent: Bool = false
  }

  /// A partition with more saved records is read several times, each for a share of its keys.
  private static let keyCountMax: Int64 = 2_000_000

  private let topic: String
  private let admin: KafkaAdmin
  private let saves: [SavedCopyName]
  /// Empty after a restore.
  private let promotions: [DescribeMirrorsResponse.Promotion]
  private var savedRanges: [TopicPartition: Range<Int64>] = [:]

  package init(_ topic: String, _ admin: KafkaAdmin) async throws {
    let all: [SavedCopyName] = try await SavedCopyName.all(admin)
    let saves: [SavedCopyName] = all.filter { $0.belongs(to: topic) }
    if saves.isEmpty {
      let others: String = all.isEmpty ? "none that you may describe" : TopicPlan.list(all.map { $0.text })
      throw CommandFailure("no resync has saved a topic named '\(topic)'. Pass the TOPIC of __resync-TIME-TOPIC. Saved topics: \(others)")
    }
    let copy: MirrorStatus.Topic? = try await MirrorReport(admin).mirrors.flatMap { $0.topics }.first { $0.name == topic }
    if copy?.promotions.isEmpty == true {
      throw CommandFailure("\(topic) is still a read-only copy. If its source is lost, promote it first")
    }
    (self.topic, self.admin, self.saves, self.promotions) = (topic, admin, saves, copy?.promotions ?? [])
    for described in try await admin.describeTopics(self.savedTopics).map({ try $0.get() }) {
      for id in described.partitions.map({ TopicPartition(topic: described.name, partition: $0.partition) }) {
        let range: Range<Int64> = try await self.range(of: id)
        if !range.isEmpty { self.savedRanges[id] = range }
      }
    }
  }

  package var savedTopics: [String] { self.saves.map { $0.text } }
  package var partitions: [Int32] { Set(self.savedRanges.keys.map { $0.partition }).sorted() }

  /// Whether a client can have deleted keys so long ago that their tombstones are gone. Such keys would pass for missing.
  package func mayReviveKeys(in partitions: [Int32]) async throws -> Bool {
    let key: String = "delete.retention.ms"
    let retention: String? = try await self.admin.topicConfigs([self.topic], names: [key])[self.topic]?[key]
    if WallClock.milliseconds() - self.saves[0].time < retention.flatMap({ Int64($0) }) ?? 0 { return false }
    for partition in partitions {
      guard self.saves.count == 1, let report = self.promotion(of: partition) else { return true }
      let end: Int64 = try await self.range(of: TopicPartition(topic: self.topic, partition: partition)).upperBound
      if end > report.copiedEnd + Int64(report.abortedCount) { return true }
    }
    return false
  }

  package func run(_ partition: Int32, writes: Bool) async throws -> Counts {
    let id: TopicPartition = TopicPartition(topic: self.topic, partition: partition)
    let recordCount: Int64 = self.savedRanges.reduce(0) { $0 + ($1.key.partition == partition ? Int64($1.value.count) : 0) }
    let shareCount: UInt = UInt(recordCount / Self.keyCountMax + 1)
    var counts: Counts = Counts()
    for share in 0..<shareCount {
      var choices: [[UInt8]: Choice] = try await self.newestSaved(in: partition) { UInt(bitPattern: $0.hashValue) % shareCount == share }
      if choices.isEmpty { continue }
      let end: Int64 = try await self.compare(&choices, with: id)
      choices = choices.filter { $0.value.isNeeded }
      if writes, !choices.isEmpty { try await self.write(choices, to: id, at: end) }
      for choice in choices.values {
        if choice.valueHash == nil { counts.deleted += 1 } else if choice.isPresent { counts.replaced += 1 } else { counts.added += 1 }
      }
    }
    return counts
  }

  private func promotion(of partition: Int32) -> DescribeMirrorsResponse.Promotion? { self.promotions.dropFirst(Int(partition)).first }
  private static func valueHash(_ record: ConsumerRecord) -> Int? { record.value.map { Array($0).hashValue } }

  private func newestSaved(in partition: Int32, where isIncluded: ([UInt8]) -> Bool) async throws -> [[UInt8]: Choice] {
    var choices: [[UInt8]: Choice] = [:]
    try await self.readSaved(partition) { save, key, record in
      let origin: SavedOrigin = try SavedOrigin(of: record)
      // A partition that has caught up lacks only keys that its source had deleted, or never got.
      if let report = self.promotion(of: partition), report.copiedEnd >= origin.sourceEnd {
        if report.completeTimeMs > self.saves[save].time || report.sourceEnd >= 0 && report.copiedEnd >= report.sourceEnd { return }
      }
      guard isIncluded(key), origin.offset >= choices[key]?.rank ?? 0 else { return }
      choices[key] = Choice(
        save: save, position: record.offset, rank: origin.rank, timestamp: record.timestamp, valueHash: Self.valueHash(record),
        onlyFillsGap: self.promotion(of: partition).map { $0.copiedEnd >= origin.sourceEnd } ?? false, isNeeded: record.value != nil)
    }
    return choices
  }

  /// Returns how far it has read.
  private func compare(_ choices: inout [[UInt8]: Choice], with id: TopicPartition) async throws -> Int64 {
    let copiedEnd: Int64? = self.promotion(of: id.partition)?.copiedEnd
    var reader: CommittedReader = CommittedReader(id, from: try await self.range(of: id).lowerBound, self.admin)
    try await reader.readStable { records in
      for record in records {
        guard let key = record.key.map({ Array($0) }), let saved = choices[key] else { continue }
        // What a client has written here stays. Without the end of the copy, only the timestamp shows that.
        let isCopied: Bool = copiedEnd.map { record.offset < $0 } ?? (record.timestamp <= saved.timestamp)
        choices[key]?.isPresent = record.value != nil
        choices[key]?.isNeeded = isCopied && !saved.onlyFillsGap && record.offset < saved.rank && Self.valueHash(record) != saved.valueHash
      }
    }
    return reader.position
  }

  private func write(_ choices: [[UInt8]: Choice], to id: TopicPartition, at end: Int64) async throws {
    var writer: ConditionalWriter = ConditionalWriter(id, at: end, self.admin)
    try await self.readSaved(id.partition) { save, key, record in
      guard let choice = choices[key], choice.save == save, choice.position == record.offset else { return }
      try await writer.write(record, headers: record.headers.dropLast())
    }
    try await writer.flush()
  }

  private func readSaved(_ partition: Int32, _ body: (Int, [UInt8], ConsumerRecord) async throws -> Void) async throws {
    for (index, save) in self.saves.enumerated() {
      let id: TopicPartition = TopicPartition(topic: save.text, partition: partition)
      guard let range = self.savedRanges[id] else { continue }
      var reader: CommittedReader = CommittedReader(id, from: range.lowerBound, self.admin)
      try await reader.readStable { for record in $0 { if let key = record.key { try await body(index, Array(key), record) } } }
    }
  }

  private func range(of id: TopicPartition) async throws -> Range<Int64> {
    guard let start = try await self.admin.listOffsets([id: .earliest])[id]?.get().offset,
      let end = try await self.admin.listOffsets([id: .latest])[id]?.get().offset, start <= end
    else { throw CommandFailure("the offsets of \(id) are not known. Try again") }
    return start..<end
  }
}
