import ClusterSimulation
import CommandSupport
import JSON

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Runs seeds for `Tests/Sweep/sweep.py`.
enum SweepWorker {
  /// A run whose virtual time stands still would never end. After this much CPU time, a signal ends the process.
  private static let cpuSecondsPerSeedMax: Int = 180

  /// Prints one tab-separated line per seed: the seed, its digest, its virtual seconds and its first violation, if any.
  static func run(_ seeds: Range<UInt64>, _ options: SimulationOptions) {
    var options = options
    options.traceCapacity = 1
    Self.limiting(seeds) { seed in
      let report: SimulationReport = Simulation.run(seed: seed, options: options)
      let violation: Substring = report.violations.first?.description.split(separator: "\n").first ?? ""
      Process.write("\(seed)\t\(report.digest)\t\(report.virtualTime / .seconds(1))\t\(violation)\n", to: 1)
    }
  }

  /// Prints JSON lines: what can be covered, and then two lines per seed. Its command comes before its report, because it may crash.
  static func draw(_ seeds: Range<UInt64>) {
    func print(_ line: JSONValue) { Process.write(line.text + "\n", to: 1) }
    let pairs: [JSONValue] = ConditionRules.pairs.map { .array($0.map { .string($0.rawValue) }) }
    print(.object([("pairs", .array(pairs)), ("counters", .array(Coverage.Mark.allCases.map { .string($0.name) }))]))
    Self.limiting(seeds) { seed in
      let options: SimulationOptions = SweepOptions.of(seed: seed)
      print(.object([("replay", .string(options.replay(seed: seed)))]))
      print(Simulation.run(seed: seed, options: options).json)
    }
  }

  private static func limiting(_ seeds: Range<UInt64>, _ run: (UInt64) -> Void) {
    // The concurrency runtime blocks most signals on its threads.
    var noSignals = sigset_t()
    sigemptyset(&noSignals)
    pthread_sigmask(SIG_SETMASK, &noSignals, nil)
    for seed in seeds {
      var limit = itimerval(it_interval: timeval(), it_value: timeval(tv_sec: Self.cpuSecondsPerSeedMax, tv_usec: 0))
      #if canImport(Glibc)
        setitimer(numericCast(ITIMER_VIRTUAL.rawValue), &limit, nil)
      #else
        setitimer(ITIMER_VIRTUAL, &limit, nil)
      #endif
      run(seed)
    }
  }
}
