import Base
import Election
import Model

// What a replica answers to those who stand, lead or resign.
extension RaftMachine {
  // MARK: Votes

  mutating func handleVote(_ vote: VoteRequest, _ request: RequestID) {
    var answer: OutgoingAnswer
    if let (error, why) = self.refusal(of: vote) {
      self.trace(.requestRefused(vote.isPreVote ? .preVote : .vote, error, why))
      answer = OutgoingAnswer(self.status(error))
    } else if let ballot = vote.ballot {
      self.count(ballot, in: vote)
      answer = OutgoingAnswer(self.status, .vote(isGranted: false))
    } else {
      let isGranted: Bool = self.decide(vote)
      answer = OutgoingAnswer(self.status, .vote(isGranted: isGranted))
    }
    if answer.status.error == .none || answer.status.error == .fencedLeaderEpoch {
      answer.reverseVote = self.reverseVoteRequest(for: vote.candidate)
    }
    self.outbox.append(.answer(request, answer))
  }

  /// Whether the vote is granted. The request must have passed `refusal(of:)`.
  mutating func decide(_ vote: VoteRequest) -> Bool {
    if vote.term > self.term { self.becomeUnattached(vote.term, .higherTerm) }
    if self.isNewcomer { self.hear(vote) }
    if self.role == .candidate, !vote.isPreVote { self.noteSplitVote() }
    if let why = self.voteRefusal(for: vote) {
      self.trace(.voteRefused(to: vote.candidate, vote.term, isPreVote: vote.isPreVote, why))
      if case .logIsBehind = why, vote.voter == self.config.local { self.isWantedAsVoter = true }
      return false
    }
    self.trace(.voteGranted(to: vote.candidate, vote.term, isPreVote: vote.isPreVote))
    if !vote.isPreVote {
      var state = self.hardState
      state.votedFor = vote.candidate
      self.change(state)
      // The candidate gets its time.
      self.becomeUnattached(self.term, .voted, electionDeadline: self.drawElectionDeadline())
    }
    if vote.isPreVote, self.role == .follower, self.following.leaderIsGone, let standAt = self.following.standAt {
      // That one came first: two that stand at one moment split the votes.
      self.following.standAt = max(standAt, self.now + self.pauseMax(step: 0))
    }
    if vote.isPreVote { self.giveWay(to: vote) }
    return true
  }

  /// Whether the request is one that nobody who keeps to the protocol sends to this replica in its term.
  func refusal(of vote: VoteRequest) -> (ErrorCode, RequestRefusal)? {
    if self.isForeign(vote.clusterID) { return (.inconsistentClusterId, .otherCluster) }
    // Nobody can have entries of a term that it only stands for.
    let hasLaterEntries = vote.isPreVote ? vote.logEnd.term > vote.term : vote.logEnd.term >= vote.term
    if vote.term < .zero || vote.term >= .max || vote.logEnd.index < .zero || vote.logEnd.term < .zero || hasLaterEntries
      || vote.candidate.node.rawValue < 0
    {
      return (.invalidRequest, .malformed)
    }
    if vote.candidate.node == self.config.local.node { return (.invalidRequest, .forged) }
    if !self.isAddressed(to: vote.voter) { return (.invalidVoterKey, .otherVoter) }
    if !self.config.isController { return (.invalidRequest, .notAController) }
    if self.isStatic, !self.log.voters.contains(vote.candidate) { return (.inconsistentVoterSet, .unknownVoter) }
    if vote.term < self.term { return (.fencedLeaderEpoch, .staleTerm) }
    if self.isStatic, self.duplicateVoters?.runningVoter(rivaledBy: vote.candidate) != nil { return (.duplicateVoter, .duplicateNodeID) }
    return nil
  }

  private func voteRefusal(for vote: VoteRequest) -> VoteRefusal? {
    if vote.isPreVote {
      switch self.role {
      case .leader: return .isLeading
      case .follower:
        // Sticks to a leader it hears (Raft dissertation, section 4.2.3).
        if self.following.hasHeard, !self.following.leaderResigned, !self.following.leaderIsGone, !self.isMutated(.ignoresStickiness) {
          return .leaderIsHeard(self.following.leader)
        }
      case .unattached, .preCandidate, .candidate, .resigned: break
      }
      if self.awaitsElectionResult, let voted = self.hardState.votedFor, voted != vote.candidate { return .votedForAnother(voted) }
    } else {
      if let leader = self.hardState.leader { return .leaderIsKnown(leader) }
      if let voted = self.hardState.votedFor, voted != vote.candidate { return .votedForAnother(voted) }
      // On a slow disk, the candidate hears only the response to a repeated request.
      if self.isNewcomer, self.hardState.votedFor != nil, vote.logEnd >= self.log.end { return nil }
    }
    // It may have lost entries that were committed with the candidate's voters, and has compared its log only with its own.
    if self.log.hasOtherStaticVoters(than: vote.staticVoters), !self.isMutated(.electsOtherQuorum) { return .otherStaticVoters }
    if vote.logEnd < self.log.end && !self.isMutated(.ignoresLogEnd) { return .logIsBehind(own: self.log.end) }
    // A candidate with a longer log may be the only one that can win.
    if vote.isPreVote, vote.logEnd == self.log.end, self.isUnfitToLead(vote.candidate.node) { return .candidateIsUnreachable }
    let unheard = self.unheard(before: vote.candidate.node, vote.logEnd, vote.isPreVote ? .max : vote.term)
    return unheard.isEmpty ? nil : .isNewcomer(unheard: unheard)
  }

