// Runs seeds for `sweep.py`, a line for each: seed, digest, virtual seconds, and the first violation if there is one. It takes the options
// of `apus sim run`, so that a failure can be looked at without another build. `worker mutants` is `apus sim mutants`.
import ClusterSimulation
import Glibc

let arguments = CommandLine.arguments

func option<Value>(_ name: String, _ parse: (String) -> Value?) -> Value? {
  guard let place = arguments.lastIndex(of: name) else { return nil }
  if place + 1 < arguments.count, let value = parse(arguments[place + 1]) { return value }
  fputs("worker: \(name) needs a value as for `apus sim run`\n", stderr)
  exit(64)
}

func findMutants() -> Bool {
  var isEachFound = true
  for mutant in MutantCase.all {
    let report = mutant.find()
    print("\(mutant.mutant):", report.map { "seed \($0.seed): \($0.violations[0])" } ?? "NOT FOUND in seeds \(mutant.seeds)")
    isEachFound = isEachFound && report != nil
  }
  return isEachFound
}

func runSeeds() {
  var options = SimulationOptions(
    nodeCount: option("--nodes") { Int($0) } ?? 3, duration: .seconds(option("--seconds") { Int($0) } ?? 60),
    load: option("--load") { ClientLoad(rawValue: $0) } ?? .busy)
  options.roles = option("--roles") { NodeRoles(rawValue: $0) } ?? .combined
  options.faults = option("--faults") { text in
    let kinds = text.split(separator: ",").map { FaultKind.named(String($0)) }
    return kinds.contains(nil) ? nil : Set(kinds.flatMap { $0 ?? [] })
  }
  _ = option("--mutant") { options.setMutant($0) ? $0 : nil }
  options.isVerbose = arguments.contains("--verbose")
  options.traceCapacity = options.isVerbose ? 200_000 : 1
  let first = option("--seed") { UInt64($0) } ?? 0
  for seed in first..<first + (option("--seeds") { UInt64($0) } ?? 1) {
    // A run in which virtual time stands still ends the process, after a minute of the processor's.
    var patience = itimerval(it_interval: timeval(), it_value: timeval(tv_sec: 60, tv_usec: 0))
    setitimer(numericCast(ITIMER_VIRTUAL.rawValue), &patience, nil)
    let report = Simulation.run(seed: seed, options: options)
    if options.isVerbose { print((report.trace + [report.world]).joined(separator: "\n")) }
    let violation = report.violations.first?.description.split(separator: "\n").first ?? ""
    print(seed, report.digest, report.virtualTime / .seconds(1), violation, separator: "\t")
  }
}

setlinebuf(stdout)
if arguments.contains("mutants") { exit(findMutants() ? 0 : 1) }
runSeeds()
