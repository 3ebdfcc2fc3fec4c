/// A mistake made on purpose, to see that the tests find it. Debug builds only: in others none can be switched on.
public enum ControllerMutant: String, Sendable, Hashable, CaseIterable {
  case leaderEpochIsKept
  case reassignmentEndsEarly
  case eligibleOverlapsInSync
  case uncleanReplicaStaysEligible
  case unsyncedStaysEligible
  case unconfirmedLeads
  case stoppedClusterIsFencedInTurn
  case eligibleSurvivesTheMinimum
  case leaderIsNotKept
  case anyReplicaIsElected
  case fencedLeaderIsElected
  case fencedStaysInSync
  case staleAlterPartitionIsTaken
  case brokerEpochsAreNotChecked
  case duplicateBrokerIsTaken
  case silentBrokerIsFencedEarly
  case unfencedWithoutMetadata
  case shutdownWhileLeading
  case unfencingElectsNobody
  case uncleanTakesTheFirst
  case snapshotForgetsEpochs
  case registrationKeepsSync
  case retryIsDecidedAgain
  case snapshotForgetsKafkaOrigin
  case skipsKafkaValidation
  case internalTopicNeverGrows
  case growthOverridesOperator
  case growthRaisesMinimumEarly
  case placesOnBannedBroker
  case assignsToBannedBroker
  case electionLeavesReassignmentOpen
  case stopsAfterFirstSlice
  case revokedTokenStays
  case removesValidTokens
  case followsPromotedAcls
  case resyncsUnsavedTable
  case awaitsResyncedRecords
  case promotesUncheckedGroups
  case unfencesWithoutAddress
  case keepsLostHeir
  case forgetsAddressLeases
  case returnsUnreleasedAddress
  case eligibleIgnoresRacks
  case failoverIgnoresRacks
  case demotionGivesUpRack
  case repairDropsCopyFirst
  case repairsDuringOutage
  case admitsAnyRack
  case repairsWithoutLimit
  case electsWithoutComparing
  case trustsUnregisteredLeader
  case ignoresUnsyncedTopics
  case revertDropsCopies
  case electsUnfinishedCopy
  case electsUnsettledLog
  case cutsLongerSuspect
  case downgradeForgetsHolders
  case completesBelowMinimum
  case revivesDeletedRecords
  case toleratesLateMetadata
  case recreatesUnseenTopic
  case dropsLapsedTarget
  case recoveryRanksByEpoch
  case forgetsHoldersBeforeMinimum
  case offlineIsrForgetsHolders
}

/// Whether this build makes the mistake.
@inline(__always)
func mutates(_ chosen: ControllerMutant?, _ mutant: ControllerMutant) -> Bool {
  #if APUS_MUTANTS
    return chosen == mutant
  #else
    return false
  #endif
}
