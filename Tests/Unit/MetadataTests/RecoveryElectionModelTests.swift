import Base
import Model
import Testing

@testable import Metadata

/// Random histories of one partition end in a quorum recovery. The election must keep what was committed and deleted, or wait.
@Suite struct RecoveryElectionModelTests {
  private struct Log {
    /// The leader epoch of each offset; nil where this replica never had the record.
    var epochs: [Int32?] = []
    var start = 0
    var highWatermark = 0

    init(startingAt start: Int = 0) { (self.epochs, self.start, self.highWatermark) = (Array(repeating: nil, count: start), start, start) }

    var end: Int { self.epochs.count }

    /// As `ReplicaLogInfoApi` reports it.
    func report(_ replica: Int) -> UncleanElections.LogEnd {
      func epoch(before offset: Int) -> LeaderEpoch { LeaderEpoch(offset > self.start ? self.epochs[offset - 1] ?? -1 : -1) }
      let known = max(self.highWatermark, self.start)
      var end = UncleanElections.LogEnd(
        NodeID(Int32(replica)), leaderEpoch: epoch(before: self.end), endOffset: Offset(Int64(self.end)),
        highWatermark: Offset(Int64(known)), committedEpoch: epoch(before: known))
      for offset in max(0, min(self.start, self.end - 1))..<self.end {
        if let epoch = self.epochs[offset] { end.epochEnds[LeaderEpoch(epoch)] = Offset(Int64(offset + 1)) }
      }
      end.startOffset = Offset(Int64(self.start))
      return end
    }
  }

  private struct History {
    var random: SeededGenerator
    var logs: [Log]
    var (leader, epoch, epochStart, lossEpoch): (Int, Int32, Int, Int32) = (0, 0, 0, -1)
    var inSync: Set<Int>
    /// The replicas that have compared their logs with this leader's.
    var matched: Set<Int>
    var committed: [Int32?] = []
    /// The records that a leader has deleted, as offset and epoch. Below `deletedEnd`, the whole ISR has.
    var deleted: Set<[Int]> = []
    var deletedEnd = 0
    /// What the recovered metadata says, if it is outdated.
    var known: (epoch: Int32, lossEpoch: Int32)?

    init(seed: UInt64) {
      self.random = SeededGenerator(seed: seed)
      self.logs = Array(repeating: Log(), count: Int.random(in: 2...4, using: &self.random))
      (self.inSync, self.matched) = (Set(self.logs.indices), Set(self.logs.indices))
      for _ in 0..<self.pick(4...40) { self.step(self.pick(0...self.logs.count - 1)) }
      for replica in self.logs.indices where self.pick(0...1) == 0 { self.forgetCommits(replica) }
    }

