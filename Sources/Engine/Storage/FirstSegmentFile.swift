import Environment
import LogCore
import Model

/// Tells segments that were lost from those that retention has deleted. The checkpoint of the log start offset follows a deletion later.
///
/// Invariant: while the file exists, the log has deleted no segment at or after its offset. So a write needs no sync, and may fail.
struct FirstSegmentFile: Sendable {
  let directory: String
  let disk: any DiskPort

  private var path: String { self.directory + "/" + LogFileName.firstSegment }

  /// Nil if it is absent, or a power loss has torn it.
  func read() throws(StorageError) -> Offset? {
    let text: String? = try onDisk { () throws(DiskError) in try SmallFile.readText(self.path, on: self.disk) }
    guard let text, text.last?.isNewline == true else { return nil }
    return Int64(text.dropLast()).map { Offset($0) }
  }

  func write(_ baseOffset: Offset) throws(DiskError) {
    try SmallFile.replace(self.path, with: Array("\(baseOffset.rawValue)\n".utf8), on: self.disk, synced: false)
  }

  /// The directory must be synced before a segment is deleted. Returns whether there was a file.
  @discardableResult func remove() throws(DiskError) -> Bool {
    guard try self.disk.kind(of: self.path) != nil else { return false }
    try self.disk.removeFile(self.path)
    return true
  }
}

extension LogDirectory {
  /// Lets the log open without the first segments that it may have lost. Blocks.
  public func forgetFirstSegment(of partition: TopicPartition) throws(StorageError) {
    let file: FirstSegmentFile = FirstSegmentFile(directory: self.directory(of: partition), disk: self.disk)
    try onDisk { () throws(DiskError) in if try file.remove() { try self.disk.syncDirectory(file.directory) } }
  }
}

extension PartitionLog {
  /// Nil for a log that Kafka or Raft may shorten.
  var firstSegmentFile: FirstSegmentFile? {
    if self.store.format.keepsKafkaFormat || self.topicPartition.topic == TopicName.clusterMetadata { return nil }
    return FirstSegmentFile(directory: self.directory, disk: self.store.disk)
  }

  /// Removes a file that Kafka or an earlier release has not kept up to date.
  func notedFirstSegment() throws(StorageError) -> Offset? {
    if let file = self.firstSegmentFile, self.store.wasListingUnsynced { return try file.read() }
    try self.store.forgetFirstSegment(of: self.topicPartition)
    return nil
  }

  func noteFirstSegment() { try? self.firstSegmentFile?.write(self.segments.baseOffset) }
}
