import Base
import Election
import Model

// Replication as the leader sees it: who fetched up to where, and what it is told.
extension RaftMachine {
  // MARK: Whom the leader keeps track of

  /// Makes the list of voters anew after their set changed, with what is known of them already.
  mutating func refreshVoters() {
    let known = self.leading.voters + self.leading.observers
    let voters = self.otherVoters
    self.leading.voters = voters.map { voter in
      if var progress = known.first(where: { voter.key.covers($0.replica) }) {
        progress.announceAt = max(progress.announceAt, self.now)
        return progress
      }
      var progress = ReplicaProgress(replica: voter.key, heard: self.now)
      progress.announceAt = self.now
      return progress
    }
    self.leading.observers = known.filter { progress in
      progress.hasFetched && !voters.contains { $0.key.covers(progress.replica) }
    }
    // Answers are noted of voters only: one that is added again would have these calls under way for ever.
    for place in self.leading.observers.indices {
      self.leading.observers[place].announceCall = nil
      self.leading.observers[place].confirmCall = nil
    }
  }

  /// Notes that `replica` fetched. A `position` that agrees with the log says what it has on disk.
  mutating func note(_ replica: ReplicaKey, at position: LogIndex?) {
    let end = self.log.endIndex
    let now = self.now
    var wentBack: LogIndex?
    func note(in progress: inout ReplicaProgress) {
      // A voter from the configuration is known by its node alone until it fetches.
      progress.lastHeard = now
      progress.hasFetched = true
      progress.directory = replica.directory
      guard let position else { return }
      if let before = progress.endIndex, before > position { wentBack = before }
      progress.endIndex = position
      // To have now what the leader had at the fetch before is to keep pace with it.
      if position >= end || (position >= progress.leaderEndAtFetch && progress.leaderEndAtFetch > .zero) { progress.lastCaughtUp = now }
      progress.leaderEndAtFetch = end
    }
    if let place = self.voterIndex(of: replica) {
      note(in: &self.leading.voters[place])
    } else if let place = self.leading.observers.firstIndex(where: { $0.replica == replica }) {
      note(in: &self.leading.observers[place])
    } else {
      self.leading.observers.removeAll { self.now >= $0.lastHeard + self.config.observerSession }
      guard self.leading.observers.count < self.config.observersMax else { return }
      var progress = ReplicaProgress(replica: replica, heard: self.now)
      note(in: &progress)
      self.leading.observers.append(progress)
    }
    if let wentBack, let position { self.trace(.progressWentBack(replica, from: wentBack, to: position)) }
  }

  /// The position in `leading.voters`; nil for an observer.
  func voterIndex(of replica: ReplicaKey) -> Int? {
    self.log.voters.contains(replica) ? self.leading.voters.firstIndex { $0.replica.node == replica.node } : nil
  }

  /// The voters to hand over to, the most caught up first. Unreachable ones come last.
  var successors: [ReplicaKey] {
    let voters = self.leading.voters.sorted { ($0.endIndex ?? LogIndex(-1), $1.replica) > ($1.endIndex ?? LogIndex(-1), $0.replica) }
    return (voters.filter { !self.isUnfitToLead($0.replica.node) } + voters.filter { self.isUnfitToLead($0.replica.node) }).map(\.replica)
  }

  // MARK: Fetches

