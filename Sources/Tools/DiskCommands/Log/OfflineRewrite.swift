import ArgumentParser
import ClusterAdmin
import CommandSupport
import Environment
import KafkaClient
import LogCore
import Model
import PosixDisk
import Storage

/// `apus log seal`
struct LogSeal: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "seal", abstract: "Compress closed segments with zstd offline. A running broker does this in the background.",
    discussion: """
      Takes partition directories (DATA/TOPIC-PARTITION) of a stopped broker. Topic configs come from the broker's metadata log; --config \
      overrides them. The active segment and segments that would not shrink are skipped.

      Example: apus log seal apus-data/orders-0 --config segment.zstd.level=9

      Exit codes: 0 success; 1 failure, with no data lost; 64 usage error.
      """)

  @OptionGroup var options: OfflineOptions

  func run() async throws {
    try self.options.run { log, committedEnd, now throws in
      var (count, before, after) = (0, Int64(0), Int64(0))
      while let base = log.sealingCandidate(highWatermark: committedEnd, now: now), let rewrite = try log.beginSealing(base, now: now),
        case .sealed(let report) = try log.complete(rewrite)
      {
        guard let stored = report.storedByteCount else { continue }
        (count, before, after) = (count + 1, before + report.byteCount, after + stored)
      }
      return "\(count) segments sealed, \(before) bytes compressed to \(after)"
    }
  }
}

