import ArgumentParser
import ClusterAdmin
import CommandSupport
import LogCore

/// `apus log`: looks at a broker's files.
struct LogCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "log", abstract: "Inspect a broker's log files, or rewrite them while the broker is stopped.",
    subcommands: [LogDump.self, LogVerify.self, LogSeal.self, LogCompact.self])
}

/// `apus log dump`
struct LogDump: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "dump",
    abstract: "Print the contents of segments, indexes, the metadata log, checkpoints and snapshots.",
    discussion: """
      The file name determines the file type: .log, .log.zst, .index, .timeindex, .txnindex, .snapshot, .checkpoint, \
      leader-epoch-checkpoint, the offset checkpoints, partition.metadata, meta.properties, apus-remote-log. Records of the metadata log \
      (a directory named __cluster_metadata-0) are decoded. No file is modified.

      All checksums are verified. Corruption is reported with its position and cause on both stdout and stderr. Unreadable and \
      unrecognized files are reported the same way, and the remaining files are still dumped.

      Exit codes: 0 all files are valid; 1 a file is corrupt or unreadable; 64 usage error, or an unrecognized file and no other error.
      """)

  @Argument(help: "Files to dump.") var files: [String]
  @Flag(name: .long, help: "Print one JSON object per line.") var json = false
  @Flag(name: .long, help: "Print only batch headers, not records.") var batchesOnly = false
  @Flag(name: .long, help: "Decode records as cluster metadata, regardless of the directory name.") var metadata = false

  func run() async throws {
    var output = DumpOutput(isJSON: self.json)
    for (index, path) in self.files.enumerated() {
      if index > 0 { output.separate() }
      do throws(DumpFailure) {
        try self.dump(path, to: &output)
      } catch {
        output.report(path, error)
      }
    }
    output.flush()
    if output.hasFailed { throw ExitCode.failure }
    if output.hasUnknown { throw ExitCode.validationFailure }
  }

  private func dump(_ path: String, to output: inout DumpOutput) throws(DumpFailure) {
    try Self.dump(path, batchesOnly: self.batchesOnly, metadata: self.metadata, to: &output)
  }

  static func dump(_ path: String, batchesOnly: Bool, metadata: Bool, to output: inout DumpOutput) throws(DumpFailure) {
    let parts = path.split(separator: "/")
    guard var name = parts.last.map(String.init) else { throw DumpFailure("'\(path)' is not a file path", kind: .unknown) }
    for suffix in [LogFileName.deletedSuffix, LogFileName.temporarySuffix] where name.hasSuffix(suffix) { name.removeLast(suffix.count) }
    let isMetadata = metadata || parts.dropLast().last?.hasPrefix("__cluster_metadata-") == true
    output.begin(path)
    if let (offset, kind) = LogFileName.parse(name) {
      switch kind {
      case .log, .sealedLog:
        try SegmentDump(path: path, isMetadata: isMetadata, batchesOnly: batchesOnly, isSealed: kind == .sealedLog).run(&output)
      case .offsetIndex: try IndexDump.offsets(path, baseOffset: offset, &output)
      case .timeIndex: try IndexDump.times(path, baseOffset: offset, &output)
      case .transactionIndex: try IndexDump.transactions(path, &output)
      case .producerSnapshot: try SmallFileDump.producers(path, &output)
      }
      return
    }
    switch name {
    case _ where name.hasSuffix(".log"): try SegmentDump(path: path, isMetadata: isMetadata, batchesOnly: batchesOnly).run(&output)
    // A snapshot of the metadata log (KIP-630) has a segment's form.
    case _ where name.hasSuffix(".checkpoint"): try SegmentDump(path: path, isMetadata: true, batchesOnly: batchesOnly).run(&output)
    case LogFileName.leaderEpochCheckpoint: try SmallFileDump.leaderEpochs(path, &output)
    case LogDirectoryFile.recoveryPoints, LogDirectoryFile.logStartOffsets, LogDirectoryFile.highWatermarks,
      LogDirectoryFile.compactedEnds, LogDirectoryFile.gapsEnds, LogDirectoryFile.removedTombstones:
      try SmallFileDump.offsets(path, &output)
    case LogDirectoryFile.logStartCopy, LogDirectoryFile.tombstonesCopy: try SmallFileDump.offsets(path, hasTopicIDs: true, &output)
    case RemoteLogSummary.fileName: try SmallFileDump.remoteLog(path, &output)
    case LogFileName.partitionMetadata: try SmallFileDump.partitionMetadata(path, &output)
    case LogDirectoryFile.metaProperties: try SmallFileDump.properties(path, &output)
    default:
      if Descriptor.isDirectory(path) { throw DumpFailure("the path is a directory: specify the files in it", kind: .unknown) }
      throw DumpFailure("'\(name)' is not a recognized log file name; see --help for the supported types", kind: .unknown)
    }
  }
}
