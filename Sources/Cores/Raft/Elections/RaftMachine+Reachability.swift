import Base
import Election
import Model

// Voters that can open connections but cannot be reached, such as one whose name still resolves to its old address.
//
// Followers fetch from the leader, so such a voter must not lead. Its vote is still needed when another voter is down. A candidate
// therefore attaches its request to its response to that voter's own Vote request, and the voter sends its ballot in a further request.
extension RaftMachine {
  private var reachTimeout: Duration { self.config.fetchTimeout / 2 + self.networkAllowance + self.diskAllowance }

  /// Whether the node does not respond to this replica's requests, or to its leader's. That includes a node that is down.
  func isUnreachable(_ node: NodeID, at time: Instant? = nil) -> Bool {
    self.reachability.isUnreachable(node, at: time ?? self.now, timeout: self.reachTimeout)
  }

  /// Whether elections pass over this voter.
  func isUnfitToLead(_ node: NodeID) -> Bool {
    self.isUnreachable(node) && self.log.voters.contains(node: node) && !self.isMutated(.electsUnreachableVoter)
  }

  // MARK: Votes over the voter's connection

  /// This candidate's request for a voter that it cannot send it to.
  func reverseVoteRequest(for voter: ReplicaKey) -> VoteRequest? {
    guard self.isUnreachable(voter.node), !self.commitsAlone, !self.isMutated(.votesOnlyByOwnConnections),
      let ballot = self.campaign.ballots.first(where: { $0.voter.key.covers(voter) }), ballot.isGranted == nil
    else { return nil }
    return self.voteRequest(for: ballot.voter.key)
  }

  /// Decides a request that came with a response, by the same rules as any other.
  mutating func castBallot(for vote: VoteRequest) {
    guard self.refusal(of: vote) == nil, let destination = self.destination(ofVoter: vote.candidate) else { return }
    let isGranted: Bool = self.decide(vote)
    // To a replica that ignores the ballot, this is a harmless pre-vote request.
    var request = VoteRequest(
      clusterID: self.config.clusterID, voter: vote.candidate, term: self.term, candidate: self.config.local, logEnd: self.log.end,
      isPreVote: true)
    request.ballot = VoteRequest.Ballot(isPreVote: vote.isPreVote, isGranted: isGranted)
    _ = self.call(destination, .ballot, .vote(request))
  }

  /// Advances the campaign at once, so that the response has the next request or names the new leader.
  mutating func count(_ ballot: VoteRequest.Ballot, in request: VoteRequest) {
    guard request.term == self.term, request.voter != nil, self.role == (ballot.isPreVote ? .preCandidate : .candidate),
      let index = self.campaign.ballots.firstIndex(where: { $0.voter.key.covers(request.candidate) })
    else { return }
    self.campaign.ballots[index].isGranted = ballot.isGranted
    self.advanceCampaign()
  }

  // MARK: A leader that only some voters reach

  /// Whether this follower's fetches have failed for much longer than it would follow a leader that it does not hear. One failure is not
  /// enough, because a pause of this process causes one.
  var cannotReachLeader: Bool {
    guard self.following.failedFetchCount > 1, let since = self.reachability.silentSince(self.following.leader) else { return false }
    return self.now >= max(since, self.following.since) + max(self.requestTimeout * 2, self.config.fetchTimeout * 6)
  }

  /// Resigns because `voter` cannot fetch from this leader. The fault may be that voter's own, so repeated handovers back off.
  mutating func handOver(unreachableFrom voter: NodeID) {
    guard self.role == .leader, self.config.leadership == .votes, self.leading.change == nil, self.now >= self.handOverAllowedAt else {
      return
    }
    let ready: [ReplicaKey] = self.readySuccessors.filter { $0.node != voter }
    guard !ready.isEmpty, ready.count + 1 >= self.log.voters.majority else { return }
    self.handOverAllowedAt = self.now + self.handOverBackoff
    self.handOverBackoff = ExponentialBackoff.doubled(self.handOverBackoff, upTo: .seconds(3_600))
    self.becomeResigned(.unreachable(from: voter), successors: self.successors.filter { ready.contains($0) })
  }
}
