import Base
import Model
import Synchronization

/// What clients did and saw: every batch that was sent, every acknowledgement, every record that was read. From outside, with no look at
/// any node, it knows what must be true of the logs.
final class Ledger: Sendable {
  /// A batch and what became of it.
  struct Batch: Sendable {
    var span: RecordSpan
    var partition: TopicPartition
    var acks: Int16
    var isIdempotent: Bool
    /// Whether it comes behind the batches of its producer that have smaller numbers, in the same partition.
    var keepsOrder: Bool
    var attempts = 0
    /// When it was first sent, which is the timestamp of its records.
    var firstSent = Instant.origin
    /// When it was acknowledged; nil if it was not.
    var acknowledged: Instant?
  }
  /// What is known to be committed at an offset, for whoever may have another opinion.
  struct Known: Sendable {
    var id: RecordID
    var source: Source
  }
  /// From where something is known: text only where somebody reads it.
  enum Source: Sendable, CustomStringConvertible {
    case acknowledged(Instant)
    case read(consumer: String, node: NodeID, Instant)

    var description: String {
      switch self {
      case .acknowledged(let time): "acknowledged at \(time.nanoseconds / 1_000_000) ms"
      case .read(let consumer, let node, let time): "read by \(consumer) on node \(node) at \(time.nanoseconds / 1_000_000) ms"
      }
    }
  }
  struct Leadership: Sendable {
    var node: NodeID
    var time: Instant
  }
  struct InSync: Sendable {
    var epoch: PartitionEpoch
    var replicas: [NodeID]
  }
  private struct State: Sendable {
    /// By producer number, from 1; in the order of the spans' numbers.
    var batches: [[Batch]] = []
    /// By offset.
    var known: [TopicPartition: [Known?]] = [:]
    var logStarts: [TopicPartition: Offset] = [:]
    var leaders: [TopicPartition: [LeaderEpoch: Leadership]] = [:]
    /// The same for each of the topics that have had a name.
    var leadersByID: [TopicIDPartition: [LeaderEpoch: NodeID]] = [:]
    /// Of which topic of that name a node has made the partition.
    var topicIDs: [TopicPartition: [NodeID: KafkaUUID]] = [:]
    var lastLeadership: [TopicPartition: Instant] = [:]
    /// When a broker left the ISR that the controller knew to live.
    var reliefs: [TopicPartition: [NodeID: Instant]] = [:]
    /// By ID, because the epochs of a topic that is created again begin at 0.
    var inSync: [TopicIDPartition: InSync] = [:]
    /// Until when connections to a live broker are refused.
    var refusals: [NodeID: Instant] = [:]
    /// Since when a broker has known that another leads, and in which epoch.
    var followings: [TopicPartition: [NodeID: (epoch: LeaderEpoch, time: Instant)]] = [:]
  }

  private let board: Board
  /// Topics of which nothing that was committed need stay.
  private let unclean: Set<String>
  private let state = Mutex(State())

  init(board: Board, unclean: Set<String>) { (self.board, self.unclean) = (board, unclean) }

  /// Whether it may lose what was committed.
  func isUnclean(_ partition: TopicPartition) -> Bool { self.unclean.contains(partition.topic) }

  // MARK: - Sending

  /// A producer makes a batch, with numbers behind those of all before it.
  func makes(_ span: RecordSpan, for partition: TopicPartition, _ producer: SimulationPlan.Producer) {
    self.state.withLock { state in
      let place = Int(span.producer)
      while state.batches.count <= place { state.batches.append([]) }
      state.batches[place].append(
        Batch(span: span, partition: partition, acks: producer.acks, isIdempotent: producer.isIdempotent, keepsOrder: producer.keepsOrder))
    }
  }

  /// A batch goes out, the first time or again. Returns which attempt it is, from 1.
  func sends(_ span: RecordSpan, now: Instant = .origin) -> Int {
    self.state.withLock { state in
      guard let index = Self.index(of: span.first, in: state.batches[Int(span.producer)]) else { return 0 }
      if state.batches[Int(span.producer)][index].attempts == 0 { state.batches[Int(span.producer)][index].firstSent = now }
      state.batches[Int(span.producer)][index].attempts += 1
      return state.batches[Int(span.producer)][index].attempts
    }
  }