  mutating func handleFetch(_ fetch: FetchRequest, _ request: RequestID) {
    if fetch.position.term > self.log.lastTerm, !self.isForeign(fetch.clusterID) { self.oldCopyDoubt = nil }
    if let (error, why) = self.refusal(of: fetch) { return self.refuse(request, .fetch, error, why) }
    if ConflictDetector.hasOtherEntries(fetch, than: self.log, in: self.term, comparesStamps: !self.isMutated(.ignoresTermStamps)) {
      if self.conflicts.noteOtherEntries(of: fetch.replica.node) { self.trace(.conflict(.replicaHasOtherEntries(fetch.replica.node))) }
      return self.refuse(request, .fetch, .invalidRequest, .forged)
    }
    if let error = self.challenge(fetch.replica) { return self.refuse(request, .fetch, error, .duplicateNodeID) }
    // A node with a voter's ID and other voters has not made sure that this leader is the latest.
    let hasOtherVoters: Bool = self.log.voters.contains(fetch.replica) && self.log.hasOtherStaticVoters(than: fetch.staticVoters)
    if let place = self.voterIndex(of: fetch.replica), self.leading.voters[place].hasOtherStaticVoters != hasOtherVoters {
      self.leading.voters[place].hasOtherStaticVoters = hasOtherVoters
      if hasOtherVoters { self.trace(.voterNotCounted(fetch.replica.node)) }
    }
    if fetch.replica.node == .none || hasOtherVoters && !self.isMutated(.countsOtherQuorum) {
      // Whoever does not say who it is reads and is not kept track of.
      var anonymous: FetchRequest = fetch
      anonymous.replica = ReplicaKey(.none)
      return self.answerFetch(anonymous, request, mayWait: true)
    }
    let position = self.position(of: fetch)
    // A replica asks for one thing at a time: what it asked for before is of no interest to it any more.
    self.answerWaitingFetches { $0.replica == fetch.replica }
    self.note(fetch.replica, at: position == .valid ? fetch.position.index : nil)
    self.confirm(self.isMutated(.confirmsReadsByFetch) ? self.leading.round : fetch.readRound, by: fetch.replica)
    if position == .valid { self.advanceHighWatermark() }
    // The fetch of a voter may have completed this leader's own removal.
    guard self.role == .leader else { return self.refuse(request, .fetch, .notLeaderOrFollower, .notLeading) }
    self.answerFetch(fetch, request, mayWait: true)
  }

  private func refusal(of fetch: FetchRequest) -> (ErrorCode, RequestRefusal)? {
    if self.isForeign(fetch.clusterID) { return (.inconsistentClusterId, .otherCluster) }
    if fetch.waitMax < .zero || fetch.position.index < .zero || fetch.position.term < .zero || fetch.position.term > fetch.term {
      return (.invalidRequest, .malformed)
    }
    if let refusal = self.leaderRefusal(fetch.term) { return refusal }
    if fetch.replica.node == self.config.local.node { return (.invalidRequest, .forged) }
    return nil
  }

  /// Why a request that only the leader of `term` can serve is not served here.
  func leaderRefusal(_ term: Term) -> (ErrorCode, RequestRefusal)? {
    if term < self.term { return (.fencedLeaderEpoch, .staleTerm) }
    if term > self.term { return (.unknownLeaderEpoch, .unknownTerm) }
    return self.role == .leader ? nil : (.notLeaderOrFollower, .notLeading)
  }

  private func position(of fetch: FetchRequest) -> FetchPosition {
    if self.isMutated(.skipsLogMatching), fetch.position.index >= self.log.startIndex, fetch.position.index <= self.log.endIndex {
      return .valid
    }
    return self.log.validate(fetch.position)
  }

  /// Zero stands for unknown. A new leader's high watermark can be below a follower's, and Kafka exits if it receives a lower one.
  private var reportedHighWatermark: LogIndex { self.termIsEstablished ? self.highWatermark : .zero }

  /// Answers if there is something to tell, or else lets the fetch wait.
  private mutating func answerFetch(_ fetch: FetchRequest, _ request: RequestID, mayWait: Bool) {
    let content: FetchAnswer<EntryRange>.Content
    switch self.position(of: fetch) {
    case .diverging(let end): content = .diverging(end)
    case .snapshot(let id): content = .snapshot(id)
    case .valid where fetch.position.index < self.log.endIndex:
      content = .entries(EntryRange(start: fetch.position.index, end: self.log.endIndex, bytesMax: fetch.bytesMax))
    case .valid:
      let isNews = fetch.highWatermark.map { $0 < self.reportedHighWatermark } ?? false
      if mayWait, !isNews, fetch.waitMax > .zero, self.leading.waitingFetches.count < self.config.waitingFetchesMax {
        let deadline = self.now + min(fetch.waitMax, self.config.fetchWaitMax)
        return self.leading.waitingFetches.append(WaitingFetch(request: request, fetch: fetch, deadline: deadline))
      }
      content = .nothing
    }
    var answer = FetchAnswer(highWatermark: self.reportedHighWatermark, logStart: self.log.startIndex, content: content)
    if let index = self.voterIndex(of: fetch.replica) {
      self.leading.voters[index].sentRound = self.leading.round
      answer.readRound = self.leading.round
      answer.unreachableVoters = self.leading.voters.compactMap { self.isUnreachable($0.replica.node) ? $0.replica.node : nil }
    }
    self.answer(request, .fetch(answer))
  }

