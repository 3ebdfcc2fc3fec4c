import Base
import Election

/// What a replica has measured of its disk and its peers.
struct ObservedLatency: Sendable {
  var roundTrip: RoundTripEstimate = RoundTripEstimate()
  /// The start of the hard state write that holds back messages.
  var saveStartedAt: Instant?
  /// How long the last such write took.
  var lastSave: Duration = .zero
  var lastSaveEnd: Instant = .origin
  /// The start of the last election, if it timed out and no leader has been known since.
  var timedOutElectionStart: Instant?
}

// The configured timeouts are minimums. They grow with the measured latency, and only liveness depends on them.
extension RaftMachine {
  /// Bounds the time that one stalled disk write can add to a later timeout.
  private static let maxDiskAllowance: Duration = .seconds(30)

  var adaptsTimeouts: Bool { !self.isMutated(.timeoutsDoNotAdapt) }

  /// Added to every timeout that waits for another node; zero on a local network. A request on a new connection takes three round trips.
  public var networkAllowance: Duration {
    guard self.adaptsTimeouts else { return .zero }
    return min(max(.zero, self.latency.roundTrip.value - self.config.fetchTimeout / 10), self.config.requestTimeout) * 4
  }

  /// Time for another replica to write its hard state, if its disk is like this one; zero on a fast disk.
  var diskAllowance: Duration {
    guard self.adaptsTimeouts else { return .zero }
    return min(max(.zero, self.latency.lastSave - self.config.electionTimeout / 10) * 2, Self.maxDiskAllowance)
  }

  public var requestTimeout: Duration { self.config.requestTimeout + self.networkAllowance }
  var commitTimeout: Duration { self.requestTimeout + self.diskAllowance }

  mutating func drawElectionDeadline() -> Instant {
    self.now + self.config.electionTimeout.spread(using: &self.generator) + self.networkAllowance
  }

  /// Randomized, or followers that lose their leader at the same moment would split the vote.
  mutating func drawLeaderTimeout() -> Duration {
    self.config.fetchTimeout + .drawn(below: self.config.electionTimeout / 2, using: &self.generator)
  }

  /// Extra time for an election after one that timed out. A voter responds to nothing while it writes its vote, so the pre-vote that
  /// followed has measured that write.
  var slowVoterAllowance: Duration {
    guard self.adaptsTimeouts, let start = self.latency.timedOutElectionStart else { return .zero }
    return min((self.now - start) * 2, Self.maxDiskAllowance)
  }

  /// Nothing times out while this replica's own disk holds back its messages.
  func unlessSaving(_ deadline: Instant) -> Instant { self.pendingState != nil && self.adaptsTimeouts ? .distantFuture : deadline }

  /// Restarts the timers that `unlessSaving` stopped.
  mutating func resumeTimers() {
    guard let start = self.latency.saveStartedAt.take(), self.adaptsTimeouts else { return }
    let elapsed: Duration = self.now - start
    (self.latency.lastSave, self.latency.lastSaveEnd) = (elapsed, self.now)
    let latest: Instant = self.now + self.requestTimeout
    for index in self.calls.indices { self.calls[index].deadline = min(self.calls[index].deadline + elapsed, latest) }
    switch self.role {
    case .unattached: self.electionDeadline = self.electionDeadline + elapsed + self.diskAllowance
    case .preCandidate: self.campaign.deadline = self.campaign.deadline + elapsed
    case .candidate: self.campaign.deadline = self.campaign.deadline + elapsed + self.diskAllowance
    case .follower: self.following.silence.hear(at: min(self.now, self.following.silence.lastHeard + elapsed))
    case .leader, .resigned: break
    }
  }

  /// Times a request, unless the response waits for a disk write or a bulk transfer.
  mutating func timeRoundTrip(_ id: CallID, _ request: RaftRequest) {
    switch request {
    case .vote(let vote) where vote.isPreVote: self.latency.roundTrip.sent(id, expectedAt: self.now)
    case .beginQuorum: self.latency.roundTrip.sent(id, expectedAt: self.now)
    case .fetch(let fetch): self.latency.roundTrip.sent(id, expectedAt: self.now + fetch.waitMax)
    default: break
    }
  }

  mutating func measureRoundTrip(_ id: CallID, _ response: IncomingAnswer) {
    // A fetch that returns news has waited at the leader for an unknown time.
    if self.role == .follower, case .fetch(let fetch) = response.body, fetch.content != .nothing || fetch.highWatermark > self.highWatermark
    {
      return self.latency.roundTrip.discard(id)
    }
    self.latency.roundTrip.received(id, at: self.now)
  }

  /// Leaves the election to a replica that was just granted a pre-vote. When elections are slow, split votes are likely and costly.
  mutating func giveWay(to vote: VoteRequest) {
    let allowance: Duration = self.diskAllowance + self.networkAllowance
    guard allowance > .zero else { return }
    if self.role == .follower, self.following.givesWayUntil == nil {
      self.following.givesWayUntil = self.now + allowance
    } else if self.role == .preCandidate, vote.logEnd > self.log.end || vote.candidate.node < self.config.local.node {
      self.becomeUnattached(self.term, .electionLost, electionDeadline: self.now + allowance)
    }
  }

  /// Another candidate runs in the same term, so the missing votes may never decide it. Takes back `slowVoterAllowance`.
  mutating func noteSplitVote() {
    let allowance: Duration = self.networkAllowance + (self.pendingState == nil ? self.diskAllowance : .zero)
    self.campaign.deadline = min(self.campaign.deadline, self.now + self.config.electionTimeout * 2 + allowance)
  }

  /// Votes of this term may still be on their way to disk. A pre-vote granted now would depose the leader that they elect.
  var awaitsElectionResult: Bool {
    if self.pendingState != nil { return true }
    guard self.hardState.leader == nil, self.role == .candidate || self.hardState.votedFor != self.config.local else { return false }
    return self.now < self.latency.lastSaveEnd + self.diskAllowance
  }
}
