import Base
import Model

/// A request to a share coordinator, about one share partition.
public enum ShareStateRequest: Equatable, Sendable {
  /// `id` is the same in a retry. Kafka and earlier releases send 0. A sender with IDs also raises the state epoch for every reset.
  /// `sender` is the leader epoch of the group's coordinator.
  case initialize(stateEpoch: Int32, startOffset: Offset, deliveries: [Int64] = [], id: UInt64 = 0, sender: LeaderEpoch = .unknown)
  /// Also fences the leaders of earlier epochs.
  case read(LeaderEpoch, of: EpochHistory = EpochHistory())
  case write(ShareState)
  /// State of a later epoch stays, because this request is late. Kafka and earlier releases name no epoch.
  case delete(throughEpoch: Int32 = .max, sender: LeaderEpoch = .unknown)
  case summary

  /// Unknown unless a group coordinator has sent the request, and says so.
  public var sender: LeaderEpoch {
    switch self {
    case .initialize(_, _, _, _, let sender), .delete(_, let sender): sender
    case .read, .write, .summary: .unknown
    }
  }
}

/// Only `read` and `summary` return a state with content.
public typealias ShareStateResult = Result<ShareState, ApiError>

extension ApiError {
  public static let missingShareState: ApiError = ApiError(
    .invalidRequest, "The share group has no state for this partition. If __share_group_state lost it, reset the group's offsets.")
}

/// A record of `__share_group_state`.
public enum ShareStateRecord: Equatable, Sendable {
  case snapshot(SharePartitionKey, snapshotEpoch: Int32, ShareState, Timestamp)
  case update(SharePartitionKey, snapshotEpoch: Int32, ShareState)
  case tombstone(SharePartitionKey)
}

/// The share coordinator of one partition of `__share_group_state`: stores the progress that partition leaders report.
///
/// The topic is not compacted. Instead the machine writes a snapshot of every share partition and has the log before them deleted. It does
/// that by the number of records, not only by time, because a new coordinator has to read them all.
public struct ShareStateMachine<Token: Sendable>: Sendable {
  public enum Effect: Sendable {
    case write(ShareStateRecord)
    /// May go out once all earlier writes are committed.
    case respond(Token, ShareStateResult)
    /// Once this step's writes are committed, the records of earlier steps can be deleted.
    case prune
  }

  private struct Entry: Sendable {
    var snapshotEpoch: Int32
    var state: ShareState
  }

  private struct Applied: Hashable, Sendable {
    let key: SharePartitionKey
    let id: UInt64
  }

  private static var appliedCountMax: Int { 10_000 }

  private var entries: [SharePartitionKey: Entry] = [:]
  /// The latest `initialize` requests. Once their state is deleted, no epoch shows that a copy is late.
  private var applied: Set<Applied> = []
  private var recordCount: Int = 0
  private let pruneInterval: Duration
  public private(set) var nextDeadline: Instant?
  private let mutant: ShareMutant?

  public init(pruneInterval: Duration, mutant: ShareMutant? = nil) { (self.pruneInterval, self.mutant) = (pruneInterval, mutant) }

  /// In any order.
  public var states: [(key: SharePartitionKey, state: ShareState)] { self.entries.map { ($0.key, $0.value.state) } }

  public mutating func replay(_ record: ShareStateRecord) {
    self.recordCount += 1
    switch record {
    case .snapshot(let key, let epoch, let state, _): self.entries[key] = Entry(snapshotEpoch: epoch, state: state)
    // An update whose snapshot was pruned is followed by another snapshot or a tombstone.
    case .update(let key, _, let update): self.entries[key]?.state.merge(update)
    case .tombstone(let key): self.entries[key] = nil
    }
  }

  /// The log was read.
  public mutating func begin(now: Instant, time: Timestamp, into effects: inout [Effect]) { self.schedulePruning(now) }

  /// - Parameter leaderEpoch: of the key's partition. The offset of a reset refers to the log of that epoch.
  /// - Parameter groupCoordinator: its leader epoch. A new one can use a deleted group's epochs again, so only the present one is obeyed.
  public mutating func handle(
    _ request: ShareStateRequest, _ key: SharePartitionKey, _ token: Token, leaderEpoch: LeaderEpoch = LeaderEpoch(0),
    groupCoordinator: LeaderEpoch = .unknown, now: Instant, time: Timestamp, into effects: inout [Effect]
  ) {
    guard request.sender == .unknown || request.sender == groupCoordinator else {
      return effects.append(.respond(token, .failure(ApiError(.coordinatorNotAvailable, "the group's coordinator has changed"))))
    }
    let result: ShareStateResult = self.decide(request, key, leaderEpoch, time, &effects)
    effects.append(.respond(token, result))
    self.schedulePruning(now)
  }

