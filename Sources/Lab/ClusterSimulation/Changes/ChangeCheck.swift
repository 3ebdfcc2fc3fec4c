import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Synchronization
import VirtualWorld

/// The topic of `ChangeOperator` keeps its acknowledged records, whatever changes. The disks are read ten times a second.
///
/// - Every running member of the ISR or ELR has each record, unless DeleteRecords, retention or compaction was allowed to delete it.
/// - Every member has on disk what was acknowledged under `flush.policy=fsync`, while that policy lasts.
/// - Only an unclean election loses a synced record, or one that a running replica has. During the faults, a config must
///   allow that election.
/// - No member has records that DeleteRecords or a tombstone has deleted.
/// - No broker that may lead takes the name of a new topic for a deleted one.
final class ChangeCheck: Sendable {
  static let partition: TopicPartition = TopicPartition("changing", PartitionID(0))

  private struct Record: Sendable {
    /// Among all that were sent.
    var number: Int
    var key: Int
    var isTombstone: Bool
    /// Tells it from any other.
    var timestamp: Timestamp
    /// How far its producer dated it back. Nil if the leader set the timestamp.
    var backdating: Duration?
    var sentAt: Instant
    var offset: Offset = .unknown
    var isSynced: Bool = false
    var mayBeDeleted: Bool = false
  }

  private struct State: Sendable {
    var brokers: [SimNode] = []
    var topicID: KafkaUUID?
    var records: [Record] = []
    var sentCount: Int = 0
    /// The number of each key's last record.
    var lastOfKey: [Int: Int] = [:]
    var rights: DeletionRights = DeletionRights()
    /// DeleteRecords was requested, and acknowledged, for the records below these offsets.
    var deletableEnd: Offset = .zero
    var deletedEnd: Offset = .zero
    /// The last election that could lose records, and whose losses are struck off.
    var lossEpoch: LeaderEpoch = .unknown
    var lossAt: Instant = .origin
    /// The broker with corrupt records that another replica has compacted differently.
    var unmatchedDamage: NodeID?
    /// The brokers whose log was deleted, and that have not joined an ISR with a leader since.
    var lostLogs: [NodeID] = []
    var lookedOffset: Offset = .unknown
    var unsyncedAt: Instant = .origin
    var acknowledgedAt: Instant = .origin
  }

  /// What a replica holds and shows.
  private struct Holding {
    var node: SimNode
    var timestamps: [Offset: Timestamp] = [:]
    var start: Offset
    var end: Offset
    /// It has the log open, and is the process that the controller knows.
    var isCurrent: Bool

    func has(_ record: Record) -> Bool { record.offset >= self.start && self.timestamps[record.offset] == record.timestamp }
  }

  private let plan: SimulationPlan
  private let ledger: Ledger
  private let board: Board
  private let state: Mutex<State> = Mutex(State())

  init(_ plan: SimulationPlan, ledger: Ledger, board: Board) {
    self.plan = plan
    self.ledger = ledger
    self.board = board
  }

  func watch(_ brokers: [SimNode]) { self.state.withLock { $0.brokers = brokers } }

  static func registration(in image: MetadataImage) -> PartitionImage? { image.topic(Self.partition.topic)?[Self.partition.partition] }

  var lastAcknowledged: Instant { self.state.withLock { $0.acknowledgedAt } }
  private var now: Instant { self.board.world.now }

  private static func syncs(_ node: NodeID, by image: MetadataImage) -> Bool {
    let resources: [ConfigResource] = [.topic(Self.partition.topic), .broker(node), .defaultBroker]
    return resources.compactMap { image.configs(of: $0)[Keys.topic.flushPolicy.name] }.first != "os"
  }

  private static func leadsWithoutSyncs(_ node: SimNode) -> Bool {
    guard let applied = node.life?.broker?.appliedImage else { return false }
    return Self.registration(in: applied)?.leader == node.id && !Self.syncs(node.id, by: applied)
  }

  // MARK: - What clients do

