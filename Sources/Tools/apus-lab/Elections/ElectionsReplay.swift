import ArgumentParser
import Base
import CommandSupport
import ElectionLab
import Foundation
import JSON

/// `apus elections replay`
struct ElectionsReplayCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "replay", abstract: "Show one election, message by message.",
    discussion: """
      Prints a sequence diagram with one column per node, from the first fault until leadership is stable. The same algorithm, scenario, \
      nodes and seed reproduce the election from `compare`. --html writes an interactive page. --save writes a file for `replay FILE`.
      """)

  @Argument(help: ArgumentHelp("A file written by --save.", valueName: "file")) var file: String?
  @Option(name: .long, help: ArgumentHelp("An algorithm from `apus elections list`.", valueName: "name")) var algorithm = "raft"
  @Option(name: .long, help: ArgumentHelp("A scenario from `apus elections list`.", valueName: "name")) var scenario = "leader-crash"
  @Option(name: .long, help: "Number of nodes, 2 to 101.") var nodes = 5
  @Option(name: .long, help: "The seed of the run.") var seed: UInt64 = 1
  @Option(name: .long, help: ArgumentHelp("Write an HTML page to this file.", valueName: "file")) var html: String?
  @Option(name: .long, help: ArgumentHelp("Save the replay parameters to this file.", valueName: "file")) var save: String?
  @Flag(name: .long, help: "Show the whole run, including every heartbeat.") var whole = false

  func run() throws {
    let replay =
      try self.file.map(Replay.init(reading:))
      ?? Replay(algorithm: self.algorithm, scenario: self.scenario, nodes: self.nodes, seed: self.seed)
    let election = try replay.run()
    if let save { try Self.write(replay.json.text + "\n", to: save) }
    if let html {
      try Self.write(ElectionPage.page(election, isWhole: self.whole), to: html)
      return print("\(election.title): \(html)")
    }
    print(election.title)
    let window = self.whole ? election.wholeWindow : election.window
    let diagram = TextDiagram(election.story, nodeCount: election.nodeCount, origin: election.origin, window: window)
    diagram.lines.forEach { print($0) }
  }

  private static func write(_ text: String, to path: String) throws {
    do { try Data(text.utf8).write(to: URL(filePath: path), options: .atomic) } catch {
      throw CommandFailure("cannot write \(path): \(error.localizedDescription)")
    }
  }
}

/// Which election: all that it takes to have it again.
struct Replay {
  var algorithm: String
  var scenario: String
  var nodes: Int
  var seed: UInt64

  init(algorithm: String, scenario: String, nodes: Int, seed: UInt64) {
    (self.algorithm, self.scenario, self.nodes, self.seed) = (algorithm, scenario, nodes, seed)
  }

  init(reading path: String) throws {
    let text = try TextFile.read(path)
    do {
      let json = try JSONParser.parse(text)
      guard case .string(let algorithm)? = json["algorithm"], case .string(let scenario)? = json["scenario"],
        case .integer(let nodes)? = json["nodes"], case .string(let seed)? = json["seed"], let seed = UInt64(seed)
      else { throw CommandFailure("\(path) is not a replay file: it needs algorithm, scenario, nodes and seed") }
      self.init(algorithm: algorithm, scenario: scenario, nodes: Int(nodes), seed: seed)
    } catch let failure as JSONParser.Failure { throw CommandFailure("\(path) is not a replay file: \(failure)") }
  }

  var json: JSONValue {
    .object([
      ("algorithm", .string(self.algorithm)), ("scenario", .string(self.scenario)), ("nodes", .integer(Int64(self.nodes))),
      ("seed", .string("\(self.seed)")),
    ])
  }

  func run() throws -> ReplayedElection {
    try ElectionNames.checkNodes(self.nodes)
    guard let contender = try ElectionNames.contenders(self.algorithm).first,
      let scenario = try ElectionNames.scenarios(self.scenario).first
    else { throw ValidationError("an algorithm and a scenario are needed") }
    let result = contender.run(scenario, LabSettings(memberCount: self.nodes), seed: self.seed, keepsStory: true)
    return ReplayedElection(
      title: "\(contender.title), \(self.nodes) nodes, \(scenario.name), seed \(self.seed): \(scenario.summary)",
      nodeCount: self.nodes + contender.helperCount, memberCount: self.nodes, story: result.story ?? LabStory())
  }
}

/// An election with its story, and which part of it matters.
struct ReplayedElection {
  var title: String
  /// With those that only help.
  var nodeCount: Int
  var memberCount: Int
  var story: LabStory

  private var faults: [Instant] { self.story.entries.compactMap { if case .fault = $0.event { $0.time } else { nil } } }
  /// The first fault, or the start if there is none.
  var origin: Instant { self.faults.first ?? self.story.entries.first?.time ?? .origin }
  var wholeWindow: ClosedRange<Instant> {
    let end = self.story.entries.last?.time ?? .origin
    return Instant.origin...max(end, .origin)
  }
  /// From the first fault to the last change of mind before the next one.
  var window: ClosedRange<Instant> {
    let next = self.faults.first { $0 > self.origin } ?? .distantFuture
    let settled = self.story.entries.last { entry in
      guard case .claim = entry.event else { return false }
      return entry.time < next
    }
    return self.origin...max(self.origin, settled?.time ?? self.origin)
  }
}