  /// Deletes the state of the topics for which `isDeleted` holds.
  public mutating func removeTopics(now: Instant, into effects: inout [Effect], where isDeleted: (KafkaUUID) -> Bool) {
    for key in self.entries.keys.filter({ isDeleted($0.partition.topicID) }).sorted() { self.write(.tombstone(key), &effects) }
    self.schedulePruning(now)
  }

  public mutating func timerFired(now: Instant, time: Timestamp, into effects: inout [Effect]) {
    guard let deadline = self.nextDeadline, deadline <= now else { return }
    (self.nextDeadline, self.recordCount) = (nil, 0)
    for (key, entry) in self.entries.sorted(by: { $0.key < $1.key }) where !self.mutant.is(.prunesLiveShareState) {
      self.write(.snapshot(key, snapshotEpoch: entry.snapshotEpoch &+ 1, entry.state, time), &effects)
    }
    effects.append(.prune)
  }

  private mutating func schedulePruning(_ now: Instant) {
    guard self.recordCount > self.entries.count else { return }
    let isLong: Bool = self.recordCount >= max(10_000, 5 * self.entries.count)
    self.nextDeadline = min(self.nextDeadline ?? .distantFuture, isLong ? now : now + self.pruneInterval)
  }

  private mutating func decide(
    _ request: ShareStateRequest, _ key: SharePartitionKey, _ leaderEpoch: LeaderEpoch, _ time: Timestamp, _ effects: inout [Effect]
  ) -> ShareStateResult {
    let entry: Entry? = self.entries[key]
    switch request {
    case .summary: return .success(entry?.state ?? ShareState())
    case .delete(let epoch, _): if let entry, entry.state.stateEpoch <= epoch { self.write(.tombstone(key), &effects) }
    case .initialize(let epoch, let start, let deliveries, let id, _):
      if id != 0, self.applied.contains(Applied(key: key, id: id)) { break }
      if let entry, epoch != -1, epoch < entry.state.stateEpoch { return .failure(ApiError(.fencedStateEpoch)) }
      if let stored = entry?.state, stored.stateEpoch == epoch {
        // A repeated request must not erase the progress since the first. Kafka resets offsets without a new epoch.
        if id == 0 ? start == .unknown : id == stored.resetID { break }
        // Nobody waits for a late copy. If the state is an earlier group's, the error makes the sender raise its epoch.
        if id != 0 { return .failure(ApiError(.fencedStateEpoch)) }
      }
      if self.applied.count >= Self.appliedCountMax { self.applied = [] }
      if id != 0 { self.applied.insert(Applied(key: key, id: id)) }
      var state: ShareState = ShareState(
        stateEpoch: epoch, leaderEpoch: max(entry?.state.leaderEpoch ?? leaderEpoch, leaderEpoch), startOffset: start,
        finishedCount: start < .zero ? -1 : 0)
      state.resetID = id
      state.merge(ShareState(startOffset: start, batches: QueueProgress(start: start, deliveries: deliveries).batches))
      self.write(.snapshot(key, snapshotEpoch: entry.map { $0.snapshotEpoch &+ 1 } ?? 0, state, time), &effects)
    case .read(let epoch, let history):
      guard let entry else { return .failure(.missingShareState) }
      if epoch < entry.state.leaderEpoch { return .failure(ApiError(.fencedLeaderEpoch)) }
      if !history.starts.isEmpty, entry.state.epochStarts.last?.epoch != epoch {
        var state: ShareState = history.validEnd(for: entry.state).flatMap(entry.state.truncated) ?? entry.state
        (state.leaderEpoch, state.epochStarts) = (epoch, history.starts)
        self.write(.snapshot(key, snapshotEpoch: entry.snapshotEpoch &+ 1, state, time), &effects)
        return .success(state)
      }
      if epoch > entry.state.leaderEpoch {
        let fence: ShareState = .init(leaderEpoch: epoch, startOffset: entry.state.startOffset, finishedCount: entry.state.finishedCount)
        self.write(.update(key, snapshotEpoch: entry.snapshotEpoch, fence), &effects)
      }
      return .success(entry.state)
    case .write(var update):
      guard let entry else { return .failure(.missingShareState) }
      if update.leaderEpoch != .unknown, update.leaderEpoch < entry.state.leaderEpoch { return .failure(ApiError(.fencedLeaderEpoch)) }
      if update.stateEpoch != -1, update.stateEpoch < entry.state.stateEpoch { return .failure(ApiError(.fencedStateEpoch)) }
      if update.resetID != 0, update.resetID != entry.state.resetID { return .failure(ApiError(.fencedStateEpoch)) }
      // Kafka takes the start offset of the last record, even if it is lower.
      update.advance(to: entry.state.startOffset)
      self.write(.update(key, snapshotEpoch: entry.snapshotEpoch, update), &effects)
    }
    return .success(ShareState())
  }

  private mutating func write(_ record: ShareStateRecord, _ effects: inout [Effect]) {
    effects.append(.write(record))
    self.replay(record)
  }
}