  /// Returns what to call with the record's offset and log append time when it is acknowledged.
  func sends(
    key: Int, isTombstone: Bool, timestamp: Timestamp, backdating: Duration, to node: SimNode
  ) -> @Sendable (Offset, Timestamp) -> Void {
    let topicID: KafkaUUID? = node.life?.broker?.appliedImage.topicID(Self.partition.topic)
    let sent: Record = self.state.withLock { state in
      state.sentCount += 1
      state.lastOfKey[key] = state.sentCount
      return Record(
        number: state.sentCount, key: key, isTombstone: isTombstone, timestamp: timestamp, backdating: backdating, sentAt: self.now)
    }
    return { offset, appendTime in
      if appendTime != .none { self.board.count(.appendTimeStamped) } else if backdating > .zero { self.board.count(.recordBackdated) }
      self.board.count(.changeAcknowledged)
      let image: MetadataImage? = node.life?.broker?.appliedImage
      self.state.withLock { state in
        state.acknowledgedAt = self.now
        // An election or a deletion of the topic may have come between.
        guard topicID == state.topicID, image?.topicID(Self.partition.topic) == topicID, sent.sentAt > state.lossAt else { return }
        var record: Record = sent
        record.offset = offset
        if appendTime != .none { (record.timestamp, record.backdating) = (appendTime, nil) }
        // With floating addresses, another broker than `node` may have answered.
        if state.brokers.contains(where: Self.leadsWithoutSyncs) { state.unsyncedAt = self.now }
        record.isSynced = sent.sentAt > state.unsyncedAt + .milliseconds(200) && image.map { Self.syncs(node.id, by: $0) } == true
        state.records.append(record)
      }
    }
  }

  /// Returns the offset to delete before, and what to call when that is acknowledged.
  func deletes() -> (end: Offset, acknowledged: @Sendable () -> Void) {
    let (end, topicID, sentAt): (Offset, KafkaUUID?, Instant) = self.state.withLock { state in
      let end: Offset = state.records.dropLast(3).last?.offset ?? .zero
      state.deletableEnd = max(state.deletableEnd, end)
      return (end, state.topicID, self.now)
    }
    return (
      end,
      {
        self.board.count(.deletionAcknowledged)
        self.state.withLock { if $0.topicID == topicID, sentAt > $0.lossAt { $0.deletedEnd = max($0.deletedEnd, end) } }
      }
    )
  }

  /// The broker's log was deleted while it was not in the ISR.
  func losesLog(_ node: NodeID) {
    self.board.count(.logLost)
    self.state.withLock { $0.lostLogs.append(node) }
  }

  func noteUnmatchedDamage(on node: NodeID) { self.state.withLock { $0.unmatchedDamage = node } }

  func takeUnmatchedDamage() -> NodeID? { self.state.withLock { exchange(&$0.unmatchedDamage, with: nil) } }

  // MARK: - Elections

  /// Judges an election that can lose records, before any follower has truncated.
  func record(_ change: PartitionTransition, of name: TopicPartition, on controller: SimNode) {
    guard name == Self.partition, change.after.uncleanLeaderEpoch == change.after.leaderEpoch, change.leaderChanged,
      let image = controller.life?.broker?.controller.image
    else { return }
    if change.reason != .uncleanElection { self.board.count(.suspectsCompared) }
    self.state.withLock { state in
      // After the faults, `electForOrphans` may have asked for it.
      let isDuringFaults: Bool = self.now - .origin <= self.plan.calm + self.plan.trouble
      if change.reason == .uncleanElection, isDuringFaults, !state.rights.allowsUncleanElection(image) {
        return self.fail("broker \(change.after.leader) won an unclean election that no config allowed")
      }
      let holdings: [Holding] = state.brokers.filter { change.after.isReplica($0.id) }.map { self.holding(of: $0, image) }
      guard change.partition.topicID == state.topicID, change.after.leaderEpoch > state.lossEpoch,
        let leader = holdings.first(where: { $0.node.id == change.after.leader && $0.isCurrent })
      else { return }
      // Every record is older than an unclean election whose leader could not be read, and which may have lost any of them.
      if change.reason != .uncleanElection, change.after.uncleanChoiceEpoch > state.lossEpoch {
        return self.strikeOff(missingFrom: leader, in: change.after.leaderEpoch, &state)
      }
      for record in state.records where !record.mayBeDeleted && record.offset >= leader.start && !leader.has(record) {
        guard change.reason != .uncleanElection, record.offset >= leader.end || leader.timestamps[record.offset] != nil else { continue }
        if let holder = holdings.first(where: { $0.isCurrent && image.isActive($0.node.id) && $0.has(record) }) {
          return self.fail("broker \(leader.node.id) was elected without offset \(record.offset), which broker \(holder.node.id) has")
        }
        if record.isSynced { return self.fail("broker \(leader.node.id) was elected without the synced offset \(record.offset)") }
        self.board.count(.unsyncedLost)
      }
      let start: Offset = max(leader.start, change.after.electedLogStart)
      if change.reason != .uncleanElection, start < min(state.deletedEnd, leader.end) {
        return self.fail("broker \(leader.node.id) was elected to start at \(start), after a deletion before \(state.deletedEnd)")
      }
      self.strikeOff(missingFrom: leader, in: change.after.leaderEpoch, &state)
    }
  }

