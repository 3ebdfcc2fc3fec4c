import Base
import Environment
import LogCore
import Model
import Synchronization

/// Lists the logs that have synced records but no checkpointed high watermark yet. Without it, such a log would pass for one that was never
/// created if its files were moved away, and its offsets would be given out again.
///
/// Invariant: a listed log's directory and first segment are durable. So adding a line needs no sync, and may fail.
final class NewLogsFile: Sendable {
  private struct State {
    var logs: [TopicPartition: (topicID: KafkaUUID, endOffset: Offset)] = [:]
    /// The file may have lines that `logs` lacks.
    var isOutdated: Bool = false
  }

  private let disk: any DiskPort
  private let names: DirectoryNames
  private let state: Mutex<State>
  /// Held while the file is written.
  private let writing: Mutex<Void> = Mutex(())

  private var path: String { self.names.path + "/" + LogDirectoryFile.newLogs }

  init(_ names: DirectoryNames, on disk: any DiskPort) throws(DiskError) {
    let text: String? = try SmallFile.readText(names.path + "/" + LogDirectoryFile.newLogs, on: disk)
    var state: State = State(isOutdated: text != nil)
    for line in (text ?? "").split(whereSeparator: \.isNewline) {
      let fields: [Substring] = line.split { $0.isWhitespace || $0 == "\u{FEFF}" }
      // A power loss can tear a line.
      guard fields.count == 3, let partition = LogFileName.partition(ofDirectory: String(fields[0])), let topicID = KafkaUUID(fields[1]),
        let end = Int64(fields[2])
      else { continue }
      state.logs[partition] = (topicID, Offset(end))
    }
    self.disk = disk
    self.names = names
    self.state = Mutex(state)
  }

  var partitions: [TopicPartition] { self.state.withLock { Array($0.logs.keys) }.ordered() }

  /// Where the log's first synced records ended. Zero if it is not listed.
  func endOffset(of partition: TopicPartition, topicID: KafkaUUID?) -> Offset {
    self.state.withLock { $0.logs[partition].flatMap { $0.topicID == topicID ? $0.endOffset : nil } ?? .zero }
  }

  /// Blocks.
  func add(_ partition: TopicPartition, topicID: KafkaUUID, endOffset: Offset) {
    self.writing.withLock { _ in
      let isListed: Bool = self.state.withLock { $0.logs.updateValue((topicID, endOffset), forKey: partition)?.topicID == topicID }
      guard !isListed, let file = try? self.disk.open(self.path, .create) else { return }
      try? SmallFile.write(Array(Self.line(partition, topicID, endOffset).utf8), to: file, at: file.byteCount())
    }
  }

  /// Returns whether a `write` has to follow.
  func remove(_ partition: TopicPartition) -> Bool {
    self.state.withLock { state in
      guard state.logs.removeValue(forKey: partition) != nil else { return false }
      state.isOutdated = true
      return true
    }
  }

  /// Durable with the next `write`.
  func removeAll(where isUnneeded: (TopicPartition) -> Bool) {
    for partition in self.partitions where isUnneeded(partition) { _ = self.remove(partition) }
  }

  /// Makes removals durable. Blocks.
  func write() throws(DiskError) {
    try self.writing.withLock { _ throws(DiskError) in
      let old: State = self.state.withLock { state in
        defer { state.isOutdated = false }
        return state
      }
      guard old.isOutdated else { return }
      let lines: [String] = old.logs.map { Self.line($0, $1.topicID, $1.endOffset) }.ordered()
      do throws(DiskError) {
        if lines.isEmpty {
          _ = try SmallFile.remove(self.path, on: self.disk)
        } else {
          try SmallFile.replace(self.path, with: lines.joined(), on: self.disk)
        }
        try self.names.sync()
      } catch {
        self.state.withLock { $0.isOutdated = true }
        throw error
      }
    }
  }

  /// It begins with the line break, in case the previous line is torn.
  private static func line(_ partition: TopicPartition, _ topicID: KafkaUUID, _ endOffset: Offset) -> String {
    "\n\(partition) \(topicID) \(endOffset.rawValue)"
  }
}