  // MARK: Newcomers
  //
  // A voter whose disk was replaced may have been one of the majority that an entry is committed by. Its vote, given like any other's,
  // could elect a leader without that entry; and a majority of such voters would begin the log anew. So it votes only for a log that is as
  // long as that of each other voter, and in no term that one of them has known: it may have voted there. The voters of a quorum that
  // begins are all newcomers, and hear of each other as each of them stands.

  private mutating func hear(_ vote: VoteRequest) {
    self.termSurvey?.note(vote.candidate.node, term: vote.term, namesLeader: false)
    if vote.logEnd > self.log.end { self.oldCopyDoubt = nil } else { self.oldCopyDoubt?.explain(vote.term, now: self.now) }
    // That voter may commit with a majority that this one does not know.
    if self.log.hasOtherStaticVoters(than: vote.staticVoters) { return self.heardVoters[vote.candidate.node] = nil }
    let isFirst = self.heardVoters[vote.candidate.node] == nil
    self.heardVoters[vote.candidate.node] = HeardVoter(logEnd: vote.logEnd, term: vote.term, at: self.now)
    // The others wait to hear of this one, too.
    if isFirst, self.role == .unattached {
      self.electionDeadline = min(self.electionDeadline, self.now + .drawn(below: self.pauseMax(step: 0), using: &self.generator))
    }
  }

  /// The voters that keep a newcomer from voting for a candidate: their logs are longer, or it has not heard of them lately.
  func unheard(before candidate: NodeID, _ logEnd: LogEnd, _ term: Term) -> [NodeID] {
    guard self.isNewcomer, self.config.leadership == .votes else { return [] }
    // It has yet to read who the voters are.
    guard self.knowsOtherVoters else { return [candidate] }
    return self.otherVoters.map(\.key.node).filter { voter in
      guard voter != candidate else { return false }
      guard let heard = self.heardVoters[voter], heard.at + self.standingInterval > self.now else { return true }
      return heard.logEnd > logEnd || heard.term >= term
    }
  }

  /// Who has no leader stands at least that often.
  private var standingInterval: Duration {
    (self.config.electionTimeout + self.config.electionBackoffMax + self.networkAllowance + self.diskAllowance) * 3
  }

  mutating func doubtOwnVoters() {
    // Otherwise it is known to have lost entries.
    if !self.config.hasOutdatedVoters { self.oldCopyDoubt = OldCopyDoubt() }
    (self.isNewcomer, self.config.hasOutdatedVoters, self.termSurvey) = (true, true, self.termSurvey ?? TermSurvey())
  }

  mutating func trustOwnVotersIfExplained() {
    guard self.oldCopyDoubt?.isDispelled(in: self.term, patience: self.standingInterval, now: self.now) == true else { return }
    (self.isNewcomer, self.config.hasOutdatedVoters, self.termSurvey, self.oldCopyDoubt) = (false, false, nil, nil)
    self.heardVoters = [:]
    self.change(self.hardState)
  }

  func mayFollow(_ term: Term) -> Bool {
    guard let survey = self.termSurvey, self.knowsOtherVoters, self.config.leadership == .votes else { return true }
    if self.isMutated(.followsDeposedLeader) { return true }
    return survey.allowsFollowing(term, others: self.otherVoters.map(\.key.node), majority: self.log.voters.majority)
  }

  // MARK: Leaders that come and go

