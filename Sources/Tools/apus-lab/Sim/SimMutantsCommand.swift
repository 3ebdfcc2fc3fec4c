import ArgumentParser
import ClusterSimulation
import CommandSupport
import JSON

/// `apus sim mutants`
struct SimMutantsCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "mutants", abstract: "Check that the simulation detects deliberate bugs (mutants).",
    discussion: """
      Requires a debug build, or the one of `make build-tests`. Each mutant runs with its own faults and seed range until a seed \
      detects it. A crash is reported with the mutant and the seed, and the other mutants still run.

      Exit codes: 0 all mutants detected; 1 a mutant was not detected, or crashed; 64 usage error, or the build has no mutants.
      """)

  @Argument(help: ArgumentHelp("Mutant names. Default: all.", valueName: "name")) var names: [String] = []
  @Flag(name: .long, help: "Print one JSON object per mutant, with the violations of the first seed that detects it.") var json = false
  /// For the processes that the command starts: see `MutantWorker`.
  @Flag(name: .long, help: .hidden) var worker: Bool = false
  /// For tests: the process of this mutant dies as its first seed begins.
  @Option(name: .long, help: .hidden) var crashIn: String?

  func run() async throws {
    #if APUS_MUTANTS
      for name in self.names where !MutantCase.all.contains(where: { $0.mutant == name }) {
        throw ValidationError("'\(name)' is not a mutant with a simulation case")
      }
      var hasFailed = false
      for mutant in MutantCase.all where self.names.isEmpty || self.names.contains(mutant.mutant) {
        let isFound = self.worker ? self.search(mutant) : try self.searchInWorker(mutant)
        if !isFound { hasFailed = true }
      }
      if hasFailed { throw ExitCode.failure }
    #else
      throw ValidationError("this build has no deliberate bugs: build with -Xswiftc -DAPUS_MUTANTS")
    #endif
  }

  #if APUS_MUTANTS
    /// Prints the result, and returns whether a seed detected the mutant.
    private func search(_ mutant: MutantCase) -> Bool {
      let report = mutant.find { seed in
        Process.write("\(MutantWorker.seedPrefix)\(seed)\n", to: 1)
        if self.crashIn == mutant.mutant { MutantWorker.crash() }
      }
      let text = report.map { "seed \($0.seed) of \(mutant.seeds): \($0.violations[0])" } ?? "NOT FOUND in seeds \(mutant.seeds)"
      self.show(mutant, text, Self.object(mutant, seed: report?.seed, violations: report?.violations.map { $0.description } ?? []))
      return report != nil
    }

    /// The same in a child process. A crash is no detection, because no checker has reported it.
    private func searchInWorker(_ mutant: MutantCase) throws -> Bool {
      switch try MutantWorker.run(mutant.mutant, json: self.json, crashes: self.crashIn == mutant.mutant) {
      case .finished(let output, let isFound):
        Process.write(output, to: 1)
        return isFound
      case .crashed(let seed, let cause):
        var text = "CRASHED with \(cause) " + (seed.map { "in seed \($0) of \(mutant.seeds)" } ?? "before its first seed")
        if let seed, let options = mutant.options { text += "\nagain: \(options.replay(seed: seed))" }
        self.show(mutant, text, Self.object(mutant, seed: seed, crash: cause))
        return false
      }
    }

    private func show(_ mutant: MutantCase, _ text: String, _ object: JSONValue) {
      Process.write((self.json ? object.text : "\(mutant.mutant): \(text)") + "\n", to: 1)
    }

    private static func object(_ mutant: MutantCase, seed: UInt64?, violations: [String] = [], crash: String? = nil) -> JSONValue {
      let replay: String? = seed.flatMap { mutant.options?.replay(seed: $0) }
      return .object([
        ("mutant", .string(mutant.mutant)), ("found", .bool(!violations.isEmpty)), ("seed", seed.map { .string("\($0)") } ?? .null),
        ("first_seed", .string("\(mutant.seeds.lowerBound)")), ("last_seed", .string("\(mutant.seeds.upperBound - 1)")),
        ("violations", .array(violations.map(JSONValue.string))), ("replay", replay.map(JSONValue.string) ?? .null),
        ("crash", crash.map(JSONValue.string) ?? .null),
      ])
    }
  #endif
}
