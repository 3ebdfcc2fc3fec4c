import AccessControl
import Base
import Model

/// One partition as one share group reads it.
public struct SharePartitionKey: Hashable, Comparable, Sendable {
  private let name: ExactName
  public let partition: TopicIDPartition

  public init(group: String, _ partition: TopicIDPartition) { (self.name, self.partition) = (ExactName(group), partition) }

  public var group: String { self.name.text }
  /// Its hash chooses the partition of `__share_group_state`.
  public var coordinatorKey: String { "\(self.group):\(self.partition.topicID):\(self.partition.partition)" }

  public static func < (a: Self, b: Self) -> Bool { (a.name, a.partition) < (b.name, b.partition) }
}

/// The delivery state of a record, with Kafka's numbers. `acquired` is never stored.
public enum RecordState: Int8, Sendable {
  case available = 0
  case acquired = 1
  case acknowledged = 2
  /// Waits for its dead letter to be written.
  case archiving = 3
  case archived = 4

  var isFinished: Bool { self == .acknowledged || self == .archived }
}

/// Consecutive records with the same state and delivery count.
public struct StateBatch: Equatable, Sendable {
  public var range: Range<Offset>
  public var state: RecordState
  public var deliveryCount: Int16

  public init(_ range: Range<Offset>, _ state: RecordState, deliveryCount: Int16) {
    (self.range, self.state, self.deliveryCount) = (range, state, deliveryCount)
  }
}

extension QueueProgress {
  public var batches: [StateBatch] {
    self.runs.compactMap { run in RecordState(rawValue: run.state).map { StateBatch(run.offsets, $0, deliveryCount: run.deliveryCount) } }
  }
}

/// The stored progress of a share partition, or a change to it.
///
/// Merging is idempotent and independent of order, so a write that is repeated or arrives late undoes nothing.
public struct ShareState: Equatable, Sendable {
  private struct Delivery: Equatable, Sendable {
    var state: RecordState
    var count: Int16
    /// A record only ever moves to a higher rank.
    var rank: (Int, Int16, Int8) { (self.state.isFinished ? 2 : self.state == .archiving ? 1 : 0, self.count, self.state.rawValue) }
  }

  /// Rises when the group's offsets are reset.
  public var stateEpoch: Int32
  /// The ID of the request that initialized it. A group that is deleted and created again can have the same epoch, but not the same ID.
  /// Kafka and earlier releases have 0.
  public var resetID: UInt64 = 0
  public var leaderEpoch: LeaderEpoch
  /// All records before it are finished. `unknown` until the partition's leader has applied `share.auto.offset.reset`.
  public private(set) var startOffset: Offset
  /// How many records after the start offset are finished, or -1.
  public var finishedCount: Int32
  /// Of the log that the offsets refer to; see `EpochHistory`.
  public var epochStarts: [EpochHistory.Start] = []
  private var deliveries: OffsetRuns<Delivery> = OffsetRuns()

  public init(
    stateEpoch: Int32 = 0, leaderEpoch: LeaderEpoch = LeaderEpoch(0), startOffset: Offset = .unknown, finishedCount: Int32 = -1,
    batches: [StateBatch] = []
  ) {
    (self.stateEpoch, self.leaderEpoch, self.finishedCount) = (stateEpoch, leaderEpoch, finishedCount)
    self.startOffset = max(.unknown, min(startOffset, .max))
    for batch in batches { self.add(batch) }
  }

  public var batches: [StateBatch] { self.deliveries.runs.map { StateBatch($0.range, $0.value.state, deliveryCount: $0.value.count) } }

  public var progress: QueueProgress {
    var progress: QueueProgress = QueueProgress(start: self.startOffset)
    progress.runs = self.deliveries.runs.map { .init($0.range, state: $0.value.state.rawValue, deliveryCount: $0.value.count) }
    return progress
  }

  /// The oldest unfinished record. Only the partition's leader knows whether a member holds it.
  public var head: QueueHead { InFlightRecords(self, start: .zero, settings: DeliverySettings(), mutant: nil).head(now: .origin) }

  mutating func add(_ batch: StateBatch) {
    let new: Delivery = Delivery(state: batch.state == .acquired ? .available : batch.state, count: batch.deliveryCount)
    self.deliveries.update(batch.range.clamped(to: self.startOffset..<Offset(.max))) { old in
      old.map { $0.rank > new.rank ? $0 : new } ?? new
    }
  }

  mutating func advance(to offset: Offset) {
    guard offset > self.startOffset else { return }
    self.startOffset = offset
    self.deliveries.remove(before: offset)
  }

  /// Without what it says of the offsets from `end` on. Nil if that is nothing.
  func truncated(to end: Offset) -> ShareState? {
    guard max(self.startOffset, self.batches.last?.range.upperBound ?? .unknown) > end else { return nil }
    let kept: [StateBatch] = self.batches.filter { $0.range.lowerBound < end }.map {
      StateBatch($0.range.clamped(to: .zero..<end), $0.state, deliveryCount: $0.deliveryCount)
    }
    var state: ShareState = .init(stateEpoch: self.stateEpoch, leaderEpoch: self.leaderEpoch, startOffset: min(self.startOffset, end))
    state.merge(ShareState(startOffset: state.startOffset, batches: kept))
    state.resetID = self.resetID
    return state
  }

  /// Whether it has all of an earlier state, and the same start. A group that was deleted and created again can have the same epoch.
  func continues(_ earlier: ShareState) -> Bool {
    var merged: ShareState = self
    for batch in earlier.batches { merged.add(batch) }
    return (self.stateEpoch, self.resetID, self.startOffset) == (earlier.stateEpoch, earlier.resetID, earlier.startOffset)
      && merged.batches == self.batches
  }

  mutating func merge(_ update: ShareState) {
    self.leaderEpoch = max(self.leaderEpoch, update.leaderEpoch)
    self.advance(to: update.startOffset)
    for batch in update.batches { self.add(batch) }
    if self.startOffset == .unknown { return }
    self.finishedCount = Int32(clamping: self.deliveries.runs.reduce(0) { $0 + ($1.value.state.isFinished ? $1.range.length : 0) })
  }
}
