import Base
import Model

/// `partition.metadata` in a partition's directory: which topic, by id, the partition belongs to.
public enum PartitionMetadataFile {
  public static func text(topicID: KafkaUUID) -> String { "version: 0\ntopic_id: \(topicID)" }

  /// The topic id; nil if the text is not of version 0 with a valid id.
  public static func topicID(of text: String) -> KafkaUUID? {
    var (version, id): (Substring?, KafkaUUID?) = (nil, nil)
    for line in text.fields(separatedBy: "\n") {
      let words = line.fields(separatedBy: " ")
      guard words.count == 2 else { return nil }
      if words[0] == "version:" { version = words[1] } else if words[0] == "topic_id:" { id = KafkaUUID(words[1]) }
    }
    return version == "0" ? id : nil
  }

  /// Whether these are the first bytes of such a file and not all of it, or what a disk shows in their place: its writing was never
  /// finished. A file that was synced once and has changed since is something else.
  public static func isUnfinished(_ bytes: [UInt8]) -> Bool {
    let whole = Array(self.text(topicID: .zero).utf8)
    let written = bytes[..<(bytes.lastIndex { $0 != 0 }.map { $0 + 1 } ?? 0)]
    guard written.count < whole.count else { return false }
    let fixedCount = whole.count - KafkaUUID.zero.description.utf8.count
    let isID = written.dropFirst(fixedCount).allSatisfy { byte in
      let scalar = Unicode.Scalar(byte)
      return scalar.properties.isAlphabetic && scalar.isASCII || ("0"..."9").contains(scalar) || scalar == "-" || scalar == "_"
    }
    return written.prefix(fixedCount).elementsEqual(whole.prefix(min(fixedCount, written.count))) && isID
  }
}

/// `meta.properties` of a log directory: whose it is (KIP-631, KIP-858).
public struct MetaProperties: Hashable, Sendable {
  public var clusterID: String
  public var nodeID: NodeID
  public var directoryID: KafkaUUID

  public init(clusterID: String, nodeID: NodeID, directoryID: KafkaUUID) {
    (self.clusterID, self.nodeID, self.directoryID) = (clusterID, nodeID, directoryID)
  }

  public var text: String {
    "version=1\ncluster.id=\(self.clusterID)\nnode.id=\(self.nodeID)\ndirectory.id=\(self.directoryID)\n"
  }

  public enum ParseError: Error, Hashable, Sendable, CustomStringConvertible {
    case missing(String), invalid(String, String)
    public var description: String {
      switch self {
      case .missing(let key): "\(key) is missing"
      case .invalid(let key, let value): "\(key)=\(value) is not valid"
      }
    }
  }

  /// Reads a file in Java's properties format: `key=value` lines, `#` or `!` comments. Unknown keys are passed over. A file
  /// of Kafka's that has no directory id yet gets `newDirectoryID`.
  public init(text: String, newDirectoryID: KafkaUUID) throws(ParseError) {
    var values: [String: String] = [:]
    for line in text.split(whereSeparator: { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }) {
      let line = line.drop { $0 == " " || $0 == "\t" }
      guard let first = line.first, first != "#", first != "!", let equals = line.firstIndex(where: { $0 == "=" || $0 == ":" }) else {
        continue
      }
      values[Self.unescaped(line[..<equals])] = Self.unescaped(line[line.index(after: equals)...])
    }
    func value(_ key: String) throws(ParseError) -> String {
      guard let value = values[key] else { throw .missing(key) }
      return value
    }
    let version = try value("version")
    guard version == "1" else { throw .invalid("version", version) }
    self.clusterID = try value("cluster.id")
    let node = try value("node.id")
    guard let number = Int32(node), number >= 0 else { throw .invalid("node.id", node) }
    self.nodeID = NodeID(number)
    if let directory = values["directory.id"] {
      guard let id = KafkaUUID(directory) else { throw .invalid("directory.id", directory) }
      self.directoryID = id
    } else {
      self.directoryID = newDirectoryID
    }
  }

  private static func unescaped(_ text: Substring) -> String {
    var result = ""
    var escaped = false
    for character in text {
      if !escaped, character == "\\" { escaped = true; continue }
      result.append(character)
      escaped = false
    }
    while let last = result.last, last == " " || last == "\t" { result.removeLast() }
    return String(result.drop { $0 == " " || $0 == "\t" })
  }
}

