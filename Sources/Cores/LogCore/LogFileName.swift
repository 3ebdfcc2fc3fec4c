import Model

/// The names of the files in a partition's directory and of the directory itself, as Kafka gives them.
public enum LogFileName {
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    case log = ".log"
    /// A log in zstd's seekable format: what any zstd tool makes of it is the `.log`.
    case sealedLog = ".log.zst"
    case offsetIndex = ".index"
    case timeIndex = ".timeindex"
    case transactionIndex = ".txnindex"
    case producerSnapshot = ".snapshot"
  }

  public static let leaderEpochCheckpoint = "leader-epoch-checkpoint"
  public static let partitionMetadata = "partition.metadata"
  /// Makes the next opening empty the log. What a crash leaves of a compacted log would otherwise pass for its intact beginning.
  public static let emptyingMarker: String = "apus-emptying"
  /// Where the emptied log starts; nil if it keeps its log start offset.
  public static func offset(inEmptyingMarker text: String) -> Offset? {
    Int64(text.prefix { !$0.isWhitespace }).flatMap { $0 < 0 ? nil : Offset($0) }
  }
  /// The log came from elsewhere, and does not have its checkpoints yet.
  public static let movedMarker: String = "apus-moved"
  /// Holds the base offset of the first segment.
  public static let firstSegment: String = "apus-first-segment"
  /// Names the segments and transaction indexes that are not empty.
  public static let segmentList: String = "apus-segments"
  /// Holds the offset up to which the segments are compacted.
  public static let compactedEnd: String = "apus-compacted"
  /// A download of the backup is replacing the log.
  public static let downloadMarker: String = "apus-downloading"
  /// In a stray or a deleted log: a later log has had its name, so the checkpoints of that name are not this one's.
  public static let replacedMarker: String = "apus-replaced"
  /// Added to a segment's file that is to be removed after a while.
  public static let deletedSuffix = ".deleted"
  /// Added to a partition's directory that is to be removed after a while.
  public static let deletedDirectorySuffix = "-delete"
  public static let strayDirectorySuffix = "-stray"
  /// Ends the name of a directory into which a partition is being copied from another log directory.
  public static let futureDirectorySuffix = "-future"
  public static let temporarySuffix = ".tmp"
  /// Added to the files of a segment that is written anew, until it takes the place of others.
  public static let cleanedSuffix = ".cleaned"
  /// Ends the name of a file that says which segments are being replaced, by one that is sealed or by one that is not.
  private static let replacementSuffix = ".swap"
  private static let sealedReplacementSuffix = ".zst.swap"

  /// Beside the metadata log: how the quorum stood, and its snapshots, whole and on their way.
  public static let quorumState = "quorum-state"
  public static let metadataSnapshotSuffix = ".checkpoint"
  public static let metadataDownloadSuffix = ".checkpoint.part"

  public static func isOfQuorum(_ name: String) -> Bool {
    name == self.quorumState || name.hasSuffix(self.metadataSnapshotSuffix) || name.hasSuffix(self.metadataDownloadSuffix)
  }

  private static let digitCount = 20

  /// `00000000000000000042.log`: twenty digits, so that names sort as offsets do.
  public static func name(_ offset: Offset, _ kind: Kind) -> String {
    self.digits(offset) + kind.rawValue
  }

  /// The parts of such a name, or nil if it is not one.
  public static func parse(_ name: String) -> (offset: Offset, kind: Kind)? {
    // By hand, for a start parses the names of hundreds of thousands of files.
    var (offset, count, isNumber) = (Int64(0), 0, true)
    for digit in name.utf8.prefix(self.digitCount) {
      let (tens, isTooMuch) = offset.multipliedReportingOverflow(by: 10)
      let (sum, isOneTooMuch) = tens.addingReportingOverflow(Int64(digit) - 0x30)
      isNumber = isNumber && (0x30...0x39).contains(digit) && !isTooMuch && !isOneTooMuch
      (offset, count) = (sum, count + 1)
    }
    guard isNumber, count == self.digitCount else { return nil }
    let suffixByteCount = name.utf8.count - self.digitCount
    return Kind.allCases.first { $0.rawValue.utf8.count == suffixByteCount && name.hasSuffix($0.rawValue) }.map { (Offset(offset), $0) }
  }

  /// `00000000000000000042-00000000000000000977.swap`: the segments of these offsets, the last exclusive, are being replaced by one.
  public static func replacementMarker(of offsets: Range<Offset>, isSealed: Bool) -> String {
    let suffix = isSealed ? self.sealedReplacementSuffix : self.replacementSuffix
    return "\(self.digits(offsets.lowerBound))-\(self.digits(offsets.upperBound))\(suffix)"
  }

  /// What such a name says, or nil if it is not one.
  public static func replacement(marker name: String) -> (offsets: Range<Offset>, isSealed: Bool)? {
    guard name.hasSuffix(self.replacementSuffix) else { return nil }
    let isSealed = name.hasSuffix(self.sealedReplacementSuffix)
    let suffix = isSealed ? self.sealedReplacementSuffix : self.replacementSuffix
    let numbers = name.dropLast(suffix.count).split(separator: "-").compactMap { Int64($0) }
    guard numbers.count == 2, numbers[0] < numbers[1] else { return nil }
    let range = Offset(numbers[0])..<Offset(numbers[1])
    return self.replacementMarker(of: range, isSealed: isSealed) == name ? (range, isSealed) : nil
  }

  private static func digits(_ offset: Offset) -> String {
    var (digits, rest) = ([UInt8](repeating: 0x30, count: self.digitCount), offset.rawValue)
    for index in digits.indices.reversed() where rest > 0 {
      digits[index] += UInt8(rest % 10)
      rest /= 10
    }
    return String(decoding: digits, as: UTF8.self)
  }

  /// The partition whose directory has this name, or nil: `<topic>-<partition>`, where the topic may contain dashes.
  public static func partition(ofDirectory name: String) -> TopicPartition? {
    guard let dash = name.lastIndex(of: "-") else { return nil }
    let (topic, number) = (name[..<dash], name[name.index(after: dash)...])
    guard self.isTopic(topic), let partition = Int32(number), partition >= 0, String(partition) == number else { return nil }
    return TopicPartition(String(topic), PartitionID(partition))
  }

  /// Whether Kafka would allow a topic of this name: 1 to 249 of `a-zA-Z0-9._-`, neither `.` nor `..`.
  private static func isTopic(_ name: Substring) -> Bool {
    let bytes = name.utf8
    guard (1...249).contains(bytes.count), name != ".", name != ".." else { return false }
    return bytes.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"): true
      case UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"): true
      default: false
      }
    }
  }

  /// The name of a partition's directory while it waits for its removal: `<topic>-<partition>.<32 hex digits>-delete`.
  /// A name longer than file systems allow (255 bytes) loses the end of its topic.
  public static func deletedDirectory(_ partition: TopicPartition, id: KafkaUUID) -> String {
    let suffix = "-\(partition.partition).\(Self.hex(id.high))\(Self.hex(id.low))\(self.deletedDirectorySuffix)"
    return partition.topic.prefix(255 - suffix.utf8.count) + suffix
  }

  /// The partition in the name or path of such a directory.
  public static func partition(ofDeletedDirectory path: String) -> TopicPartition? {
    guard path.hasSuffix(self.deletedDirectorySuffix), let name = path.split(separator: "/").last, let dot = name.lastIndex(of: ".") else {
      return nil
    }
    return self.partition(ofDirectory: String(name[..<dot]))
  }

  /// The name of a directory that is set aside, as it is no partition's of this broker: `<topic>-<partition>.<16 hex digits>-stray`.
  public static func strayDirectory(_ partition: TopicPartition, id: UInt64) -> String {
    let suffix = "-\(partition.partition).\(Self.hex(id))\(self.strayDirectorySuffix)"
    return partition.topic.prefix(255 - suffix.utf8.count) + suffix
  }

  /// The name under which a partition's directory is made in another log directory: `<topic>-<partition>.<32 hex digits>-future`.
  public static func futureDirectory(_ partition: TopicPartition, id: KafkaUUID) -> String {
    let suffix = "-\(partition.partition).\(Self.hex(id.high))\(Self.hex(id.low))\(self.futureDirectorySuffix)"
    return partition.topic.prefix(255 - suffix.utf8.count) + suffix
  }

  private static func hex(_ value: UInt64) -> String {
    let digits = String(value, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}
