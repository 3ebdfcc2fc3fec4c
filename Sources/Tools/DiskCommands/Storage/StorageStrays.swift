import ArgumentParser
import CommandSupport
import Commands
import JSON
import LogCore
import Model
import Storage

/// `apus storage strays`
struct StorageStrays: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "strays", abstract: "List a node's stray partition directories, and whether each may be the only copy of its records.",
    discussion: """
      A broker renames a partition directory to *-stray when the cluster metadata does not place it there, and never deletes it. This \
      command reads each stray and compares it with the current log of its partition. It changes nothing, and the node may be running. It \
      does not ask other brokers, so a stray of a replicated partition counts as a possible only copy.

      Example: apus storage strays /disk1/apus /disk2/apus

      Exit codes: 0 success; 1 failure; 64 usage error.
      """)

  @Argument(help: "All directories of one node: its metadata.log.dir first, if it has one, and then log.dirs in order.")
  var directories: [String]
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false

  func run() async throws {
    do { try self.list() } catch { throw CommandFailure(TerminalText.escaped("\(error)")) }
  }

  private func list() throws {
    let (directories, metadata) = try NodeStrays.directories(self.directories)
    let node = try NodeStrays(directories, metadata: metadata)
    let strays = try node.find()
    var table = ResultTable(
      ["topic", "partition", "topicId", "startOffset", "endOffset", "sizeBytes", "topicKnown", "mayBeOnlyCopy", "state"],
      jsonOnly: ["path", "records", "damaged", "advice"])
    var bar = ProgressBar("strays")
    var lines: [String] = []
    for (index, stray) in strays.enumerated() {
      bar.show(index, of: strays.count)
      let report = node.examine(stray)
      table.add(Self.row(report))
      lines.append("\(stray.path): \(report.advice)")
    }
    bar.clear()
    table.print(json: self.json)
    if self.json { return }
    var output = StandardOutput()
    for line in [strays.isEmpty ? "No strays." : ""] + lines { output.line(line) }
  }

  private static func row(_ report: StrayReport) -> [JSONValue] {
    let (stray, log) = (report.stray, report.log)
    let topicID: JSONValue = stray.topicID.map { .string("\($0)") } ?? .null
    let damaged: JSONValue = log.map { .bool($0.isDamaged) } ?? .null
    return [
      .string(stray.partition.topic), .integer(Int64(stray.partition.partition.rawValue)), topicID,
      .nonNegative(log?.startOffset?.rawValue), .nonNegative(log?.endOffset.rawValue), .nonNegative(log?.storedByteCount),
      .bool(stray.target != nil), .bool(report.state.mayBeOnlyCopy), .string(report.state.rawValue),
      .string(stray.path), .nonNegative(log?.recordCount), damaged, .string(report.advice),
    ]
  }
}
