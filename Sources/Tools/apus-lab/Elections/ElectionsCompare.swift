import ArgumentParser
import Base
import CommandSupport
import ElectionLab
import Foundation
import JSON

/// `apus elections compare`
struct ElectionsCompareCommand: AsyncParsableCommand {
  /// Where the nodes live.
  enum Backend: String, ExpressibleByArgument, CaseIterable { case sim, process }

  static let configuration = CommandConfiguration(
    commandName: "compare", abstract: "Run each algorithm under the same faults and compare the results.",
    discussion: """
      Times run from the fault until a majority agrees on a leader. If no node can reach a majority, they run until all nodes that the \
      leader reaches agree on it. TWO WRITE is the time during which two leaders could both write.
      """)

  @Option(name: .long, help: ArgumentHelp("Comma-separated algorithms. Default: all.", valueName: "names")) var algorithms: String?
  @Option(name: .long, help: ArgumentHelp("Comma-separated scenarios. Default: all.", valueName: "names")) var scenarios: String?
  @Option(name: .long, help: ArgumentHelp("Comma-separated cluster sizes, 2 to 101.", valueName: "n")) var nodes = "5"
  @Option(name: .long, help: ArgumentHelp("Number of seeds per row.", valueName: "n")) var seeds: UInt64 = 20
  @Option(name: .long, help: ArgumentHelp("The first seed.", valueName: "seed")) var seed: UInt64 = 1
  @Option(name: .long, help: "Run in virtual time (sim) or as local processes over TCP (process).") var backend = Backend.sim
  @Option(name: .long, help: "Leader heartbeat interval.") var heartbeat = DurationArgument(.milliseconds(100))
  @Option(name: .long, help: "Failure detection timeout.") var silence = DurationArgument(.milliseconds(500))
  @Option(name: .long, help: "Response timeout.") var answer = DurationArgument(.milliseconds(100))
  @Option(name: .long, help: "Maximum simulated message latency; the minimum is half of it. Default: 100 to 500us.")
  var latency: DurationArgument?
  @Option(name: .long, help: ArgumentHelp("Directory for summary.csv and takeovers.csv.", valueName: "directory")) var output: String?
  @Flag(name: .long, help: "Print one JSON object per row.") var json = false

  func validate() throws {
    _ = try ElectionNames.contenders(self.algorithms)
    _ = try ElectionNames.scenarios(self.scenarios)
    _ = try self.nodeCounts()
    if self.seeds < 1 { throw ValidationError("--seeds must be at least 1.") }
    if self.seed > UInt64.max - self.seeds { throw ValidationError("--seed is too high: the last seed must be below \(UInt64.max).") }
    if self.heartbeat.duration < .milliseconds(1) || self.answer.duration < .milliseconds(1) {
      throw ValidationError("--heartbeat and --answer must be at least 1ms.")
    }
    if self.latency != nil, self.backend == .process {
      throw ValidationError("--latency requires --backend sim: real processes use this machine's network.")
    }
    if self.silence.duration < self.heartbeat.duration * 2 {
      throw ValidationError("--silence must be at least twice --heartbeat, or healthy leaders would time out.")
    }
  }

  private func nodeCounts() throws -> [Int] {
    let most = self.backend == .process ? 9 : 101
    let counts = try self.nodes.split(separator: ",").map { text in
      guard let count = Int(text) else { throw ValidationError("--nodes: '\(text)' is not a number") }
      try ElectionNames.checkNodes(count, most: most)
      return count
    }
    if counts.isEmpty { throw ValidationError("--nodes is missing a number") }
    return counts
  }

  private struct Job: Sendable {
    var place: Int
    var contender: Contender
    var scenario: Scenario
    var settings: LabSettings
  }

