import Base
import Model

// The in-sync replicas: who is counted, who is proposed, and what the controller said (KIP-497, KIP-841, KIP-903, KIP-966).
extension LeaderMachine {
  // MARK: - Followers

  mutating func observe(_ fetch: FollowerFetch, _ now: Instant, _ lease: BrokerLease, into effects: inout [Effect]) {
    guard self.refusal(of: fetch) == nil, let index = self.index(of: fetch.node), fetch.fetchOffset <= self.log.logEndOffset else {
      return
    }
    var fetch = fetch
    if self.mutant == .evictsFollowerThatReadsAhead { fetch.readOffset = .unknown }
    let unsynced: Range<Offset>? = fetch.syncedOffset.flatMap { $0 < fetch.fetchOffset ? $0..<fetch.fetchOffset : nil }
    if let unsynced, self.countsOnlySynced { fetch.fetchOffset = unsynced.lowerBound }
    // The next response is due at once, and asks for the sync.
    if exchange(&self.followers[index].unsynced, with: unsynced) != unsynced, self.owesSync(index) {
      self.followers[index].sentHighWatermark = .unknown
    }
    let caughtUpAt: Instant = self.followers[index].caughtUpAt
    self.followers[index].fetch(fetch, leaderEnd: self.log.logEndOffset, now: now)
    self.observeSteadiness(index, now)
    if !self.followers[index].isInSync {
      self.observeCopy(index, hasCaughtUp: self.followers[index].caughtUpAt > caughtUpAt)
      self.awaitIfDemoted(index, now)
      if self.followers[index].caughtUpAt > caughtUpAt { self.awaitIfOutrun(index, now) }
    }
    self.proposeExpansion(now, into: &effects)
    self.advanceHighWatermark(now, lease, into: &effects)
  }

  /// A copy can take hours. The replicas that it replaces then have records on disk that it has only just written, so it syncs once more
  /// when it has caught up.
  private mutating func observeCopy(_ index: Int, hasCaughtUp: Bool) {
    let end: Offset = self.followers[index].durableEnd
    if end < self.fsyncedEnd {
      self.followers[index].isCopying = true
    } else if self.followers[index].isCopying, hasCaughtUp || end >= self.log.highWatermark {
      self.followers[index].isCopying = false
      self.fsyncEnd = max(self.fsyncEnd, min(end, self.log.highWatermark))
      if self.owesSync(index) { self.followers[index].sentHighWatermark = .unknown }
    }
  }

  var countsOnlySynced: Bool { self.settings.flushPolicy.durability == .flushed && self.mutant != .countsUnsyncedFollowers }

  /// Records below this may have been committed under `flush.policy=fsync`, here or by an earlier leader. They stay on the disk of every
  /// member of the ISR, whatever the policy is now. So do the records that compaction has put in their place.
  private var fsyncedEnd: Offset { self.mutant == .joinsUnsynced ? .zero : max(self.fsyncEnd, self.epochStartOffset, self.compactedEnd) }
  /// The same holds for transaction markers.
  private var syncedEnd: Offset { max(self.fsyncedEnd, self.markerEnd) }

  /// Whether the follower has to sync before it counts, or before it may join.
  func owesSync(_ index: Int) -> Bool {
    guard let unsynced = self.followers[index].unsynced else { return false }
    if self.syncs.contains(where: { unsynced.contains($0.offset + -1) }) { return true }
    let isOwed: Bool = unsynced.contains(self.fsyncedEnd + -1) || unsynced.contains(self.markerEnd + -1)
    return self.countsOnlySynced || (!self.followers[index].isInSync && isOwed)
  }

  mutating func askForSync(_ index: Int, into effects: inout [Effect]) {
    guard self.owesSync(index) else { return }
    self.followers[index].sentHighWatermark = .unknown
    self.wakeFollower(index, into: &effects)
  }

  /// Counts a follower's last fetch under the flush policy that applies now.
  mutating func recountUnsynced(_ index: Int, _ now: Instant, into effects: inout [Effect]) {
    guard let unsynced = self.followers[index].unsynced else { return }
    self.followers[index].append(after: self.log.logEndOffset, now: now)
    self.followers[index].durableEnd = self.countsOnlySynced ? unsynced.lowerBound : unsynced.upperBound
    self.askForSync(index, into: &effects)
  }

