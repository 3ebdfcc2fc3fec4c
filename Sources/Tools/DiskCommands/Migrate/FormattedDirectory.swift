import CommandSupport
import LogCore
import Model
import PosixDisk
import Storage

/// A log directory named on the command line.
struct FormattedDirectory {
  let identity: MetaProperties
  let contents: KafkaDirectory

  var path: String { self.contents.path }
  var hasMetadataLog: Bool { self.contents.partitions.contains { $0.topic == TopicName.clusterMetadata } }

  init(_ argument: String) throws {
    var path = argument
    while path.count > 1, path.last == "/" { path.removeLast() }
    guard Descriptor.isDirectory(path) else { throw CommandFailure("\(path) is not a directory") }
    guard let identity = try MetaProperties.read(in: path, on: PosixDisk()) else {
      throw CommandFailure("\(path) has no meta.properties: specify the directories of log.dirs and metadata.log.dir")
    }
    (self.identity, self.contents) = (identity, try KafkaDirectory(path, on: PosixDisk()))
  }
}
