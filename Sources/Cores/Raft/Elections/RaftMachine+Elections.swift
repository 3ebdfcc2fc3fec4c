import Base
import Election
import Model

// Rounds of votes and pre-votes as the one that stands sees them, and the wait for them.
extension RaftMachine {
  // MARK: Unattached

  var unattachedDeadline: Instant {
    min(self.unlessSaving(self.electionDeadline), self.search.askAt)
  }

  mutating func advanceUnattached() {
    if self.now >= self.unlessSaving(self.electionDeadline) {
      self.trustOwnVotersIfExplained()
      if self.mayStand { return self.becomePreCandidate(self.failedRounds > 0 ? .roundLost : .noLeader) }
      self.electionDeadline = self.drawElectionDeadline()
    }
    if self.now >= self.search.askAt { self.askForLeader() }
  }

  /// Fetches from whoever may know: a leader says so, all others name the leader they follow.
  private mutating func askForLeader() {
    var known = self.otherVoters.compactMap { self.destination(of: $0) }
    let own = self.config.voter.address(at: self.config.listener)
    known += self.config.bootstrapServers.filter { $0 != own }.map { Destination(node: nil, address: $0) }
    guard !known.isEmpty else {
      self.search.askAt = .distantFuture
      return
    }
    // No leader announces itself to an observer, whose broker would be fenced while it waits for a silent voter. A late response counts.
    if self.search.call != nil { self.search.next += 1 }
    let isUnannounced: Bool = !self.isVoter || self.otherVoters.isEmpty
    self.search.askAt = known.count > 1 && isUnannounced ? self.now + self.keepAliveInterval + self.networkAllowance : .distantFuture
    let destination = known[self.search.next % known.count]
    // Without a name: a replica says by a fetch what it has on disk, and not all of its log need be.
    self.search.call = self.call(destination, .search, .fetch(self.fetchRequest(by: ReplicaKey(.none), waitMax: .zero)))
  }

  // MARK: Standing

  var campaignDeadline: Instant {
    self.campaign.ballots.reduce(self.unlessSaving(self.campaign.deadline)) { next, ballot in
      self.isToBeAsked(ballot) ? min(next, ballot.askAt) : next
    }
  }

  private func isToBeAsked(_ ballot: Ballot) -> Bool {
    !self.commitsAlone && ballot.isGranted == nil && ballot.call == nil && !ballot.voter.key.covers(self.config.local)
      && self.destination(of: ballot.voter) != nil
  }

  mutating func grantOwnBallot() {
    guard self.unheard(before: self.config.local.node, self.log.end, .max).isEmpty else { return }
    for place in self.campaign.ballots.indices where self.campaign.ballots[place].voter.key.covers(self.config.local) {
      self.campaign.ballots[place].isGranted = true
    }
  }

  mutating func advanceCampaign() {
    // Its own vote counts, as any other, once it is on disk.
    if self.pendingState == nil, !self.stateIsDirty { self.grantOwnBallot() }
    if self.campaign.grantedCount >= self.campaign.majority, !self.isTruncating {
      if self.role == .candidate { return self.becomeLeader() }
      if self.mayStand { return self.becomeCandidate(.preVoteWon) }
      return self.becomeUnattached(self.term, .electionLost)
    }
    if self.campaign.isLost { return self.loseRound(.refused) }
    if self.now >= self.unlessSaving(self.campaign.deadline) { return self.loseRound(.timedOut) }
    for place in self.campaign.ballots.indices {
      let ballot = self.campaign.ballots[place]
      guard self.isToBeAsked(ballot), self.now >= ballot.askAt, let destination = self.destination(of: ballot.voter) else { continue }
      let vote = self.voteRequest(for: ballot.voter.key)
      self.campaign.ballots[place].call = self.call(destination, .vote(ballot.voter.key), .vote(vote))
    }
  }

  func voteRequest(for voter: ReplicaKey) -> VoteRequest {
    VoteRequest(
      clusterID: self.config.clusterID, voter: voter, term: self.term, candidate: self.config.local, logEnd: self.log.end,
      isPreVote: self.role == .preCandidate)
  }

