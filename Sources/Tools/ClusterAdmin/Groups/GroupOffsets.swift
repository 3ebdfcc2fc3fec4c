import CommandSupport
import KafkaClient

/// Reads and changes a consumer group's committed offsets, or a share group's start offsets.
package struct GroupOffsets {
  private let name: String
  private let admin: KafkaAdmin
  private let isShareGroup: Bool
  /// Nil if the group is new, or may not be described.
  package let group: GroupDescription?
  package private(set) var current: [TopicPartition: CommittedGroupOffset] = [:]
  /// In order. Includes the partitions that a share group has subscribed to but not read.
  package private(set) var partitions: [TopicPartition] = []

  /// - Parameter isShareGroup: the group must be one, or become one.
  package init(_ name: String, isShareGroup: Bool = false, _ admin: KafkaAdmin) async throws {
    var group: GroupDescription?
    // The group may be new, or read topics that this user may not describe.
    do { group = try await admin.describeGroup(name) } catch { if error.isRetriable { throw error } }
    if isShareGroup, group?.isShareGroup == false { throw CommandFailure("group \(name) is not a share group") }
    (self.name, self.admin, self.isShareGroup, self.group) = (name, admin, group?.isShareGroup ?? isShareGroup, group)
    if self.isShareGroup {
      try self.add(await admin.shareGroups.offsets(name))
    } else {
      self.current = try await admin.groupOffsets(name)
      self.partitions = self.current.keys.sorted()
    }
  }

  private mutating func add(_ all: [TopicPartition: SharePartitionOffsets]) throws {
    for (partition, offsets) in all {
      // Taken for a missing offset, it would make --by and --to-current skip to the end.
      if let error = offsets.error { throw error }
      self.current[partition] = offsets.startOffset.map { CommittedGroupOffset(offset: $0) }
      self.partitions.append(partition)
    }
    self.partitions.sort()
  }

  package func set(_ offsets: [TopicPartition: Int64]) async throws -> [TopicPartition: KafkaError?] {
    if self.isShareGroup { return try await self.admin.shareGroups.setOffsets(self.name, offsets) }
    return try await self.admin.setGroupOffsets(self.name, offsets.mapValues { CommittedGroupOffset(offset: $0) })
  }

  /// Those of the partitions that have something to delete.
  package func deletable(_ selected: [TopicPartition], areWholeTopics: Bool) throws -> [TopicPartition] {
    if self.isShareGroup, !areWholeTopics { throw CommandFailure("a share group's offsets can only be deleted for whole topics") }
    return Set(self.partitions).intersection(selected).sorted()
  }

  package func table(of partitions: [TopicPartition], to targets: [TopicPartition: Int64]) -> TextTable {
    var table: TextTable = TextTable([("TOPIC", .left), ("PARTITION", .right), ("FROM", .right), ("TO", .right)])
    func text(_ offset: Int64?) -> String { offset.map { "\($0)" } ?? "-" }
    for each in partitions { table.add([each.topic, "\(each.partition)", text(self.current[each]?.offset), text(targets[each])]) }
    return table
  }

  /// Why the offsets cannot be reset now.
  package var obstacle: String? {
    guard let count = self.group?.members.count, count > 0 else { return nil }
    return "group \(self.name) has \(count) member\(count == 1 ? "" : "s"): stop all consumers to reset its offsets"
  }

  /// Returns the rejections.
  package func delete(_ partitions: [TopicPartition]) async throws -> [TopicPartition: KafkaError] {
    guard self.isShareGroup else { return try await self.admin.deleteGroupOffsets(self.name, partitions) }
    let topics: [String] = Set(partitions.map { $0.topic }).sorted()
    var errors: [TopicPartition: KafkaError] = [:]
    let results: [KafkaError?]
    do { results = try await self.admin.shareGroups.deleteOffsets(self.name, topics: topics) } catch {
      guard error.code == .nonEmptyGroup else { throw error }
      throw CommandFailure(await RemainingMembers.explain(error, group: self.name, self.admin))
    }
    for (topic, error) in zip(topics, results) {
      for partition in partitions where partition.topic == topic { errors[partition] = error }
    }
    return errors
  }
}
