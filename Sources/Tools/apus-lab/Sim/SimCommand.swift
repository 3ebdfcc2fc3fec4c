import ArgumentParser
import Base
import ClusterSimulation
import CommandSupport
import JSON

/// `apus sim`: whole clusters in virtual time.
struct SimCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "sim",
    abstract: LabAbstracts.sim,
    discussion: """
      Controllers, brokers, disks, network and clients run in one thread, using the same code as `apus start`. The seed determines the \
      faults, their timing and the outcome.

      Exit codes: 0 all invariants held; 1 an invariant was violated (the trace and a replay command are printed); 64 usage error.
      """,
    subcommands: [SimRunCommand.self, SimMutantsCommand.self])
}

extension ClientLoad: ExpressibleByArgument {}
extension NodeRoles: ExpressibleByArgument {}

/// `apus sim run`
struct SimRunCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run", abstract: "Run seeds and report invariant violations.",
    discussion: "Faults: \(FaultKind.allCases.map(\.rawValue).joined(separator: ", ")).")

  @Option(name: .long, help: ArgumentHelp("Number of consecutive seeds to run.", valueName: "n")) var seeds: UInt64 = 20
  @Option(name: .long, help: ArgumentHelp("The first seed. Default: random.", valueName: "seed")) var seed: UInt64?
  @Option(name: .long, help: ArgumentHelp("Number of nodes, 1 to 9.", valueName: "n")) var nodes = 3
  @Option(
    name: .long,
    help: "Node roles: combined (controller and broker) or separate (controllers, plus as many brokers as the topics need).")
  var roles = NodeRoles.combined
  @Option(name: .long, help: ArgumentHelp("Maximum virtual seconds per run. A run ends once the cluster has recovered.", valueName: "s"))
  var seconds: Int64 = 60
  @Option(
    name: .long,
    help: ArgumentHelp(
      "Comma-separated faults, or all. Each seed uses a subset. Default: all except slow-opening and upkeep.", valueName: "names"))
  var faults: String?
  @Option(
    name: .long,
    help: """
      Client workload: busy; varied (chosen by the seed, faster); groups (adds consumer groups); migration (adds a group that changes \
      protocol); transactions (adds transactional applications); mixed (adds groups and transactions); recovery (an application \
      that goes through restores and failovers).
      """)
  var load = ClientLoad.busy
  @OptionGroup var lasting: ConditionOptions
  @Option(
    name: .long,
    help: ArgumentHelp("Number of parallel processes. Default: one per CPU. Results are printed in seed order.", valueName: "n"))
  var jobs: Int?
  @Option(name: .long, help: ArgumentHelp("Stop after this many failed seeds.", valueName: "n")) var failures = 1
  @Option(name: .long, help: ArgumentHelp("Enable this deliberate bug on every node. Test builds only.", valueName: "name"))
  var mutant: String?
  @Flag(name: .long, help: "Print one JSON object per seed, then a summary object.") var json = false
  @Flag(name: .long, help: ArgumentHelp("Print the trace of every seed, including passing ones.")) var verbose = false
  /// For the processes that the command starts: says which seed it begins, and gives its report as a line of JSON.
  @Flag(name: .long, help: .hidden) var worker = false
  /// Output for scripts, with the given options or with those that each seed draws: see `SweepWorker`.
  @Flag(name: .long, help: .hidden) var sweep: Bool = false
  @Flag(name: .long, help: .hidden) var draw: Bool = false

  func validate() throws {
    if !(1...9).contains(self.nodes) { throw ValidationError("--nodes must be between 1 and 9.") }
    if !(20...86_400).contains(self.seconds) {
      throw ValidationError("--seconds must be between 20 and 86400, to leave time for faults and recovery.")
    }
    if self.seeds < 1 { throw ValidationError("--seeds must be at least 1.") }
    if let jobs, !(1...256).contains(jobs) { throw ValidationError("--jobs must be between 1 and 256.") }
    if self.failures < 1 { throw ValidationError("--failures must be at least 1.") }
    if let objection = ConditionRules.objection(to: try self.options()) { throw ValidationError(objection) }
  }

  func faultKinds() throws -> Set<FaultKind>? {
    guard let faults else { return nil }
    var kinds: Set<FaultKind> = []
    for name in faults.split(separator: ",").map(String.init) {
      guard let named = FaultKind.named(name) else {
        throw ValidationError("unknown fault '\(name)'; valid values: \(FaultKind.allCases.map(\.rawValue).joined(separator: ", ")), none")
      }
      kinds.formUnion(named)
    }
    return kinds
  }

  private func options() throws -> SimulationOptions {
    var options = SimulationOptions(
      nodeCount: self.nodes, duration: .seconds(self.seconds), faults: try self.faultKinds(), load: self.load,
      traceCapacity: self.verbose ? 200_000 : 1_000)
    (options.roles, options.isVerbose) = (self.roles, self.verbose)
    options.conditions = try self.lasting.resolve()
    if let mutant, !options.setMutant(mutant) { throw ValidationError("this build has no mutant '\(mutant)'") }
    return options
  }

  func run() async throws {
    let options = try self.options()
    let first = self.seed ?? UInt64.random(in: 0..<1 << 48)
    if self.sweep { return SweepWorker.run(first..<first + self.seeds, options) }
    if self.draw { return SweepWorker.draw(first..<first + self.seeds) }
    if self.worker { return self.work(from: first, options) }
    let isAlone = self.seeds == 1 || self.jobs == 1
    let sweep = SimSweep(first: first, count: self.seeds, failuresMax: self.failures, json: self.json)
    if isAlone {
      sweep.runHere(options)
    } else {
      var arguments = ["--nodes", "\(self.nodes)", "--seconds", "\(self.seconds)"] + options.conditions.arguments
      if self.roles != .combined { arguments += ["--roles", self.roles.rawValue] }
      if self.load != .busy { arguments += ["--load", self.load.rawValue] }
      if self.verbose { arguments.append("--verbose") }
      if let mutant { arguments += ["--mutant", mutant] }
      if let faults { arguments += ["--faults", faults] }
      try await sweep.runWorkers(arguments, options, jobs: self.jobs)
    }
    if !sweep.finish(options) { throw ExitCode.failure }
  }

  private func work(from first: UInt64, _ options: SimulationOptions) {
    for seed in first..<first + self.seeds {
      Process.write("begin \(seed)\n", to: 1)
      Process.write(Simulation.run(seed: seed, options: options).json.text + "\n", to: 1)
    }
  }
}
