import Environment
import LogCore
import Model
import Storage
import Synchronization

/// The strays and deleted logs of one log directory.
///
/// Checkpoints have no topic IDs. Those of a missing log are taken for an earlier topic's if that has left such a directory. So the
/// directory is marked as soon as a later topic has a log here.
final class LeftoverLogs: Sendable {
  private let disk: any DiskPort
  /// By partition name.
  private let unmarked: Mutex<[String: [String]]> = Mutex([:])

  init(disk: any DiskPort) { self.disk = disk }

  func add(_ path: String) { self.unmarked.withLock { $0[Self.partitionName(in: path), default: []].append(path) } }

  func remove(_ path: String) {
    let name: String = Self.partitionName(in: path)
    self.unmarked.withLock { paths in
      paths[name]?.removeAll { $0 == path }
      if paths[name]?.isEmpty == true { paths[name] = nil }
    }
  }

  /// Whether what `store` remembers of the partition may be an earlier topic's. Blocks.
  func mayExplainCheckpoints(of name: TopicPartition, _ topicID: KafkaUUID, in store: LogDirectory) -> Bool {
    !store.namesTopic(topicID, of: name) && !self.predecessors(of: name, topicID).isEmpty
  }

  /// Those that the partition's checkpoints may belong to. Blocks.
  private func predecessors(of name: TopicPartition, _ topicID: KafkaUUID) -> [String] {
    self.unmarked.withLock { $0.isEmpty ? [] : $0["\(name)"] ?? [] }.filter { path in
      self.mayBeOfOtherTopic(path, than: topicID) && (try? self.disk.kind(of: Self.marker(in: path))) == nil
    }
  }

  /// A log has its topic ID before it has checkpoints, so a stray without one is what a move has left behind.
  private func mayBeOfOtherTopic(_ path: String, than topicID: KafkaUUID) -> Bool {
    do throws(DiskError) {
      let text: String? = try SmallFile.readText("\(path)/\(LogFileName.partitionMetadata)", on: self.disk)
      return text.map { PartitionMetadataFile.topicID(of: $0) != topicID } ?? (LogFileName.partition(ofDeletedDirectory: path) != nil)
    } catch { return true }
  }

  /// Blocks. A failure must not keep the log offline, and the next start tries again.
  func markPredecessors(of name: TopicPartition, _ topicID: KafkaUUID) {
    for path in self.predecessors(of: name, topicID) {
      // The lock keeps the marker out of a directory that is being removed.
      self.unmarked.withLock { paths in
        if paths["\(name)"]?.contains(path) == true { _ = try? self.disk.open(Self.marker(in: path), .create) }
      }
      // A deleted log is gone in a minute, and a sync for each would slow down a topic's creation.
      if LogFileName.partition(ofDeletedDirectory: path) == nil { try? self.disk.syncDirectory(path) }
    }
  }

  private static func marker(in path: String) -> String { "\(path)/\(LogFileName.replacedMarker)" }

  /// `orders-0` for `/data/orders-0.<id>-delete`.
  private static func partitionName(in path: String) -> String {
    let name: Substring = path.split(separator: "/").last ?? ""
    return String(name[..<(name.lastIndex(of: ".") ?? name.endIndex)])
  }
}
