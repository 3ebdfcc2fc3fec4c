import ArgumentParser
import Base
import ClusterSimulation
import CommandSupport
import ElectionLab
import Foundation
import JSON

/// `apus elections cluster`
struct ElectionsClusterCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cluster", abstract: "Elect the controller of a simulated Apus cluster with each algorithm, and measure data loss.",
    discussion: """
      Runs production brokers in virtual time. The selected algorithm replaces the controller election; `apus` is the built-in Raft \
      election. With an algorithm that needs no majority, a controller commits whatever it and its followers have.

      The counts are batches acknowledged with acks=all. LOST batches are missing from the log. UNREADABLE batches are in partitions that \
      are still unavailable ten seconds later.
      """)

  /// Whose store is a node of its own cannot be put into a cluster.
  private static let names = ["apus"] + Contender.all.filter { $0.helperCount == 0 }.map(\.name)

  @Option(name: .long, help: ArgumentHelp("Comma-separated.", valueName: "names")) var algorithms = "apus,raft,paxos,zookeeper,bully,ring"
  @Option(name: .long, help: "Number of nodes, 3 to 9.") var nodes = 3
  @Option(name: .long, help: ArgumentHelp("Number of seeds per row.", valueName: "n")) var seeds: UInt64 = 10
  @Option(name: .long, help: ArgumentHelp("The first seed.", valueName: "seed")) var seed: UInt64 = 1
  @Option(name: .long, help: ArgumentHelp("Write the table to this CSV file.", valueName: "file")) var output: String?

  func validate() throws {
    if !(3...9).contains(self.nodes) { throw ValidationError("--nodes must be between 3 and 9.") }
    if self.seeds < 1 || self.seed > UInt64.max - self.seeds {
      throw ValidationError("--seeds must be at least 1, and --seed plus --seeds at most \(UInt64.max).")
    }
    _ = try self.electors()
  }

  private func electors() throws -> [(name: String, elector: Contender?)] {
    let names = self.algorithms.split(separator: ",").map(String.init)
    if names.isEmpty { throw ValidationError("specify at least one algorithm") }
    return try names.map { name in
      if name == "apus" { return (name, nil) }
      let contender = try ElectionNames.contenders(name)[0]
      if contender.helperCount > 0 {
        throw ValidationError("'\(name)' needs a separate store node; supported algorithms: \(Self.names.joined(separator: ", "))")
      }
      return (name, contender)
    }
  }

  /// All seeds of one algorithm in one trouble.
  private struct Row: Sendable {
    var algorithm: String
    var trouble: ElectionTrial.Trouble
    var outcomes: [ElectionTrial.Outcome]

    private var silences: [Duration] { self.outcomes.compactMap(\.longestSilence).sorted() }
    private func count(_ value: (ElectionTrial.Outcome) -> Int) -> String { "\(self.outcomes.reduce(0) { $0 + value($1) })" }
    var cells: [String] {
      func time(_ duration: Duration?) -> String { duration.map { Readable.fixed($0 / .milliseconds(1), 0) } ?? "-" }
      return [
        self.algorithm, self.trouble.rawValue, "\(self.outcomes.count)", self.count(\.acknowledgedCount), self.count(\.lostCount),
        self.count(\.unreadableCount), self.count { $0.isDiverged ? 1 : 0 }, self.count { $0.hasHealed ? 0 : 1 },
        time(self.silences.isEmpty ? nil : self.silences[self.silences.count / 2]), time(self.silences.last),
      ]
    }
  }

  func run() async throws {
    let seeds = self.seed..<self.seed + self.seeds
    let (nodes, electors) = (self.nodes, try self.electors())
    let rows = await withTaskGroup(of: (Int, Row).self) { group in
      for (place, (name, elector)) in electors.enumerated() {
        for (number, trouble) in ElectionTrial.Trouble.allCases.enumerated() {
          group.addTask {
            let outcomes = seeds.map { ElectionTrial.run(trouble, elector: elector, nodeCount: nodes, seed: $0) }
            return (number * 100 + place, Row(algorithm: name, trouble: trouble, outcomes: outcomes))
          }
        }
      }
      var rows: [(Int, Row)] = []
      for await row in group { rows.append(row) }
      return rows.sorted { $0.0 < $1.0 }.map(\.1)
    }
    var table = TextTable([
      ("ALGORITHM", .left), ("TROUBLE", .left), ("RUNS", .right), ("ACKNOWLEDGED", .right), ("LOST", .right), ("UNREADABLE", .right),
      ("METADATA DIVERGED", .right), ("NOT HEALED", .right), ("SILENCE P50 ms", .right), ("MAX ms", .right),
    ])
    for row in rows { table.add(row.cells) }
    table.lines.forEach { print($0) }
    guard let output else { return }
    let header = "algorithm,trouble,runs,acknowledged_batches,lost_batches,unreadable_batches,diverged_runs,unhealed_runs,"
      + "silence_p50_ms,silence_max_ms"
    let lines = [header] + rows.map { $0.cells.joined(separator: ",") }
    do { try Data((lines.joined(separator: "\n") + "\n").utf8).write(to: URL(filePath: output), options: .atomic) } catch {
      throw CommandFailure("cannot write \(output): \(error.localizedDescription)")
    }
  }
}