  mutating func change(_ standing: BrokerStanding, _ now: Instant, _ lease: BrokerLease, into effects: inout [Effect]) {
    if standing.node == self.node { self.rack = standing.rack }
    guard let index = self.index(of: standing.node), self.followers[index].standing != standing else { return }
    self.followers[index].standing = standing
    (self.followers[index].refusedUntil, self.followers[index].heldBackUntil) = (nil, nil)
    self.followers[index].refusals = 0
    self.proposeExpansion(now, into: &effects)
  }

  /// Takes the ISR and the assignment from what the controller committed. Whatever was proposed on an older basis can no longer be applied.
  mutating func adopt(_ registration: PartitionRegistration, _ now: Instant, into effects: inout [Effect]) {
    self.partitionEpoch = registration.partitionEpoch
    self.isRecovering = registration.isRecovering
    self.eligibleReplicas = registration.eligibleLeaderReplicas
    let lost = self.pending == nil ? [] : self.followers.filter { $0.isInSync && !$0.isProposed }.map { $0.node }
    self.dropProposal()
    if registration.assignedReplicas != self.assignedReplicas {
      // The replicas that a new one replaces may have had these records on disk for long.
      if !registration.assignedReplicas.allSatisfy(self.assignedReplicas.contains) {
        self.fsyncEnd = max(self.fsyncEnd, self.log.highWatermark)
      }
      self.assignedReplicas = registration.assignedReplicas
      // Who is a replica no more has to hear of it.
      for index in self.followers.indices where !registration.assignedReplicas.contains(self.followers[index].node) {
        self.wakeFollower(index, into: &effects)
      }
      self.followers = registration.assignedReplicas.filter { $0 != self.node }.map { node in
        if let known = self.followers.first(where: { $0.node == node }) { return known }
        var added: FollowerProgress = FollowerProgress(node: node, isInSync: false, standing: nil, now: now)
        added.isCopying = true
        return added
      }
    }
    let before = self.inSyncReplicas
    for index in self.followers.indices {
      let node = self.followers[index].node
      let isInSync = registration.inSyncReplicas.contains(node)
      if isInSync, !self.followers[index].isInSync {
        // Counted as caught up from here on: it was when it was proposed, and a change of leader is no reason to doubt it.
        self.followers[index].caughtUpAt = max(self.followers[index].caughtUpAt, now)
        self.followers[index].refusals = 0
      } else if !isInSync, self.followers[index].isInSync {
        self.followers[index].isOnProbation = lost.contains(node)
        // The controller's own doing: it is fencing the broker, as a rule, and says so behind the changes of its partitions. Thousands of
        // leaders that propose it anew in between would hold up the very change.
        if !lost.contains(node) { self.followers[index].heldBackUntil = now + self.settings.proposalLifetime }
        // It may have caught up since it was proposed to leave, and has nothing more to say then.
        self.followers[index].steadySince = self.followers[index].durableEnd >= self.log.logEndOffset ? now : nil
      }
      self.followers[index].isInSync = isInSync
    }
    for index in self.followers.indices where !self.followers[index].isInSync && before.contains(self.followers[index].node) {
      if !lost.contains(self.followers[index].node) { self.holdBackIfDemoted(index, now) }
      self.askForSync(index, into: &effects)
    }
    self.recallDemoted(now)
    if self.inSyncReplicas != before { effects.append(.trace(.inSyncReplicasChanged(self.inSyncReplicas, self.partitionEpoch))) }
    self.noteMinInSync(into: &effects)
  }

  func hasLagged(_ follower: FollowerProgress, _ now: Instant) -> Bool {
    if !self.syncs.isEmpty, follower.isInSync, let deadline = self.syncDeadline(of: follower), now > deadline { return true }
    return follower.lag(leaderEnd: self.log.logEndOffset, now: now) > self.settings.lagTimeMax
  }

  /// Whether whoever waits for a commit can do without the followers that say nothing: a majority of the replicas has to be left, so that
  /// no record is held by fewer than in a system that counts votes. Nor may the ISR shrink into one rack that soon.
  private var sparesSilent: Bool {
    var left = 1
    for follower in self.followers where follower.isInSync && follower.silentSince == nil { left += 1 }
    guard left >= max(self.minInSyncReplicas, self.replicaCount / 2 + 1) else { return false }
    return self.racks { $0.isInSync && $0.silentSince == nil }.count >= min(max(self.settings.minInSyncRacks, 2), self.inSyncRackCount)
  }

