import Base
import Model
import Synchronization

/// How a partition was left that another is to take the place of, in the same process and leader epoch. That one knows nothing of replicas
/// that came into the ISR by the first one's doing, and would commit without them.
struct PartitionEnding: Sendable {
  /// The metadata have to have come as far.
  var partitionEpoch: PartitionEpoch
  /// Until when the controller may yet commit an ISR that was proposed.
  var proposalEnd: Instant?
  /// The replicas that it would add. A late copy of the proposal can add them until the partition epoch rises.
  var proposedReplicas: [NodeID] = []
  /// What its leader knew of markers and verifications, which holds for the rest of that epoch.
  var transactions: (leaderEpoch: LeaderEpoch, state: PartitionTransactions.State)?
}

/// When partitions that could not be opened are tried again.
final class OfflineRetries: Sendable {
  /// The first wait, and the longest: each is twice the one before.
  static let delayMin = Duration.seconds(1)
  static let delayMax = Duration.seconds(60)

  private struct State {
    var isScheduled = false
    var delay = OfflineRetries.delayMin
    var endings: [TopicIDPartition: (ending: PartitionEnding, isAwaited: Bool)] = [:]
  }
  private let state = Mutex(State())

  /// The wait before the next try; nil if one is on its way already.
  func schedule() -> Duration? {
    self.state.withLock { state in
      if state.isScheduled { return nil }
      state.isScheduled = true
      defer { state.delay = ExponentialBackoff.doubled(state.delay, upTo: Self.delayMax) }
      return state.delay
    }
  }

  /// A partition was closed, and another is to take its place.
  func ended(_ partition: TopicIDPartition, _ ending: PartitionEnding?) {
    self.state.withLock { $0.endings[partition] = ending.map { (ending: $0, isAwaited: false) } }
  }

  /// Whether nothing that the partition before has done is still to come.
  ///
  /// - Returns: nil if that is so, else when to ask again; zero if somebody will.
  func wait(for partition: TopicIDPartition, partitionEpoch: PartitionEpoch, now: Instant) -> Duration? {
    self.state.withLock { state in
      guard let (ending, isAwaited) = state.endings[partition] else { return nil }
      let rest = ending.proposalEnd.map { $0 - now } ?? .zero
      if rest <= .zero, partitionEpoch >= ending.partitionEpoch { return nil }
      state.endings[partition]!.isAwaited = true
      return isAwaited ? .zero : max(rest, Self.metadataInterval)
    }
  }

  /// For the partition that has taken the place of the closed one.
  func take(_ partition: TopicIDPartition) -> PartitionEnding? { self.state.withLock { $0.endings.removeValue(forKey: partition)?.ending } }

  func askedAgain(_ partition: TopicIDPartition) { self.state.withLock { $0.endings[partition]?.isAwaited = false } }

  /// So often it is looked whether the metadata have come.
  private static var metadataInterval: Duration { .milliseconds(20) }

  /// A try has ended; `isDone`: nothing is left to try.
  func ended(isDone: Bool) {
    self.state.withLock { state in
      state.isScheduled = false
      if isDone { state.delay = Self.delayMin }
    }
  }
}
