import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import LogCore
import Model
import NIOCore
import Records

/// `apus log verify`
struct LogVerify: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "verify", abstract: "Verify the checksums and structure of a broker's files.",
    discussion: """
      Takes data directories, partition directories and files. Verifies batch checksums, offset order and index entries of plain and \
      sealed segments, and parses every checkpoint and snapshot. No file is modified, and the broker may be running. An incomplete batch \
      at the end of a log is not reported: it is a write in progress, or a torn write that the next start truncates. Records in \
      an object store are not verified.

      Example: apus log verify apus-data

      Exit codes: 0 all files are valid; 1 a file is corrupt or unreadable, and is listed; 64 usage error.
      """)

  @Argument(help: "Directories or files.") var paths: [String]
  @Flag(name: .long, help: "Print one JSON object per error, then a summary object.") var json = false

  func run() async throws {
    var output = DumpOutput(isJSON: self.json)
    output.isQuiet = true
    var check = FileCheck(of: self.paths)
    for path in self.paths {
      if Descriptor.isDirectory(path) || Descriptor.isRegularFile(path) {
        check.run(path, &output)
      } else {
        output.report(path, DumpFailure("no such file or directory, or no permission to reach it", kind: .unreadable))
      }
    }
    check.progress.clear()
    output.isQuiet = false
    let isSound = !output.hasFailed
    output.emit(
      "verified",
      [
        ("files", .integer(Int64(check.fileCount))), ("batches", .integer(Int64(check.batchCount))), ("bytes", .integer(check.byteCount)),
        ("sound", .bool(isSound)),
      ],
      text: "\(check.fileCount) files, \(check.batchCount) batches, \(check.byteCount) bytes: "
        + (isSound ? "all valid" : "verification FAILED"))
    output.flush()
    if !isSound { throw ExitCode.failure }
  }
}

/// Goes through files and says what is wrong with them.
struct FileCheck {
  private(set) var fileCount = 0
  private(set) var batchCount = 0
  /// Of the segments, without their compression.
  private(set) var byteCount: Int64 = 0
  private let totalCount: Int
  var progress = ProgressBar("files")

  init(of paths: [String]) { self.totalCount = StandardError.isTerminal ? paths.reduce(0) { $0 + Self.count($1) } : 0 }

  /// How many files there are to be checked.
  private static func count(_ path: String) -> Int {
    guard Descriptor.isDirectory(path) else { return 1 }
    return (Descriptor.names(in: path) ?? []).reduce(0) { count, name in
      if name == "." || name == ".." { return count }
      let inner = path + "/" + name
      return count + (Descriptor.isDirectory(inner) ? Self.count(inner) : Self.saysSomething(name) ? 1 : 0)
    }
  }

  mutating func run(_ path: String, _ output: inout DumpOutput) {
    guard Descriptor.isDirectory(path) else { return self.check(path, isLast: false, &output) }
    guard let names = Descriptor.names(in: path) else {
      return output.report(path, DumpFailure("the directory cannot be read", kind: .unreadable))
    }
    if names.contains(where: Self.isWriteAheadLog) {
      self.progress.clear()
      StandardError.line("Note: \(path) has a write-ahead log, which is not verified. After a crash, start the broker to replay it.")
    }
    let last = names.filter { LogFileName.parse($0).map { $0.kind == .log || $0.kind == .sealedLog } ?? false }.max()
    for name in names.sorted() where name != "." && name != ".." {
      let inner = path + "/" + name
      if Descriptor.isDirectory(inner) { self.run(inner, &output) } else if Self.saysSomething(name) {
        self.check(inner, isLast: name == last, &output)
      }
    }
  }

  /// What is left over, or says nothing that could be wrong.
  private static func saysSomething(_ name: String) -> Bool {
    if name == RemoteLogSummary.fileName { return true }
    let leftovers = [LogFileName.deletedSuffix, LogFileName.temporarySuffix, LogFileName.cleanedSuffix, SwapRecovery.suffix]
    if leftovers.contains(where: name.hasSuffix) || name == MigrationFile.adopted { return false }
    return ![LogDirectoryFile.lock, LogDirectoryFile.cleanShutdown, LogDirectoryFile.synced, LogFileName.quorumState].contains(name)
      && !name.hasSuffix(LogFileName.metadataDownloadSuffix) && !name.hasPrefix(Recording.filePrefix)
      // The write-ahead log, the directory roster and Apus's other files beside the partitions.
      && !name.hasPrefix("apus-")
  }

  private static func isWriteAheadLog(_ name: String) -> Bool {
    LogDirectoryFile.writeAheadLogs.contains(name) || name == LogDirectoryFile.pendingWriteAhead
  }

  private mutating func check(_ path: String, isLast: Bool, _ output: inout DumpOutput) {
    self.progress.show(self.fileCount, of: self.totalCount)
    self.fileCount += 1
    do throws(DumpFailure) {
      if let (base, kind) = LogFileName.parse(path.split(separator: "/").last.map(String.init) ?? ""), kind == .log || kind == .sealedLog {
        try self.check(segment: path, base, isSealed: kind == .sealedLog, isLast: isLast, &output)
      } else {
        try LogDump.dump(path, batchesOnly: true, metadata: false, to: &output)
      }
    } catch {
      output.report(path, error)
    }
  }

  private mutating func check(
    segment path: String, _ baseOffset: Offset, isSealed: Bool, isLast: Bool, _ output: inout DumpOutput
  ) throws(DumpFailure) {
    let indexPath = path.dropLast(isSealed ? LogFileName.Kind.sealedLog.rawValue.count : LogFileName.Kind.log.rawValue.count)
      + LogFileName.Kind.offsetIndex.rawValue
    // What the active segment's index lacks, or has too much after a crash, is made anew at a start.
    var index = isLast ? [] : try IndexDump.entries(of: String(indexPath), OffsetIndexEntry.self, baseOffset: baseOffset)[...]
    var reader = try BatchReader(path, isSealed: isSealed)
    var nextOffset = baseOffset
    // A batch that is not sound: of the last segment's end it may be that it is being written.
    var suspect: (position: Int64, reason: String)?
    while true {
      let next: (position: Int64, bytes: ByteBuffer)?
      do throws(DumpFailure) { next = try reader.next() } catch {
        if isLast, error.isTorn { return }
        throw error
      }
      if let found = suspect, next != nil || !isLast { output.corrupt(path, position: found.position, found.reason) }
      suspect = nil
      guard let (position, bytes) = next else { break }
      let batch: RecordBatchView
      do throws(RecordError) {
        batch = try RecordBatchView(frontOf: bytes)
        try batch.checkChecksum()
      } catch {
        suspect = (position, "\(error)")
        continue
      }
      if batch.header.baseOffset < nextOffset {
        output.corrupt(path, position: position, "the batch begins at offset \(batch.header.baseOffset), before next offset \(nextOffset)")
      }
      while let entry = index.first, entry.position <= position {
        index.removeFirst()
        if entry.position != position || !(batch.header.baseOffset...batch.header.lastOffset).contains(entry.offset) {
          output.corrupt(String(indexPath), position: nil, "indexed offset \(entry.offset) is not at position \(entry.position)")
        }
      }
      nextOffset = batch.header.nextOffset
      self.batchCount += 1
      self.byteCount += Int64(bytes.readableBytes)
    }
    if let entry = index.first {
      output.corrupt(String(indexPath), position: nil, "indexed offset \(entry.offset) at position \(entry.position) is past the end")
    }
  }
}
