import LogCore
import VirtualWorld

/// What Kafka's log loader requires of a partition directory.
enum KafkaLoadCheck {
  /// The first file that makes Kafka fail, or whose records it would miss.
  static func unreadableFile(in directory: String, on disk: FaultyDisk) -> String? {
    disk.names(in: directory).first { name in
      let text = { String(decoding: disk.contents(of: directory + "/" + name) ?? [], as: UTF8.self) }
      if name.hasSuffix(".swap") || name.hasSuffix(".cleaned") { return Int64(name.prefix { $0 != "." }) == nil }
      if name == LogFileName.partitionMetadata { return PartitionMetadataFile.topicID(of: text()) == nil }
      if name == LogFileName.leaderEpochCheckpoint { return LeaderEpochCache(checkpointText: text()) == nil }
      return name.hasSuffix(".zst")
    }
  }
}
