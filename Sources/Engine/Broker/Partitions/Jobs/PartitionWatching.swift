import Environment
import Model
import Replication
import Storage

/// Notifies consumers' fetches and fetch sessions of a partition's changes.
struct PartitionWatching: Sendable {
  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Runs under the lock of a read that found no error. Returns whether the partition is idle: that read holds until `watch` is notified.
  func add(
    _ watch: FetchWatch, _ interest: FetchInterest, for consumer: FetchingConsumer, readableEnd: Offset,
    _ state: inout Partition.State
  ) -> Bool {
    let entry: FetchWatchers.Entry = .init(
      watch: watch, slot: interest.slot, offset: max(interest.fetchOffset, readableEnd), isReadCommitted: consumer.isReadCommitted)
    let view: ConsumerView? = state.watchers.entries.isEmpty ? self.view(&state) : nil
    state.watchers.add(entry, seeing: view)
    if interest.fetchOffset < readableEnd { return false }
    guard state.role == .leader else { return true }
    // These two results also depend on the lease, and on a follower's progress.
    if state.replica.leader.isCatchingUp { return false }
    guard let rack = consumer.rack, rack.name != rack.leader else { return true }
    return !state.replica.leader.hasFollower(inRack: rack.name)
  }

  /// For a partition that a session forgets.
  func remove(_ watch: FetchWatch) {
    self.partition.step { state, effects in state.watchers.remove(watch, into: &effects.leader) }
  }

  /// Runs under the lock, at the end of every step of a partition that is watched.
  func notifyIfChanged(_ state: inout Partition.State, _ effects: inout Partition.Effects) {
    let view: ConsumerView = self.view(&state)
    if view == state.watchers.view { return }
    // Only the log knows a follower's last stable offset.
    var stableEnd: Offset = view.highWatermark
    if !state.attachment.isDetached, state.watchers.entries.contains(where: { $0.isReadCommitted && !$0.watch.isOver }) {
      stableEnd = (try? state.lastStableOffset()) ?? stableEnd
    }
    let losesChanges: Bool = self.partition.environment.makes(.losesChangesBetweenFetches)
    for entry in state.watchers.entries {
      if let listener = entry.watch.listener { effects.leader.append(.acknowledge(.commit(listener))) }
      let hasRecords: Bool = entry.offset < (entry.isReadCommitted ? stableEnd : view.highWatermark)
      guard let fetch = entry.watch.note(entry.slot, hasRecords: hasRecords, onlyIfWaiting: losesChanges) else { continue }
      effects.leader.append(.wake(.fetch(fetch, entry.slot)))
    }
    state.watchers.removeAll()
  }

  /// `inout` avoids a copy of the state.
  private func view(_ state: inout Partition.State) -> ConsumerView {
    let phase: FollowerPhase = state.replica.followerPhase
    return ConsumerView(
      highWatermark: state.highWatermark, lastStableOffset: state.replica.leader.lastStableOffset,
      logStartOffset: self.partition.environment.makes(.overlooksLogStartChanges) ? .zero : state.log.logStartOffset,
      leaderEpoch: state.replica.epoch, resignation: state.replica.leader.resignation, followsLeader: phase != .idle && phase != .failed,
      isOnline: state.log.state == .online, cutCount: state.log.cutCount)
  }
}
