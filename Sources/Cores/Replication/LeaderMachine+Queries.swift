import Base
import Model

// What a driver asks a leader before it reads, appends or answers. Nothing here changes anything.
extension LeaderMachine {
  public var highWatermark: Offset { self.log.highWatermark }
  public var logStartOffset: Offset { self.log.logStartOffset }
  public var logEndOffset: Offset { self.log.logEndOffset }
  public var flushedOffset: Offset { self.log.flushedOffset }
  public var flushPolicy: FlushPolicy { self.settings.flushPolicy }

  /// What `replication-offset-checkpoint` is to hold. It may be behind what this says by the time a crash comes, never before it.
  public var checkpointedHighWatermark: Offset { self.log.highWatermark }

  /// Readers of committed transactions see everything below: at most the high watermark.
  public var lastStableOffset: Offset { self.firstUnstableOffset.map { min($0, self.log.highWatermark) } ?? self.log.highWatermark }

  /// Every replica that lives or could be elected has deleted what is below, or never had it.
  public var lowWatermark: Offset {
    var low = self.log.logStartOffset
    for follower in self.followers {
      let isElectable: Bool = self.isElectable(follower) && self.mutant != .deletesWithoutElectable
      guard follower.standing?.isFenced == false || isElectable else { continue }
      low = min(low, follower.logStartOffset)
    }
    return low
  }

  /// After a restart, records above the high watermark may be committed too. An electable follower has those.
  public func mayLackCommitted(_ node: NodeID, endingAt end: Offset) -> Bool {
    if end < self.log.highWatermark { return true }
    return end < self.epochStartOffset && self.followers.contains { $0.node == node && !self.isElectable($0) }
  }

  /// Whether a follower outside the ISR has fetched lately.
  public func isBeingCopied(now: Instant) -> Bool {
    self.followers.contains { !$0.isInSync && $0.durableEnd != .unknown && now - $0.lastFetchAt < .seconds(300) }
  }

  private func isElectable(_ follower: FollowerProgress) -> Bool {
    follower.isInSync || follower.isProposed || self.eligibleReplicas.contains(follower.node)
  }

  /// Whether the high watermark waits for this follower: it is in sync, or may be as soon as the proposal in flight is committed.
  public func waits(for node: NodeID) -> Bool { self.followers.contains { $0.node == node && $0.countsForHighWatermark } }

  /// In the order of the assignment, as the controller committed it; the leader is always among them.
  public var inSyncReplicas: [NodeID] {
    self.assignedReplicas.filter { node in node == self.node || self.followers.contains { $0.node == node && $0.isInSync } }
  }

  public var inSyncCount: Int {
    var count = 1
    for follower in self.followers where follower.isInSync { count += 1 }
    return count
  }

  public var replicaCount: Int { self.followers.count + 1 }

  /// `min.insync.replicas`, but no more than there are (KIP-966).
  public var minInSyncReplicas: Int { min(self.settings.minInSyncReplicas, self.replicaCount) }

  /// Every replica that could be elected has reported exactly this log's end in this epoch.
  public var areReplicasAtEnd: Bool {
    !self.isUnderMinInSync && self.followers.allSatisfy { !$0.countsForHighWatermark || $0.durableEnd == self.log.logEndOffset }
  }

  /// Whether somebody waits for a commit.
  public var isAwaitingCommit: Bool { !self.commits.isEmpty }

  public var isUnderMinInSync: Bool { self.inSyncCount < self.minInSyncReplicas || self.lacksRacks }

  public var inSyncRackCount: Int { self.racks { $0.isInSync }.count }

  /// The distinct racks of this broker and of the selected followers.
  func racks(where isSelected: (FollowerProgress) -> Bool) -> [String] {
    var racks: [String] = self.rack.map { [$0] } ?? []
    for follower in self.followers where isSelected(follower) {
      if let rack = follower.standing?.rack, !racks.contains(rack) { racks.append(rack) }
    }
    return racks
  }

  /// Whether `count` replicas are in sync.
  public func hasInSyncReplicas(_ count: Int) -> Bool { self.inSyncCount >= count }

  /// Nothing may be said of the log's latest offset until the watermark has passed where this epoch began: an earlier leader may have shown
  /// consumers more than we yet know to be committed (KIP-207).
  public var isCatchingUp: Bool { self.log.highWatermark < self.epochStartOffset }

  /// How many requests wait, for limits and tests.
  public var waitingCount: Int {
    self.commits.count + self.deletions.count + self.parked.count
  }

  /// Holds the epoch that a client or a follower names against ours (KIP-320).
  public func refusal(ofEpoch epoch: LeaderEpoch) -> ErrorCode? {
    if let resignation { return resignation }
    if epoch == .unknown || epoch == self.epoch { return nil }
    return epoch < self.epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch
  }

  /// Why nobody may be told how things stand: others may lead by now, and know better.
  public func refusalToSpeak(now: Instant, lease: BrokerLease) -> ErrorCode? {
    self.resignation ?? (self.holds(lease, at: now) ? nil : .notLeaderOrFollower)
  }