  /// The batch that holds the record `number`.
  private static func index(of number: UInt32, in batches: [Batch]) -> Int? {
    var (low, high) = (0, batches.count)
    while low < high {
      let middle = (low + high) / 2
      if batches[middle].span.first <= number { low = middle + 1 } else { high = middle }
    }
    guard low > 0, number - batches[low - 1].span.first < UInt32(batches[low - 1].span.count) else { return nil }
    return low - 1
  }

  /// - Parameter offset: of the first record; unknown where the node did not say.
  func acknowledged(_ span: RecordSpan, at offset: Offset, now: Instant) {
    let conflicts = self.state.withLock { state -> [String] in
      guard let index = Self.index(of: span.first, in: state.batches[Int(span.producer)]) else { return [] }
      state.batches[Int(span.producer)][index].acknowledged = now
      let batch = state.batches[Int(span.producer)][index]
      guard batch.acks == -1, offset >= .zero, !self.isUnclean(batch.partition) else { return [] }
      return (0..<UInt32(span.count)).compactMap { delta in
        Self.learn(
          RecordID(producer: span.producer, number: span.first + delta), at: offset + Int64(delta), of: batch.partition,
          from: .acknowledged(now), &state)
      }
    }
    for conflict in conflicts.prefix(1) { self.board.violate(.committedStays, conflict) }
  }

  // MARK: - Reading

  /// A consumer read a record.
  func read(_ id: RecordID, at offset: Offset, of partition: TopicPartition, from node: NodeID, by consumer: String, now: Instant) {
    if self.isUnclean(partition) { return }
    let conflict = self.state.withLock { state in
      Self.learn(id, at: offset, of: partition, from: .read(consumer: consumer, node: node, now), &state)
    }
    if let conflict { self.board.violate(.committedStays, conflict) }
  }

  /// Notes what is committed at an offset, or says what contradicts it.
  private static func learn(
    _ id: RecordID, at offset: Offset, of partition: TopicPartition, from source: Source, _ state: inout State
  ) -> String? {
    guard offset >= .zero, offset.rawValue < 1 << 24 else { return "\(partition) has invalid offset \(offset), \(source)" }
    let place = Int(offset.rawValue)
    let count = state.known[partition]?.count ?? 0
    if count <= place { state.known[partition, default: []].append(contentsOf: repeatElement(nil, count: place + 1 - count)) }
    if let known = state.known[partition]![place] {
      return known.id == id ? nil : "\(partition) has \(id) at offset \(offset), \(source), but had \(known.id) there, \(known.source)"
    }
    state.known[partition]![place] = Known(id: id, source: source)
    return nil
  }

  /// Everything below was acknowledged by all or read: nobody may be told any more that the log ends before.
  func committedEnd(of partition: TopicPartition) -> Offset { self.state.withLock { Offset(Int64($0.known[partition]?.count ?? 0)) } }

  func known(of partition: TopicPartition) -> [Known?] { self.state.withLock { $0.known[partition] ?? [] } }

  // MARK: - Retention

  /// The offset below which `RetentionCheck` has seen and approved a deletion.
  func logStart(of partition: TopicPartition) -> Offset { self.state.withLock { $0.logStarts[partition] ?? .zero } }

  func setLogStart(_ offset: Offset, of partition: TopicPartition) { self.state.withLock { $0.logStarts[partition] = offset } }

  /// Of the acknowledged or consumed records at these offsets, in true time.
  func newestTimestamp(in offsets: Range<Offset>, of partition: TopicPartition) -> Instant? {
    let records = self.known(of: partition).prefix(Int(offsets.upperBound.rawValue)).dropFirst(Int(offsets.lowerBound.rawValue))
    let batches = self.state.withLock { $0.batches }
    return records.compactMap { record -> Instant? in
      guard let id = record?.id, let index = Self.index(of: id.number, in: batches[Int(id.producer)]) else { return nil }
      return batches[Int(id.producer)][index].firstSent
    }.max()
  }

  // MARK: - Leaders

  /// The node has the partition of this topic now, or none of that name. A topic that is made again under its old name begins with epoch 0
  /// anew, and a node that lags may begin the old one only after others have begun the new.
  func holds(_ partition: TopicPartition, of topicID: KafkaUUID?, _ node: NodeID) {
    self.state.withLock { $0.topicIDs[partition, default: [:]][node] = topicID }
  }