  /// Until when a follower that lacks records keeps its place.
  private func end(of follower: FollowerProgress) -> Instant {
    let end = follower.caughtUpAt + self.settings.lagTimeMax
    guard let silentSince = follower.silentSince, self.sparesSilent else { return end }
    return min(end, max(follower.caughtUpAt + self.settings.silenceTimeMax, silentSince))
  }

  // MARK: - Proposals

  /// A replica that lagged comes back when it has kept well within the limit for a tenth of it, one that was silent after
  /// `silenceTimeMax`: at the edge it would come and go.
  private mutating func observeSteadiness(_ index: Int, _ now: Instant) {
    guard self.followers[index].isOnProbation else { return }
    if self.followers[index].lag(leaderEnd: self.log.logEndOffset, now: now) > self.settings.lagTimeMax / 2 {
      self.followers[index].steadySince = nil
    } else if self.followers[index].steadySince == nil {
      self.followers[index].steadySince = now
    }
  }

  /// It must hold all that may be committed: everything up to the watermark, and everything earlier leaders left in our log, for
  /// until the watermark has passed that, the watermark itself is only what we have heard of it.
  private func mayJoin(_ follower: FollowerProgress, _ now: Instant) -> Bool {
    !follower.isInSync && follower.durableEnd >= self.log.highWatermark && !follower.hasUnsynced(below: self.markerEnd)
      && self.isFitToJoin(follower, now)
  }

  /// Everything that `mayJoin` asks for, except the high watermark and the markers, which keep moving under load.
  private func isFitToJoin(_ follower: FollowerProgress, _ now: Instant) -> Bool {
    if follower.hasUnsynced(below: self.fsyncedEnd) { return false }
    if follower.durableEnd < self.epochStartOffset, self.mutant != .expandsBelowEpochStart { return false }
    if !follower.isEligible || follower.silentSince != nil || self.lacksDeletion(follower) { return false }
    if let refusedUntil = follower.refusedUntil, now < refusedUntil { return false }
    if let heldBackUntil = follower.heldBackUntil, now < heldBackUntil { return false }
    if self.hasLagged(follower, now) { return false }
    guard follower.isOnProbation else { return true }
    return follower.steadySince.map { now - $0 >= follower.probation } ?? false
  }

  /// Records that all lie before this log's start were compared with nothing, so the follower has to drop them first.
  private func lacksDeletion(_ follower: FollowerProgress) -> Bool {
    max(follower.logStartOffset, .zero) < (follower.durableEnd <= self.log.logStartOffset ? self.log.logStartOffset : self.deletedEnd)
  }

  /// Under steady writes, a follower that is slower than the ISR trails the high watermark for ever, although it keeps up. So the high
  /// watermark waits for it, as in Kafka, but only for about two of its round trips.
  private mutating func awaitIfOutrun(_ index: Int, _ now: Instant) {
    let follower: FollowerProgress = self.followers[index]
    let lag: Duration = follower.lag(leaderEnd: self.log.logEndOffset, now: now)
    let isOutrun: Bool = follower.durableEnd < self.log.highWatermark || follower.hasUnsynced(below: self.markerEnd)
    guard isOutrun, follower.awaitedUntil == nil, follower.nextWaitAt ?? now <= now,
      follower.standing?.isDemoted != true, self.pending == nil, lag < min(.seconds(5), self.settings.lagTimeMax / 2),
      self.isFitToJoin(follower, now), self.mutant != .outrunsFollowers
    else { return }
    let wait: Duration = lag * 2 + .milliseconds(200)
    (self.followers[index].awaitedUntil, self.followers[index].nextWaitAt) = (now + wait, now + wait * 10)
    self.followers[index].wasAwaited = false
  }

  mutating func proposeExpansion(_ now: Instant, into effects: inout [Effect]) {
    guard self.pending == nil, self.resignation == nil, self.unstoredLogStart == nil else { return }
    // Nearly always nobody is to join, and a fetch must not pay for more than a look; a closure would copy the machine.
    var joining: [NodeID] = []
    for index in self.followers.indices where self.mayJoin(self.followers[index], now) { joining.append(self.followers[index].node) }
    if joining.isEmpty { return }
    // Who was refused, and may be again, must not have the others refused with it.
    let refusals = joining.map { node in self.index(of: node).map { self.followers[$0].refusals } ?? 0 }
    if let least = refusals.min(), refusals.contains(where: { $0 > 0 }) {
      joining = least == 0 ? zip(joining, refusals).filter { $0.1 == 0 }.map(\.0) : [joining[refusals.firstIndex(of: least)!]]
    }
    self.propose({ $0.isInSync || joining.contains($0.node) }, .caughtUp(joining), into: &effects)
  }

