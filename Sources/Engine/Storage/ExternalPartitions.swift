import Environment
import LogCore
import Model
import Synchronization

/// The partitions of a log directory whose directories are symbolic links or mount points.
///
/// Without its volume, such a directory is empty and looks like a log whose creation was interrupted. A file lists them, so that they stay
/// offline instead of starting again at offset 0. All methods block.
final class ExternalPartitions: Sendable {
  private let disk: any DiskPort
  private let names: DirectoryNames
  /// Held while the file is written.
  private let listed: Mutex<Set<TopicPartition>>

  init(_ names: DirectoryNames, on disk: any DiskPort) throws(DiskError) {
    let path = names.path + "/" + LogDirectoryFile.externalPartitions
    var listed: Set<TopicPartition> = []
    if try disk.kind(of: path) != nil, let text = try SmallFile.readText(path, on: disk) {
      listed = Set(LogDirectoryFile.partitions(in: text))
    }
    self.disk = disk
    self.names = names
    self.listed = Mutex(listed)
  }

  func contains(_ partition: TopicPartition) -> Bool { self.listed.withLock { $0.contains(partition) } }
  /// The log's files must be durable first.
  func insert(_ partition: TopicPartition) throws(StorageError) { try self.set(partition, isListed: true) }
  func forget(_ partition: TopicPartition) throws(StorageError) { try self.set(partition, isListed: false) }

  private func set(_ partition: TopicPartition, isListed: Bool) throws(StorageError) {
    try self.listed.withLock { listed throws(StorageError) in
      guard listed.contains(partition) != isListed else { return }
      let changed = listed.symmetricDifference([partition])
      let text = LogDirectoryFile.text(partitions: Array(changed))
      try onDisk { () throws(DiskError) in
        try SmallFile.replace(self.names.path + "/" + LogDirectoryFile.externalPartitions, with: text, on: self.disk)
        try self.names.sync()
      }
      listed = changed
    }
  }

  /// Returns how the partition's directory is attached, or throws if its log is on a volume that is absent.
  ///
  /// - Parameter hadRecords: covers a link that was made while the broker was stopped, and is not listed yet.
  func locate(_ partition: TopicPartition, hadRecords: Bool) throws(StorageError) -> Placement {
    let path = "\(self.names.path)/\(partition)"
    let placement = try onDisk { () throws(DiskError) in try self.disk.placement(of: path) }
    let isListed = self.contains(partition)
    guard placement != .plain || isListed else { return placement }
    guard try onDisk({ () throws(DiskError) in try self.disk.kind(of: path) }) != nil else {
      try Self.rejectBrokenLink(path, on: self.disk)
      return placement
    }
    guard isListed || hadRecords else { return placement }
    let entries = try onDisk { () throws(DiskError) in try self.disk.list(path) }
    if entries.contains(where: { LogFileName.parse($0.name) != nil || $0.name == LogFileName.partitionMetadata }) { return placement }
    var what = "it was a mount point or a symbolic link, and has no log now"
    if case .link(let target) = placement { what = "it is a symbolic link to \(target), which has no log" }
    throw .offline(path: path, reason: "\(what); \(StorageError.absentVolumeAdvice(path))")
  }

  /// For a path that was not found.
  static func rejectBrokenLink(_ path: String, on disk: any DiskPort) throws(StorageError) {
    if try onDisk({ () throws(DiskError) in try disk.placement(of: path) }) != .plain { throw .brokenLink(path, on: disk) }
  }
}

extension StorageError {
  static func brokenLink(_ path: String, on disk: any DiskPort) -> StorageError {
    var target = "a target"
    if case .link(let name)? = try? disk.placement(of: path) { target = name }
    return .offline(path: path, reason: "it is a symbolic link to \(target), which does not exist; \(self.absentVolumeAdvice(path))")
  }

  fileprivate static func absentVolumeAdvice(_ path: String) -> String {
    "mount the volume and restart the node, or remove \(path) to give up the records that it held"
  }
}
