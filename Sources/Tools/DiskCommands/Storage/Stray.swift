import LogCore
import Model
import PosixDisk
import Storage

/// A stray partition directory, and the partition that its records would go to.
struct Stray {
  typealias Target = StrayRestoration.Target

  let logDirectory: String
  let name: String
  /// The topic's name is from the metadata if that knows the ID. A long name in the directory's own is truncated.
  let partition: TopicPartition
  let topicID: KafkaUUID?
  /// Nil if the metadata has no such partition.
  var target: Target?

  var path: String { self.logDirectory + "/" + self.name }
}

/// What examining a stray found.
struct StrayReport {
  let stray: Stray
  var state: StrayState = .unreadable
  var log: StoredLog?
  var current: StoredLog?
  var replicas: [NodeID] = []
  /// The ID of the log directory that has the current log, if it was not specified.
  var missingDirectory: KafkaUUID?
  var failure: String?

  /// What the state means for this stray, and what to do.
  var advice: String {
    let copy = "create a topic with one replica on this broker and retention.ms=-1, and restore the stray with --stray and --topic"
    switch self.state {
    case .empty: return "it has no records; it can be deleted"
    case .duplicate: return "the current log has all of its records; it can be deleted"
    case .unrelated: return "it has files that no broker wrote, and no records to restore"
    case .damaged: return "the current log has all of its readable records; the rest is corrupt"
    case .restorable: return "it has records or offsets that the current log lacks; stop the node and run `apus storage restore`"
    case .unreadable: return self.failure ?? "it cannot be read"
    case .unknownTopic:
      if self.stray.partition.topic == TopicName.clusterMetadata { return "it is a metadata log, which this command does not restore" }
      return "the metadata has no such partition; to read its records, \(copy)"
    case .replicated:
      let replicas = self.replicas.map { "\($0)" }.joined(separator: ",")
      return "the partition has replicas on brokers \(replicas), which would truncate a restored log or diverge from it. "
        + "If they lack its records, reassign the partition to this broker alone, restore it and add the replicas again; or \(copy)"
    case .conflict:
      let choice = "--stray with --replace serves the stray and keeps the current log as a new stray"
      if let id = self.missingDirectory {
        return "the current log is in the log directory with directory.id=\(id), which was not specified. Add it; if it is lost, \(choice)"
      }
      return "the current log (\(Self.offsets(of: self.current))) has other records or later offsets. \(choice). "
        + "To serve both, \(copy)"
    }
  }

  static func offsets(of log: StoredLog?) -> String {
    guard let log else { return "no records" }
    guard let start = log.startOffset else { return "no records, end offset \(log.endOffset)" }
    return "offsets \(start) to \(log.endOffset + -1)"
  }
}