  /// Every proposal ends the recovery, but an only replica makes no other. Its later elections would all count as unclean. Nor may an
  /// unclean leader wait for a follower: after its crash, what it has deleted would be taken for another history's deletion.
  mutating func reportRecovery(into effects: inout [Effect]) {
    // Below the minimum, the high watermark stays where it is.
    let isDurable: Bool = self.log.durableEnd(self.settings.flushPolicy.durability) >= self.epochStartOffset
    let isDue: Bool = self.isUncleanChoice || self.reusesDeletedOffsets ? isDurable : self.followers.isEmpty && !self.isCatchingUp
    guard isDue, self.pending == nil, self.resignation == nil, self.unstoredLogStart == nil else { return }
    self.propose({ $0.isInSync }, .recovered, into: &effects)
  }

  private mutating func proposeShrink(_ now: Instant, into effects: inout [Effect]) {
    guard self.pending == nil, self.resignation == nil else { return }
    let lagging = self.followers.filter { $0.isInSync && self.hasLagged($0, now) }.map { $0.node }
    if !lagging.isEmpty {
      self.setProbation(of: lagging, self.settings.lagTimeMax / 10)
      return self.propose({ $0.isInSync && !lagging.contains($0.node) }, .lagging(lagging), into: &effects)
    }
    guard self.sparesSilent else { return }
    let silent = self.followers.filter { follower in
      follower.isInSync && follower.silentSince != nil && follower.durableEnd < self.log.logEndOffset
        && now > self.end(of: follower)
    }.map { $0.node }
    if silent.isEmpty { return }
    // They were not slow.
    self.setProbation(of: silent, min(self.settings.silenceTimeMax, self.settings.lagTimeMax / 10))
    self.propose({ $0.isInSync && !silent.contains($0.node) }, .silent(silent), into: &effects)
  }

  private mutating func setProbation(of nodes: [NodeID], _ duration: Duration) {
    for index in self.followers.indices where nodes.contains(self.followers[index].node) { self.followers[index].probation = duration }
  }

  private mutating func propose(
    _ isMember: (FollowerProgress) -> Bool, _ cause: ReplicationEvent.ProposalCause, into effects: inout [Effect]
  ) {
    // No timer fires while a proposal is under way.
    for index in self.followers.indices { self.followers[index].endWait() }
    var members: [InSyncReplica] = []
    for node in self.assignedReplicas {
      if node == self.node {
        members.append(InSyncReplica(node, .unknown))
      } else if let index = self.index(of: node), isMember(self.followers[index]) {
        self.followers[index].isProposed = true
        let follower = self.followers[index]
        // One that has not fetched from us yet is named by the incarnation of the metadata log.
        members.append(
          InSyncReplica(node, follower.brokerEpoch == .unknown ? follower.standing?.brokerEpoch ?? .unknown : follower.brokerEpoch))
      }
    }
    let proposal = InSyncProposal(leaderEpoch: self.epoch, partitionEpoch: self.partitionEpoch, inSyncReplicas: members)
    self.pending = PendingProposal(proposal: proposal, state: .sent, attempts: 1)
    effects.append(.trace(.proposed(proposal, cause)))
    effects.append(.propose(proposal))
  }

  /// A copy of a rejected expansion can arrive at any time, and the controller accepts it while the partition epoch is the same. So this
  /// proposes the present ISR, which raises that epoch. The rejected replicas count until then.
  private mutating func outdateProposal(_ now: Instant, into effects: inout [Effect]) {
    // The high watermark has to move before they are proposed again.
    for index in self.followers.indices where self.followers[index].isProposed && !self.followers[index].isInSync {
      self.followers[index].refusedUntil = max(self.followers[index].refusedUntil ?? now, now + self.settings.proposalLifetime)
    }
    let members: [NodeID] = self.assignedReplicas.filter { node in
      node == self.node || self.followers.contains { $0.node == node && $0.isInSync }
    }
    let proposal: InSyncProposal = InSyncProposal(
      leaderEpoch: self.epoch, partitionEpoch: self.partitionEpoch, inSyncReplicas: members.map { InSyncReplica($0, .unknown) })
    // The expansion was the first attempt, so a rejection of this one settles nothing either.
    self.pending = PendingProposal(proposal: proposal, state: .sent, attempts: 2)
    effects.append(.trace(.proposed(proposal, .unanswered)))
    effects.append(.propose(proposal))
  }