  func run() async throws {
    let (contenders, scenarios) = (try ElectionNames.contenders(self.algorithms), try ElectionNames.scenarios(self.scenarios))
    var jobs: [Job] = []
    for count in try self.nodeCounts() {
      var settings = LabSettings(memberCount: count)
      settings.heartbeatInterval = self.heartbeat.duration
      settings.silenceTimeout = self.silence.duration
      settings.answerTimeout = self.answer.duration
      if let latency { settings.wires.latency = latency.duration / 2...latency.duration }
      for scenario in scenarios {
        for contender in contenders {
          jobs.append(Job(place: jobs.count, contender: contender, scenario: scenario, settings: settings))
        }
      }
    }
    let rows = self.backend == .sim ? await self.simulate(jobs) : try self.runProcesses(jobs)
    self.show(rows)
    if let output { try self.write(rows, to: output) }
    if rows.contains(where: { !$0.breaches.isEmpty }) { throw ExitCode.failure }
  }

  private var allSeeds: Range<UInt64> { self.seed..<self.seed + self.seeds }

  /// As many jobs at a time as there are processors.
  private func simulate(_ jobs: [Job]) async -> [ComparisonRow] {
    let seeds = self.allSeeds
    return await withTaskGroup(of: (Int, ComparisonRow).self) { group in
      for job in jobs {
        group.addTask {
          var row = ComparisonRow(algorithm: job.contender.name, scenario: job.scenario.name, memberCount: job.settings.memberCount)
          for seed in seeds { row.add(job.contender.run(job.scenario, job.settings, seed: seed), seed: seed) }
          return (job.place, row)
        }
      }
      var rows: [(Int, ComparisonRow)] = []
      var progress = ProgressBar("comparisons")
      for await row in group {
        rows.append(row)
        progress.show(rows.count, of: jobs.count)
      }
      progress.clear()
      return rows.sorted { $0.0 < $1.0 }.map(\.1)
    }
  }

  private func runProcesses(_ jobs: [Job]) throws -> [ComparisonRow] {
    var progress = ProgressBar("comparisons")
    defer { progress.clear() }
    return try jobs.enumerated().map { place, job in
      progress.show(place, of: jobs.count)
      return try self.runProcesses(job)
    }
  }

  private func runProcesses(_ job: Job) throws -> ComparisonRow {
    var row = ComparisonRow(algorithm: job.contender.name, scenario: job.scenario.name, memberCount: job.settings.memberCount)
    for seed in self.allSeeds { row.add(try ProcessCluster.run(job.contender, job.scenario, job.settings, seed: seed), seed: seed) }
    return row
  }

  // MARK: - What came of it

  private func show(_ rows: [ComparisonRow]) {
    if self.json { return rows.forEach { print($0.json.text) } }
    var shown: (scenario: String, count: Int)?
    var table = Self.table
    for row in rows {
      if let before = shown, before != (row.scenario, row.memberCount) {
        table.lines.forEach { print($0) }
        table = Self.table
      }
      if shown == nil || shown! != (row.scenario, row.memberCount) {
        shown = (row.scenario, row.memberCount)
        print("\n\(row.scenario), \(row.memberCount) nodes: \(Scenario.named(row.scenario)?.summary ?? "")")
      }
      table.add(row.cells)
    }
    table.lines.forEach { print($0) }
    for row in rows {
      if let first = row.breaches.first { print("\(row.algorithm) is unsafe in \(row.scenario), seed \(first.seed): \(first.what)") }
    }
  }

  private static var table: TextTable {
    TextTable([
      ("ALGORITHM", .left), ("P50 ms", .right), ("P99 ms", .right), ("NEVER", .right), ("NO LEADER ms", .right),
      ("TWO BELIEVE ms", .right), ("TWO WRITE ms", .right), ("NEEDLESS", .right), ("MESSAGES", .right), ("IDLE /s", .right),
    ])
  }

  private func write(_ rows: [ComparisonRow], to path: String) throws {
    let directory = URL(filePath: path)
    do {
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      let summary = [ComparisonRow.summaryHeader] + rows.map(\.summaryLine)
      let takeovers = [ComparisonRow.takeoverHeader] + rows.flatMap(\.takeoverLines)
      for (name, lines) in [("summary.csv", summary), ("takeovers.csv", takeovers)] {
        try Data((lines.joined(separator: "\n") + "\n").utf8).write(to: directory.appending(path: name), options: .atomic)
      }
    } catch { throw CommandFailure("cannot write to \(path): \(error.localizedDescription)") }
  }
}