  private func strikeOff(missingFrom leader: Holding, in epoch: LeaderEpoch, _ state: inout State) {
    state.records.removeAll { !leader.has($0) }
    // This leader may come from outside the ISR, where nobody asked it to sync.
    for index in state.records.indices where self.now < state.unsyncedAt + .seconds(1) { state.records[index].isSynced = false }
    (state.lossEpoch, state.lossAt, state.deletedEnd) = (epoch, self.now, .zero)
  }

  // MARK: - Replicas

  /// A config can come and go between two looks.
  func noteConfigChange() {
    self.state.withLock { state in
      let images: [MetadataImage] = state.brokers.compactMap { $0.life?.broker?.controller.image }
      guard let image = images.max(by: { $0.offset < $1.offset }), image.offset > state.lookedOffset else { return }
      state.rights.note(image, brokers: state.brokers, now: self.now)
    }
  }

  func look(at image: MetadataImage) {
    self.state.withLock { state in
      state.lookedOffset = image.offset
      let topicID: KafkaUUID? = image.topicID(Self.partition.topic)
      if topicID != state.topicID {
        (state.topicID, state.records, state.deletedEnd, state.lossEpoch, state.lossAt) = (topicID, [], .zero, .unknown, self.now)
        state.lostLogs = []
      }
      state.rights.note(image, brokers: state.brokers, now: self.now)
      guard let partition = Self.registration(in: image) else { return }
      self.checkNames(image, state)
      self.noteFlushPolicy(image, partition, &state)
      let holdings: [Holding] = state.brokers.map { self.holding(of: $0, image) }
      self.noteDeletions(holdings, &state)
      if partition.uncleanLeaderEpoch > state.lossEpoch {
        // The controller or the new leader ended before the election could be judged.
        state.lossAt = self.now
        guard let leader = holdings.first(where: { $0.node.id == partition.leader && $0.isCurrent }) else { return }
        self.strikeOff(missingFrom: leader, in: partition.uncleanLeaderEpoch, &state)
      }
      if partition.leaderEpoch < state.lossEpoch { return }
      // A proposal from before the loss can add a broker that is still stopped.
      let running: [NodeID] = holdings.filter(\.isCurrent).map(\.node.id)
      state.lostLogs.removeAll { partition.hasLeader && partition.inSyncReplicas.contains($0) && running.contains($0) }
      let members: [NodeID] = self.members(of: partition, topicID).filter { !state.lostLogs.contains($0) }
      for holding in holdings where members.contains(holding.node.id) && !holding.node.isDiskNew {
        self.checkDurable(holding.node, state)
        if holding.isCurrent { self.checkRecords(holding, state) }
      }
    }
  }

  /// The ledger can know a later ISR than the image does, if every node that had read it has ended since.
  private func members(of partition: PartitionImage, _ topicID: KafkaUUID?) -> [NodeID] {
    var members: [NodeID] = partition.inSyncReplicas + partition.eligibleLeaderReplicas
    let known: Ledger.InSync? = topicID.flatMap { self.ledger.inSync(of: TopicIDPartition($0, Self.partition.partition)) }
    if let known, known.epoch > partition.partitionEpoch { members = known.replicas }
    return members.filter { !partition.suspectReplicas.contains($0) }
  }

