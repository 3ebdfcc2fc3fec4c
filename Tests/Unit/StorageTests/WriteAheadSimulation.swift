import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Storage
import TestSupport
import Testing
import VirtualWorld

/// Interleaves the steps that a broker runs on different threads, under power loss, torn writes and failed syncs.
private struct WriteAheadSimulation {
  private var node: WriteAheadFixture
  private var generator: SeededGenerator
  /// The checksum of each log's batches. A batch has one record.
  private var written: [[UInt32]] = [[], [], []]
  private var durableCounts = [0, 0, 0]
  private var tickets: [FlushTicket?] = [nil, nil, nil]
  private var checkpoint: WriteAheadMachine.Checkpoint?

  init(seed: UInt64, mutant: EngineMutant?) throws {
    self.generator = SeededGenerator(seed: seed)
    self.node = try WriteAheadFixture(count: 3, config: LogConfig(segmentBytes: 3000), seed: seed, mutant: mutant)
  }

  private mutating func random(_ count: Int) -> Int { Int.random(in: 0..<count, using: &self.generator) }

  /// Returns the first violation.
  mutating func run() throws -> String? {
    for _ in 0..<6 {
      self.injectFault(within: 60)
      do { for _ in 0..<80 { try self.step() } } catch {}
      self.crash()
      self.injectFault(within: 40)
      try? self.node.reopen()
      self.crash()
      try self.node.reopen()
      try self.node.checkpoint()
      for index in 0..<3 {
        let found = headers(in: try self.node.logs[index].readAll()).map { $0.crc }
        if found.count < self.durableCounts[index] { return "partition \(index) lost flushed records" }
        if !self.written[index].starts(with: found) { return "partition \(index) has records that were truncated" }
        (self.written[index], self.durableCounts[index]) = (found, found.count)
      }
    }
    return nil
  }

  private mutating func injectFault(within count: Int) {
    let (choice, after) = (self.random(5), self.random(count))
    switch choice {
    case 0, 1: self.node.disk.failPower(afterChanges: after * 2)
    case 2: self.node.disk.inject(DiskFault(.sync, .io, after: after))
    case 3: self.node.disk.inject(DiskFault(.write, .noSpace, pathSuffix: ".wal", after: after / 4))
    default: self.node.disk.inject(DiskFault(.syncDirectory, .io, after: after / 8))
    }
  }

  private mutating func crash() {
    self.node.disk.makeWell()
    if self.random(3) == 0 { self.node.disk.killProcess() } else { self.node.disk.losePower() }
    (self.tickets, self.checkpoint) = ([nil, nil, nil], nil)
  }

  private mutating func step() throws {
    let index = self.random(3)
    switch self.random(20) {
    case 0..<9:
      let batch = makeBatch(values: [[UInt8](repeating: UInt8(self.random(256)), count: 100 + 100 * self.random(3))])
      self.written[index].append(header(of: batch).crc)
      try self.node.logs[index].append(batch)
      if self.tickets[index] == nil { self.tickets[index] = try self.node.logs[index].beginFlush() }
    case 9..<16:
      guard let ticket = self.tickets[index].take() else { return }
      try ticket.run(isSynced: try self.node.store.writeAhead.commit([ticket.writeAheadCandidate].compactMap { $0 }).isDurable == [true])
      self.durableCounts[index] = Int(self.node.logs[index].completeFlush(ticket).rawValue)
    case 16:
      let count = max(0, self.written[index].count - 1 - self.random(3))
      self.durableCounts[index] = min(self.durableCounts[index], count)
      try self.node.logs[index].truncate(to: Offset(Int64(count)), now: Timestamp(0))
      self.written[index].removeSubrange(count...)
    case 17:
      try self.node.logs[index].checkpoint()
      try self.node.store.writeCheckpoints()
    default:
      if let begun = self.checkpoint.take() { return try self.node.store.writeAhead.completeCheckpoint(begun, in: self.node.store) }
      self.checkpoint = try self.node.store.writeAhead.beginCheckpoint(seed: 77)
    }
  }
}

@Suite struct WriteAheadSimulationTests {
  private func violation(_ seed: UInt64, _ mutant: EngineMutant? = nil) throws -> String? {
    var simulation = try WriteAheadSimulation(seed: seed, mutant: mutant)
    return try simulation.run()
  }

  @Test func flushedRecordsSurviveAndTruncatedOnesStayAway() throws {
    for seed in 0..<UInt64(Campaign.isLong ? 2000 : 60) { #expect(try self.violation(seed) == nil, "seed \(seed)") }
  }

  @Test(arguments: [EngineMutant.leavesWriteAheadUnsynced, .reusesWriteAheadEarly, .replaysRevokedEntries, .skipsWriteAheadReplay])
  func theMutantIsFound(mutant: EngineMutant) throws {
    #expect(try (0..<60).contains { try self.violation($0, mutant) != nil })
  }
}
