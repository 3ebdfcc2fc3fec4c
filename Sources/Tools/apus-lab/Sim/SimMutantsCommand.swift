import ArgumentParser
import ClusterSimulation
import JSON

/// `apus sim mutants`
struct SimMutantsCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "mutants", abstract: "Check that the simulation detects deliberate bugs (mutants).",
    discussion: """
      Requires a debug build or one built with `-Xswiftc -DAPUS_MUTANTS`. Each mutant runs with its own faults and seed range until a seed \
      detects it.

      Exit codes: 0 all mutants detected; 1 a mutant was not detected; 64 usage error, or the build has no mutants.
      """)

  @Argument(help: ArgumentHelp("Mutant names. Default: all.", valueName: "name")) var names: [String] = []
  @Flag(name: .long, help: "Print one JSON object per mutant, with the violations of the first seed that detects it.") var json = false

  func run() async throws {
    #if APUS_MUTANTS
      for name in self.names where !MutantCase.all.contains(where: { $0.mutant == name }) {
        throw ValidationError("'\(name)' is not a mutant with a simulation case")
      }
      var missed: [String] = []
      for mutant in MutantCase.all where self.names.isEmpty || self.names.contains(mutant.mutant) {
        let report = mutant.find()
        if report == nil { missed.append(mutant.mutant) }
        if self.json {
          print(Self.object(mutant, report).text)
        } else if let report {
          print("\(mutant.mutant): seed \(report.seed) of \(mutant.seeds): \(report.violations[0])")
        } else {
          print("\(mutant.mutant): NOT FOUND in seeds \(mutant.seeds)")
        }
      }
      if !missed.isEmpty { throw ExitCode.failure }
    #else
      throw ValidationError("this build has no deliberate bugs: build with -Xswiftc -DAPUS_MUTANTS")
    #endif
  }

  #if APUS_MUTANTS
    private static func object(_ mutant: MutantCase, _ report: SimulationReport?) -> JSONValue {
      .object([
        ("mutant", .string(mutant.mutant)), ("found", .bool(report != nil)), ("seed", report.map { .string("\($0.seed)") } ?? .null),
        ("first_seed", .string("\(mutant.seeds.lowerBound)")), ("last_seed", .string("\(mutant.seeds.upperBound - 1)")),
        ("violations", .array((report?.violations ?? []).map { .string($0.description) })),
        ("replay", report.map { .string($0.replay) } ?? .null),
      ])
    }
  #endif
}
