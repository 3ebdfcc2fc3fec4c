import Base
import Environment
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld

@testable import ClusterSimulation

/// `Tests/Simulation/test_conditions.py` runs more conditions and seeds on the release build.
@Suite("Lasting conditions")
struct ConditionTests {
  private func options(_ conditions: Conditions, faults: Set<FaultKind>? = []) -> SimulationOptions {
    var options = SimulationOptions(duration: .seconds(20), faults: faults, load: .varied)
    options.conditions = conditions
    return options
  }

  @Test func aClusterWithSlowSyncsReplacesItsController() {
    #expect(SimulationTests.run([1], self.options(Conditions(syncDelayMilliseconds: 100)))[.timedFailover] == 1)
  }

  @Test func aSecuredClusterEnforcesItsChanges() {
    let coverage = SimulationTests.run([1], self.options(Conditions([.security]), faults: [.kill, .power]))
    for mark in [Coverage.Mark.securityCreated, .securityRemoved, .accessGranted, .accessDenied] { #expect(coverage[mark] > 0, "\(mark)") }
  }

  @Test func theSecurityCheckReportsLostChanges() {
    let items = SecurityItem.Kind.allCases.map { SecurityItem(kind: $0, user: "alice") }
    let empty = MetadataImage(clusterID: "cluster")
    #expect(SecurityCheck(present: items, absent: []).differences(in: empty) == items.map { "lacks \($0)" })
    #expect(SecurityCheck(present: [], absent: items).differences(in: empty).isEmpty)
  }

  @Test func conditionsDoNotChangeTheFaultsOfASeed() {
    func choices(_ kinds: [Conditions.Kind]) -> [UInt64] {
      SimulationPlan(seed: 5, options: self.options(Conditions(Set(kinds)), faults: nil)).faults.events.map(\.choice)
    }
    #expect(!choices([]).isEmpty)
    for pair in ConditionRules.pairs { #expect(choices(pair) == choices([]), "\(pair)") }
  }

  @Test func theSweepDrawsEveryAllowedPairAndNothingElse() {
    let drawn = (0..<5_000).map { SweepOptions.of(seed: $0) }
    #expect(drawn.compactMap(ConditionRules.objection).isEmpty)
    #expect(ConditionRules.pairs.filter { pair in !drawn.contains { $0.conditions.kinds.isSuperset(of: pair) } }.isEmpty)
  }

  @Test func aLaneIsBusyForEachSyncOfAJob() {
    let (world, disk) = (World(seed: 1), FaultyDisk(seed: 1))
    defer { world.end() }
    let node = WorldNode(world.addMachine(), host: "node", disk: disk, latency: WorkLatency(0...0), syncDelay: .seconds(1), in: world)
    let times = Mutex<[Duration]>([])
    for syncCount in [3, 0, 1, 1] {
      node.submit(to: .metadata) {
        for _ in 0..<syncCount { try? disk.syncDirectory(".") }
        times.withLock { $0.append(world.now - .origin) }
      }
    }
    world.run(for: .seconds(10))
    #expect(times.withLock { $0 } == [.seconds(1), .seconds(4), .seconds(4), .seconds(5)])
  }

  @Test func concurrentSyncsTakeAsLongAsTheLongestSeries() {
    let (world, disk) = (World(seed: 1), FaultyDisk(seed: 1))
    defer { world.end() }
    let node = WorldNode(world.addMachine(), host: "node", disk: disk, latency: WorkLatency(0...0), syncDelay: .seconds(1), in: world)
    let times = Mutex<[Duration]>([])
    for counts in [[2, 3, 1], [2], []] as [[Int]] {
      node.submit(to: .background) {
        node.performConcurrently(counts.count, width: 32, on: .background) { index in
          for _ in 0..<counts[index] { try? disk.syncDirectory(".") }
        }
        times.withLock { $0.append(world.now - .origin) }
      }
    }
    world.run(for: .seconds(10))
    #expect(times.withLock { $0 } == [.zero, .seconds(3), .seconds(5)])
  }

  @Test func mountsSyncAndFailSeparately() throws {
    let disk = FaultyDisk(seed: 1)
    disk.setMounts(["data", "data-2"])
    for path in ["data", "data-2"] { try disk.createDirectory(path) }
    let (first, second) = (try disk.open("data/file", .create), try disk.open("data-2/file", .create))
    disk.setFailedMount("data")
    #expect(throws: DiskError.self) { try first.syncFileSystem() }
    try second.syncFileSystem()
    #expect(disk.durableContents(of: "data/file") == nil && disk.durableContents(of: "data-2/file") != nil)
  }

  @Test(arguments: [(990, 4_999, false), (1_001, 0, true), (0, 5_000, true)])
  func aDeletionNeedsOneExceededLimit(ageMilliseconds: Int, remainingBytes: Int, isAllowed: Bool) {
    var plan = SimulationPlan(seed: 1, options: self.options(Conditions()))
    (plan.topics[0].retentionMilliseconds, plan.topics[0].retentionBytes) = (1_000, 5_000)
    let board = Board(world: World(seed: 1), traceCapacity: 1)
    let ledger = Ledger(board: board, unclean: [])
    let (partition, span) = (plan.topics[0].partitions[0], RecordSpan(producer: 1, first: 0, count: 1))
    let sent = Instant.origin + .seconds(7)
    ledger.makes(span, for: partition, plan.probe)
    _ = ledger.sends(span, now: sent)
    ledger.acknowledged(span, at: .zero, now: sent)
    RetentionCheck(plan, ledger: ledger, board: board).check(
      start: Offset(1), byteCount: remainingBytes, of: partition, on: NodeID(1), now: sent + .milliseconds(ageMilliseconds))
    #expect(board.isBroken(.retention) != isAllowed)
    #expect(ledger.logStart(of: partition) == Offset(isAllowed ? 1 : 0))
  }

  @Test(arguments: [(1, true), (2, false)])
  func theAuditRequiresEveryRecordFromTheLogStart(logStart: Int64, isViolated: Bool) {
    let cluster = SimCluster(seed: 1, options: self.options(Conditions()))
    defer { cluster.end() }
    let partition = cluster.plan.topics[0].partitions[0]
    for number in UInt32(0)..<3 {
      let span = RecordSpan(producer: 1, first: number, count: 1)
      cluster.ledger.makes(span, for: partition, cluster.plan.probe)
      _ = cluster.ledger.sends(span)
      cluster.ledger.acknowledged(span, at: Offset(Int64(number)), now: .origin)
    }
    cluster.ledger.setLogStart(Offset(logStart), of: partition)
    let last = SimConsumer.ReadRecord(offset: Offset(2), id: RecordID(producer: 1, number: 2), epoch: LeaderEpoch(0))
    Audit(cluster: cluster).check([(partition, [last])])
    #expect(cluster.board.hasViolations == isViolated)
  }
}
