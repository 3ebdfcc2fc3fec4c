import ArgumentParser
import CommandSupport
import Controller
import Environment
import KafkaClient
import LogCore
import Metadata
import Model
import PosixDisk
import Storage

/// `apus migrate export`
struct MigrateExport: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "export", abstract: "Make a stopped node's log directories readable by Kafka, in place.",
    discussion: """
      Checks the free space, decompresses sealed segments, replays the write-ahead log and removes Apus's own records from the \
      metadata log. If it is interrupted, run it again: Kafka does not start until it has completed. Apus can start at any point.

      Example: apus migrate export /var/lib/kafka/data

      Exit codes: 0 success; 1 failure, with no data lost; 64 usage error.
      """)

  @Argument(help: "All directories of one node's log.dirs and metadata.log.dir.") var directories: [String]
  @Option(name: .long, help: ArgumentHelp("Free space that must remain on each file system.", valueName: "size"))
  var reserve: ByteCountArgument = ByteCountArgument(64 << 20)

  func run() async throws {
    do { try self.export() } catch { throw CommandFailure(TerminalText.escaped("\(error)")) }
  }

  private func export() throws {
    let node = try ExportedNode(self.directories)
    var output = StandardOutput()
    if try node.isReadableByKafka() {
      return output.line("Node \(node.identity.nodeID) is already readable by Kafka; nothing was changed.")
    }
    let export = DirectoryExport(node.directories.map { $0.contents }, markers: node.markers, on: PosixDisk())
    var lines = [try self.unseal(node, export)]
    var (bar, done, generator) = (ProgressBar("partitions"), 0, SystemRandomNumberGenerator())
    defer { bar.clear() }
    let total = node.directories.reduce(0) { $0 + $1.contents.partitions.count }
    let now: Timestamp = Timestamp(WallClock.milliseconds())
    try export.finish(node.identity, now: now, generator: &generator, isAssigned: node.assignment()) { notices in
      for notice in notices { StandardError.notice(TerminalText.escaped("\(notice)")) }
      done += 1
      bar.show(done, of: total)
    } exportMetadata: {
      lines += try MetadataExport.run(logDirectory: node.metadataLogDirectory, on: PosixDisk())
    }
    bar.clear()
    lines += node.rejectedSettings
    lines += node.unknownDirectories.map { "Move \($0) away: Kafka does not start beside a directory that is not a partition." }
    for line in lines + ["Node \(node.identity.nodeID) is exported."] { output.line(TerminalText.escaped(line)) }
  }

  private func unseal(_ node: ExportedNode, _ export: DirectoryExport) throws -> String {
    let locks = try node.lock()
    defer { withExtendedLifetime(locks) {} }
    try node.checkCompleteness()
    let estimates = try node.directories.map { try export.estimate($0.contents) }
    try self.checkSpace(node.directories.map { $0.path }, estimates)
    let total = estimates.reduce(0) { $0 + $1.byteCount }
    var (bar, done) = (ProgressBar("MiB"), 0)
    defer { bar.clear() }
    try export.unseal { byteCount in
      done += byteCount
      bar.show(done >> 20, of: Int(total >> 20) + 1)
    }
    return "Unsealed \(estimates.reduce(0) { $0 + $1.segmentCount }) segment(s), \(Readable.bytes(total))."
  }

  /// Directories on one file system share its free space.
  private func checkSpace(_ paths: [String], _ estimates: [DirectoryExport.Estimate]) throws {
    let disk = PosixDisk()
    let devices = try paths.map { try disk.device(of: $0) }
    for (path, device) in zip(paths, devices) {
      let shared = zip(estimates, devices).filter { $0.1 == device }.map { $0.0 }
      let needed = shared.reduce(0) { $0 + $1.growth } + (shared.map { $0.temporaryByteCount }.max() ?? 0)
      let free = try disk.space(at: path).usableByteCount
      guard free - needed < Int64(self.reserve.byteCount) else { continue }
      throw CommandFailure(
        "not enough free space for \(path): the export needs \(Readable.bytes(needed)) plus --reserve \(self.reserve), "
          + "and \(Readable.bytes(free)) is free. Nothing was changed")
    }
  }
}
