import Base
import Model
import Testing

@testable import Replication

/// A leader and its followers may know different settings, and each learns of a change at its own time.
@Suite("Replication while settings change")
struct ChangingSettingsTests {
  /// Each promise holds, and is broken by its mutant.
  static let promises: [Mutant: @Sendable (Mutant?) -> Bool] = [
    .expandsUnderOldMinimum: Self.awaitsMetadataBelowMinimum, .appliesSettingsFirst: Self.replacedLeaderCommitsNothing,
    .countsUnsyncedFollowers: Self.countsOnlySyncedRecords, .deletesWithoutElectable: Self.deletionWaitsForEligibleReplica,
    .reportsUnstoredLogStart: Self.reportsOnlyStoredLogStart, .resumesAfterMissedTombstones: Self.copiesAgainAfterMissedTombstones,
    .deletesByStaleConfig: Self.deletesOnlyWithCurrentConfigs, .deletesByOwnClock: Self.deletesByEarlierClock,
    .stampsByOwnClock: Self.correctsAClockThatIsBehind, .joinsUnsynced: Self.joinsOnlyWithSyncedRecords,
    .outrunsFollowers: Self.waitsForAFollowerThatKeepsUp, .keepsUncomparedRecords: Self.dropsUncomparedRecords,
    .fetchesBeforeCut: Self.waitsForItsCut, .rejoinsWithLoadedLogs: BrokerLifecycleTests.endsOnceReplaced,
  ]

  @Test(arguments: Mutant.allCases.filter { Self.promises[$0] != nil }) func promiseHolds(mutant: Mutant) throws {
    let holds = try #require(Self.promises[mutant])
    #expect(holds(nil))
    #if APUS_MUTANTS
      #expect(!holds(mutant))
    #endif
  }

  private static func leader(
    _ mutant: Mutant?, durability: FlushPolicy.Durability = .written, watermark: Int64 = 0, inSync: [Int32], minInSync: Int = 1
  ) -> LeaderHarness {
    var leader = LeaderHarness(durability: durability, end: watermark, watermark: watermark, inSync: inSync, minInSync: minInSync)
    #if APUS_MUTANTS
      leader.machine.mutant = mutant
    #endif
    return leader
  }