  /// Why a produce may not be appended, and not be acknowledged if it asks for less than all.
  public func refusalOfProduce(needsAll: Bool, now: Instant, lease: BrokerLease) -> ErrorCode? {
    if let refusal = self.refusalToSpeak(now: now, lease: lease) { return refusal }
    if self.unstoredLogStart != nil || self.isRecovering && self.reusesDeletedOffsets { return .notLeaderOrFollower }
    return needsAll && self.isUnderMinInSync && self.mutant != .ignoresMinInSync ? .notEnoughReplicas : nil
  }

  /// Why a consumer may not be told where the readable log ends now. What lies below the high watermark may always be read.
  public func refusalOfLatest(now: Instant, lease: BrokerLease) -> ErrorCode? {
    self.refusalToSpeak(now: now, lease: lease) ?? (self.isCatchingUp ? .offsetNotAvailable : nil)
  }

  /// The high watermark as a consumer is told it that has read everything below `offset`. What it has read was committed, whether or not
  /// this leader knows yet, so that it is not told that the log ends before that.
  public func highWatermark(forConsumerAt offset: Offset) -> Offset {
    self.isCatchingUp ? max(self.log.highWatermark, min(offset, self.log.logEndOffset)) : self.log.highWatermark
  }

  /// Why a consumer's fetch is not served. Before this leader has had a lease in its epoch its watermark is what a checkpoint or an earlier
  /// leader told, and consumers may have been shown more: for them it would go back. Asked only of one that `isCatchingUp`; one whose lease
  /// lives catches up as soon as its followers ask, and serves what it knows until then, as Kafka's does.
  public func refusalOfFetch(now: Instant, lease: BrokerLease) -> ErrorCode? {
    self.isCatchingUp && !self.holds(lease, at: now) ? .notLeaderOrFollower : nil
  }

  /// Why a follower's fetch is not served.
  public func refusal(of fetch: FollowerFetch) -> ErrorCode? {
    if let refusal = self.refusal(ofEpoch: fetch.currentLeaderEpoch) { return refusal }
    // Kafka answers a node that holds no replica like this: its metadata or ours is old.
    guard let index = self.index(of: fetch.node) else {
      return fetch.currentLeaderEpoch == .unknown ? .notLeaderOrFollower : .unknownLeaderEpoch
    }
    return self.isOfOtherIncarnation(fetch, self.followers[index]) ? .notLeaderOrFollower : nil
  }

  /// Only the incarnation counts that the metadata names: an older one's log may have been another (KIP-903), and one that says that it is
  /// newer could shut out the real one. If it is right it asks again, and soon the metadata says so, too.
  func isOfOtherIncarnation(_ fetch: FollowerFetch, _ follower: FollowerProgress) -> Bool {
    if fetch.brokerEpoch == .unknown { return false }
    return follower.standing.map { fetch.brokerEpoch != $0.brokerEpoch } ?? (fetch.brokerEpoch < follower.brokerEpoch)
  }

  /// Whether the follower has reported records that count only once it has synced them.
  public func awaitsSync(of node: NodeID) -> Bool { self.index(of: node).map(self.owesSync) ?? false }

  /// Whether a fetch of the follower is waiting for this partition.
  public func hasWaitingFetch(of node: NodeID) -> Bool { self.index(of: node).map { self.followers[$0].parkedAt != nil } ?? false }

  /// Whether the follower's fetch should be answered at once, for the sake of the high watermark or the log start.
  public func owesOffsets(to node: NodeID) -> Bool {
    guard self.mutant != .withholdsHighWatermark, let index = self.index(of: node) else { return false }
    return self.followers[index].sentHighWatermark < self.log.highWatermark
      || self.followers[index].sentLogStartOffset < self.log.logStartOffset
  }

  /// Whether the follower lacks only a newer high watermark, for which no producer and no DeleteRecords request waits.
  public func mayDelayOffsets(to node: NodeID) -> Bool {
    guard let index = self.index(of: node) else { return false }
    return self.followers[index].sentHighWatermark >= self.epochStartOffset
      && self.followers[index].sentLogStartOffset >= self.log.logStartOffset
  }

  public func hasFollower(inRack rack: String) -> Bool { self.followers.contains { $0.standing?.rack == rack } }

  /// The replica in the client's rack that it should read from; nil if that is this one or there is none better (KIP-392).
  ///
  /// - Parameter spread: any number that differs between clients, so that replicas of one rack share them.
  public func preferredReadReplica(rack: String, leaderRack: String?, fetchOffset: Offset, spread: UInt64) -> NodeID? {
    if self.resignation != nil || rack.isEmpty || rack == leaderRack { return nil }
    func serves(_ follower: FollowerProgress) -> Bool {
      follower.isInSync && follower.standing?.rack == rack && follower.isEligible
        && follower.logStartOffset <= fetchOffset && fetchOffset <= follower.durableEnd
    }
    let count = self.followers.count(where: serves)
    if count == 0 { return nil }
    var place = Int(spread % UInt64(count))
    for follower in self.followers where serves(follower) {
      if place == 0 { return follower.node }
      place -= 1
    }
    return nil
  }
}