  /// The replicas that the pending proposal would add.
  public var joiningReplicas: [NodeID] { self.followers.filter { $0.isProposed && !$0.isInSync }.map(\.node) }

  /// Takes over an expansion that an earlier machine has proposed in this partition epoch, and outdates it. Comes before `began`.
  public mutating func inheritProposal(adding nodes: [NodeID], now: Instant) {
    for index in self.followers.indices { self.followers[index].isProposed = nodes.contains(self.followers[index].node) }
    guard !self.joiningReplicas.isEmpty else { return self.dropProposal() }
    let members: [InSyncReplica] = (self.inSyncReplicas + self.joiningReplicas).map { InSyncReplica($0, .unknown) }
    let proposal: InSyncProposal = InSyncProposal(leaderEpoch: self.epoch, partitionEpoch: self.partitionEpoch, inSyncReplicas: members)
    self.pending = PendingProposal(proposal: proposal, state: .refused(until: now), attempts: 2)
  }

  mutating func dropProposal() {
    self.pending = nil
    for index in self.followers.indices { self.followers[index].isProposed = false }
  }

  // MARK: - Answers

  mutating func conclude(_ answer: ProposalAnswer, _ now: Instant, _ lease: BrokerLease, into effects: inout [Effect]) {
    if self.mutant == .trustsStaleAnswers, answer.verdict == .accepted { return self.accept(answer, now, lease, into: &effects) }
    guard var pending, pending.proposal.partitionEpoch == answer.basis, answer.basis == self.partitionEpoch else {
      return effects.append(.trace(.staleAnswer(basis: answer.basis)))
    }
    switch answer.verdict {
    case .accepted:
      guard answer.leaderEpoch == self.epoch, answer.partitionEpoch >= self.partitionEpoch else {
        return effects.append(.trace(.staleAnswer(basis: answer.basis)))
      }
      // Kafka and earlier releases write no record for an ISR that stays the same.
      if answer.partitionEpoch == self.partitionEpoch {
        self.dropProposal()
        return self.advanceHighWatermark(now, lease, into: &effects)
      }
      // The controller may have raised a minimum, and so keep an ELR beside an ISR that this leader would commit with. That takes a
      // shrink, or an ISR that is too small already. The metadata log delivers the new minimum before the new ISR.
      if answer.inSyncReplicas.count < self.inSyncCount || (self.isUnderMinInSync && self.mutant != .expandsUnderOldMinimum) {
        pending.state = .awaitingMetadata
        self.pending = pending
        return
      }
      return self.accept(answer, now, lease, into: &effects)
    case .refused:
      let isShrink = !self.followers.contains { $0.isProposed && !$0.isInSync }
      for index in self.followers.indices where self.followers[index].isProposed && !self.followers[index].isInSync {
        // The more often the seldomer, but nobody tells that a full disk has room again: it must not take long to be noticed.
        let backoff: ExponentialBackoff = .init(from: self.settings.proposalLifetime, doublingsMax: 2)
        self.followers[index].refusedUntil = now + backoff.delay(step: self.followers[index].refusals)
        self.followers[index].refusals += 1
        self.holdBackIfDemoted(index, now)
      }
      if pending.attempts > 1 || answer.sendCount > 1 {
        // The refusal speaks for one copy. Another may yet arrive at a controller that has changed its mind about the replica.
        pending.state = .refused(until: now + self.settings.proposalLifetime)
        self.pending = pending
      } else if isShrink {
        // Kept for a while, as the same would be proposed again at once. It holds nothing up: who is to leave counts either way.
        pending.state = .refused(until: now + self.settings.proposalBackoff)
        self.pending = pending
      } else {
        self.dropProposal()
        // Others may have come so far meanwhile, and have nothing more to say.
        self.proposeExpansion(now, into: &effects)
      }
    case .superseded:
      pending.state = .awaitingMetadata
      self.pending = pending
    case .uncertain:
      pending.state = .retrying(at: now + self.settings.proposalBackoff)
      self.pending = pending
      if self.mutant == .dropsUncertainProposal { self.dropProposal() }
    }
    effects.append(.trace(.proposalFailed(answer.error, basis: answer.basis)))
    self.advanceHighWatermark(now, lease, into: &effects)
  }

