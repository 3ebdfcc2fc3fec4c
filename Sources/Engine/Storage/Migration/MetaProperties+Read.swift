import Environment
import LogCore
import Model

extension MetaProperties {
  /// Reads a log directory's identity without changing it. Nil if it is not formatted. A missing directory ID is zero. Blocks.
  public static func read(in path: String, on disk: any DiskPort) throws(StorageError) -> MetaProperties? {
    let file = path + "/" + LogDirectoryFile.metaProperties
    guard let text = try onDisk({ () throws(DiskError) in try SmallFile.readText(file, on: disk) }) else { return nil }
    do throws(ParseError) { return try MetaProperties(text: text, newDirectoryID: .zero) } catch {
      let advice = error == .invalid("version", "0") ? ": a ZooKeeper broker wrote it; migrate the cluster to KRaft with Kafka 3.9" : ""
      throw .invalidFile(path: file, reason: "\(error)\(advice)")
    }
  }
}
