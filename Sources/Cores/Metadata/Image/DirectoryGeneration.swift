import Model

/// A counter that a broker raises in a log directory, and then reports. A directory with a lower one is an old copy.
public struct DirectoryGeneration: Sendable, Hashable {
  public var directory: KafkaUUID
  public var generation: Int64

  public init(_ directory: KafkaUUID, _ generation: Int64) { (self.directory, self.generation) = (directory, generation) }

  /// How many directories of a broker the controller remembers besides the registered ones.
  private static let formerCountMax: Int = 16

  /// The ID under which the controller registers an old copy of `directory`. Replicas assigned to the original are then offline.
  public static func idOfOldCopy(of directory: KafkaUUID, incarnation: KafkaUUID) -> KafkaUUID {
    KafkaUUID(high: directory.high ^ incarnation.high, low: directory.low ^ incarnation.low)
  }

  /// `stored` with the higher values of `reported`, the most recently reported last.
  static func merging(_ reported: [DirectoryGeneration], into stored: [DirectoryGeneration], keeping count: Int) -> [DirectoryGeneration] {
    var merged = stored
    for new in reported where new.generation > merged.generation(of: new.directory) {
      merged.removeAll { $0.directory == new.directory }
      merged.append(new)
    }
    return Array(merged.suffix(count + Self.formerCountMax))
  }
}

extension [DirectoryGeneration] {
  /// 0 if there is none.
  func generation(of directory: KafkaUUID) -> Int64 { self.first { $0.directory == directory }?.generation ?? 0 }
}

extension KafkaUUID {
  /// Kafka's directory ID for a replica whose log is lost (KIP-858).
  public static let lostDirectory: KafkaUUID = KafkaUUID(high: 0, low: 2)

  /// Kafka reserves the first hundred directory IDs: 0 is "migrating", 1 "unassigned" and 2 "lost".
  public var isReservedDirectory: Bool { self.high == 0 && self.low < 100 }

  /// Whether a replica assigned to this directory is within `directories`. An unknown directory counts as present.
  func isAmong(_ directories: [KafkaUUID]) -> Bool { self.isReservedDirectory ? self != .lostDirectory : directories.contains(self) }
}