  mutating func handleBeginQuorum(_ begin: BeginQuorumRequest, _ request: RequestID) {
    let refusal = self.refusal(clusterID: begin.clusterID, voter: begin.voter, term: begin.term, leader: begin.leader)
    if let (error, why) = refusal { return self.refuse(request, .beginQuorum, error, why) }
    guard let address = self.address(of: begin.leader, begin.endpoints) else {
      return self.refuse(request, .beginQuorum, .invalidRequest, .malformed)
    }
    // This is an older message of it.
    if self.hasEnded(begin.term) { return self.answer(request) }
    self.termSurvey?.note(begin.leader, term: begin.term, namesLeader: true)
    guard self.mayFollow(begin.term) else {
      if begin.term > self.term { self.becomeUnattached(begin.term, .higherTerm) }
      // Without a trace, because the leader repeats it at once.
      return self.outbox.append(.answer(request, OutgoingAnswer(self.status(.brokerNotAvailable))))
    }
    if begin.term == self.term, self.role == .follower {
      self.following.address = address
    } else {
      self.becomeFollower(of: begin.leader, at: address, begin.term)
    }
    self.hearLeader()
    var answer = OutgoingAnswer(self.status(self.mayConfirmReads ? .none : .brokerNotAvailable))
    answer.cannotReachLeader = self.cannotReachLeader
    self.outbox.append(.answer(request, answer))
  }

  /// A successful BeginQuorumEpoch confirms the leader's reads. A replica that has lost its disk asks only its own voters who leads.
  private var mayConfirmReads: Bool {
    if self.termSurvey != nil, !self.knowsOtherVoters { return false }
    guard self.log.version < .dynamicVoters, !self.isMutated(.confirmsOtherQuorum) else { return true }
    guard self.isVoter, !self.log.hasOtherStaticVoters(than: self.following.leaderVoters ?? []) else { return false }
    // It has compared the voters of a candidate before it voted.
    if !self.isNewcomer || self.hardState.votedFor?.node == self.following.leader { return true }
    return self.following.leaderVoters != nil && !self.leaderHasOtherVoters
  }

  mutating func handleEndQuorum(_ end: EndQuorumRequest, _ request: RequestID) {
    let refusal = self.refusal(clusterID: end.clusterID, voter: nil, term: end.term, leader: end.leader)
    if let (error, why) = refusal { return self.refuse(request, .endQuorum, error, why) }
    guard let address = self.address(of: end.leader, end.endpoints) else {
      return self.refuse(request, .endQuorum, .invalidRequest, .malformed)
    }
    if end.term > self.term || self.role != .follower {
      // It was told before, and this replica does already what it can.
      if self.hasEnded(end.term) || !self.mayFollow(end.term) { return self.answer(request) }
      self.becomeFollower(of: end.leader, at: address, end.term)
    }
    self.loseLeader(successors: end.successors)
    self.answer(request)
  }

  /// The leader of this term leads no more, so nobody need wait until it was silent for long. That can be learnt twice: from a fetch
  /// that it refuses, and then from the leader's own message, which names the successors.
  mutating func loseLeader(successors: [ReplicaKey]) {
    guard !self.following.leaderResigned || !successors.isEmpty else { return }
    self.ended = (self.term, self.now)
    self.following.leaderResigned = true
    self.following.isFirstSuccessor = self.following.isFirstSuccessor || (successors.first?.covers(self.config.local) ?? false)
    self.following.standAt = min(self.following.standAt ?? .distantFuture, self.now + self.standPause(successors))
  }

  /// Whether the leader of this term has announced its end: it does not come back in the same term. That is believed for as long as others
  /// may not have heard of it. Who still speaks of the leader then is right, and the announcement was not the leader's.
  func hasEnded(_ term: Term) -> Bool { term == self.ended.term && self.now < self.ended.at + self.config.fetchTimeout }

  /// The first successor stands at once; the others leave it time, the more the further behind they are.
  private mutating func standPause(_ successors: [ReplicaKey]) -> Duration {
    let place = successors.firstIndex { $0.covers(self.config.local) } ?? max(1, successors.count)
    if place == 0 { return .zero }
    let step = self.pauseMax(step: place)
    return step + .drawn(below: step, using: &self.generator)
  }

  /// Whether a leader that follows the protocol could have sent this.
  private func refusal(clusterID: String?, voter: ReplicaKey?, term: Term, leader: NodeID) -> (ErrorCode, RequestRefusal)? {
    if self.isForeign(clusterID) { return (.inconsistentClusterId, .otherCluster) }
    if leader.rawValue < 0 || term <= .zero || term >= .max { return (.invalidRequest, .malformed) }
    if leader == self.config.local.node { return (.invalidRequest, .forged) }
    if !self.isAddressed(to: voter) { return (.invalidVoterKey, .otherVoter) }
    if self.isStatic, !self.log.voters.contains(node: leader) { return (.inconsistentVoterSet, .unknownVoter) }
    if term < self.term { return (.fencedLeaderEpoch, .staleTerm) }
    if term == self.term, let known = self.hardState.leader, known != leader { return (.invalidRequest, .conflictingLeader) }
    return nil
  }

  private func address(of leader: NodeID, _ endpoints: [Endpoint]) -> Address? {
    endpoints.first { $0.listener == self.config.listener }?.address
      ?? self.log.voters[leader].flatMap { $0.address(at: self.config.listener) }
  }
}