/// The names of the files in a log directory besides the partitions.
public enum LogDirectoryFile {
  public static let lock = ".lock"
  public static let metaProperties = "meta.properties"
  public static let cleanShutdown = ".kafka_cleanshutdown"
  public static let recoveryPoints = "recovery-point-offset-checkpoint"
  public static let logStartOffsets = "log-start-offset-checkpoint"
  /// Not Kafka's: a copy of `logStartOffsets`.
  public static let logStartCopy: String = "apus-log-start-offsets"
  public static let highWatermarks = "replication-offset-checkpoint"
  public static let compactedEnds = "cleaner-offset-checkpoint"
  /// Not one of Kafka's: below which offsets a log may lack records because it was copied from one that was compacted.
  public static let gapsEnds = "gap-offset-checkpoint"
  /// Not Kafka's: the logs that were compacted, and below which offset tombstones or transaction markers were removed from each.
  public static let removedTombstones: String = "apus-tombstone-offset-checkpoint"
  /// Not Kafka's: a copy of `removedTombstones`.
  public static let tombstonesCopy: String = "apus-tombstone-offsets"
  /// Not Kafka's: the topics that `synced` does not cover, one ID per line.
  public static let unsyncedTopics: String = "apus-unsynced-topics"
  /// Not one of Kafka's: the broker epoch since which no record counted as written before it was synced.
  public static let synced = ".apus_synced"
  /// Not Kafka's: the write-ahead log. A clean shutdown removes both files.
  public static let writeAheadLogs = ["apus-0.wal", "apus-1.wal"]
  /// Not Kafka's: entries of the write-ahead log that a start could not write to their segments.
  public static let pendingWriteAhead = "apus-pending.wal"
  /// Not Kafka's: the partitions whose directories were symbolic links or mount points when they were last opened, one per line.
  public static let externalPartitions = "apus-external-partitions"
  /// Not Kafka's: the partitions whose logs `apus storage restore` is replacing, one per line.
  public static let restoring = "apus-restoring"
  /// Not Kafka's: the logs that have synced records but no checkpointed high watermark.
  public static let newLogs: String = "apus-new-logs"

  /// The text of a file that lists partitions.
  public static func text(partitions: [TopicPartition]) -> String { partitions.sorted().map { "\($0)\n" }.joined() }

  /// The partitions in such a text.
  public static func partitions(in text: String) -> [TopicPartition] {
    text.split { $0.isWhitespace || $0 == "\u{FEFF}" }.compactMap { LogFileName.partition(ofDirectory: String($0)) }
  }

  /// The text of `.apus_synced` where records may be durable only in the write-ahead log. A release that cannot replay that log finds no
  /// epoch in it, and so does not claim after a crash that its replicas are complete.
  public static func text(writeAheadEpoch: BrokerEpoch) -> String {
    #"{"version":1,"writeAheadEpoch":\#(writeAheadEpoch),"listsUnsynced":true}"#
  }

  /// Whether the broker that wrote this text of `.apus_synced` kept `unsyncedTopics` up to date.
  public static func listsUnsynced(_ text: String) -> Bool { text.firstRange(ofText: #""listsUnsynced""#) != nil }

  /// Whether a broker without a write-ahead log wrote this text of `.apus_synced`.
  public static func isWithoutWriteAhead(_ text: String) -> Bool { text.firstRange(ofText: #""brokerEpoch""#) != nil }

  /// The text of `.kafka_cleanshutdown` (KIP-966), the broker epoch that ended cleanly, and of `.apus_synced`.
  public static func text(brokerEpoch: BrokerEpoch) -> String { #"{"version":0,"brokerEpoch":\#(brokerEpoch)}"# }

  /// The broker epoch in such a text; nil if it has none.
  public static func brokerEpoch(of text: String) -> BrokerEpoch? {
    guard let key = text.firstRange(ofText: #""brokerEpoch""#) ?? text.firstRange(ofText: #""writeAheadEpoch""#) else { return nil }
    let rest = text[key...].drop { $0 == " " || $0 == ":" || $0 == "\n" }
    return Int64(rest.prefix { $0 == "-" || $0.isNumber }).map { BrokerEpoch($0) }
  }
}

extension String {
  /// The index after the first occurrence of `text`.
  fileprivate func firstRange(ofText text: String) -> String.Index? {
    var start = self.startIndex
    while start < self.endIndex {
      if self[start...].hasPrefix(text) { return self.index(start, offsetBy: text.count) }
      start = self.index(after: start)
    }
    return nil
  }
}