/// `apus log compact`
struct LogCompact: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "compact", abstract: "Compact a log with cleanup.policy=compact offline, regardless of its dirty ratio.",
    discussion: """
      Takes partition directories (DATA/TOPIC-PARTITION) of a stopped broker. Topic configs come from the broker's metadata log; --config \
      overrides them. A topic without cleanup.policy=compact is rejected. The active segment is skipped.

      The defaults in the broker's configuration file are not read. In a cluster of several nodes, its metadata log may be outdated too. \
      There, you must pass the values that `apus topic config` shows for cleanup.policy, min.compaction.lag.ms and delete.retention.ms.

      Example: apus log compact apus-data/accounts-0

      Exit codes: 0 success; 1 failure, with no data lost; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("Memory for the offset map. If it fills up, compaction takes several passes.", valueName: "size"))
  var memory: ByteCountArgument = ByteCountArgument(128 << 20)
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var options: OfflineOptions

  func validate() throws {
    if self.memory.byteCount < 1 << 20 { throw ValidationError("--memory must be at least 1MiB.") }
  }

  func run() async throws {
    try self.confirmation.ask("Compact these logs? Older records of each key are deleted.", details: self.options.directories)
    try self.options.run(compacts: true) { log, committedEnd, now throws in
      guard !log.hasRemoteRecords else {
        throw CommandFailure("some records are only in the object store, and compaction could bring back the keys that they have")
      }
      var (read, written) = (Int64(0), Int64(0))
      var end = Offset(-1)
      while let candidate = try log.compactionCandidate(highWatermark: committedEnd, now: now), candidate.firstDirtyOffset > end,
        let rewrite = try log.beginCompaction(candidate, memory: self.memory.byteCount, loadFactor: 0.9, now: now),
        case .compacted(let report) = try log.complete(rewrite)
      {
        end = candidate.firstDirtyOffset
        read += report.readRecordCount
        written += report.writtenRecordCount
      }
      return "\(written) of \(read) records kept"
    }
  }
}

/// What works on a partition's log while no broker does.
struct OfflineOptions: ParsableArguments {
  @Argument(help: "Partition directories.") var directories: [String]
  @Option(
    name: [.long, .customLong("set")], parsing: .singleValue,
    help: ArgumentHelp("A topic config override; may be repeated.", valueName: "key=value"))
  var config: [PairArgument] = []

  /// Gets a log, the end of its committed records, and the time. Returns what to print.
  typealias Work = (inout PartitionLog, Offset, Timestamp) throws -> String

  /// Runs `body` on each log.
  func run(compacts: Bool = false, _ body: Work) throws {
    var hasFailed = false
    var bar = ProgressBar("logs")
    for (index, directory) in self.directories.enumerated() {
      bar.show(index, of: self.directories.count)
      let result = Result { try self.run(directory, compacts: compacts, body) }
      bar.clear()
      do {
        let text = try result.get()
        var output = StandardOutput()
        output.line("\(directory): \(text)")
      } catch {
        StandardError.line("Error: \(directory): \(error)")
        hasFailed = true
      }
    }
    if hasFailed { throw ExitCode.failure }
  }

  private func run(_ directory: String, compacts: Bool, _ body: Work) throws -> String {
    let parts = directory.split(separator: "/", omittingEmptySubsequences: false).filter { !$0.isEmpty || directory.hasPrefix("/") }
    guard let name = parts.last(where: { !$0.isEmpty }), let partition = LogFileName.partition(ofDirectory: String(name)),
      Descriptor.isDirectory(directory)
    else { throw CommandFailure("not a partition directory, such as apus-data/orders-0") }
    guard partition.topic != "__cluster_metadata" else { throw CommandFailure("the metadata log cannot be sealed or compacted") }
    let data = Self.parent(of: directory)
    if try MigrationMarkers(metadataLogDirectory: data, on: PosixDisk()).keepsKafkaFormat(data) {
      throw CommandFailure("\(data) must stay readable by Kafka: segments are rewritten offline only after `apus migrate finalize`")
    }
    var history = ClusterHistory()
    if Descriptor.isDirectory(data + "/__cluster_metadata-0") { try MetadataLogFiles(data).replay(into: &history) { _ in } }
    let configs: OfflineConfigs = try OfflineConfigs(of: partition, history: history, overrides: self.config)
    let config: LogConfig = compacts ? try configs.forCompaction() : try configs.forSealing()
    let store = try Self.open(data)
    // Also where something fails: the next start checks what there is, then.
    defer { store.unlock() }
    // Only the cluster metadata could rule that out, and it may be in another directory.
    store.noteKafkaOrigin()
    for notice in store.notices { StandardError.line("\(notice)") }
    if try MovedLog(partition, in: store, others: []).isUnsettled() {
      throw CommandFailure("\(data) has no checkpoints of this log, which may have been moved here; start and stop the broker first")
    }
    let now = Timestamp(WallClock.milliseconds())
    var report: RecoveryReport = RecoveryReport(topicPartition: partition, wasClean: true, recoveryPoint: .zero)
    // Otherwise it would overwrite the checkpoints from which the broker learns that records are missing.
    var log: PartitionLog = try PartitionLog.open(
      in: store, topicPartition: partition, config: config, now: now, mustBeComplete: true,
      start: history.isOfSingleNode ? .noted : .replicated, report: &report)
    for notice in report.notices { StandardError.line("\(notice)") }
    let highWatermark: Offset = min(store.checkpointedHighWatermark(of: partition) ?? .zero, log.logEndOffset)
    let committedEnd: Offset = history.isOfSingleNode ? log.logEndOffset : highWatermark
    let result = Result { try body(&log, committedEnd, now) }
    if case .failure(let error) = result, error is StorageError { throw error }
    try log.closeCleanly()
    try store.closeAfterCommand()
    return try result.get()
  }

  private static func parent(of directory: String) -> String {
    var path = directory[...]
    while path.count > 1, path.last == "/" { path.removeLast() }
    guard let slash = path.lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
  }

  private static func open(_ path: String) throws -> Storage.LogDirectory {
    let file = path + "/" + LogDirectoryFile.metaProperties
    let properties: MetaProperties
    do {
      let text = String(decoding: try Descriptor.readAll(file, byteCountMax: 1 << 20), as: UTF8.self)
      properties = try MetaProperties(text: text, newDirectoryID: .zero)
    } catch { throw CommandFailure("\(path) is not a broker data directory: \(file): \(error)") }
    var generator = SystemRandomNumberGenerator()
    do throws(StorageError) {
      return try Storage.LogDirectory.open(
        disk: PosixDisk(), path: path, nodeID: properties.nodeID, clusterID: properties.clusterID, newClusterID: properties.clusterID,
        generator: &generator)
    } catch {
      guard case .directoryInUse = error else { throw error }
      throw CommandFailure("\(path) is in use by a running broker, which does this in the background; stop the broker to do it offline")
    }
  }
}
