import Controller
import Model
import Raft

/// Log text for the metadata quorum's events. It uses KRaft's terms: a Raft term is an epoch, and a log index is an offset.
enum QuorumLogText {
  static func message(_ trace: RaftTrace) -> String {
    switch trace {
    case .becameUnattached(let epoch, let cause): "no known leader in epoch \(epoch): \(Self.describe(cause))"
    case .preVoteBegan(let epoch, let cause): "pre-vote started in epoch \(epoch): \(Self.describe(cause))"
    case .electionBegan(let epoch, let cause): "election started in epoch \(epoch): \(Self.describe(cause))"
    case .electionLost(let epoch, let isPreVote, let cause):
      "\(isPreVote ? "pre-vote" : "election") lost in epoch \(epoch): \(Self.describe(cause))"
    case .elected(let epoch, let voters): "elected leader in epoch \(epoch) by voters \(voters)"
    case .followed(let leader, let epoch): "following leader \(leader) in epoch \(epoch)"
    case .resigned(let epoch, let cause): "resigned as leader in epoch \(epoch): \(Self.describe(cause))"
    case .voteGranted(let candidate, let epoch, let isPreVote):
      "\(isPreVote ? "pre-vote" : "vote") granted to node \(candidate) in epoch \(epoch)"
    case .voteRefused(let candidate, let epoch, let isPreVote, let cause):
      "\(isPreVote ? "pre-vote" : "vote") denied to node \(candidate) in epoch \(epoch): \(Self.describe(cause))"
    case .requestRefused(let kind, let error, let cause): "\(Self.describe(kind)) request rejected with \(error): \(Self.describe(cause))"
    case .answerIgnored(.some(let kind), let cause): "\(Self.describe(kind)) response ignored: \(Self.describe(cause))"
    case .answerIgnored(.none, let cause): "response ignored: \(Self.describe(cause))"
    case .conflict(let conflict), .mustStop(let conflict): conflict.explanation
    case .stalePersistToken: "ignored the completion of an outdated disk write"
    case .truncated(let offset, let end):
      "truncating the metadata log to offset \(offset): the leader's epoch \(end.term) ends at offset \(end.index)"
    case .votersChanged(let voters, let offset): "voters changed to \(voters) at offset \(offset)"
    case .progressWentBack(let replica, let old, let new): "the fetch offset of node \(replica) moved back from \(old) to \(new)"
    case .voterNotCounted(let voter): "voter \(voter) does not count for the quorum: give it the same controller.quorum.voters as this node"
    case .snapshotDownloadBegan(let end): "fetching the snapshot at \(Self.describe(end))"
    case .snapshotDownloadAbandoned(let end, let cause): "stopped fetching the snapshot at \(Self.describe(end)): \(Self.describe(cause))"
    case .snapshotRefused(let end, let cause): "rejected the snapshot at \(Self.describe(end)): \(Self.describe(cause))"
    }
  }

  private static func describe(_ end: LogEnd) -> String { "offset \(end.index), epoch \(end.term)" }

  private static func describe(_ kind: RequestKind) -> String {
    switch kind {
    case .preVote: "Vote (pre-vote)"
    case .vote: "Vote"
    case .beginQuorum: "BeginQuorumEpoch"
    case .endQuorum: "EndQuorumEpoch"
    case .fetch: "Fetch"
    case .fetchSnapshot: "FetchSnapshot"
    case .addVoter: "AddRaftVoter"
    case .removeVoter: "RemoveRaftVoter"
    case .updateVoter: "UpdateRaftVoter"
    case .versions: "ApiVersions"
    case .raiseVersion: "kraft.version upgrade"
    }
  }

  private static func describe(_ cause: ElectionCause) -> String {
    switch cause {
    case .leaderSilent(let leader): "no response from leader \(leader) within controller.quorum.fetch.timeout.ms"
    case .leaderGone(let leader): "connection to leader \(leader) refused"
    case .noLeader: "no leader within controller.quorum.election.timeout.ms"
    case .leaderResigned(let leader): "leader \(leader) resigned"
    case .preVoteWon: "a majority granted the pre-vote"
    case .roundLost: "the previous round reached no majority"
    }
  }

