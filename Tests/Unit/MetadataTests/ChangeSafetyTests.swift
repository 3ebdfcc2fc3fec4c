import Base
import Model
import Testing

@testable import ConfigCore
@testable import Metadata

/// The controller keeps committed records while settings, assignments and features change during a failure.
@Suite("The controller under change")
struct ChangeSafetyTests {
  /// Each promise holds. `ControllerModelTests` checks that its mutant breaks it.
  static let promises: [ControllerMutant: @Sendable (ControllerMutant?) throws -> Bool] = [
    .electsWithoutComparing: Self.electsTheMostCompleteLog, .trustsUnregisteredLeader: Self.unregisteredBrokerDoesNotLead,
    .ignoresUnsyncedTopics: Self.goesByThePolicyOfTheCrash, .revertDropsCopies: ReassignmentSafetyTests.dropsOnlyTheAbsentTarget,
    .electsUnfinishedCopy: ReassignmentSafetyTests.electsNoUnfinishedCopy, .toleratesLateMetadata: Self.fencesLateBroker,
    .recreatesUnseenTopic: Self.awaitsDeletionBeforeCreation, .revivesDeletedRecords: Self.handsOnTheLogStart,
    .completesBelowMinimum: ReassignmentSafetyTests.keepsTheSourceUntilTheTargetsCanCommit, .electsUnsettledLog: Self.electsNoUnsettledLog,
    .cutsLongerSuspect: Self.prefersASuspectThatHasMore, .downgradeForgetsHolders: Self.keepsTheELRWhileItProtectsRecords,
    .dropsLapsedTarget: ReassignmentSafetyTests.keepsATargetThatHasLeftTheISR,
    .recoveryRanksByEpoch: RecoveredMetadataTests.electsTheCommittedBranch,
    .forgetsHoldersBeforeMinimum: MinimumChangeTests.keepsHoldersUntilTheMinimumIsStored,
    .offlineIsrForgetsHolders: Self.anOfflineIsrKeepsAMemberWithoutItsLog,
  ]

  @Test(arguments: ControllerMutant.allCases.filter { Self.promises[$0] != nil }) func promiseHolds(mutant: ControllerMutant) throws {
    let holds = try #require(Self.promises[mutant])
    #expect(try holds(nil))
  }

  struct Cluster {
    var harness = MachineHarness()
    let id: TopicIDPartition

    init(_ mutant: ControllerMutant? = nil, replicas: [Int32] = [1, 2, 3], minInSync: Int = 2, unclean: Bool = false) throws {
      self.harness.machine.mutant = mutant
      for node in Int32(1)...5 { try self.harness.addBroker(node) }
      self.id = try self.harness.createTopic("t", replicas, minInSync: minInSync, unclean: unclean)
    }

    var partition: PartitionImage { self.harness.image.partition(self.id)! }

    mutating func fence(_ nodes: Int32...) throws { for node in nodes { try self.harness.fence(node) } }

    /// They return without proof that they kept their records.
    mutating func restart(_ nodes: Int32...) throws { for node in nodes { try self.harness.addBroker(node, incarnation: 2) } }

