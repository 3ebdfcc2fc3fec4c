import Base
import Environment
import LogCore
import Model

/// Copies a partition into another log directory while it is written to, and then the little that is left once it is closed.
///
/// ```
/// lane: copyClosed() until nothing is left    owner: closes the log    lane: finish()
/// ```
/// Until `finish` has returned the partition lies where it lay; what was copied by then has a name that the next start removes.
public struct PartitionCopy: Sendable {
  private static var chunkByteCount: Int { 1 << 20 }
  public let partition: TopicPartition
  private let source: LogDirectory
  private let target: LogDirectory
  private let path: String

  /// - Parameter id: makes the name of the copy unique.
  public init(of partition: TopicPartition, from source: LogDirectory, to target: LogDirectory, id: KafkaUUID) {
    (self.partition, self.source, self.target) = (partition, source, target)
    self.path = target.path + "/" + LogFileName.futureDirectory(partition, id: id)
  }

  /// Copies the next file of a segment below `activeOffset` that is not there yet. Blocks. Returns its size; nil: there is none.
  public func copyClosed(below activeOffset: Offset) throws(StorageError) -> Int64? {
    try onDisk { () throws(DiskError) in try self.copyNext(below: activeOffset) }
  }

  private func copyNext(below activeOffset: Offset) throws(DiskError) -> Int64? {
    let from = self.source.directory(of: self.partition)
    if try self.target.disk.kind(of: self.path) == nil {
      // The move would fail at its end, when the old directory cannot be renamed.
      if try self.source.disk.placement(of: from) == .mountPoint { throw DiskError(.mountPoint, operation: "move", path: from) }
      try self.target.disk.createDirectory(self.path)
    }
    let copied = Set(try self.target.disk.list(self.path).map { $0.name })
    let names = try self.source.disk.list(from).map { $0.name }.ordered()
    for name in names where !copied.contains(name) {
      guard let (offset, kind) = LogFileName.parse(name), offset < activeOffset, kind != .producerSnapshot else { continue }
      do throws(DiskError) { return try self.copy(name) } catch {
        // Retention has taken it meanwhile.
        if error.kind != .notFound { throw error }
      }
    }
    return nil
  }

  private func copy(_ name: String) throws(DiskError) -> Int64 {
    let sourcePath = self.source.directory(of: self.partition) + "/" + name
    let modificationTime = try self.source.disk.status(of: sourcePath).modificationTime
    let source = try self.source.disk.open(sourcePath, .read)
    let temporary = self.path + "/" + name + LogFileName.temporarySuffix
    let target = try self.target.disk.open(temporary, .create)
    try target.truncate(to: 0)
    var position: Int64 = 0
    while true {
      let bytes = try SmallFile.bytes(of: source, at: position, count: Self.chunkByteCount)
      if bytes.isEmpty { break }
      try SmallFile.write(bytes, to: target, at: position)
      position += Int64(bytes.count)
    }
    if let modificationTime { target.setModificationTime(modificationTime) }
    try target.sync()
    try self.target.disk.rename(temporary, to: self.path + "/" + name)
    return position
  }

  /// Copies what is missing or has changed, now that the log is closed, and puts the copy in its place, durably. The old directory is to be
  /// removed then. Blocks.
  /// Nothing may have been cut from the log since the copy was begun.
  public func finish() throws(StorageError) {
    // The replica may have been there a moment ago.
    try self.target.settleWriteAhead(of: self.partition)
    try onDisk { () throws(DiskError) in
      if try self.target.disk.kind(of: self.path) == nil { try self.target.disk.createDirectory(self.path) }
      let from = self.source.directory(of: self.partition)
      let all = try self.source.disk.list(from).map { $0.name }
      let names = Set(all.filter { !$0.hasSuffix(LogFileName.deletedSuffix) && $0 != "lost+found" })
      for name in try self.target.disk.list(self.path).map({ $0.name }) where !names.contains(name) {
        try self.target.disk.removeFile(self.path + "/" + name)
      }
      for name in names.ordered() {
        let copy = self.path + "/" + name
        // A closed segment's files do not change, and only a cut makes others of the same name.
        if LogFileName.parse(name) != nil, try self.target.disk.kind(of: copy) != nil,
          try self.target.disk.byteCount(of: copy) == self.source.disk.byteCount(of: from + "/" + name)
        {
          continue
        }
        _ = try self.copy(name)
      }
      try self.target.disk.syncDirectory(self.path)
    }
    // Of a log that is not there yet they say nothing wrong, and it must not be there without them.
    try self.target.checkpoints.adopt(self.partition, from: self.source.checkpoints)
    try onDisk { () throws(DiskError) in
      let place = self.target.directory(of: self.partition)
      try self.target.disk.rename(self.path, to: place)
      do throws(DiskError) { try self.target.syncNames() } catch {
        // The log goes on where it was, and a copy that stands here would soon be an old one.
        try self.target.disk.rename(place, to: self.path)
        throw error
      }
    }
  }

  /// Takes back what `finish` did: the log goes on where it was. Blocks.
  public func withdraw() throws(StorageError) {
    try onDisk { () throws(DiskError) in try self.target.disk.rename(self.target.directory(of: self.partition), to: self.path) }
  }

  /// Removes what was copied. Blocks.
  public func abandon() throws(DiskError) {
    if try self.target.disk.kind(of: self.path) != nil { try self.target.disk.removeTree(self.path) }
    // They would apply to the log if an operator moved it here.
    if self.target.checkpoints.lists(self.partition), try self.target.disk.kind(of: self.target.directory(of: self.partition)) == nil {
      try? self.target.checkpoints.forget(self.partition)
    }
  }
}
