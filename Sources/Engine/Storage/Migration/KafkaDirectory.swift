import Base
import Environment
import LogCore
import Model
import Synchronization

/// A read-only view of a log directory that Kafka may have written. All methods block.
public struct KafkaDirectory: Sendable {
  /// A start reads every header of a segment up to this size.
  private static var smallSegmentByteCount: Int64 { 4 << 20 }

  public let path: String
  /// The names of the subdirectories, in order.
  public let subdirectories: [String]
  /// Includes the metadata log.
  public let partitions: [TopicPartition]
  public let wasClosedCleanly: Bool
  let disk: any DiskPort
  private let recoveryPoints: [TopicPartition: Offset]

  public init(_ path: String, on disk: any DiskPort) throws(DiskError) {
    let entries = try disk.list(path)
    (self.path, self.disk) = (path, disk)
    self.subdirectories = entries.filter { $0.kind == .directory }.map { $0.name }.ordered()
    self.partitions = self.subdirectories.compactMap { LogFileName.partition(ofDirectory: $0) }
    self.wasClosedCleanly = entries.contains { $0.name == LogDirectoryFile.cleanShutdown }
    let text = try SmallFile.readText(path + "/" + LogDirectoryFile.recoveryPoints, on: disk)
    self.recoveryPoints = text.flatMap { CheckpointText.offsets(of: $0) } ?? [:]
  }

  /// The partitions that were being copied here from another log directory.
  public var futureReplicas: [(partition: TopicPartition, path: String)] {
    self.subdirectories.compactMap { name in
      guard name.hasSuffix(LogFileName.futureDirectorySuffix), LogFileName.isLeftoverDirectory(name), let dot = name.lastIndex(of: ".")
      else { return nil }
      return LogFileName.partition(ofDirectory: String(name[..<dot])).map { ($0, self.path + "/" + name) }
    }
  }

  /// Describes the future replicas whose source is in none of the log directories. Apus would delete them, and Kafka may promote them.
  public func orphanedFutureReplicas(among paths: [String]) -> [String] {
    self.futureReplicas.filter { future in !paths.contains { (try? self.disk.kind(of: "\($0)/\(future.partition)")) != nil } }
      .map { "\($0.path) is an unfinished move whose source is in none of the log directories. Let Kafka finish it, or remove it" }
  }

  /// From this offset on, the log may not have reached the disk. Nil after a clean shutdown.
  func unsyncedOffset(of partition: TopicPartition) -> Offset? {
    // Kafka's checkpoints and its clean shutdown file do not cover the metadata log.
    if partition.topic == TopicName.clusterMetadata { return .zero }
    return self.wasClosedCleanly ? nil : self.recoveryPoints[partition] ?? .zero
  }

  /// The segment files of a partition by ascending base offset, including complete swap files.
  public func segments(of partition: TopicPartition) throws(DiskError) -> [(baseOffset: Offset, path: String, isSealed: Bool)] {
    let directory = "\(self.path)/\(partition)"
    let names = try self.disk.list(directory).map { $0.name }
    let swaps = (SwapRecovery(names)?.segments ?? []).map { LogFileName.name($0, .log) + SwapRecovery.suffix }
    return names.ordered().compactMap { name in
      let final = swaps.contains(name) ? String(name.dropLast(SwapRecovery.suffix.count)) : name
      guard let (offset, kind) = LogFileName.parse(final), kind == .log || kind == .sealedLog else { return nil }
      return (offset, directory + "/" + name, kind == .sealedLog)
    }
  }

  /// Describes the last segment of a partition with data that Apus cannot read; nil if there is none.
  ///
  /// Unless `isThorough`, it reads only the ends of large synced segments: old formats are at the start of a log.
  public func unsupportedData(in partition: TopicPartition, isThorough: Bool) throws(DiskError) -> String? {
    var end = Offset(.max)
    for (base, path, isSealed) in try self.segments(of: partition).reversed() {
      defer { end = base }
      if isSealed { continue }
      let file: any DiskFile
      do throws(DiskError) { file = try self.disk.open(path, .read) } catch {
        // A running broker has deleted it.
        if error.kind == .notFound { continue }
        throw error
      }
      let isUnsynced = self.unsyncedOffset(of: partition).map { $0 < end } ?? false
      let byteCount = try file.byteCount()
      let readsAll = isThorough || isUnsynced || byteCount <= Self.smallSegmentByteCount || path.hasSuffix(SwapRecovery.suffix)
      var outline = try SegmentOutline(file, baseOffset: base, limit: readsAll ? .max : 1)
      if !readsAll, outline.unsupported == nil {
        let tail = try SegmentOutline(file, baseOffset: base, from: self.lastIndexedPosition(base, of: partition))
        // The index may be wrong, so only a walk from the start decides.
        if tail.position != byteCount { outline = try SegmentOutline(file, baseOffset: base) }
      }
      guard let what = outline.unsupported else { continue }
      let extent = end == Offset(.max) ? "the partition's records" : "the records below offset \(end)"
      return "\(path) has \(what) at byte \(outline.position), which Apus cannot read. "
        + "With Kafka, delete \(extent) or copy them to a new topic"
    }
    return nil
  }

  private func lastIndexedPosition(_ base: Offset, of partition: TopicPartition) -> Int64 {
    let size = OffsetIndexEntry.byteCount
    guard let file = try? self.disk.open("\(self.path)/\(partition)/\(LogFileName.name(base, .offsetIndex))", .read),
      let end = try? file.byteCount(), end >= size, let bytes = try? SmallFile.bytes(of: file, at: end - Int64(size), count: size),
      bytes.count == size
    else { return 0 }
    return max(OffsetIndexEntry(decoding: bytes, at: 0, baseOffset: .zero).position, 0)
  }

  /// Runs `body` for several partitions at a time, and throws the first error.
  public func forEachPartition(_ body: @Sendable (TopicPartition) throws(DiskError) -> Void) throws(DiskError) {
    let failure = Mutex<DiskError?>(nil)
    self.disk.forEach(below: self.partitions.count) { index in
      guard failure.withLock({ $0 == nil }) else { return }
      do throws(DiskError) { try body(self.partitions[index]) } catch { failure.withLock { $0 = $0 ?? error } }
    }
    if let error = failure.withLock({ $0 }) { throw error }
  }
}