    private mutating func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &self.random) }

    private mutating func step(_ replica: Int) {
      let (own, log) = (self.logs[self.leader], self.logs[replica])
      switch self.pick(0...21) {
      case 0...2: self.logs[self.leader].epochs += Array(repeating: self.epoch, count: self.pick(1...2))
      case 3...7 where replica != self.leader:
        if self.matched.insert(replica).inserted { self.truncate(replica) } else { self.copy(replica) }
      case 8...10 where self.inSync.isSubset(of: self.matched):
        let end = max(own.highWatermark, self.inSync.map { self.logs[$0].end }.min() ?? 0)
        self.logs[self.leader].highWatermark = end
        self.committed += own.epochs[..<end].dropFirst(self.committed.count)
      case 11 where replica != self.leader: self.inSync.remove(replica)
      case 12...13 where self.matched.contains(replica) && log.end >= max(own.highWatermark, self.epochStart):
        if log.start >= (log.end <= own.start ? own.start : self.deletedEnd) { self.inSync.insert(replica) }
      case 14...15 where self.inSync.contains(replica):
        if replica != self.leader, self.pick(0...2) > 0 { self.inSync.remove(self.leader) }
        self.elect(replica)
      case 16 where !self.inSync.contains(replica):
        self.elect(replica)
        (self.lossEpoch, self.inSync, self.deletedEnd) = (self.epoch, [replica], 0)
        self.committed = (0..<log.highWatermark).map { $0 < log.start ? nil : log.epochs[$0] }
      case 17:
        let start = max(own.start, self.pick(0...1) == 0 ? own.highWatermark : self.pick(0...own.highWatermark))
        self.logs[self.leader].start = start
        for offset in 0..<start { self.deleted.insert([offset, Int(own.epochs[offset] ?? -1)]) }
      case 18: self.deletedEnd = max(self.deletedEnd, self.inSync.map { self.logs[$0].start }.min() ?? 0)
      case 19 where !self.inSync.contains(replica):
        self.logs[replica] = Log()
        self.matched.remove(replica)
      case 20 where replica != self.leader: self.forgetCommits(replica)
      case 21 where self.known == nil && self.pick(0...1) == 0: self.known = (self.epoch, self.lossEpoch)
      default: break
      }
    }

    private mutating func elect(_ replica: Int) {
      (self.leader, self.epoch, self.matched, self.epochStart) = (replica, self.epoch + 1, [replica], self.logs[replica].end)
    }

    private mutating func forgetCommits(_ replica: Int) {
      let log = self.logs[replica]
      self.logs[replica].highWatermark = self.pick(min(log.start, log.highWatermark)...log.highWatermark)
    }

    /// Cuts the log where it parts from the leader's, or starts over if that cannot be told.
    private mutating func truncate(_ replica: Int) {
      let (own, log) = (self.logs[self.leader], self.logs[replica])
      var end = log.start
      while end < min(log.end, own.end), end < own.start || log.epochs[end] == own.epochs[end] { end += 1 }
      let isKnown = self.inSync.contains(replica) || (end > max(log.start, own.start) && (self.lossEpoch < 0 || log.start <= own.start))
      guard isKnown else {
        self.logs[replica] = Log(startingAt: own.start)
        return
      }
      self.logs[replica].epochs.removeLast(log.end - end)
      self.logs[replica].highWatermark = min(log.highWatermark, end)
    }

    private mutating func copy(_ replica: Int) {
      let own = self.logs[self.leader]
      var log = self.logs[replica].end < own.start ? Log(startingAt: own.start) : self.logs[replica]
      log.epochs += own.epochs.dropFirst(log.end).prefix([0, 1, 9, 9][self.pick(0...3)])
      log.highWatermark = max(log.highWatermark, min(own.highWatermark, log.end))
      log.start = max(log.start, min(own.start, log.highWatermark))
      self.logs[replica] = log
    }

    func isKept(by log: Log, from start: Int) -> Bool {
      let lacksRecord = self.committed.indices.contains { offset in
        guard let epoch = self.committed[offset], !self.deleted.contains([offset, Int(epoch)]) else { return false }
        return offset < start || offset >= log.end || log.epochs[offset] != epoch
      }
      return !lacksRecord && start >= min(self.deletedEnd, log.end)
    }
  }

  private static func outcomes(_ mutant: ControllerMutant?) throws -> (waits: Int, wrongSeeds: [UInt64]) {
    let cluster = try ChangeSafetyTests.Cluster(mutant)
    var (waits, wrongSeeds): (Int, [UInt64]) = (0, [])
    for seed in 0..<UInt64(200_000) {
      let history = History(seed: seed)
      var partition = cluster.partition
      partition.assignedReplicas = history.logs.indices.map { NodeID(Int32($0)) }
      partition.lastKnownEligibleLeaderReplicas = partition.assignedReplicas
      let known = history.known ?? (history.epoch, history.lossEpoch)
      (partition.epochBeforeRecovery, partition.uncleanLeaderEpoch) = (LeaderEpoch(known.epoch), LeaderEpoch(known.lossEpoch))
      let plan = PartitionPlan(
        partition, reason: .election, minInSyncReplicas: 1, keepsEligible: true, mayLead: { _ in true }, newDirectory: { _ in .zero })
      let ends = history.logs.indices.map { history.logs[$0].report($0) }
      // Nothing can show an unclean election that is neither in the metadata nor in any log.
      if known.lossEpoch != history.lossEpoch, ends.allSatisfy({ $0.reachedEpoch.rawValue < history.lossEpoch }) { continue }
      let request = ElectUncleanLeader(cluster.id, partitionEpoch: partition.partitionEpoch, logEnds: ends)
      guard let choice = ReplicaComparison(request, plan, on: cluster.harness.machine).recovered else {
        waits += 1
        continue
      }
      let log = history.logs[Int(choice.leader.rawValue)]
      if !history.isKept(by: log, from: choice.laterStart.map { Int($0.rawValue) } ?? log.start) { wrongSeeds.append(seed) }
    }
    return (waits, wrongSeeds)
  }

  @Test func theElectionLosesAndRevivesNothing() throws {
    let (waits, wrongSeeds) = try Self.outcomes(nil)
    #expect(wrongSeeds == [])
    #expect(waits < 40_000, "most histories need no operator")
  }

  @Test func rankingByEpochIsFoundOut() throws { #expect(try !Self.outcomes(.recoveryRanksByEpoch).wrongSeeds.isEmpty) }
}
