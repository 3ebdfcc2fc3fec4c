import Base
import Environment
import LogCore
import Model
import Synchronization

/// A second copy of a checkpoint file that the logs cannot rebuild, used if that file is missing or corrupt. Nothing in a log shows a
/// deletion that ends within a segment, or that tombstones were removed, so deleted records would return.
///
/// Invariant: a write of the checkpoint is complete only once the copy is the same, or gone. All methods block.
final class CheckpointCopy: Sendable {
  struct Content: Sendable {
    var offsets: [TopicPartition: Offset] = [:]
    var topicIDs: [TopicPartition: KafkaUUID] = [:]
  }

  /// Of the partitions in the last write. One that is created again is missing from a write in between.
  private let topicIDs: Mutex<[TopicPartition: KafkaUUID]> = Mutex([:])
  private let path: String
  private let names: DirectoryNames
  private let disk: any DiskPort

  init(named name: String, in names: DirectoryNames, on disk: any DiskPort) {
    self.path = names.path + "/" + name
    self.names = names
    self.disk = disk
  }

  /// Nil if it is missing or corrupt.
  ///
  /// - Parameter isCurrent: false if an earlier release has run here. It does not update the copy, so that is removed.
  func read(isCurrent: Bool) throws(StorageError) -> Content? {
    let text: String? = try onDisk { () throws(DiskError) -> String? in
      if isCurrent { return try SmallFile.readText(self.path, on: self.disk) }
      if try SmallFile.remove(self.path, on: self.disk) { try self.names.sync() }
      return nil
    }
    guard let rows = text.flatMap({ CheckpointText.rows(of: $0, columnCount: 4) }) else { return nil }
    var content: Content = Content()
    for row in rows {
      guard let number = Int32(row[1]), let offset = Int64(row[2]), let id = KafkaUUID(row[3]), number >= 0, offset >= 0 else { return nil }
      let partition: TopicPartition = TopicPartition(String(row[0]), PartitionID(number))
      (content.offsets[partition], content.topicIDs[partition]) = (Offset(offset), id)
    }
    return content
  }

  /// Without the offsets of deleted topics, which would delete the records of a new one with the same name. Under a default of
  /// `flush.policy=os`, nothing else shows that an earlier release has run here.
  func currentOffsets(_ content: Content?) throws(DiskError) -> [TopicPartition: Offset]? {
    guard let content else { return nil }
    var current: [TopicPartition: Offset] = [:]
    for (partition, offset) in content.offsets.ordered(by: { $0.key < $1.key }) {
      let ids: [KafkaUUID] = [content.topicIDs[partition] ?? .zero, try self.topicID(of: partition)]
      if ids[0] == ids[1] || ids.contains(.zero) { current[partition] = offset }
    }
    return current
  }

  /// Zero if the file is missing or corrupt.
  private func topicID(of partition: TopicPartition) throws(DiskError) -> KafkaUUID {
    let text: String? = try SmallFile.readText("\(self.names.path)/\(partition)/\(LogFileName.partitionMetadata)", on: self.disk)
    return text.flatMap(PartitionMetadataFile.topicID) ?? .zero
  }

  /// Durable once the directory is synced. A full disk goes without a copy, because deleting records is how it gets space.
  func write(_ offsets: [TopicPartition: Offset]) throws(DiskError) {
    let known: [TopicPartition: KafkaUUID] = self.topicIDs.withLock { $0 }
    var (ids, rows): ([TopicPartition: KafkaUUID], [String]) = ([:], [])
    for (partition, offset) in offsets.ordered(by: { $0.key < $1.key }) {
      // One unreadable log must not fail the directory. The next write tries again.
      let id: KafkaUUID = known[partition] ?? (try? self.topicID(of: partition)) ?? .zero
      if id != .zero { ids[partition] = id }
      rows.append("\(partition.topic) \(partition.partition) \(offset) \(id)")
    }
    self.topicIDs.withLock { [ids] in $0 = ids }
    do throws(DiskError) {
      if !rows.isEmpty { return try SmallFile.replace(self.path, with: CheckpointText.text(of: rows), on: self.disk) }
    } catch {
      guard error.kind == .noSpace else { throw error }
    }
    _ = try SmallFile.remove(self.path, on: self.disk)
  }
}
