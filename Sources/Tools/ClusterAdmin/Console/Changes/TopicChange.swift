import CommandSupport
import ConfigCore
import Console
import JSON
import KafkaClient

/// The console's changes to the topic `name`.
struct TopicChange {
  typealias Effect = ConsoleChange.Effect

  private let change: ConsoleChange
  private let topic: TopicDescription

  private var admin: KafkaAdmin { self.change.admin }
  private var name: String { self.topic.name }
  private var partitions: [TopicPartition] { self.topic.partitions.map { TopicPartition(topic: self.name, partition: $0.partition) } }

  init(_ change: ConsoleChange) async throws {
    (self.change, self.topic) = (change, try await change.admin.describeTopics([change.arguments.text("name")])[0].get())
    if let id = try change.arguments.optionalText("id"), id != self.topic.id {
      throw ConsoleRefusal(409, "topic \(self.name) was deleted and created again since the preview; nothing was changed")
    }
  }

  private func effect(_ sentences: [String], isDestructive: Bool = true, details: [String] = []) -> Effect {
    let warning: [String] = TopicReport.internalUse(of: self.name).map { [$0] } ?? []
    return Effect(
      sentences: sentences + warning, isDestructive: isDestructive, details: details, pinned: [("id", ClusterText.json(self.topic.id))])
  }

  /// `configs` has the new values, which may have units. Null deletes an override.
  func configure() async throws -> Effect {
    var changes: [String: ConfigChange] = [:]
    for (key, value) in try self.change.arguments.pairs("configs") {
      do { changes[key] = try value.map { .set(try ConfigUnits.convert($0, of: key)) } ?? .delete } catch {
        throw ConsoleRefusal(400, "\(error)")
      }
    }
    try await self.admin.alterConfigs(.topic(self.name), changes, validateOnly: self.change.isPreview)
    guard self.change.isPreview else { return Effect() }
    let current: [ConfigEntry] = try await self.admin.describeConfigs(.topic(self.name))
    let sentences: [String] = changes.sorted { $0.key < $1.key }.map { key, change in
      let new: String = if case .set(let value) = change { "'\(value)'" } else { "its default" }
      return "\(key) changes from '\(current.first { $0.name == key }?.value ?? "")' to \(new)."
    }
    guard let risk = try await RetentionPreview.risk(of: changes, to: self.name, self.admin) else {
      return self.effect(sentences, isDestructive: false)
    }
    return self.effect(sentences + ["This change can delete records."], details: risk)
  }

  /// `partitions` is the new count.
  func addPartitions() async throws -> Effect {
    if self.topic.isInternal {
      throw CommandFailure("\(self.name) is an internal topic: with more partitions, its records would not be found")
    }
    let count: Int32 = Int32(try self.change.arguments.number("partitions", in: 1...Int64(Int32.max)))
    try await self.admin.createPartitions(self.name, count: count, validateOnly: self.change.isPreview)
    guard self.change.isPreview else { return Effect() }
    return self.effect([
      "\(self.name) grows from \(self.topic.partitions.count) to \(count) partitions. This cannot be undone.",
      "Keys can move to other partitions, so a key's new records may be read before its old ones.",
    ])
  }

  func empty() async throws -> Effect {
    if self.topic.isInternal { throw CommandFailure("\(self.name) is an internal topic, and cannot be emptied") }
    for partition in self.topic.partitions where partition.leader == nil {
      throw ConsoleRefusal(503, "\(self.name)-\(partition.partition) has no leader; nothing was deleted")
    }
    let wanted: [TopicPartition: Int64] = try self.change.pinnedOffsets() ?? Dictionary(self.partitions.map { ($0, -1) }) { $1 }
    guard wanted.keys.allSatisfy({ $0.topic == self.name }) else { throw CommandFailure("'offsets' names another topic") }
    let plan: [RecordDeletion] = try await RecordDeletion.plan(before: wanted, self.admin)
    let targets: [TopicPartition: Int64] = Dictionary(plan.map { ($0.partition, $0.target) }) { $1 }
    guard self.change.isPreview else {
      var errors: [KafkaError] = []
      for case .failure(let error) in try await self.admin.deleteRecords(before: targets).values { errors.append(error) }
      return try ConsoleChange.conclude(errors, of: plan.count)
    }
    let key: String = Keys.topic.cleanupPolicy.name
    if (try? await self.admin.topicConfigs([self.name], names: [key]))?[self.name]?[key] == "compact" {
      throw CommandFailure("\(self.name) is compacted; set cleanup.policy=compact,delete before you empty it")
    }
    let records: String = ClusterText.counted(Int(plan.reduce(0) { $0 &+ $1.target &- $1.start }), "record")
    var effect: Effect = self.effect(
      ["Deletes \(records) of \(self.name). This cannot be undone.", "Records that arrive after this preview are kept."]
        + (await self.readers()))
    effect.pin(targets)
    return effect
  }

  func delete() async throws -> Effect {
    guard self.change.isPreview else {
      return try ConsoleChange.conclude(await self.admin.deleteTopics([self.name]).compactMap { $0 }, of: 1)
    }
    let online: [TopicPartition] = zip(self.partitions, self.topic.partitions).filter { $1.leader != nil }.map { $0.0 }
    let ranges: [TopicPartition: OffsetRange] = await OffsetRanges(of: online, self.admin).ranges
    let count: Int = Int(ranges.values.reduce(0) { $0 &+ $1.end &- $1.start })
    let records: String = (ranges.count < self.topic.partitions.count ? "at least " : "") + ClusterText.counted(count, "record")
    return self.effect(
      ["Deletes \(self.name) with \(records), its configs and its committed offsets. This cannot be undone."] + (await self.readers()))
  }

  private func readers() async -> [String] {
    var reader: LagReader = LagReader(readsTimes: false)
    do {
      let rows: [GroupOverview.Row] = try await GroupOverview(topics: [self.name], reader: &reader, self.admin).rows
      let names: [String] = rows.sorted { $0.lag ?? 0 > $1.lag ?? 0 }.map { row in
        row.listing.name + (row.lag.map { " (\(Readable.count(Int($0))) unread)" } ?? "")
      }
      return names.isEmpty ? [] : ["It is read by \(ClusterText.some(names))."]
    } catch { return ["Its consumers are not known: \(error)."] }
  }
}
