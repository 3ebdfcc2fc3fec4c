import CommandSupport
import KafkaClient
import Mirroring
import Mirrors
import Wire

/// Writes back the saved value of each key that a topic lacks, or of which it has only an older one.
package struct KeyRecovery {
  /// What happens to undecided keys.
  package enum Preference: String, CaseIterable, Sendable { case saved, current, timestamp }

  /// A key that may need its saved record.
  package struct Finding {
    package let action: SavedKey.Action
    /// Then `action` follows the preference.
    package let isUndecided: Bool
    /// The key, and where its records are. Not escaped.
    package let describe: () -> String
  }

  /// The newest saved record of a key.
  private struct Choice {
    let save: Int
    let position: Int64
    let timestamp: Int64
    var key: SavedKey
    var currentTimestamp: Int64 = .min
  }

  private struct TooManyKeys: Error {}

  /// A partition with more is read several times, each for a share of its keys.
  package var keyByteCountMax: Int = 256 << 20
  package var preference: Preference?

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

  /// Whether keys can have been deleted, at either site, so long ago that their tombstones are gone. Such keys would pass for missing.
  package func mayReviveKeys(in partitions: [Int32]) async throws -> Bool {
    let key: String = "delete.retention.ms"
    let retention: String? = try await self.admin.topicConfigs([self.topic], names: [key])[self.topic]?[key]
    if WallClock.milliseconds() - self.saves[0].time >= retention.flatMap({ Int64($0) }) ?? 0 { return true }
    for partition in partitions {
      let id: TopicPartition = TopicPartition(topic: self.topic, partition: partition)
      let range: Range<Int64> = try await self.range(of: id)
      let report: DescribeMirrorsResponse.Promotion? = self.promotion(of: partition)
      if self.saves.count == 1, let report, range.upperBound <= report.copiedEnd + Int64(report.abortedCount) { continue }
      // The retention may have been shorter, so only a log without gaps shows that every tombstone is still there.
      let start: Int64 = report?.copiedEnd ?? 0
      if range.lowerBound > start { return true }
      var reader: CommittedReader = CommittedReader(id, from: start, self.admin)
      try await reader.readStable { _ in }
      if reader.hasGaps { return true }
    }
    return false
  }

  package func run(_ partition: Int32, writes: Bool, report: (Finding) -> Void) async throws {
    let id: TopicPartition = TopicPartition(topic: self.topic, partition: partition)
    let copiedEnd: Int64? = self.promotion(of: partition)?.copiedEnd
    func action(_ choice: Choice) -> SavedKey.Action {
      let action: SavedKey.Action = choice.key.action(copiedEnd: copiedEnd)
      let prefersSaved: Bool = self.preference == .saved || self.preference == .timestamp && choice.timestamp > choice.currentTimestamp
      return action == .undecided && prefersSaved ? choice.key.change : action
    }
    var shares: [(index: Int, count: Int)] = [(0, 1)]
    while let (index, count) = shares.popLast() {
      var choices: [[UInt8]: Choice]
      do { choices = try await self.newestSaved(in: partition) { $0.hashValue & (count - 1) == index } } catch is TooManyKeys {
        shares += [(index, count * 2), (index + count, count * 2)]
        continue
      }
      if choices.isEmpty { continue }
      let end: Int64 = try await self.compare(&choices, with: id)
      if writes { try await self.write(choices, to: id, at: end) { action($0) == $0.key.change } }
      for (key, choice) in choices where action(choice) != .keep {
        let isUndecided: Bool = choice.key.action(copiedEnd: copiedEnd) == .undecided
        report(Finding(action: action(choice), isUndecided: isUndecided) { self.describe(key, choice) })
      }
    }
  }

  private func describe(_ key: [UInt8], _ choice: Choice) -> String {
    let shown: ArraySlice<UInt8> = key.prefix(200)
    let isText: Bool = String(decoding: key, as: UTF8.self).utf8.elementsEqual(key)
    let hex: [String] = isText ? [] : shown.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
    let name: String = (isText ? "'\(String(decoding: shown, as: UTF8.self))'" : "0x\(hex.joined())") + (key.count > 200 ? "..." : "")
    let current: String = choice.key.current.map { "current at offset \($0.offset)" } ?? "missing"
    return "\(name): \(current), saved at offset \(choice.position) of \(self.saves[choice.save].text)"
      + (choice.key.isContested ? "; a later resync has saved another value" : "")
  }

  private func promotion(of partition: Int32) -> DescribeMirrorsResponse.Promotion? { self.promotions.dropFirst(Int(partition)).first }
  private static func valueHash(_ record: ConsumerRecord) -> Int? { record.value.map { Array($0).hashValue } }

  private func newestSaved(in partition: Int32, where isIncluded: ([UInt8]) -> Bool) async throws -> [[UInt8]: Choice] {
    var (choices, byteCount): ([[UInt8]: Choice], Int) = ([:], 0)
    try await self.readSaved(partition) { save, key, record in
      let origin: SavedOrigin = try SavedOrigin(of: record)
      // A partition that has caught up lacks only keys that its source had deleted, or never got.
      if let report = self.promotion(of: partition), report.sourceEnd >= 0, report.copiedEnd >= max(origin.sourceEnd, report.sourceEnd) {
        return
      }
      guard isIncluded(key) else { return }
      let version: SavedKey.Version = SavedKey.Version(offset: origin.offset, valueHash: Self.valueHash(record))
      let saved: SavedKey = SavedKey(version, commonEnd: origin.commonEnd, sourceEnd: origin.sourceEnd)
      if choices[key]?.key.yields(to: saved) == false { return }
      let choice: Choice = Choice(save: save, position: record.offset, timestamp: record.timestamp, key: saved)
      // The dictionary has spare room, and each key an allocation.
      if choices.updateValue(choice, forKey: key) == nil { byteCount += key.count + 256 }
      if byteCount > self.keyByteCountMax, choices.count > 1 { throw TooManyKeys() }
    }
    return choices
  }

  /// Returns how far it has read.
  private func compare(_ choices: inout [[UInt8]: Choice], with id: TopicPartition) async throws -> Int64 {
    var reader: CommittedReader = CommittedReader(id, from: try await self.range(of: id).lowerBound, self.admin)
    try await reader.readStable { records in
      for record in records {
        guard let key = record.key.map({ Array($0) }) else { continue }
        choices[key]?.currentTimestamp = record.timestamp
        choices[key]?.key.current = SavedKey.Version(offset: record.offset, valueHash: Self.valueHash(record))
      }
    }
    return reader.position
  }

  private func write(_ choices: [[UInt8]: Choice], to id: TopicPartition, at end: Int64, where isNeeded: (Choice) -> Bool) async throws {
    guard choices.values.contains(where: isNeeded) else { return }
    var writer: ConditionalWriter = ConditionalWriter(id, at: end, self.admin)
    try await self.readSaved(id.partition) { save, key, record in
      guard let choice = choices[key], choice.save == save, choice.position == record.offset, isNeeded(choice) else { return }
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