  private static func describe(_ cause: LossCause) -> String {
    switch cause {
    case .refused: "rejected by the voters"
    case .timedOut: "timed out"
    }
  }

  private static func describe(_ cause: UnattachedCause) -> String {
    switch cause {
    case .started: "this node just started"
    case .higherTerm: "another node reported a higher epoch"
    case .voted: "this node voted for another candidate"
    case .leaderSilent: "no response from the leader"
    case .electionLost: "this node lost the election"
    case .resignationOver: "this node resigned"
    }
  }

  private static func describe(_ cause: ResignCause) -> String {
    switch cause {
    case .restarted: "this node restarted"
    case .shutDown: "this node is shutting down"
    case .handedOver: "this node is slow"
    case .unreachable(let voter): "voter \(voter) cannot connect to this node"
    case .quorumLost: "a majority of the voters stopped fetching"
    case .removed: "this node is no longer a voter"
    case .higherTerm: "another node reported a higher epoch"
    }
  }

  private static func describe(_ cause: VoteRefusal) -> String {
    switch cause {
    case .votedForAnother(let candidate): "already voted for node \(candidate)"
    case .leaderIsKnown(let leader): "node \(leader) is the leader in this epoch"
    case .leaderIsHeard(let leader): "leader \(leader) is still responding"
    case .logIsBehind(let end): "the candidate's log is behind the local log (\(Self.describe(end)))"
    case .isLeading: "this node is the leader"
    case .candidateIsUnreachable: "this node cannot connect to the candidate"
    case .otherStaticVoters: "the candidate has other controller.quorum.voters"
    case .isNewcomer(let voters): "this node started with an empty disk and must first compare logs with voters \(voters)"
    }
  }

  private static func describe(_ cause: RequestRefusal) -> String {
    switch cause {
    case .otherCluster: "the cluster ID does not match"
    case .malformed: "the request is malformed"
    case .staleTerm: "the epoch is stale"
    case .unknownTerm: "the epoch is unknown"
    case .notLeading: "this node is not the leader"
    case .otherVoter: "the request is addressed to another voter"
    case .forged: "the request claims this node's identity or state"
    case .unknownVoter: "the sender is not in controller.quorum.voters"
    case .notAController: "this node is not a controller"
    case .conflictingLeader: "the epoch already has another leader"
    case .noSuchSnapshot: "the snapshot does not exist"
    case .noSuchPosition: "the position is outside the snapshot"
    case .anotherChangeIsPending: "another voter change is pending"
    case .termIsNotEstablished: "the leader has not committed a record in its epoch yet"
    case .votersAreUncommitted: "the current voter set is not committed yet"
    case .votersAreStatic: "the quorum is static"
    case .duplicateVoter: "the node is already a voter"
    case .unknownOrLastVoter: "the node is not a voter, or is the last voter"
    case .versionNotSupported: "the kraft.version is not supported"
    case .notCaughtUp: "the node has not caught up"
    case .notReachable: "the node is unreachable"
    case .notCommittedInTime: "the change was not committed before the timeout"
    case .versionIsLower: "kraft.version cannot be downgraded"
    case .duplicateNodeID: "another running process has the same node.id"
    case .voterIsUnknown: "a voter has not fetched yet or has other controller.quorum.voters, so its directory ID is unknown"
    case .shuttingDown: "this node is shutting down"
    }
  }

  private static func describe(_ cause: AnswerRefusal) -> String {
    switch cause {
    case .unexpected: "no matching request is pending"
    case .staleTerm: "the epoch is stale"
    case .error(let error): "error \(error)"
    case .callFailed: "the request failed"
    case .conflictingLeader: "the response names a conflicting leader"
    case .malformed: "the response is malformed"
    case .contradictsCommitted: "the response conflicts with committed records"
    case .leaderLost: "the leader was lost"
    case .unusable: "the data is invalid"
    }
  }

  private static func describe(_ cause: SnapshotRefusal) -> String {
    switch cause {
    case .notCommitted: "it includes uncommitted records"
    case .notNewer: "it is not newer than the current snapshot"
    case .unknown: "it does not exist, or its epoch does not match the log"
    }
  }
}