  private mutating func answerWaitingFetches(where isReady: (FetchRequest) -> Bool) {
    var place = 0
    while place < self.leading.waitingFetches.count {
      let waiting = self.leading.waitingFetches[place]
      guard isReady(waiting.fetch) || self.now >= waiting.deadline else {
        place += 1
        continue
      }
      self.leading.waitingFetches.remove(at: place)
      self.answerFetch(waiting.fetch, waiting.request, mayWait: false)
    }
  }

  /// Answers all for which there is something by now.
  mutating func wakeFetches() {
    let (end, highWatermark) = (self.log.endIndex, self.reportedHighWatermark)
    let awaited: [NodeID] = self.votersToConfirmByFetch
    self.answerWaitingFetches { fetch in
      fetch.position.index < end || awaited.contains(fetch.replica.node) || fetch.highWatermark.map { $0 < highWatermark } ?? false
    }
  }

  // MARK: Duplicate node IDs

  var duplicateVoters: DuplicateVoterCheck? {
    if self.isMutated(.countsDuplicateVoter) { return nil }
    return DuplicateVoterCheck(self.leading, timeout: self.config.checkQuorumTimeout + self.networkAllowance, now: self.now)
  }

  /// A static quorum knows its voters by node ID. When a second directory fetches under one ID, the process at the voter's address
  /// decides: it accepts a BeginQuorumEpoch only for its own directory.
  ///
  /// - Returns: the error for a replica that must not count as the voter.
  private mutating func challenge(_ replica: ReplicaKey) -> ErrorCode? {
    guard self.isStatic, let voter = self.duplicateVoters?.runningVoter(rivaledBy: replica) else { return nil }
    if voter.rejectedDirectory == replica.directory { return .duplicateVoter }
    let isAsked: Bool = self.calls.contains { if case .identify = $0.purpose { $0.node == replica.node } else { false } }
    if !isAsked, let destination = self.destination(ofVoter: replica) {
      _ = self.call(destination, .identify(replica), .beginQuorum(self.beginQuorum(replica)))
    }
    return .requestTimedOut
  }

  mutating func handleIdentified(_ response: IncomingAnswer, _ replica: ReplicaKey) {
    guard let place = self.leading.voters.firstIndex(where: { $0.replica.node == replica.node }) else { return }
    if response.status.error == .invalidVoterKey { self.leading.voters[place].rejectedDirectory = replica.directory }
    guard response.status.error == .none else { return }
    self.leading.voters[place].directory = replica.directory
    self.leading.voters[place].endIndex = nil
  }

  // MARK: Announcements

  /// Makes the leader known to voters that do not fetch, until they do. It also finds out when a voter is reachable again.
  mutating func announce() {
    for place in self.leading.voters.indices {
      let progress = self.leading.voters[place]
      guard self.now >= self.announceTime(of: progress), progress.announceCall == nil,
        let destination = self.destination(ofVoter: progress.replica)
      else { continue }
      let begin = self.beginQuorum(progress.replica)
      self.leading.voters[place].announceCall = self.call(destination, .announce(progress.replica), .beginQuorum(begin))
    }
  }

  func destination(ofVoter replica: ReplicaKey) -> Destination? { self.log.voters[replica.node].flatMap { self.destination(of: $0) } }

  func beginQuorum(_ replica: ReplicaKey) -> BeginQuorumRequest {
    BeginQuorumRequest(
      clusterID: self.config.clusterID, voter: replica, term: self.term, leader: self.config.local.node, endpoints: self.config.endpoints)
  }

  mutating func handleAnnounced(_ answer: IncomingAnswer, _ voter: ReplicaKey, _ call: PendingCall) {
    guard answer.status.error == .none else {
      self.trace(.answerIgnored(call.kind, .error(answer.status.error)))
      return self.fail(call)
    }
    guard let place = self.leading.voters.firstIndex(where: { $0.replica == voter }) else { return }
    self.leading.voters[place].announceCall = nil
    self.leading.voters[place].announceAt = self.now + self.config.announceTimeout
  }

  /// When the next announcement is due.
  var announceDeadline: Instant {
    self.leading.voters.reduce(.distantFuture) { next, progress in
      guard progress.announceCall == nil, self.destination(ofVoter: progress.replica) != nil else { return next }
      return min(next, self.announceTime(of: progress))
    }
  }

  private func announceTime(of progress: ReplicaProgress) -> Instant {
    guard progress.hasFetched else { return progress.announceAt }
    let silentSince = min(progress.lastHeard, self.reachability.silentSince(progress.replica.node) ?? .distantFuture)
    return max(progress.announceAt, silentSince + self.config.announceTimeout)
  }
}