  private func holding(of node: SimNode, _ image: MetadataImage) -> Holding {
    let log: DiskLog = node.logs.read(Self.partition, durable: false, allowsGaps: true)
    let broker: Broker? = node.life?.broker
    let open: BrokerMeasures.Partition? = broker?.partitionMeasures.first { $0.name == Self.partition }
    let isKnown: Bool =
      broker?.appliedImage.topicID(Self.partition.topic) == image.topicID(Self.partition.topic)
      && broker?.appliedImage.broker(node.id)?.epoch == image.broker(node.id)?.epoch
    var holding: Holding = Holding(
      node: node, start: open?.logStartOffset ?? log.startOffset, end: log.endOffset,
      isCurrent: open != nil && isKnown && node.life.map { node.isAlive($0.number) && !$0.hadDiskTrouble } == true)
    for batch in log.batches { holding.timestamps[batch.baseOffset] = batch.timestamp }
    return holding
  }

  private func noteFlushPolicy(_ image: MetadataImage, _ partition: PartitionImage, _ state: inout State) {
    let skipsSyncs: Bool = state.brokers.contains { node in
      (node.id == partition.leader && !Self.syncs(node.id, by: image)) || Self.leadsWithoutSyncs(node)
    }
    if skipsSyncs { state.unsyncedAt = self.now }
  }

  private func noteDeletions(_ holdings: [Holding], _ state: inout State) {
    let error: Duration = self.plan.clocks.map { $0.error(at: self.now) }.reduce(.zero, max) + .milliseconds(2)
    let lag: Duration = self.plan.clocks.map { .zero - $0.error(at: self.now) }.reduce(.zero, max)
    for index in state.records.indices where !state.records[index].mayBeDeleted {
      let record: Record = state.records[index]
      // A broker's clock dates the arrival, and under `LogAppendTime` the record too.
      let elapsed: Duration = self.now - record.sentAt + error
      let age: DeletionRights.Age = .init(byTimestamp: elapsed + (record.backdating ?? lag), sinceArrival: elapsed + lag)
      let isObsolete: Bool = record.isTombstone || state.lastOfKey[record.key] != record.number
      state.records[index].mayBeDeleted =
        record.offset < state.deletableEnd || state.rights.mayExpire(age: age, laterCount: state.sentCount - record.number)
        || isObsolete
          && holdings.contains { [rights = state.rights] in
            ($0.start..<max($0.start, $0.end)).contains(record.offset) && !$0.has(record)
              && rights.mayCompact(on: $0.node, age: age.byTimestamp, now: self.now)
          }
    }
  }

  private func checkRecords(_ holding: Holding, _ state: State) {
    let node: NodeID = holding.node.id
    if let lost = state.records.first(where: { !$0.mayBeDeleted && !holding.has($0) }) {
      return self.fail("electable broker \(node) lacks offset \(lost.offset); its log has \(holding.start) to \(holding.end)")
    }
    if holding.start < state.deletedEnd {
      return self.fail("the log of electable broker \(node) starts at \(holding.start), after a deletion before \(state.deletedEnd)")
    }
    var removed: [Int: Offset] = [:]
    for record in state.records where record.isTombstone && !holding.has(record) { removed[record.key] = record.offset }
    if let revived = state.records.first(where: { $0.offset < removed[$0.key] ?? .zero && holding.has($0) }) {
      self.fail("electable broker \(node) has key \(revived.key) at offset \(revived.offset), but not its tombstone")
    }
  }

  private func checkDurable(_ node: SimNode, _ state: State) {
    guard let last = state.records.last(where: \.isSynced) else { return }
    var end: Offset = node.logs.read(Self.partition, durable: true, lastSegmentOnly: true).endOffset
    if end > last.offset { return }
    end = DiskWriteAhead(node.disk, logDirectories: self.plan.directories.paths).endOffset(of: Self.partition, from: end, allowsGaps: true)
    if end <= last.offset { self.fail("electable broker \(node.id) has synced up to \(end), and offset \(last.offset) was acknowledged") }
  }

  private func checkNames(_ image: MetadataImage, _ state: State) {
    for node in state.brokers where image.broker(node.id)?.isFenced == false {
      guard let applied = node.servingBroker?.appliedImage, applied.broker(node.id) == image.broker(node.id), applied.offset < image.offset,
        let topicID = applied.topicID(Self.partition.topic), topicID != state.topicID, node.life?.broker?.condition == .serving
      else { continue }
      self.fail("it was created again, but unfenced broker \(node.id) still has the deleted topic")
    }
  }

  private func fail(_ text: String) { self.board.violate(.durability, "\(Self.partition): \(text)") }
}
