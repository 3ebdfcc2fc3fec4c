import ClusterSimulation
import TestSupport
import Testing

/// Whole clusters, their clients and their troubles in virtual time. A seed that fails prints its story and the command that shows it
/// again. `Tests/Simulation/test_seeds.py` runs every fault on the release build.
@Suite("A cluster in trouble")
struct SimulationTests {
  /// Runs seeds, tells of those that fail, and returns what all of them went through.
  @discardableResult
  static func run(_ seeds: some Sequence<UInt64>, _ options: SimulationOptions) -> Coverage {
    var coverage = Coverage()
    for seed in seeds {
      let report = Simulation.run(seed: seed, options: options)
      coverage.add(report.coverage)
      if !report.isGood { Issue.record("\(Self.story(of: report))") }
    }
    return coverage
  }

  static func story(of report: SimulationReport) -> String {
    let end = report.trace.suffix(120).joined(separator: "\n")
    let violations = report.violations.map(\.description).joined(separator: "\n")
    return "seed \(report.seed), \(report.world)\n\(end)\n\(violations)\nagain: \(report.replay)"
  }

  /// Troubles of processes alone. Power, disks and the network are for `apus sim run`, which tries all of them.
  private static let options = SimulationOptions(
    nodeCount: 3, duration: .seconds(40), faults: [.kill, .restart, .pause])

  @Test("Three nodes keep their promises while processes die, pause and are restarted")
  func threeNodes() {
    let coverage = Self.run(100..<104, Self.options)
    // A simulation in which nothing happens proves nothing.
    for mark in [.kill, .cleanStop, .pause, .recovery, .acknowledged, .read, .latestAsked] as [Coverage.Mark] {
      #expect(coverage[mark] > 0, "no \(mark.name)")
    }
  }

  @Test("Consumer groups of both protocols keep their promises while coordinators die", .enabled(if: Campaign.isLong))
  func groups() {
    var options = Self.options
    options.load = .groups
    let coverage = Self.run(200..<203, options)
    for mark in [.kill, .groupAssigned, .offsetCommitted, .heartbeatDropped] as [Coverage.Mark] {
      #expect(coverage[mark] > 0, "no \(mark.name)")
    }
  }

  @Test("What applications write in transactions is read as a whole, once, or never", .enabled(if: Campaign.isLong))
  func transactions() {
    var options = Self.options
    options.load = .transactions
    let coverage = Self.run(200..<203, options)
    for mark in [.kill, .transactionCommitted, .transactionAborted, .committedRead] as [Coverage.Mark] {
      #expect(coverage[mark] > 0, "no \(mark.name)")
    }
  }

  @Test("Controllers and brokers that are nodes of their own keep their promises, too")
  func separateRoles() {
    var options = Self.options
    (options.roles, options.duration) = (.separate, .seconds(30))
    let report = Simulation.run(seed: 308, options: options)
    #expect(report.isGood, "\(Self.story(of: report))")
    #expect(report.world.hasPrefix("3 controllers and 4 brokers;"))
    #expect(report.coverage[.acknowledged] > 0 && report.coverage[.quorumLeader] > 0)
  }

  @Test("The command that shows a run again names all that makes it another one")
  func replay() {
    var options = SimulationOptions(nodeCount: 5, duration: .seconds(40), faults: [])
    #expect(options.replay(seed: 7) == "apus sim run --seeds 1 --seed 7 --nodes 5 --seconds 40 --faults none")
    (options.roles, options.load) = (.separate, .varied)
    options.faults = [.pause, .kill]
    #expect(
      options.replay(seed: 7)
        == "apus sim run --seeds 1 --seed 7 --nodes 5 --seconds 40 --roles separate --faults kill,pause --load varied")
  }

  @Test("A good run tells its story where it is asked to")
  func verbose() {
    var options = SimulationOptions(nodeCount: 1, duration: .seconds(20), faults: [])
    #expect(Simulation.run(seed: 1, options: options).trace.isEmpty)
    options.isVerbose = true
    let report = Simulation.run(seed: 1, options: options)
    #expect(report.isGood)
    #expect(report.trace.contains { $0.contains("acknowledged") })
  }

  @Test("Seeds that nobody has seen before", .enabled(if: Campaign.isLong))
  func fresh() {
    let first = UInt64.random(in: 0..<1 << 48)
    let options = SimulationOptions(nodeCount: 3, duration: .seconds(40))
    print("fresh seeds: \(options.replay(seed: first))")
    Self.run(first..<first + 2, options)
  }

  @Test("The same seed gives the same run, event for event and byte for byte")
  func deterministic() {
    var options = Self.options
    options.duration = .seconds(15)
    let (a, b) = (Simulation.run(seed: 3, options: options), Simulation.run(seed: 3, options: options))
    #expect(a.digest == b.digest && a.eventCount == b.eventCount && a.coverage == b.coverage)
    #expect(a.digest != Simulation.run(seed: 103, options: options).digest)
  }
}