  /// The node deletes what it has of the partition.
  /// - Parameter topicID: by the node's metadata, for a partition that it has made without telling, as in a crash.
  func leads(_ partition: TopicPartition, of topicID: KafkaUUID?, in epoch: LeaderEpoch, _ node: NodeID, now: Instant) {
    let other: NodeID? = self.state.withLock { state in
      state.lastLeadership[partition] = now
      if state.leaders[partition]?[epoch] == nil { state.leaders[partition, default: [:]][epoch] = Leadership(node: node, time: now) }
      guard let topicID = state.topicIDs[partition]?[node] ?? topicID else { return nil }
      let id = TopicIDPartition(topicID, partition.partition)
      if let known = state.leadersByID[id]?[epoch] { return known == node ? nil : known }
      state.leadersByID[id, default: [:]][epoch] = node
      return nil
    }
    if let other { self.board.violate(.oneLeader, "\(partition) has two leaders in epoch \(epoch): nodes \(node) and \(other)") }
  }

  /// The node has heard that another one leads.
  func follows(_ partition: TopicPartition, in epoch: LeaderEpoch, _ node: NodeID, now: Instant) {
    self.state.withLock { $0.followings[partition, default: [:]][node] = (epoch, now) }
  }

  /// Whether the node knew at that time that the epoch was over.
  func knew(_ node: NodeID, ofTheEndOf epoch: LeaderEpoch, of partition: TopicPartition, at time: Instant) -> Bool {
    self.state.withLock { state in state.followings[partition]?[node].map { epoch < $0.epoch && $0.time < time } ?? false }
  }

  func lastLeadership(of partition: TopicPartition) -> Instant? { self.state.withLock { $0.lastLeadership[partition] } }

  /// The broker lives, and nothing waits for it any more.
  func relieves(_ node: NodeID, of partition: TopicPartition, now: Instant) {
    self.state.withLock { $0.reliefs[partition, default: [:]][node] = now }
  }

  /// The same for the last leader before `epoch`, if nobody has told of it: a controller tells only what it has decided itself.
  func relievesLeader(before epoch: LeaderEpoch, of partition: TopicPartition, unlessAmong others: [NodeID], now: Instant) {
    self.state.withLock { state in
      let earlier = state.leaders[partition, default: [:]].filter { $0.key < epoch }
      guard let last = earlier.max(by: { $0.key < $1.key })?.value, !others.contains(last.node) else { return }
      if let told = state.reliefs[partition]?[last.node], told >= last.time { return }
      state.reliefs[partition, default: [:]][last.node] = now
    }
  }

  /// The controller may take the broker for dead until then, and replace it without waiting for its lease.
  func refusesConnections(_ node: NodeID, until end: Instant) {
    self.state.withLock { $0.refusals[node] = max(end, $0.refusals[node] ?? end) }
  }

  /// Whether the node may take itself for the leader because it has not heard yet that others go on without it.
  func mayBeUnaware(_ node: NodeID, of partition: TopicPartition, now: Instant) -> Bool {
    self.state.withLock { state in
      [state.reliefs[partition]?[node], state.refusals[node]].contains { $0.map { now < $0 + Self.newsMax } ?? false }
    }
  }

  /// How long the news may take.
  private static var newsMax: Duration { .seconds(1) }

  /// A leader or the controller says who is in sync by what is committed. Told as it happens, since both may be gone before anybody looks.
  func isInSync(_ partition: TopicIDPartition, in epoch: PartitionEpoch, _ replicas: [NodeID]) {
    self.state.withLock { state in
      if let known = state.inSync[partition], known.epoch >= epoch { return }
      state.inSync[partition] = InSync(epoch: epoch, replicas: replicas)
    }
  }

  func inSync(of partition: TopicIDPartition) -> InSync? { self.state.withLock { $0.inSync[partition] } }

  /// Nil if the node has not reported that it created the partition.
  func topicID(of partition: TopicPartition, on node: NodeID) -> KafkaUUID? { self.state.withLock { $0.topicIDs[partition]?[node] } }

  /// All that was sent to a partition, in the order of producers and numbers.
  func batches(of partition: TopicPartition) -> [Batch] {
    self.state.withLock { state in state.batches.flatMap { $0.filter { $0.partition == partition } } }
  }
}