  /// Waits for a random while that grows with every lost round, and looks for a leader meanwhile.
  private mutating func loseRound(_ cause: LossCause) {
    self.trace(.electionLost(self.term, isPreVote: self.role == .preCandidate, cause))
    if self.role == .candidate { self.latency.timedOutElectionStart = cause == .timedOut ? self.campaign.startedAt : nil }
    // Without pre-vote, candidates that start within one disk write of each other split the vote again.
    let spread = self.networkAllowance + (self.config.usesPreVote ? .zero : self.diskAllowance * 3)
    let pause = Duration.drawn(below: self.pauseMax(step: self.failedRounds) + spread, using: &self.generator)
    self.failedRounds += 1
    self.becomeUnattached(self.term, .electionLost, electionDeadline: self.now + pause)
  }

  /// A tenth of the election timeout, doubled with each step, up to `electionBackoffMax`.
  func pauseMax(step: Int) -> Duration {
    ExponentialBackoff(from: self.config.electionTimeout / 10, upTo: self.config.electionBackoffMax, doublingsMax: 10).delay(step: step)
  }

  mutating func handleVoteAnswer(_ answer: IncomingAnswer, _ voter: ReplicaKey, _ call: PendingCall) {
    guard answer.status.error == .none, case .vote(let isGranted) = answer.body else {
      self.trace(.answerIgnored(call.kind, answer.status.error == .none ? .malformed : .error(answer.status.error)))
      return self.fail(call)
    }
    guard let place = self.campaign.ballots.firstIndex(where: { $0.voter.key == voter }) else { return }
    self.campaign.ballots[place].call = nil
    self.campaign.ballots[place].isGranted = isGranted
  }

  // MARK: Resigned

  var resignedDeadline: Instant {
    self.resigning.notices.reduce(self.resigning.deadline) { next, notice in
      notice.isGranted == nil && notice.call == nil && self.destination(of: notice.voter) != nil ? min(next, notice.askAt) : next
    }
  }

  mutating func advanceResigned() {
    // There is nobody to hand over to, or time enough has passed for those there are.
    if self.now >= self.resigning.deadline || (self.isShuttingDown && self.resigning.notices.isEmpty) {
      if self.idleLeaderships > 1 {
        // If nobody can fetch from this replica, each of its terms makes its log the best again. The others need time to elect without it.
        let pause: Duration = self.config.fetchTimeout * (1 << min(self.idleLeaderships - 1, 3))
        return self.becomeUnattached(self.term, .resignationOver, electionDeadline: self.now + pause)
      }
      return self.mayStand ? self.becomePreCandidate(.noLeader) : self.becomeUnattached(self.term, .resignationOver)
    }
    for place in self.resigning.notices.indices {
      let notice = self.resigning.notices[place]
      guard notice.isGranted == nil, notice.call == nil, self.now >= notice.askAt, let destination = self.destination(of: notice.voter)
      else { continue }
      let end = EndQuorumRequest(
        clusterID: self.config.clusterID, term: self.term, leader: self.config.local.node,
        successors: self.resigning.successors, endpoints: self.config.endpoints)
      self.resigning.notices[place].call = self.call(destination, .resign(notice.voter.key), .endQuorum(end))
    }
  }

  mutating func handleResignAnswer(_ answer: IncomingAnswer, _ voter: ReplicaKey, _ call: PendingCall) {
    guard answer.status.error == .none else {
      self.trace(.answerIgnored(call.kind, .error(answer.status.error)))
      return self.fail(call)
    }
    guard let place = self.resigning.notices.firstIndex(where: { $0.voter.key == voter }) else { return }
    self.resigning.notices[place].call = nil
    self.resigning.notices[place].isGranted = true
  }

  mutating func beginShutDown() {
    guard !self.isShuttingDown else { return }
    self.isShuttingDown = true
    if self.role == .leader { self.becomeResigned(.shutDown, successors: self.successors) }
    if self.role == .preCandidate || self.role == .candidate { self.becomeUnattached(self.term, .electionLost) }
  }
}