  private mutating func accept(_ answer: ProposalAnswer, _ now: Instant, _ lease: BrokerLease, into effects: inout [Effect]) {
    let registration = PartitionRegistration(
      leader: self.node, leaderEpoch: self.epoch, partitionEpoch: max(answer.partitionEpoch, self.partitionEpoch),
      assignedReplicas: self.assignedReplicas, inSyncReplicas: answer.inSyncReplicas)
    self.adopt(registration, now, into: &effects)
    self.proposeExpansion(now, into: &effects)
    self.advanceHighWatermark(now, lease, into: &effects)
  }

  // MARK: - Time

  /// When `timerFired` is due; nil while nothing depends on time: for a partition whose followers hold everything, that is always.
  public var nextDeadline: Instant? {
    if self.resignation != nil { return nil }
    switch self.pending?.state {
    case .retrying(let at): return at
    case .refused(let until): return until
    case .sent, .awaitingMetadata: return nil
    case nil: break
    }
    var deadline: Instant?
    func consider(_ instant: Instant) { deadline = min(deadline ?? instant, instant) }
    // By index, because this runs after every step and a follower is large to copy.
    for index in self.followers.indices {
      if let until = self.followers[index].awaitedUntil { consider(until) }
      if self.followers[index].isInSync {
        if !self.syncs.isEmpty, let end = self.syncDeadline(of: self.followers[index]) { consider(end + .nanoseconds(1)) }
        guard self.followers[index].durableEnd < self.log.logEndOffset else { continue }
        consider(self.end(of: self.followers[index]) + .nanoseconds(1))
      } else if let instant = self.joinTime(of: self.followers[index]) {
        consider(instant)
      }
    }
    return deadline
  }

  /// When a follower may join that only time keeps from it; nil if something has to happen first.
  private func joinTime(of follower: FollowerProgress) -> Instant? {
    guard follower.isEligible, follower.silentSince == nil, !follower.isOnProbation || follower.steadySince != nil,
      follower.durableEnd >= self.log.highWatermark, follower.durableEnd >= self.epochStartOffset, !self.lacksDeletion(follower),
      !follower.hasUnsynced(below: self.syncedEnd)
    else { return nil }
    let instants = [follower.refusedUntil, follower.heldBackUntil, follower.steadySince.map { $0 + follower.probation }].compactMap { $0 }
    guard let instant = instants.max() else { return nil }
    // By then it would lag, and only its next fetch can tell that it does not.
    return follower.durableEnd < self.log.logEndOffset && instant > follower.caughtUpAt + self.settings.lagTimeMax ? nil : instant
  }

  mutating func timerFired(_ now: Instant, _ lease: BrokerLease, into effects: inout [Effect]) {
    guard let deadline = self.nextDeadline, now >= deadline else { return }
    switch self.pending?.state {
    case .retrying:
      guard var pending else { return }
      pending.state = .sent
      pending.attempts += 1
      self.pending = pending
      effects.append(.trace(.proposed(pending.proposal, .unanswered)))
      effects.append(.propose(pending.proposal))
      return
    case .refused:
      if self.followers.contains(where: { $0.isProposed && !$0.isInSync }) { return self.outdateProposal(now, into: &effects) }
      self.dropProposal()
      self.advanceHighWatermark(now, lease, into: &effects)
    case .sent, .awaitingMetadata: return
    case nil: break
    }
    if self.expireWaits(now) { self.advanceHighWatermark(now, lease, into: &effects) }
    self.forgiveSleep(now, deadline, into: &effects)
    self.proposeShrink(now, into: &effects)
    self.proposeExpansion(now, into: &effects)
    // What has passed is no deadline any more, or the timer would fire for it for ever.
    for index in self.followers.indices where !self.followers[index].isInSync {
      if let until = self.followers[index].refusedUntil, until <= now { self.followers[index].refusedUntil = nil }
      if let until = self.followers[index].heldBackUntil, until <= now { self.followers[index].heldBackUntil = nil }
      if self.hasLagged(self.followers[index], now) { self.followers[index].steadySince = nil }
    }
  }

  /// A process that was stopped finds its timers late and its followers silent, though they may have asked all the while.
  private mutating func forgiveSleep(_ now: Instant, _ deadline: Instant, into effects: inout [Effect]) {
    guard now - deadline > self.settings.lagTimeMax / 4 else { return }
    effects.append(.trace(.slept(now - deadline)))
    for index in self.followers.indices where self.followers[index].isInSync { self.followers[index].caughtUpAt = now }
    for index in self.syncs.indices { self.syncs[index].since = now }
  }
}