  private static func awaitsMetadataBelowMinimum(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, inSync: [1], minInSync: 2)
    _ = leader.fetch(3, 0)
    _ = leader.does(accepted(basis: 10, version: 11, inSync: [1, 3]), .appended(endOffset: Offset(5)))
    _ = leader.fetch(3, 5)
    let waited = leader.machine.highWatermark == .zero
    _ = leader.does(.registrationChanged(LeaderHarness.registration(version: 11, inSync: [1, 3])))
    return waited && leader.machine.highWatermark == Offset(5)
  }

  private static func replacedLeaderCommitsNothing(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, inSync: [1], minInSync: 2)
    _ = leader.does(
      .appended(endOffset: Offset(5)), .registrationAnnounced(PartitionEpoch(12)),
      .settingsChanged(LeaderSettings(flushPolicy: leader.machine.flushPolicy, minInSyncReplicas: 1)),
      .registrationChanged(LeaderHarness.registration(leader: 2, epoch: 6, version: 12, inSync: [2])))
    return leader.machine.highWatermark == .zero
  }

  private static func unsyncedFetch(_ offset: Int64, synced: Int64) -> LeaderHarness.Machine.Input {
    var fetch = LeaderHarness.fetch(2, offset)
    fetch.syncedOffset = Offset(synced)
    return .followerFetched(fetch)
  }

  private static func countsOnlySyncedRecords(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, durability: .flushed, inSync: [1, 2])
    _ = leader.does(.appended(endOffset: Offset(5)), .flushed(upTo: Offset(5)), Self.unsyncedFetch(5, synced: 2))
    let waited = leader.machine.highWatermark == Offset(2) && leader.machine.awaitsSync(of: NodeID(2))
    _ = leader.fetch(2, 5)
    return waited && leader.machine.highWatermark == Offset(5) && !leader.machine.awaitsSync(of: NodeID(2))
  }

  @Test func aMarkerWaitsUntilTheWholeISRHasSyncedIt() {
    var leader = Self.leader(nil, inSync: [1, 2])
    _ = leader.does(.appended(endOffset: Offset(5)), Self.unsyncedFetch(5, synced: 2))
    #expect(leader.machine.highWatermark == Offset(5) && !leader.machine.awaitsSync(of: NodeID(2)))
    #expect(leader.does(.awaitSync(1, offset: Offset(5))) == [.requestFlush] && leader.machine.awaitsSync(of: NodeID(2)))
    #expect(leader.does(.flushBegan, .flushed(upTo: Offset(5))) == [])
    #expect(leader.fetch(2, 5) == [.acknowledge(1)])
    #expect(leader.does(.awaitSync(2, offset: Offset(5))) == [.acknowledge(2)])
  }

  @Test func aMarkerFailsIfTheISRBecomesTooSmallBeforeItIsSynced() {
    var leader = Self.leader(nil, inSync: [1, 2])
    _ = leader.does(.appended(endOffset: Offset(5)), .flushed(upTo: Offset(5)), Self.unsyncedFetch(5, synced: 2))
    _ = leader.does(.awaitSync(1, offset: Offset(5)))
    let stricter = LeaderSettings(flushPolicy: FlushPolicy(durability: .written), minInSyncReplicas: 3)
    #expect(leader.does(.settingsChanged(stricter)) == [.fail(1, .notEnoughReplicasAfterAppend)])
    #expect(leader.does(.awaitSync(2, offset: Offset(5))) == [.fail(2, .notEnoughReplicasAfterAppend)])
  }

  @Test func aFollowerThatDoesNotSyncAMarkerLeavesTheISR() throws {
    var leader = Self.leader(nil, inSync: [1, 2])
    _ = leader.does(.appended(endOffset: Offset(5)), .flushed(upTo: Offset(5)), Self.unsyncedFetch(5, synced: 2))
    #expect(leader.machine.nextDeadline == nil)
    _ = leader.does(.awaitSync(1, offset: Offset(5)))
    // A leader that was paused gives it the whole time again.
    leader.now = try #require(leader.machine.nextDeadline) + .seconds(600)
    #expect(leader.does(.timerFired) == [])
    leader.now = try #require(leader.machine.nextDeadline)
    #expect(leader.does(.timerFired).contains { if case .propose(let proposal) = $0 { proposal.inSyncReplicas.count == 1 } else { false } })
  }

  @Test func aNewFlushPolicyAppliesToEarlierFetches() {
    var leader = Self.leader(nil, inSync: [1, 2, 3])
    _ = leader.does(.appended(endOffset: Offset(5)), Self.unsyncedFetch(5, synced: 2))
    _ = leader.does(.settingsChanged(LeaderSettings(flushPolicy: FlushPolicy(durability: .flushed))), .flushed(upTo: Offset(5)))
    _ = leader.fetch(3, 5)
    #expect(leader.machine.highWatermark == Offset(2))
    #expect(leader.machine.owesOffsets(to: NodeID(2)))
    _ = leader.does(.settingsChanged(LeaderSettings(flushPolicy: FlushPolicy(durability: .written))))
    #expect(leader.machine.highWatermark == Offset(5))
  }

  private static func deletionWaitsForEligibleReplica(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, watermark: 9, inSync: [1, 2], minInSync: 2)
    var registration = LeaderHarness.registration(version: 11, inSync: [1])
    registration.eligibleLeaderReplicas = [NodeID(2)]
    let early = leader.does(
      .registrationChanged(registration), .standingChanged(LeaderHarness.standing(2, isFenced: true)),
      .standingChanged(LeaderHarness.standing(3, isFenced: true)), .logStartAdvanced(to: Offset(4)),
      .awaitLowWatermark(1, offset: Offset(4)))
    return !early.contains(.acknowledge(1)) && leader.fetch(2, 9, start: 4).contains(.acknowledge(1))
  }

  @Test func aReplicaJoinsOnlyWithAnAcknowledgedDeletion() {
    var leader = Self.leader(nil, watermark: 9, inSync: [1, 2])
    _ = leader.does(
      .standingChanged(LeaderHarness.standing(3, isFenced: true)), .logStartAdvanced(to: Offset(4)),
      .awaitLowWatermark(1, offset: Offset(4)))
    #expect(leader.fetch(2, 9, start: 4).contains(.acknowledge(1)))
    _ = leader.does(.standingChanged(LeaderHarness.standing(3)))
    #expect(proposed(leader.fetch(3, 9)) == nil)
    #expect(proposed(leader.fetch(3, 9, start: 4)) == [1, 2, 3])
  }

  private static func joinsOnlyWithSyncedRecords(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, durability: .flushed, inSync: [1])
    _ = leader.does(.appended(endOffset: Offset(5)), .flushed(upTo: Offset(5)))
    _ = leader.does(.settingsChanged(LeaderSettings(flushPolicy: FlushPolicy(durability: .written))), .appended(endOffset: Offset(9)))
    guard proposed(leader.does(Self.unsyncedFetch(9, synced: 4))) == nil, leader.machine.awaitsSync(of: NodeID(2)) else { return false }
    return proposed(leader.does(Self.unsyncedFetch(9, synced: 5))) == [1, 2] && !leader.machine.awaitsSync(of: NodeID(2))
  }

  @Test func aNewReplicaSyncsWhatWasCommittedWhileItCopied() {
    var leader = Self.leader(nil, inSync: [1])
    _ = leader.does(.registrationChanged(LeaderHarness.registration(version: 11, replicas: [1], inSync: [1])))
    _ = leader.does(.registrationChanged(LeaderHarness.registration(version: 12, replicas: [1, 2], inSync: [1])))
    _ = leader.does(.standingChanged(LeaderHarness.standing(2)), .appended(endOffset: Offset(9)))
    #expect(proposed(leader.does(Self.unsyncedFetch(9, synced: 0))) == nil && leader.machine.awaitsSync(of: NodeID(2)))
    #expect(proposed(leader.does(.appended(endOffset: Offset(12)), Self.unsyncedFetch(12, synced: 9))) == [1, 2])
  }

  @Test func aFollowerThatLeavesTheISRIsAskedToSyncEarlierEpochs() {
    var leader = Self.leader(nil, watermark: 9, inSync: [1, 2])
    _ = leader.does(Self.unsyncedFetch(9, synced: 4), .followerAnswered(NodeID(2)), .awaitFollowerFetch(7, NodeID(2), from: Offset(9)))
    #expect(!leader.machine.awaitsSync(of: NodeID(2)))
    #expect(leader.does(.registrationChanged(LeaderHarness.registration(version: 11, inSync: [1]))) == [.wake(7)])
    #expect(leader.machine.awaitsSync(of: NodeID(2)))
    #expect(proposed(leader.passWithTimer(.seconds(10))) == nil)
  }

  /// Ten more records are committed during each of the follower's round trips.
  private static func roundTrip(_ leader: inout LeaderHarness) -> [LeaderHarness.Machine.Effect] {
    let sent = leader.machine.logEndOffset.rawValue
    _ = leader.does(.appended(endOffset: Offset(sent + 10))) + leader.passWithTimer(.milliseconds(20))
    return leader.fetch(2, sent)
  }

  private static func waitsForAFollowerThatKeepsUp(_ mutant: Mutant?) -> Bool {
    var leader = Self.leader(mutant, inSync: [1])
    return (0..<3).contains { _ in proposed(Self.roundTrip(&leader)) == [1, 2] }
  }

  @Test func theWaitForAFollowerIsShortAndRare() {
    var leader = Self.leader(nil, inSync: [1])
    _ = Self.roundTrip(&leader) + Self.roundTrip(&leader)
    _ = leader.does(.appended(endOffset: Offset(30)))
    #expect(leader.machine.highWatermark == Offset(20))
    _ = leader.passWithTimer(.milliseconds(300))
    #expect(leader.machine.highWatermark == Offset(30))
    for _ in 0..<50 { #expect(proposed(Self.roundTrip(&leader)) == nil && leader.machine.highWatermark == leader.machine.logEndOffset) }
    #expect((0..<100).contains { _ in proposed(Self.roundTrip(&leader)) == [1, 2] })
  }

  @Test func aFollowerWithOnlyDeletedOffsetsJoinsOnceItHasDroppedThem() {
    var leader = Self.leader(nil, watermark: 9, inSync: [1])
    _ = leader.does(.logStartAdvanced(to: Offset(9)))
    #expect(proposed(leader.fetch(2, 9)) == nil)
    #expect(proposed(leader.fetch(2, 9, start: 9)) == [1, 2])
  }

  // MARK: Followers

  private struct Follower {
    var machine: FollowerMachine

    init(_ mutant: Mutant?, end: Int64, flushed: Int64? = nil) {
      self.machine = FollowerMachine(
        node: NodeID(2), settings: FollowerSettings(flushPolicy: FlushPolicy(durability: .written)),
        log: LogPositions(logStartOffset: .zero, logEndOffset: Offset(end), flushedOffset: Offset(flushed ?? end), highWatermark: .zero),
        lastEpoch: end == 0 ? .unknown : LeaderEpoch(5), storedLogStartOffset: .zero)
      #if APUS_MUTANTS
        self.machine.mutant = mutant
      #endif
      _ = self.does(.registrationChanged(LeaderHarness.registration(inSync: [1])))
    }

    mutating func does(_ input: FollowerMachine.Input) -> [FollowerMachine.Effect] {
      var effects: [FollowerMachine.Effect] = []
      self.machine.handle(input, now: .origin, into: &effects)
      return effects
    }

    mutating func hears(_ change: (inout FetchAnswer) -> Void) -> [FollowerMachine.Effect] {
      var answer = FetchAnswer(position: self.machine.position, highWatermark: Offset(100), logStartOffset: .zero)
      change(&answer)
      return self.does(.answered(answer))
    }

    mutating func restarts(removedEnd: Int64, count: Int64 = 0) -> Bool {
      self.hears { $0.compaction = CompactionMarks(removedTombstonesEnd: Offset(removedEnd), removalCount: count) }
        .contains(.restart(at: .zero))
    }
  }

  @Test func aFollowerSyncsWhenItsLeaderAsks() {
    var follower = Follower(nil, end: 5, flushed: 2)
    #expect(follower.machine.position.syncedOffset == Offset(2))
    #expect(!follower.hears { _ in }.contains(.requestFlush))
    #expect(follower.hears { $0.mustSync = true }.contains(.requestFlush))
    #expect(follower.does(.flushed(upTo: Offset(5))) == [.fetch(follower.machine.position, notBefore: nil)])
    #expect(follower.machine.position.syncedOffset == nil)
  }

  private static func reportsOnlyStoredLogStart(_ mutant: Mutant?) -> Bool {
    var follower = Follower(mutant, end: 9)
    _ = follower.does(.logStartAdvanced(to: Offset(4)))
    let waited = follower.machine.position.logStartOffset == .zero
    let effects = follower.does(.logStartStored(Offset(4)))
    return waited && follower.machine.position.logStartOffset == Offset(4) && effects == [.fetch(follower.machine.position, notBefore: nil)]
  }

  @Test func aFollowerStoresAStartThatItAlreadyHas() {
    var follower = Follower(nil, end: 9)
    _ = follower.does(.logStartAdvanced(to: Offset(4)))
    #expect(follower.hears { $0.logStartOffset = Offset(4) }.contains(.advanceLogStart(to: Offset(4))))
    _ = follower.does(.logStartStored(Offset(4)))
    #expect(!follower.hears { $0.logStartOffset = Offset(4) }.contains(.advanceLogStart(to: Offset(4))))
  }

  private static func dropsUncomparedRecords(_ mutant: Mutant?) -> Bool {
    var compared = Follower(mutant, end: 9)
    _ = compared.hears { ($0.highWatermark, $0.logStartOffset) = (Offset(8), Offset(8)) }
    var returning = Follower(mutant, end: 9)
    return !compared.hears { $0.logStartOffset = Offset(9) }.contains(.restart(at: Offset(9)))
      && returning.hears { $0.logStartOffset = Offset(9) }.contains(.restart(at: Offset(9)))
  }

  private static func waitsForItsCut(_ mutant: Mutant?) -> Bool {
    var follower = Follower(mutant, end: 9)
    guard follower.restarts(removedEnd: 10) else { return false }
    let meanwhile =
      follower.does(.settingsChanged(follower.machine.settings))
      + follower.hears { $0.records = .init(baseOffset: Offset(9), endOffset: Offset(12)) }
    return meanwhile.isEmpty && follower.does(.restarted(at: .zero)) == [.fetch(follower.machine.position, notBefore: nil)]
  }

  @Test func aFailedRestartIsAskedForAgain() {
    var follower = Follower(nil, end: 9)
    for _ in 0..<2 {
      #expect(follower.hears { $0.logStartOffset = Offset(9) }.contains(.restart(at: Offset(9))))
      _ = follower.does(.appendFailed(.kafkaStorageError))
    }
  }

  private static func copiesAgainAfterMissedTombstones(_ mutant: Mutant?) -> Bool {
    var follower = Follower(mutant, end: 9)
    return !follower.restarts(removedEnd: 9) && follower.restarts(removedEnd: 10)
  }

  @Test func aLogThatDeletionHasEmptiedIsNoNewCopy() {
    var follower = Follower(nil, end: 9)
    _ = follower.does(.logStartAdvanced(to: Offset(9)))
    #expect(follower.restarts(removedEnd: 20) == true)
    _ = follower.does(.restarted(at: Offset(9)))
    #expect(follower.restarts(removedEnd: 20) == false)
  }

  @Test func aNewCopyGoesOnUntilItCanHaveMissedATombstone() {
    var follower = Follower(nil, end: 0)
    #expect(follower.restarts(removedEnd: 20, count: 3) == false)
    _ = follower.does(.appended(endOffset: Offset(9), lastEpoch: LeaderEpoch(5)))
    #expect(follower.restarts(removedEnd: 20, count: 3) == false)
    #expect(follower.restarts(removedEnd: 20, count: 4) == true)
  }

  @Test(arguments: [false, true]) func aCopyHoldsOnlyUnderItsFirstLeader(hasSkippedRemoteLog: Bool) {
    var rule = MissedTombstoneRule()
    func mustCopyAgain(at end: Int64, epoch: Int32) -> Bool {
      let log = LogPositions(logStartOffset: .zero, logEndOffset: Offset(end), flushedOffset: Offset(end), highWatermark: Offset(end))
      return rule.mustCopyAgain(log, under: CompactionMarks(removedTombstonesEnd: Offset(62), removalCount: 0), in: LeaderEpoch(epoch))
    }
    if hasSkippedRemoteLog { rule.noteRestart() }
    #expect(!mustCopyAgain(at: hasSkippedRemoteLog ? 37 : 0, epoch: 5) && !mustCopyAgain(at: 50, epoch: 5))
    #expect(mustCopyAgain(at: 61, epoch: 6) && !mustCopyAgain(at: 62, epoch: 6))
  }

  @Test func aRestartedLeaderDoubtsOnlyAFollowerThatIsNotElectable() {
    let leader = LeaderHarness(durability: .written, end: 9, watermark: 0, inSync: [1, 2], minInSync: 3).machine
    #expect(leader.mayLackCommitted(NodeID(3), endingAt: Offset(8)) && !leader.mayLackCommitted(NodeID(3), endingAt: Offset(9)))
    #expect(!leader.mayLackCommitted(NodeID(2), endingAt: Offset(8)))
  }

  // MARK: Deleting

  private static func time(
    _ mutant: Mutant?, applied: Int64 = 7, peer: Int64 = -1, own: Int64 = 5_000, lease: BrokerLease = .unlimited
  ) -> DeletionPermit.Time? {
    var (permit, answer) = (DeletionPermit(), HeartbeatAnswer(isFenced: false))
    (answer.configOffset, answer.peerClock, permit.mutant) = (Offset(7), Timestamp(peer), mutant)
    permit.note(answer, sentAt: .origin, now: .origin)
    permit.noteApplied(Offset(applied))
    return permit.time(wallClock: Timestamp(own), now: .origin + .milliseconds(100), lease: lease)
  }

  private static func deletesOnlyWithCurrentConfigs(_ mutant: Mutant?) -> Bool {
    Self.time(mutant)?.earliest == Timestamp(5_000) && Self.time(mutant, applied: 6) == nil && Self.time(mutant, lease: .none) == nil
  }

  @Test func aFollowerCompactsNoSoonerThanItsLeader() {
    var leader = LeaderCompaction()
    let own = CompactionDelays(minLag: .zero, deleteRetention: .seconds(9))
    #expect(leader.delays(own: own, isOwnPolicy: false) == nil)
    leader.note(.off, in: LeaderEpoch(1))
    leader.note(nil, in: LeaderEpoch(1))
    #expect(leader.delays(own: own, isOwnPolicy: false) == nil)
    leader.note(.on(CompactionDelays(minLag: .seconds(7), deleteRetention: .seconds(1))), in: LeaderEpoch(1))
    #expect(leader.delays(own: own, isOwnPolicy: true) == CompactionDelays(minLag: .seconds(7), deleteRetention: .seconds(9)))
    // A leader of an earlier release.
    leader.note(nil, in: LeaderEpoch(2))
    #expect(leader.delays(own: own, isOwnPolicy: false) == own && leader.delays(own: own, isOwnPolicy: true) == nil)
  }

  @Test func anIdleFollowerIsToldOfEachChangeOfCompaction() {
    var leader = Self.leader(nil, inSync: [1, 2])
    _ = leader.does(.followerAnswered(NodeID(2)))
    #expect(!leader.machine.owesOffsets(to: NodeID(2)))
    var settings = leader.machine.settings
    settings.compaction = .on(CompactionDelays(minLag: .zero, deleteRetention: .zero))
    _ = leader.does(.settingsChanged(settings))
    #expect(leader.machine.owesOffsets(to: NodeID(2)))
  }

  @Test func aLogIsBeingCopiedWhileAFollowerOutsideTheISRFetches() {
    var leader = Self.leader(nil, watermark: 9, inSync: [1, 2])
    _ = leader.fetch(2, 9)
    #expect(!leader.machine.isBeingCopied(now: leader.now))
    _ = leader.fetch(3, 1)
    #expect(leader.machine.isBeingCopied(now: leader.now) && !leader.machine.isBeingCopied(now: leader.now + .seconds(600)))
  }

  @Test func metadataIsCurrentOnlyByALaterHeartbeat() {
    var (permit, answer) = (DeletionPermit(), HeartbeatAnswer(isFenced: false))
    answer.configOffset = Offset(7)
    permit.note(answer, sentAt: .origin + .seconds(2), now: .origin + .seconds(4))
    permit.noteApplied(Offset(6))
    #expect(!permit.knowsChanges(before: .origin + .seconds(1), lease: .none))
    permit.noteApplied(Offset(7))
    #expect(permit.knowsChanges(before: .origin + .seconds(1), lease: .none))
    #expect(!permit.knowsChanges(before: .origin + .seconds(3), lease: .none))
  }

  private static func correctsAClockThatIsBehind(_ mutant: Mutant?) -> Bool {
    var (permit, answer) = (DeletionPermit(), HeartbeatAnswer(isFenced: false))
    permit.mutant = mutant
    // Zero comes from a controller that has yet to hear another clock.
    let times = [-1, 900, 9_900, 90_000, 0, -1].map { (peer: Int64) in
      answer.peerClock = Timestamp(peer)
      permit.note(answer, sentAt: .origin, now: .origin)
      return permit.clock.timestamp(wallClock: Timestamp(5_000), now: .origin + .milliseconds(100)).rawValue
    }
    return times == [5_000, 5_000, 5_000, 90_100, 90_100, 5_000]
  }

  private static func deletesByEarlierClock(_ mutant: Mutant?) -> Bool {
    Self.time(mutant, peer: 900) == .init(earliest: Timestamp(1_000), spread: .seconds(4))
      && Self.time(mutant, peer: 8_900) == .init(earliest: Timestamp(5_000), spread: .seconds(4)) && Self.time(mutant, peer: 0) == nil
  }
}
