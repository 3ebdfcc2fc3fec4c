import ArgumentParser
import CommandSupport
import JSON
import LogCore
import Model
import Storage

/// `apus migrate check`
struct MigrateCheck: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "check", abstract: "List what would not carry over from Kafka's log directories. No file is modified.",
    discussion: """
      Reads the metadata log, the group records and every batch header. Kafka may be running. A blocker must be resolved before the \
      switch. A warning names something that works differently or not at all under Apus.

      Example: apus migrate check /var/lib/kafka/data

      Exit codes: 0 no blockers; 1 blockers found; 64 usage error.
      """)

  @Argument(help: "The directories of log.dirs and metadata.log.dir, of one or more nodes.") var directories: [String]
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false

  func run() async throws {
    let report = MigrationReport(self.directories)
    var output = StandardOutput()
    for line in self.json ? [Self.json(report).text] : Self.lines(report).map(TerminalText.escaped) { output.line(line) }
    output.flush()
    if report.blockerCount > 0 { throw ExitCode.failure }
  }

  private static func partitionCount(_ directory: FormattedDirectory) -> Int {
    directory.contents.partitions.count - (directory.hasMetadataLog ? 1 : 0)
  }

  private static func lines(_ report: MigrationReport) -> [String] {
    var lines = report.directories.map {
      "\($0.path): node \($0.identity.nodeID), cluster \($0.identity.clusterID), \(self.partitionCount($0)) partition(s)"
    }
    lines += report.findings.filter { $0.isBlocking }.map { "blocker: \($0.message)" }
    lines += report.findings.filter { !$0.isBlocking }.map { "warning: \($0.message)" }
    let counts = "\(report.blockerCount) blocker(s), \(report.findings.count - report.blockerCount) warning(s)"
    return lines + ["\(report.blockerCount == 0 ? "Ready" : "Not ready") for Apus: \(counts)."]
  }

  private static func json(_ report: MigrationReport) -> JSONValue {
    let directories = report.directories.map { directory -> JSONValue in
      .object([
        ("path", .string(directory.path)), ("node", .integer(Int64(directory.identity.nodeID.rawValue))),
        ("cluster", .string(directory.identity.clusterID)), ("partitions", .integer(Int64(self.partitionCount(directory)))),
      ])
    }
    let findings = report.findings.map { finding -> JSONValue in
      .object([
        ("kind", .string(finding.kind.rawValue)), ("blocking", .bool(finding.isBlocking)), ("directory", .string(finding.directory)),
        ("message", .string(finding.message)),
      ])
    }
    return .object([("ready", .bool(report.blockerCount == 0)), ("directories", .array(directories)), ("findings", .array(findings))])
  }
}