    mutating func reassign(_ replicas: [Int32]?) throws -> ErrorCode? {
      try self.harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), replicas?.map { NodeID($0) })]))[0].error?.code
    }

    mutating func setEligible(_ isOn: Bool, isUnsafe: Bool = false) throws {
      try self.harness.run(UpdateFeatures([.init(EligibleLeaderReplicasVersion.feature, isOn ? 1 : 0, isOn ? 1 : isUnsafe ? 3 : 2)]))
    }

    /// Each log is given as the ends of its leader epochs. Returns the leader afterwards.
    mutating func compare(
      _ logs: KeyValuePairs<Int32, KeyValuePairs<Int32, Int64>>, isForced: Bool = false, starts: [Int32: Int64] = [:],
      emptiedIn: Int32? = nil, committed: [Int32: Int64] = [:], syncing: [Int32] = [], late: [Int32] = [], inferred: [Int32] = []
    ) -> Int32 {
      let ends = logs.map { node, epochs in
        var end = UncleanElections.LogEnd(
          NodeID(node), leaderEpoch: LeaderEpoch(epochs.last?.key ?? -1), endOffset: Offset(epochs.last?.value ?? 0))
        for (epoch, offset) in epochs { end.epochEnds[LeaderEpoch(epoch)] = Offset(offset) }
        end.startOffset = Offset(starts[node] ?? 0)
        if epochs.isEmpty { (end.endOffset, end.highWatermark) = (end.startOffset, end.startOffset) }
        if epochs.isEmpty, let emptiedIn { end.epochEnds[LeaderEpoch(emptiedIn)] = end.endOffset }
        if let offset = committed[node] { end.highWatermark = Offset(offset) }
        end.isStartInferred = inferred.contains(node)
        end.isSyncing = syncing.contains(node)
        end.knownLeaderEpoch = late.contains(node) ? LeaderEpoch(0) : self.partition.leaderEpoch
        return end
      }
      _ = try? self.harness.run(
        ElectUncleanLeader(self.id, partitionEpoch: self.partition.partitionEpoch, logEnds: ends, isForced: isForced))
      return self.partition.leader.rawValue
    }
  }

  // MARK: Elections

  private static func keepsTheELRWhileItProtectsRecords(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2)
    try? cluster.setEligible(false)
    return cluster.partition.eligibleLeaderReplicas == nodes(2) && cluster.harness.machine.keepsEligible
  }

  private static func anOfflineIsrKeepsAMemberWithoutItsLog(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2, 1)
    try cluster.setEligible(false)
    let epoch = try #require(cluster.harness.image.broker(NodeID(2))).epoch
    try cluster.harness.run(AssignReplicasToDirectories(nodeID: NodeID(2), epoch: epoch, [.init(cluster.id, .lostDirectory)]))
    try cluster.restart(1, 3)
    return cluster.compare([1: [0: 5], 3: [0: 5]]) == -1 && cluster.partition.inSyncReplicas == nodes(2)
  }

  private static func electsNoUnsettledLog(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant, minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.restart(3, 2, 1)
    let logs: KeyValuePairs<Int32, KeyValuePairs<Int32, Int64>> = [1: [0: 3], 2: [0: 3], 3: [0: 7]]
    return cluster.compare(logs, syncing: [3]) == -1 && cluster.compare(logs, isForced: true, late: [3]) == -1
      && cluster.compare([1: [0: 3], 2: [0: 3], 3: [0: 3]], syncing: [1]) == -1
      && cluster.compare(logs, syncing: [1, 2], late: [1, 2]) == 3
  }

  @Test func aReportFromBeforeARestartDoesNotCount() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.restart(3, 2, 1)
    var ends = nodes(1, 2, 3).map { UncleanElections.LogEnd($0, leaderEpoch: LeaderEpoch(0), endOffset: Offset(3)) }
    ends[0].brokerEpoch = BrokerEpoch(0)
    let election = ElectUncleanLeader(cluster.id, partitionEpoch: cluster.partition.partitionEpoch, logEnds: ends)
    #expect(throws: ApiError.self) { try cluster.harness.run(election) }
  }

  @Test func anUnsettledReplicaIsAskedAgain() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.restart(3, 2, 1)
    let question = try #require(cluster.harness.machine.uncleanQuestions(countMax: 1).first)
    var elections = UncleanElections()
    func tell(_ input: UncleanElections.Input, at milliseconds: Int) -> [UncleanElections.Effect] {
      var effects: [UncleanElections.Effect] = []
      elections.handle(input, now: .origin + .milliseconds(milliseconds), into: &effects)
      return effects
    }
    var ends = nodes(1, 2, 3).map { UncleanElections.LogEnd($0, leaderEpoch: LeaderEpoch(0), endOffset: Offset(3)) }
    ends[2].isSyncing = true
    _ = tell(.begin(question, isForced: false), at: 0)
    for end in ends { #expect(tell(.answered(cluster.id, question.partitionEpoch, end), at: 1) == []) }
    #expect(tell(.timeAdvanced, at: 26) == [.ask(NodeID(3), cluster.id, question.partitionEpoch)])
    ends[2].isSyncing = false
    let election = ElectUncleanLeader(cluster.id, partitionEpoch: question.partitionEpoch, logEnds: ends)
    #expect(tell(.answered(cluster.id, question.partitionEpoch, ends[2]), at: 27) == [.elect(election)])
  }

  private static func electsTheMostCompleteLog(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    return cluster.compare([1: [0: 2], 2: [0: 9], 3: [0: 7]]) == 2 && cluster.partition.uncleanLeaderEpoch == cluster.partition.leaderEpoch
  }

  /// Replica 3 missed a deletion. An unclean election later reuses offsets, and must not hide them.
  private static func handsOnTheLogStart(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    guard cluster.compare([1: [0: 6], 2: [0: 6], 3: [0: 9]], starts: [1: 5, 2: 5]) == 3, cluster.partition.electedLogStart == Offset(5)
    else { return false }
    try cluster.fence(3)
    return cluster.compare([1: [0: 2], 2: [0: 2]], isForced: true) == 1 && cluster.partition.electedLogStart == .zero
  }

  @Test func waitsForEveryFormerMemberAndEveryRunningReplica() throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    try cluster.fence(2)
    #expect(cluster.partition.suspectReplicas == nodes(2, 1))
    #expect(cluster.compare([1: [0: 2], 3: [0: 7]]) == -1)
    try cluster.harness.unfence(2)
    #expect(cluster.compare([1: [0: 2], 2: [0: 3]]) == -1)
    #expect(cluster.compare([1: [0: 2], 2: [0: 3], 3: [0: 3, 1: 7]]) == 3)
    #expect(cluster.partition.suspectReplicas.isEmpty)
  }

  @Test func aNewControllerWaitsForAReplicaThatMayBeStarting() throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 1)
    cluster.harness.activate()
    #expect(cluster.compare([1: [0: 2], 2: [0: 2]]) == -1)
    try cluster.harness.unfence(3)
    #expect(cluster.compare([1: [0: 2], 2: [0: 2], 3: [0: 7]]) == 3)
  }

  @Test func anEmptiedLogOutranksAnOlderOne() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(2, 3, 1)
    try cluster.restart(2, 3)
    #expect(cluster.compare([2: [0: 5], 3: [:]], isForced: true, starts: [3: 9]) == 3)
  }

  @Test(arguments: [(Int32?(1), Int64(3), Int32(1)), (nil, 3, -1), (0, 3, -1), (0, 5, 3)])
  func aLongerLogWinsOverEmptiedMembersOnlyIfItContinuesThem(emptiedIn: Int32?, committed: Int64, leader: Int32) throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    #expect(cluster.compare([1: [:], 2: [:], 3: [0: 9]], starts: [1: 5, 2: 5], emptiedIn: emptiedIn, committed: [3: committed]) == leader)
  }

  @Test func anEmptiedMemberIsAWitnessAfterAnEarlierComparison() throws {
    var cluster = try Cluster(replicas: [1, 2])
    try cluster.fence(2, 1)
    try cluster.restart(2, 1)
    #expect(cluster.compare([1: [0: 5], 2: [0: 5]]) == 1)
    try cluster.harness.alter(cluster.id, [1])
    try cluster.harness.alter(cluster.id, [1, 2])
    try cluster.fence(2, 1)
    for node in Int32(1)...2 { try cluster.harness.addBroker(node, incarnation: 3) }
    #expect(cluster.compare([1: [:], 2: [0: 5]], starts: [1: 9]) == 1)
  }

  @Test(arguments: [false, true]) func anUnregisteredHolderStaysWhileTheISRCannotCommit(isAdding: Bool) throws {
    var cluster = try Cluster(replicas: isAdding ? [2, 3] : [2, 1, 3])
    try cluster.fence(4, 5)
    #expect(try cluster.reassign(isAdding ? [2, 3, 1, 4] : [2, 3, 4]) == nil)
    try cluster.harness.alter(cluster.id, [2, 1, 3])
    try cluster.fence(3, 1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    #expect(cluster.partition.leader == NodeID(2) && cluster.partition.suspectReplicas == nodes(1))
  }

  @Test func aLaterEpochAloneDoesNotWin() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    #expect(cluster.compare([1: [0: 5], 2: [0: 3, 1: 9], 3: [0: 1]]) == 1)
  }

  @Test func twoDifferentContinuationsNeedAnOperator() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.restart(2, 3, 1)
    #expect(cluster.compare([1: [0: 3], 2: [0: 3, 1: 4], 3: [0: 5]]) == -1)
    #expect(cluster.compare([1: [0: 3], 2: [0: 3, 1: 4], 3: [0: 5]], isForced: true) == 2)
  }

  @Test func withoutAnELRTheLastMemberIsComparedToo() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.setEligible(false)
    try cluster.fence(3, 2, 1)
    try cluster.restart(1)
    #expect(cluster.partition.leader == .none && cluster.compare([1: [0: 3]]) == -1)
    try cluster.restart(2)
    #expect(cluster.compare([1: [0: 3], 2: [0: 3]]) == 1)
    #expect(cluster.partition.uncleanLeaderEpoch == cluster.partition.leaderEpoch)
  }

  @Test func turningTheELROffDoesNotTrustTheLastKnownLeader() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.harness.run(MachineHarness.registration(1, incarnation: 2))
    try cluster.setEligible(false)
    try cluster.restart(2)
    try cluster.harness.unfence(1)
    #expect(cluster.compare([1: [0: 3], 2: [0: 5]]) == 2)
  }

  @Test func turningTheELROnKeepsEveryMemberOfAnOfflineISR() throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.setEligible(false)
    cluster.harness.activate()
    // A longer step would count as a stall of the controller.
    for _ in 0..<600 { _ = cluster.harness.session(.timeAdvanced, after: .milliseconds(100)) }
    try cluster.fence(1)
    #expect(cluster.partition.inSyncReplicas == nodes(1, 2, 3) && !cluster.partition.hasLeader)
    try cluster.setEligible(true)
    _ = cluster.harness.session(.deactivated)
    try cluster.harness.addBroker(2, incarnation: 2, previousEpoch: cluster.harness.image.broker(NodeID(2))!.epoch)
    #expect(cluster.partition.leader == NodeID(2))
  }

  private static func unregisteredBrokerDoesNotLead(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant, minInSync: 1)
    try cluster.fence(3, 2, 1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try cluster.restart(1, 3)
    return cluster.compare([1: [0: 2], 3: [0: 2]]) == -1
  }

  @Test(arguments: [false, true]) func aComparisonWaitsForAnUnregisteredHolder(isRemoving: Bool) throws {
    var cluster = try Cluster()
    if isRemoving { #expect(try cluster.reassign([2, 3, 4]) == nil) }
    try cluster.fence(4)
    try cluster.fence(3, 2, 1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try cluster.restart(2, 3)
    #expect(cluster.compare([2: [0: 2], 3: [0: 2]]) == -1)
    try cluster.restart(1)
    #expect(cluster.compare([1: [0: 7], 2: [0: 2], 3: [0: 2]]) == 1)
  }

  @Test(arguments: [false, true]) func anUnregisteredOnlyHolderStaysInAMove(returns: Bool) throws {
    var cluster = try Cluster(replicas: [1], minInSync: 1)
    try cluster.fence(1)
    #expect(try cluster.reassign([2]) == nil)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    #expect(cluster.partition.isReplica(NodeID(1)))
    if returns {
      try cluster.restart(1)
      #expect(cluster.compare([1: [0: 7], 2: [:]], isForced: true) == 1)
    } else {
      #expect(cluster.compare([2: [:]], isForced: true) == 2 && cluster.partition.assignedReplicas == nodes(2))
    }
  }

  @Test(arguments: [false, true]) func aMovedLogStaysEligibleAfterItsOldDirectoryIsGone(isMoved: Bool) throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    let (old, new) = (MachineHarness.directory(1), KafkaUUID(high: 8, low: 8))
    var registration = MachineHarness.registration(1, incarnation: 2, previousEpoch: cluster.harness.image.broker(NodeID(1))!.epoch)
    registration.logDirectories = [new]
    let epoch = try cluster.harness.run(registration)
    let assignment = AssignReplicasToDirectories.Assignment(cluster.id, new, movedFrom: isMoved ? old : nil)
    try cluster.harness.run(AssignReplicasToDirectories(nodeID: NodeID(1), epoch: epoch, [assignment]))
    try cluster.harness.unfence(1)
    #expect(cluster.partition.leader == (isMoved ? NodeID(1) : .none))
  }

  @Test(arguments: [false, true]) func aLogThatIsPutBackIsCompared(isFound: Bool) throws {
    var cluster = try Cluster(minInSync: 1)
    try cluster.fence(3, 2, 1)
    let epoch = cluster.harness.image.broker(NodeID(1))!.epoch
    let back = AssignReplicasToDirectories.Assignment(cluster.id, MachineHarness.directory(1), movedFrom: isFound ? .lostDirectory : nil)
    for each in [.init(cluster.id, .lostDirectory), back] {
      try cluster.harness.run(AssignReplicasToDirectories(nodeID: NodeID(1), epoch: epoch, [each]))
    }
    for node in Int32(1)...3 { try cluster.harness.unfence(node) }
    #expect(cluster.compare([1: [0: 7], 2: [0: 5], 3: [0: 5]]) == (isFound ? 1 : -1))
  }

  @Test func aCancellationKeepsASuspectOfAnOfflinePartition() throws {
    var cluster = try Cluster(replicas: [1, 2])
    #expect(try cluster.reassign([1, 2, 3, 4]) == nil)
    try cluster.harness.alter(cluster.id, [1, 2, 3])
    try cluster.fence(1, 3, 2)
    try cluster.restart(3)
    try cluster.fence(3, 4)
    #expect(try cluster.reassign(nil) == .invalidReplicaAssignment)
  }

  @Test func theElectedLogStartOutlastsAFencingOfThatLeader() throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2, 1)
    try cluster.restart(1, 2, 3)
    #expect(cluster.compare([1: [0: 5], 2: [0: 5], 3: [0: 9]], starts: [1: 4, 2: 4]) == 3)
    try cluster.fence(3)
    try cluster.harness.unfence(3)
    #expect(cluster.partition.leader == NodeID(3) && cluster.partition.electedLogStart == Offset(4))
  }

  @Test(arguments: [false, true]) func aLeaderWithoutTheELRHasNoEarlierSuspects(isElectedFirst: Bool) throws {
    var cluster = try Cluster()
    try cluster.fence(3, 1, 2)
    try cluster.restart(2)
    try cluster.fence(2)
    #expect(cluster.partition.suspectReplicas == nodes(2))
    if !isElectedFirst { try cluster.setEligible(false) }
    try cluster.harness.unfence(1)
    if isElectedFirst { try cluster.setEligible(false, isUnsafe: true) }
    #expect(cluster.partition.leader == NodeID(1) && cluster.partition.suspectReplicas.isEmpty)
  }

  @Test func aLogWhoseReportedEpochsAreAllLaterIsNotCut() throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2, 1)
    try cluster.restart(1, 2, 3)
    let logs: KeyValuePairs<Int32, KeyValuePairs<Int32, Int64>> = [
      1: [0: 5], 2: [0: 5],
      3: [1: 6, 2: 7, 3: 8, 4: 9, 5: 10, 6: 11, 7: 12, 8: 13, 9: 14, 10: 15, 11: 16, 12: 17, 13: 18, 14: 19, 15: 20, 16: 21],
    ]
    #expect(cluster.compare(logs) == -1)
    #expect(cluster.compare(logs, isForced: true) == 3)
  }

  @Test func aSuspectDoesNotStandInForAnUnregisteredHolder() throws {
    var cluster = try Cluster()
    try cluster.fence(3, 2)
    try cluster.restart(2)
    try cluster.fence(1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try cluster.restart(3)
    #expect(cluster.compare([2: [0: 2], 3: [0: 2]]) == -1)
    #expect(cluster.compare([2: [0: 2], 3: [0: 2]], isForced: true) == 2)
  }

  private static func goesByThePolicyOfTheCrash(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2, 1)
    var registration = MachineHarness.registration(2, incarnation: 2)
    (registration.syncedEpoch, registration.unsyncedTopics) = (cluster.harness.image.broker(NodeID(2))!.epoch, [cluster.id.topicID])
    try cluster.harness.run(registration)
    try cluster.harness.unfence(2)
    try cluster.restart(3)
    return cluster.compare([2: [0: 2], 3: [0: 2]]) == -1
  }

  /// Broker 1 is unconfirmed, 2 is a suspect, and 3 is down and in the ELR.
  private static func withASuspect(_ mutant: ControllerMutant? = nil, minInSync: Int = 3) throws -> Cluster {
    var cluster = try Cluster(mutant, minInSync: minInSync)
    try cluster.fence(3, 2, 1)
    var registration = MachineHarness.registration(1, incarnation: 2)
    registration.syncedEpoch = cluster.harness.image.broker(NodeID(1))!.epoch
    try cluster.harness.run(registration)
    try cluster.harness.unfence(1)
    try cluster.restart(2)
    return cluster
  }

  private static func prefersASuspectThatHasMore(_ mutant: ControllerMutant?) throws -> Bool {
    var (longer, parted) = (try Self.withASuspect(mutant), try Self.withASuspect(mutant))
    return longer.compare([1: [0: 2], 2: [0: 5]]) == 2 && longer.partition.eligibleLeaderReplicas.sorted() == nodes(1, 3)
      && longer.partition.suspectReplicas.isEmpty && parted.compare([1: [0: 2, 1: 3], 2: [0: 5]]) == 1
  }

  @Test(arguments: [Int32(1), 2], [Int64(2), 5]) func theLeaderHasEveryRecordAndDeletion(startsLater: Int32, suspectEnd: Int64) throws {
    var cluster = try Self.withASuspect()
    let leader = cluster.compare([1: [0: 2], 2: [0: suspectEnd]], starts: [startsLater: 1])
    #expect(leader == (suspectEnd > 2 ? 2 : startsLater))
    #expect(cluster.partition.electedLogStart == Offset(leader == startsLater ? 0 : 1))
  }

  @Test func aComparisonWaitsForASuspectThatRuns() throws {
    var cluster = try Self.withASuspect(minInSync: 2)
    try cluster.harness.unfence(3)
    #expect(cluster.compare([1: [0: 2], 3: [0: 2]]) == -1)
    #expect(cluster.compare([1: [0: 2], 2: [0: 5], 3: [0: 2]]) == 2)
  }

  @Test func aSuspectThatMayHaveLostItsFirstSegmentsNeitherLeadsNorIsCut() throws {
    var (cluster, equal) = (try Self.withASuspect(), try Self.withASuspect())
    #expect(equal.compare([1: [0: 2], 2: [0: 2]], starts: [2: 1], inferred: [2]) == 1)
    #expect(cluster.compare([1: [0: 2], 2: [0: 5]], starts: [2: 1], inferred: [2]) == -1)
    #expect(cluster.compare([1: [0: 2], 2: [0: 5]], isForced: true, starts: [2: 1], inferred: [2]) == 1)
  }

  @Test func aSuspectThatHasDeletedMoreLeadsOnlyWithEveryRecord() throws {
    var (shorter, emptied) = (try Self.withASuspect(), try Self.withASuspect())
    #expect(shorter.compare([1: [0: 3], 2: [0: 2]], starts: [2: 1]) == 1)
    #expect(emptied.compare([1: [0: 2], 2: [:]], starts: [2: 2]) == 2)
  }

  @Test func storedRecordsShowWhichTopicsWereNotSynced() {
    let ids = (1...3).map { KafkaUUID(high: 1, low: $0) }
    var history = FlushPolicyHistory(of: NodeID(1))
    for (name, id) in zip(["a", "b", "c"], ids) { history.note(.topic(name: name, id: id)) }
    for (name, policy) in [("a", "os"), ("a", "fsync"), ("b", "fsync")] {
      history.note(.config(.topic(name), name: "flush.policy", value: policy))
    }
    history.note(.config(.broker(NodeID(2)), name: "flush.policy", value: "os"))
    #expect(history.unsyncedTopics == [ids[0]])
    history.note(.config(.defaultBroker, name: "flush.policy", value: "os"))
    #expect(history.unsyncedTopics == nil)
  }

  // MARK: Late metadata

  private static func fencesLateBroker(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    let (offset, brokers) = (cluster.harness.image.offset, cluster.harness.image.brokers)
    cluster.harness.activate()
    cluster.harness.commit([.noOp])
    var verdicts: [Bool] = []
    for _ in 0..<3 {
      for broker in brokers.dropFirst() { try cluster.harness.heartbeat(broker.nodeID.rawValue, broker.epoch) }
      verdicts.append(try cluster.harness.heartbeat(1, brokers[0].epoch, offset: offset).isCaughtUp)
      _ = cluster.harness.session(.timeAdvanced, after: .seconds(5))
    }
    guard verdicts == [true, true, false], cluster.harness.machine.brokersWithLateMetadata == nodes(1) else { return false }
    try cluster.harness.heartbeat(1, brokers[0].epoch, offset: offset, fence: true)
    guard case .brokerRegistrationChange(let change)? = cluster.harness.log.last, change.cause == .lateMetadata else { return false }
    return try !cluster.harness.heartbeat(1, brokers[0].epoch).isFenced && cluster.harness.machine.brokersWithLateMetadata.isEmpty
  }

  @Test func brokersThatAreAllLateKeepTheirLeases() throws {
    var cluster = try Cluster()
    let offset = cluster.harness.image.offset
    cluster.harness.activate()
    cluster.harness.commit([.noOp])
    for _ in 0..<5 {
      for broker in cluster.harness.image.brokers {
        #expect(try cluster.harness.heartbeat(broker.nodeID.rawValue, broker.epoch, offset: offset).isCaughtUp)
      }
      _ = cluster.harness.session(.timeAdvanced, after: .seconds(5))
    }
  }

  private static func awaitsDeletionBeforeCreation(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant)
    cluster.harness.activate()
    cluster.harness.commit([.removeTopic(id: cluster.id.topicID)])
    func creates(_ name: String) -> Bool {
      var request = CreateTopics([.init(name, numPartitions: 1, replicationFactor: 1)])
      request.awaitsDeletions = true
      return (try? cluster.harness.run(request))?.first?.code == ErrorCode.none
    }
    let brokers = cluster.harness.image.brokers
    for broker in brokers.dropFirst() { try cluster.harness.heartbeat(broker.nodeID.rawValue, broker.epoch) }
    guard !creates("t"), creates("other") else { return false }
    try cluster.harness.heartbeat(1, brokers[0].epoch)
    return creates("t")
  }

  @Test func aMoveThatIsTakenBackKeepsAnUnregisteredSource() throws {
    var cluster = try Cluster()
    #expect(try cluster.reassign([1, 2, 4]) == nil)
    try cluster.fence(3)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(3)))
    #expect(try cluster.reassign(nil) == nil)
    #expect(cluster.partition.assignedReplicas == nodes(1, 2, 3))
  }
}
