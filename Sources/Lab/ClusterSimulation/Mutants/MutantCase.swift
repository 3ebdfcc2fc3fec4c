#if APUS_MUTANTS
  /// A deliberate bug, the troubles that bring it to light, and within how many seeds they do.
  public struct MutantCase: Sendable, CustomStringConvertible {
    public var mutant: String
    public var seeds: Range<UInt64>
    var nodeCount: Int
    var seconds: Int64
    var faults: Set<FaultKind>?
    var load: ClientLoad
    var conditions: Conditions
    var hasSeparateRoles: Bool
    var seedStep: Int = 1
    /// Found by one of its first seeds, so that every run of the tests can look for it.
    public var isQuick: Bool

    init(
      _ mutant: String, _ seeds: Range<UInt64>, nodes: Int = 3, seconds: Int64 = 40, faults: Set<FaultKind>? = nil,
      load: ClientLoad = .busy, conditions: Conditions = Conditions(), separateRoles: Bool = false, quick: Bool = false
    ) {
      (self.mutant, self.seeds, self.nodeCount, self.seconds, self.faults) = (mutant, seeds, nodes, seconds, faults)
      (self.load, self.conditions, self.hasSeparateRoles, self.isQuick) = (load, conditions, separateRoles, quick)
    }

    public var description: String { self.mutant }

    /// Nil if the build has no such mutant.
    public var options: SimulationOptions? {
      var options = SimulationOptions(nodeCount: self.nodeCount, duration: .seconds(self.seconds), faults: self.faults, load: self.load)
      options.conditions = self.conditions
      if self.hasSeparateRoles { options.roles = .separate }
      return options.setMutant(self.mutant) ? options : nil
    }

    /// The report of the first seed that fails with the mutant and passes without it; nil if there is none.
    public func find(willRun: (_ seed: UInt64) -> Void = { _ in }) -> SimulationReport? {
      guard let options = self.options else { return nil }
      var unmutated: SimulationOptions = options
      unmutated.mutant = nil
      for seed in stride(from: self.seeds.lowerBound, to: self.seeds.upperBound, by: self.seedStep) {
        willRun(seed)
        let report = Simulation.run(seed: seed, options: options)
        if !report.isGood, Simulation.run(seed: seed, options: unmutated).isGood { return report }
      }
      return nil
    }

    private static func racks(_ mutant: String, faults: Set<FaultKind> = [], with others: Set<Conditions.Kind> = []) -> MutantCase {
      MutantCase(mutant, 0..<20, seconds: 26, faults: faults, conditions: Conditions(others.union([.racks])), separateRoles: true)
    }

    /// Seed `scene` begins with that entry of `ChangeScene.all`, and so does every `ChangeScene.drawCount`th seed after it.
    private static func changes(_ mutant: String, scene: UInt64) -> MutantCase {
      var bug: MutantCase = MutantCase(
        mutant, scene..<12 * UInt64(ChangeScene.drawCount), seconds: 26, faults: [], load: .varied, conditions: Conditions([.changes]),
        separateRoles: true)
      bug.seedStep = ChangeScene.drawCount
      return bug
    }

    /// What most of them are run with: everything that there was when their seeds were chosen, but bits that flip.
    private static let most = FaultKind.usual.subtracting([.bitFlip, .upgrade])
    /// For seeds that the sweep found. Another kind of fault would change their runs.
    private static let rare: Set<FaultKind> = FaultKind.usual.union([.slowOpening, .upkeep])
    private static let tiered: Conditions = Conditions([.tieredStorage])
    private static let floating: Conditions = Conditions([.floatingAddresses])

    /// Those of Raft and of replication that are not here are found by the simulations of those machines alone, which run a thousand times
    /// as many moments of them. Seeds that miss a bug are left out to save their time.
    public static let all: [MutantCase] = [
      // The engine's.
      MutantCase("leavesQuorumStateUnsynced", 20..<24, faults: Self.most, quick: true),
      MutantCase("showsUncommitted", 20..<24, faults: Self.most, quick: true),
      MutantCase("tellsLatestTooEarly", 37..<47, faults: Self.most),
      MutantCase("ignoresDivergence", 24..<34, faults: Self.most),
      MutantCase("keepsDivergingTail", 24..<34, faults: Self.most, quick: true),
      MutantCase(
        "truncatesCorruptSegment", 77610..<78010, seconds: 45, faults: Self.rare, load: .varied,
        conditions: Conditions([.logDirectories, .racks]), separateRoles: true),
      MutantCase("leavesDirectoriesUnsynced", 20..<24, faults: Self.most, quick: true),
      MutantCase("forgetsProducers", 15..<20, faults: [.kill, .power], quick: true),
      MutantCase("recoversUnchecked", 22..<62, nodes: 1, faults: [.power, .bitFlip]),
      MutantCase("trustsPageCache", 10..<30, nodes: 1, faults: [.diskError, .power, .powerAtWrite, .kill, .restart]),
      MutantCase(
        "tellsOlderWatermark", 200..<230, seconds: 60, faults: [.power, .kill, .blackout, .elect, .restart],
        conditions: Conditions([.slowNetwork])),
      MutantCase("answersBeforeCommit", 1..<5, faults: [], quick: true),
      // A controller that is cut off with its own broker, longer than a session lasts.
      MutantCase("answersHeartbeatsUnconfirmed", 10..<14, faults: [.isolate], quick: true),
      // Leaders that are relieved and go on running.
      MutantCase("servesWhenDeposed", 1..<5, faults: [.restart, .elect]),
      // A loss of power while syncs take long.
      MutantCase(
        "checkpointsUnflushed", 69..<269, nodes: 1, seconds: 60, faults: [.power, .powerAtWrite], conditions: Conditions([.slowSync])),
      // A node that came back from a loss of power, and is told to stop while it is cut off and has not opened its logs.
      MutantCase("closesUnchecked", 20..<35, seconds: 60, faults: [.bitFlip, .isolate, .restart, .slowDisk]),
      // Partitions that move away from a node while it opens its logs.
      MutantCase("actsOnMetadataBackwards", 271..<291, nodes: 5, seconds: 60, faults: [.kill, .reassign, .slowOpening]),
      MutantCase("expiresRecordsEarly", 1..<7, seconds: 25, faults: [], load: .varied, conditions: Conditions([.retention]), quick: true),
      MutantCase(
        "hidesReplicaDirectories", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.logDirectories]), quick: true),
      // Operators' mistakes.
      MutantCase(
        "skipsDirectoryCheck", 1..<7, nodes: 1, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mistakes]), quick: true),
      MutantCase("recreatesMissingReplicas", 1..<7, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mistakes])),
      MutantCase("hidesDirectoryGenerations", 1..<7, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mistakes])),
      // Authorization.
      MutantCase(
        "authorizesEnvelopeAsBroker", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.security]), quick: true),
      MutantCase("trustsFetchSession", 1..<5, seconds: 25, faults: [], load: .varied, conditions: Conditions([.security]), quick: true),
      MutantCase("dropsSecurityFromSnapshots", 1..<11, faults: [.kill, .restart], load: .varied, conditions: Conditions([.security])),
      // Delegation tokens.
      MutantCase("endsLocksEarly", 1..<4, faults: [], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("dropsExpiredRecords", 1..<4, faults: [], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("skipsDeadLetters", 1..<4, faults: [], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("forgetsFinishedRecords", 1..<20, faults: [.kill], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("prunesLiveShareState", 1..<20, faults: [.kill], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("confirmsUnstoredAcknowledgements", 6..<40, faults: [.power], load: .varied, conditions: Conditions([.shareGroups])),
      MutantCase("revokedTokenStays", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.tokens])),
      MutantCase("removesValidTokens", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.tokens]), quick: true),
      // Mirrors.
      MutantCase("trustsMirrorSource", 1..<9, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("skipsDeletedRecords", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("promotesOpenTransactions", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("promotesWithLag", 2..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("mirrorsOffsetsAhead", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("keepsSourceProducerIDs", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("reusesProducerIDs", 1..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("dropsHistoryOnReversal", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("reversesNewerTopic", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("promotesUncheckedGroups", 1..<9, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      MutantCase("mirrorsOverOwnOffsets", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.mirror])),
      // Restores, failovers and the schema registry.
      MutantCase("forgetsMovedProducers", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("deletesUnknownTopics", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("ignoresCopiedDisks", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("trustsMovedDisks", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("trustsReusedEpochs", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("skipsCompactedBackup", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("reusesSchemaIDs", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("restoresOpenTransactions", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("skipsShareGroups", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("skipsNonASCIIGroups", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("unfencesWithoutAddress", 0..<20, faults: [.kill], conditions: Self.floating),
      MutantCase("keepsLostHeir", 1..<20, nodes: 5, seconds: 20, faults: [], conditions: Self.floating),
      MutantCase("returnsUnreleasedAddress", 0..<40, faults: [.kill], conditions: Self.floating),
      MutantCase("releasesAddressDuringMove", 0..<40, faults: [.kill], conditions: Self.floating),
      MutantCase("holdsAddressWithoutLease", 0..<40, faults: [.isolate], conditions: Self.floating),
      MutantCase("copiesConnectionsOnce", 1..<20, seconds: 20, faults: [], conditions: Self.floating),
      Self.racks("ignoresMinInSyncRacks"), Self.racks("eligibleIgnoresRacks"),
      Self.racks("failoverIgnoresRacks", faults: [.reassign, .kill]),
      Self.racks("repairDropsCopyFirst"), Self.racks("repairsWithoutLimit"), Self.racks("demotionGivesUpRack", with: [.leaderPolicy]),
      MutantCase("followsPromotedAcls", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("comparesOnlyLocalRecords", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("hidesMissingValues", 15..<120, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("truncatesCompactedCopy", 15..<120, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("resyncsUnsavedTable", 15..<120, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("skipsAddedPartitions", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("dropsSourceDefaults", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("promotesOverOldMembers", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("ignoresExpectedOffset", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      MutantCase("trustsUnconfirmedAppend", 0..<60, nodes: 1, seconds: 20, faults: [], load: .recovery),
      // Client telemetry.
      MutantCase("acceptsEarlyPushes", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.telemetry])),
      MutantCase("resetsCountersOnTermination", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.telemetry])),
      // Tiered storage.
      MutantCase("deletesBeforeUpload", 2..<6, nodes: 1, seconds: 28, faults: [], load: .varied, conditions: Self.tiered, quick: true),
      MutantCase("uploadsOpenTransactions", 7..<37, nodes: 1, seconds: 28, faults: [], load: .transactions, conditions: Self.tiered),
      MutantCase("overwritesManifest", 7..<27, nodes: 1, seconds: 28, faults: [], load: .varied, conditions: Self.tiered, quick: true),
      MutantCase("trustsFailedCommit", 6..<26, nodes: 1, seconds: 28, faults: [], load: .varied, conditions: Self.tiered, quick: true),
      MutantCase("keepsOrphans", 1..<11, nodes: 1, seconds: 28, faults: [.kill], load: .varied, conditions: Self.tiered),
      MutantCase("ignoresRemoteDivergence", 3..<8, seconds: 20, faults: [.unclean], load: .varied, conditions: Self.tiered),
      MutantCase("ignoresUploadedRecords", 2..<8, seconds: 20, faults: [.unclean], load: .varied, conditions: Self.tiered),
      MutantCase("trustsStaleMetadata", 11..<41, faults: [.isolate], load: .varied, conditions: Self.tiered),
      MutantCase("leavesDeletionUnstored", 1..<41, nodes: 1, faults: [.kill], load: .varied, conditions: Self.tiered),
      // The adopted state.
      MutantCase("leavesKafkaFormat", 1..<3, seconds: 20, faults: [], load: .varied, conditions: Conditions([.adopted]), quick: true),
      MutantCase("skipsKafkaValidation", 1..<12, faults: [.restart, .isolate], load: .varied, conditions: Conditions([.adopted])),
      // Client prompts.
      MutantCase("promptsNobody", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.silentHost]), quick: true),
      MutantCase("promptsEverybody", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.silentHost])),
      MutantCase("rejectsPlainProducers", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.silentHost])),
      // Logs that are created in the background.
      MutantCase("createsCancelledReplicas", 15..<75, nodes: 5, faults: [.reassign, .slowOpening], load: .varied),
      // The write-ahead log.
      MutantCase("leavesWriteAheadUnsynced", 1..<5, faults: [.power], quick: true),
      MutantCase("reusesWriteAheadEarly", 1..<5, faults: [.power], quick: true),
      MutantCase("skipsWriteAheadReplay", 1..<5, faults: [.power], quick: true),
      // Changes during a failure.
      Self.changes("expandsUnderOldMinimum", scene: 0),
      Self.changes("countsUnsyncedFollowers", scene: 2),
      Self.changes("ignoresUnsyncedTopics", scene: 5),
      Self.changes("electsWithoutComparing", scene: 6),
      Self.changes("finishesOutdatedCompaction", scene: 10),
      Self.changes("followerAppliesRetention", scene: 11),
      Self.changes("deletesByStaleConfig", scene: 12),
      Self.changes("deletesByOwnClock", scene: 13),
      Self.changes("resumesAfterMissedTombstones", scene: 14),
      Self.changes("deletesWithoutElectable", scene: 15),
      Self.changes("reportsUnstoredLogStart", scene: 16),
      Self.changes("revertDropsCopies", scene: 17),
      Self.changes("electsUnfinishedCopy", scene: 18),
      Self.changes("recreatesUnseenTopic", scene: 19),
      Self.changes("stampsByOwnClock", scene: 21),
      Self.changes("completesBelowMinimum", scene: 26),
      // The coordinators'.
      MutantCase("answersCoordinatedEarly", 20..<24, load: .groups),
      MutantCase("startsCoordinatorsEmpty", 20..<24, load: .groups, quick: true),
      MutantCase("failsHeartbeatsWhileLoading", 1..<12, faults: [.kill, .restart, .slowOpening], load: .groups),
      MutantCase("showsOpenTransactions", 20..<24, load: .transactions, quick: true),
      MutantCase("forgetsAborted", 20..<24, load: .transactions),
      MutantCase("trustsTransactions", 20..<24, load: .transactions),
      MutantCase(
        "countsMarkersEarly", 550..<590, nodes: 1, seconds: 60, faults: [.powerAtWrite, .power, .slowDisk], load: .transactions),
      MutantCase("forgetsMarkers", 1..<20, load: .transactions),
      // Groups'.
      MutantCase("countsOpenOffsets", 36..<66, load: .transactions),
      MutantCase("losesOpenOffsets", 20..<24, load: .transactions),
      MutantCase("mixesAssignments", 20..<24, load: .groups),
      MutantCase("forgetsGenerations", 20..<24, load: .groups),
      MutantCase("fencesRepeatedHeartbeat", 1..<13, seconds: 60, faults: [], load: .migration, quick: true),
      MutantCase("sendsAssignmentOnce", 1..<13, seconds: 60, faults: [], load: .migration),
      MutantCase("assignsToAll", 20..<24, load: .groups, quick: true),
      // Transactions'.
      MutantCase("completesEarly", 51..<70, load: .transactions),
      MutantCase("leavesDecisions", 4..<24, load: .transactions),
      MutantCase("forgetsToFence", 20..<24, load: .transactions, quick: true),
      MutantCase("forgetsPartitions", 20..<24, load: .transactions),
      MutantCase("ignoresTimeouts", 350..<500, load: .transactions),
      // Replication's.
      MutantCase("acknowledgesEarly", 20..<24, faults: Self.most, quick: true),
      MutantCase("countsUnflushed", 24..<34, faults: Self.most),
      MutantCase("claimsUnflushed", 24..<28, faults: Self.most, quick: true),
      MutantCase("trustsOwnEnd", 24..<34, faults: Self.most),
      MutantCase("forgetsLease", 5..<20, seconds: 60, faults: [.isolate, .pause]),
      // The controller's.
      MutantCase("stopsAfterFirstSlice", 1..<4, seconds: 25, faults: [.kill], quick: true),
      MutantCase("anyReplicaIsElected", 43..<54, faults: Self.most),
      MutantCase(
        "fencedStaysInSync", 257..<287, seconds: 60, faults: [.kill, .isolate, .pause, .elect, .newDisk],
        conditions: Conditions([.slowNetwork])),
      // The leader policy's. `LeaderPolicyModelTests` finds all of them.
      MutantCase("demotesOnSpike", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.leaderPolicy])),
      MutantCase("demotesWithoutComparing", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.leaderPolicy])),
      MutantCase("demotionNeverEnds", 1..<4, seconds: 20, faults: [], load: .varied, conditions: Conditions([.leaderPolicy])),
      // New addresses.
      MutantCase("hidesUnreachableBrokers", 1..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.newAddresses])),
      MutantCase("electsUnreachableVoter", 1..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.newAddresses])),
      MutantCase("confirmsOnlyByOwnConnections", 1..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.newAddresses])),
      MutantCase("votesOnlyByOwnConnections", 1..<5, seconds: 20, faults: [], load: .varied, conditions: Conditions([.newAddresses])),
      // Raft's.
      MutantCase("timeoutsDoNotAdapt", 1..<3, seconds: 20, faults: [], conditions: Conditions(syncDelayMilliseconds: 400), quick: true),
      MutantCase("skipsLogMatching", 24..<64, faults: Self.most),
      MutantCase("countsMinority", 20..<24, faults: Self.most, quick: true),
      MutantCase("ignoresLogEnd", 20..<24, faults: Self.most, quick: true),
    ]
  }
#endif
