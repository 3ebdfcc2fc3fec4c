import Environment
import LogCore
import Model

/// Tells segments that were lost from those that retention has deleted. The checkpoint of the log start offset follows a deletion later.
///
/// Invariant: while the file exists, the log has deleted no segment at or after its offset. So a write needs no sync, and may fail.
struct FirstSegmentFile: Sendable {
  let directory: String
  private let store: LogDirectory

  /// Nil for a log that Kafka or Raft may shorten.
  static func kept(for partition: TopicPartition, in store: LogDirectory) -> FirstSegmentFile? {
    store.format.keepsKafkaFormat || partition.topic == TopicName.clusterMetadata ? nil : FirstSegmentFile(of: partition, in: store)
  }

  init(of partition: TopicPartition, in store: LogDirectory) { (self.directory, self.store) = (store.directory(of: partition), store) }

  var disk: any DiskPort { self.store.disk }
  private var path: String { self.directory + "/" + LogFileName.firstSegment }

  /// Nil if it is absent, or a power loss has torn it. Removes a file that Kafka or an earlier release has not kept up to date.
  static func read(of partition: TopicPartition, in store: LogDirectory) throws(StorageError) -> Offset? {
    guard let file = Self.kept(for: partition, in: store), store.wasListingUnsynced else {
      try store.forgetFirstSegment(of: partition)
      return nil
    }
    let text: String? = try onDisk { () throws(DiskError) in try SmallFile.readText(file.path, on: file.disk) }
    guard let text, text.last?.isNewline == true else { return nil }
    return Int64(text.dropLast()).map { Offset($0) }
  }

  func write(_ baseOffset: Offset) {
    try? SmallFile.replace(self.path, with: Array("\(baseOffset.rawValue)\n".utf8), on: self.disk, synced: false)
  }

  /// For a roll, which must not wait for a rename. A file that exists is up to date.
  func create(_ baseOffset: Offset) {
    try? SmallFile.write(Array("\(baseOffset.rawValue)\n".utf8), to: self.disk.open(self.path, .createNew), at: 0)
  }

  /// The directory must be synced before a segment is deleted. Returns whether there was a file.
  @discardableResult func remove() throws(DiskError) -> Bool { try SmallFile.remove(self.path, on: self.disk) }
}

extension LogDirectory {
  /// Lets the log open without the segments that it may have lost. Blocks.
  public func forgetFirstSegment(of partition: TopicPartition) throws(StorageError) {
    let file: FirstSegmentFile = FirstSegmentFile(of: partition, in: self)
    try onDisk { () throws(DiskError) in
      let removed: [Bool] = [try SegmentListFile(of: partition, in: self).remove(), try file.remove()]
      if removed.contains(true) { try self.disk.syncDirectory(file.directory) }
    }
  }
}
