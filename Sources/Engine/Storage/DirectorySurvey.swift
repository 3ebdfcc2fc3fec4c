import Environment
import LogCore
import Model

extension DirectoryLayout.Directory {
  /// Looks at a log directory without changing it. A path that is no directory counts as empty; opening it reports the cause. Blocks.
  public init(_ path: String, on disk: any DiskPort) throws(StorageError) {
    self.init(path: path)
    self.mountPoint = disk.mountPoint(of: path)
    guard (try? disk.kind(of: path)) == .directory else { return }
    self.properties = try MetaProperties.read(in: path, on: disk)
    do throws(DiskError) {
      self.roster = try DirectoryRoster.read(in: path, on: disk)
      let metadataLog = "\(path)/\(TopicName.clusterMetadata)-0"
      if try disk.kind(of: metadataLog) == .directory {
        for file in try disk.list(metadataLog) where file.name.hasSuffix(".log") || file.name.hasSuffix(".checkpoint") {
          self.metadataByteCount += try disk.byteCount(of: "\(metadataLog)/\(file.name)")
        }
      }
      // A roster says the same, without a listing of every partition.
      guard self.roster == nil else { return }
      for entry in try disk.list(path) where entry.kind == .directory && !self.hasPartitions {
        guard let partition = LogFileName.partition(ofDirectory: entry.name), partition.topic != TopicName.clusterMetadata else { continue }
        self.hasPartitions = (try? disk.kind(of: "\(path)/\(entry.name)/\(LogFileName.partitionMetadata)")) != nil
      }
    } catch {
      throw .disk(error)
    }
  }
}

extension DirectoryRoster {
  /// Nil if the log directory has no valid roster. Blocks.
  public static func read(in path: String, on disk: any DiskPort) throws(DiskError) -> DirectoryRoster? {
    try SmallFile.readText("\(path)/\(Self.fileName)", on: disk).flatMap { DirectoryRoster(text: $0) }
  }

  /// Durable once the log directory is synced. Blocks.
  public func write(in path: String, on disk: any DiskPort) throws(DiskError) {
    try SmallFile.replace("\(path)/\(Self.fileName)", with: self.text, on: disk)
  }
}
