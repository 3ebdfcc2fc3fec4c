import ArgumentParser
import CommandSupport
import JSON

/// `apus explain`
struct ExplainCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "explain",
    abstract: "Merge flight recordings into a timeline of a failure.",
    discussion: """
      A flight recording holds a node's recent events, including votes and per-partition changes. A node writes one when a broker or \
      disk fails, when the active controller changes, and when it crashes. It keeps the last ten as flight-*.log in its data directory. \
      To get a recording from a running node, use `curl http://127.0.0.1:9644/flight`.

      This command sorts the events of all given recordings by time. Clocks differ between hosts, so events a few milliseconds apart \
      may appear in the wrong order.

      `apus cluster explain TOPIC PARTITION` shows the controller's decisions for a partition and needs no recording.

      Exit codes: 0 success; 1 no recording found, or a recording is unreadable; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("Flight recordings, or data directories that contain them.", valueName: "path")) var paths: [String]
  @Option(
    name: .long, parsing: .unconditional,
    help: ArgumentHelp("Show only events since this time, such as -1h or 2026-11-23T17:46:00Z.", valueName: "time"),
    transform: TimeArgument.parse)
  var since: TimeArgument?
  @Option(name: .long, help: ArgumentHelp("Show only lines with this text, such as a topic name.", valueName: "text")) var match: String?
  @Flag(name: .long, help: "Omit debug events, such as votes and per-partition changes.") var brief = false
  @Flag(name: .long, help: "Print one JSON object per line.") var json = false

  func run() throws {
    var recordings: [Recording] = []
    for path in self.paths {
      for file in try Self.files(path) {
        let text: String
        do { text = TextFile.decode(try Descriptor.readAll(file, byteCountMax: 1 << 30)) } catch {
          throw CommandFailure("\(file) cannot be read: \(error)")
        }
        guard let recording = Recording(text) else { throw CommandFailure("\(file) is not a flight recording") }
        recordings.append(recording)
      }
    }
    if recordings.isEmpty { throw CommandFailure("no flight recording found: nodes write one after a failure") }
    var output = StandardOutput()
    if !self.json { for recording in recordings { output.line("node \(recording.node) recording: \(recording.reason)") } }
    let since = self.since.map { TimeArgument.text(milliseconds: $0.milliseconds) }
    for line in Recording.merged(recordings) {
      if let since, line.time < since { continue }
      if let match, !line.text.contains(match) { continue }
      if self.brief, line.level == "DEBUG" || line.level == "TRACE" { continue }
      if self.json {
        output.line(JSONValue.object([
          ("time", .string(String(line.time))), ("node", .string(line.node)), ("level", .string(String(line.level))),
          ("text", .string(String(line.text))),
        ]).text)
      } else {
        output.line("\(line.time)  node \(line.node)  \(line.text)")
      }
    }
  }

  private static func files(_ path: String) throws -> [String] {
    if !Descriptor.isDirectory(path) { return [path] }
    guard let names = Descriptor.names(in: path) else { throw CommandFailure("\(path) cannot be read") }
    return names.filter { $0.hasPrefix(Recording.filePrefix) }.sorted().map { "\(path)/\($0)" }
  }
}
