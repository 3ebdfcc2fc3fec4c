/// What a run has been through, counted: a simulation in which nothing happens proves nothing.
public struct Coverage: Sendable, Hashable {
  public enum Mark: Int, CaseIterable, Sendable {
    // What was done to the cluster.
    case kill, powerLoss, crashAtWrite, powerAtWrite, restart, pause, fullDisk, slowDisk, diskError, isolation, cutWire, slowWire, reset
    case clockError, rollingRestart, blackout, bitFlip, reassignment, reassignKill, voterChange, topicCreated, topicDeleted, partitionsAdded
    case electionAsked, uncleanTopic, quorumRaised, rot, newDisk
    // What came of it.
    case start, failedStart, cleanStop, recovery, tornTail, quorumLeader, partitionLeader, fenced, inSyncShrank, inSyncGrew
    case uncleanLeader, truncation, snapshotLoaded, offlinePartition, quorumFailed, restartedByOperator, leaseEnded, underMinInSync
    case preferredElection, logCompacted, segmentSealed, damageFound, damageRepaired, replanned
    // What the clients saw.
    case sent, resent, acknowledged, acknowledgedByLeader, refused, disconnected, followedHint
    case read, readAgain, latestAsked, latestRefused, lostLeaderAcknowledged, keptTwice, sequenceGap
    case groupAssigned, offsetCommitted, transactionCommitted, transactionAborted, writerFenced, committedRead, heartbeatDropped
    // Lasting conditions.
    case timedFailover, replicaMoved, directoryFailed, deletedByAge, deletedBySize, consumerReset, followerReset
    case securityCreated, securityRemoved, accessGranted, accessRevoked, accessDenied
    case tokenCreated, tokenRenewed, tokenRevoked, metricsPushed
    case mirrorCompared, mirrorDiverged, mirrorOutrun, mirrorPromoted, mirrorForced, mirrorReversed, mirrorChanged
    case settingAccepted, settingRejected, migrationFinalized
    case silentHost
    case clusterRestored, metadataLost, clusterCopied, failedBack, tieringSwitched, lostAsPreviewed, retriedAcrossSites
    case schemaRegistered, schemaConflict
    case shareDelivered, shareRedelivered, shareConfirmed, shareUnconfirmed, workerCrashed, deadLetter
    case storeThrottled, storeDenied, storeDown, storeResponseLost, storeRequestLate, storeCorrupted, wroteWithoutStore
    case partUploaded, abortUploaded, manifestPage, objectDeleted, topicPurged, deletedByRequest, remoteRead, replayed, timeQuery
    case remoteLogSkipped, remoteLogDiverged, remoteLogResumed, remoteRangeGivenUp
    case demoted, slowBrokerMove, loadMove, controllerHandover
    case newAddress, timedRestart, unreachableVoterNeeded, unreachableLeaderMove
    case addressTakeover, lostHeir
    case rackLost, underMinRacks, leaderByRack, replicaRebuilt, rackSpreadRepaired
    case lateMetadata, refusal, clockJump, fencedAlive, fencedForLateMetadata
    case settingChanged, changeAcknowledged, unregistrationAsked, topicRecreated, eligibleSwitched, deletionAcknowledged
    case suspectsCompared, unsyncedLost, copiedAgain
    case settingsReplaced, defaultInherited, featureChanged, appendTimeStamped, recordBackdated, offsetReset, offsetDeleted
    case hangingAborted, producerExpired, decommissionBegun, fullDiskRepair, logLost, replicaGivenUp, acknowledgedApart
    // Operators' mistakes, and what came of them.
    case absentVolume, swappedDirectories, oldCopy, clonedDisk, reusedId, movedPartition, refusedStart, heldReplica, oldCopyFound

    /// As reports show it: `crash-at-write`.
    public var name: String {
      "\(self)".reduce(into: "") { name, letter in
        if letter.isUppercase { name += "-" }
        name += letter.lowercased()
      }
    }
  }

  private var counts = [UInt64](repeating: 0, count: Mark.allCases.count)

  public init() {}

  public subscript(mark: Mark) -> UInt64 {
    get { self.counts[mark.rawValue] }
    set { self.counts[mark.rawValue] = newValue }
  }

  public mutating func add(_ other: Coverage) {
    for index in self.counts.indices { self.counts[index] += other.counts[index] }
  }

  /// Those that are not 0, in the order of their declaration.
  public var marks: [(mark: Mark, count: UInt64)] { Mark.allCases.compactMap { self[$0] > 0 ? ($0, self[$0]) : nil } }
}
