import Base
import CommandSupport
import Console
import JSON
import KafkaClient

/// The console's changes to the group `name`. `topic` and `partition` narrow them.
struct GroupChange {
  typealias Effect = ConsoleChange.Effect

  private let change: ConsoleChange
  private let name: String
  private let offsets: GroupOffsets

  private var arguments: ConsoleArguments { self.change.arguments }

  init(_ change: ConsoleChange) async throws {
    (self.change, self.name) = (change, try change.arguments.text("name"))
    self.offsets = try await GroupOffsets(self.name, change.admin)
    if self.offsets.group == nil, self.offsets.partitions.isEmpty { throw ConsoleRefusal(404, "group \(self.name) does not exist") }
  }

  private func selection() async throws -> [TopicPartition] {
    let numbers: [Int32] = try self.arguments.optionalID("partition").map { [$0] } ?? []
    if try self.arguments.optionalText("topic") == nil, numbers.isEmpty { return self.offsets.partitions }
    let (online, offline) = try await SearchRange.partitions(of: [self.arguments.text("topic")], numbers: numbers, self.change.admin)
    return (online + offline).sorted()
  }

  private func target() throws -> OffsetResetPlan.Target {
    switch try self.arguments.text("to") {
    case "earliest": .earliest
    case "latest": .latest
    case "offset": .offset(try self.arguments.number("value"))
    case "time": .time(try self.arguments.number("value"))
    case "shift": .shift(try self.arguments.number("value", in: Int64.min...Int64.max))
    default: throw CommandFailure("'to' must be earliest, latest, offset, time or shift")
    }
  }

  /// A checksum of the committed offsets and of the topics' IDs.
  private func state(of partitions: [TopicPartition]) async throws -> String {
    let ids: [String] = try await self.change.admin.describeTopics(Set(partitions.map { $0.topic }).sorted()).map { try $0.get().id ?? "" }
    let text: String = (ids + partitions.map { "\(self.offsets.current[$0]?.offset ?? -1)" }).joined(separator: ",")
    return String(Array(text.utf8).withUnsafeBytes { CRC32C.checksum($0) })
  }

  func resetOffsets() async throws -> Effect {
    if let obstacle = self.offsets.obstacle { throw ConsoleRefusal(409, obstacle + RemainingMembers.advice(self.offsets.group)) }
    let pinned: [TopicPartition: Int64]? = try self.change.pinnedOffsets()
    let partitions: [TopicPartition] = if let pinned { pinned.keys.sorted() } else { try await self.selection() }
    if partitions.isEmpty { throw CommandFailure("group \(self.name) has no committed offsets: specify a topic") }
    let state: String = try await self.state(of: partitions)
    if let previewed = try self.arguments.optionalText("state"), previewed != state {
      throw ConsoleRefusal(409, "the offsets or topics of group \(self.name) have changed since the preview; nothing was reset")
    }
    let plan: OffsetResetPlan = try await OffsetResetPlan(
      pinned.map { .listed($0) } ?? self.target(), of: partitions, self.offsets, self.change.admin)
    guard self.change.isPreview else {
      return try ConsoleChange.conclude(await self.offsets.set(plan.targets).values.compactMap { $0 }, of: partitions.count)
    }
    let moves: [Int64] = plan.targets.map { $1 &- (self.offsets.current[$0]?.offset ?? $1) }
    let skipped: String = ClusterText.counted(Int(moves.filter { $0 > 0 }.reduce(0, &+)), "record")
    let repeated: String = ClusterText.counted(Int(moves.filter { $0 < 0 }.reduce(0, &-)), "record")
    let lag: String = ClusterText.counted(Int(plan.targets.reduce(0) { $0 &+ (plan.ends[$1.key] ?? $1.value) &- $1.value }), "record")
    var effect: Effect = Effect(
      sentences: ["Group \(self.name) skips \(skipped), and reads \(repeated) again.", "Its lag in these partitions becomes \(lag)."]
        + plan.warnings.prefix(5),
      isDestructive: true, details: self.offsets.table(of: partitions, to: plan.targets).lines, pinned: [("state", .string(state))])
    effect.pin(plan.targets)
    return effect
  }

  func deleteOffsets() async throws -> Effect {
    let partitions: [TopicPartition] = try await self.offsets.deletable(
      self.selection(), areWholeTopics: self.arguments.optionalID("partition") == nil)
    if partitions.isEmpty { throw CommandFailure("group \(self.name) has no committed offsets there") }
    if self.change.isPreview {
      return self.loss(of: partitions, "Deletes \(ClusterText.counted(partitions.count, "offset")) of group \(self.name).")
    }
    return try ConsoleChange.conclude(Array(await self.offsets.delete(partitions).values), of: partitions.count)
  }

  func delete() async throws -> Effect {
    if self.offsets.obstacle != nil { throw ConsoleRefusal(409, "group \(self.name) has members: stop all consumers to delete it") }
    let partitions: [TopicPartition] = self.offsets.partitions
    if self.change.isPreview {
      return self.loss(of: partitions, "Deletes group \(self.name) with \(ClusterText.counted(partitions.count, "offset")).")
    }
    try await self.change.admin.deleteGroup(self.name)
    return Effect()
  }

  private func loss(of partitions: [TopicPartition], _ summary: String) -> Effect {
    Effect(
      sentences: [summary, "Its consumers then start where auto.offset.reset says, and skip or repeat records."], isDestructive: true,
      details: partitions.isEmpty ? [] : self.offsets.table(of: partitions, to: [:]).lines)
  }
}
